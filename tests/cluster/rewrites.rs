//! Archived days are corrected, and each is again one pair of files, whatever happens to the nodes meanwhile.

use std::collections::BTreeSet;
use std::fs;
use std::ops::Range;
use std::process::Command;

use phrases::{Says as _, phrase};
use serde_json::{Value, json};

use super::archive::{archived, files, metric};
use crate::common::cluster::SOON;
use crate::common::{Cluster, Output, Plan, eventually, python};

/// The epochs of a group, which stands for a day.
const DAY: u64 = 8;
const DAYS: u64 = 4;
/// An epoch in 2024 at which a day begins.
const START: u64 = 1_900_008;
const PRODUCED_WH: u64 = 200;

fn is_of_day(name: &str, day: u64) -> bool {
    name.starts_with(&format!("{:013}-", START + day * DAY))
}

/// A roof that supplies a flat, and what the flat has drawn in each epoch.
struct Trade {
    cluster: Cluster,
    drawn_wh: Vec<u64>,
    writes: u64,
}

impl Trade {
    /// Starts a cluster, and waits until all days are archived.
    fn archived(nodes: u64) -> Trade {
        let options = format!("[archive]\nafter_epochs = {DAY}\n");
        let mut trade = Trade {
            cluster: Plan::nodes(nodes).options(&options).start(),
            drawn_wh: vec![0; (DAYS * DAY) as usize],
            writes: 0,
        };
        let contract = json!({
            "contractId": "sun", "assetId": "roof", "partnerId": "flat", "direction": "to", "energy": 1_000,
            "delivery": "matched",
        });
        trade.write("contract.add", &contract);

        // The last value makes the days old enough.
        let epochs = (START..START + DAYS * DAY).chain([START + (DAYS + 2) * DAY]);
        let produced = |epoch| json!({"meterId": "roof", "epoch": epoch, "drawn": -PRODUCED_WH.cast_signed(), "label": "l"});
        trade.write("balancing.setSettlements", &epochs.map(produced).collect());
        trade.correct(0..DAYS * DAY, 100);
        archived(&trade.cluster, &trade.cluster.ids(), DAYS * DAY);
        trade
    }

    fn write(&mut self, action: &str, body: &Value) {
        self.writes += 1;
        let key = format!("write {}", self.writes);
        self.cluster.persist(&self.cluster.ids(), action, body, &key).ok();
    }

    /// Books what the flat has drawn in these epochs, counted from `START`.
    fn book(&mut self, epochs: Range<u64>, wh: u64) {
        let mut totals = Vec::new();
        for number in epochs {
            self.drawn_wh[number as usize] = wh + number;
            totals.push(
                json!({"meterId": "flat", "epoch": START + number, "drawn": wh + number, "label": "l"}),
            );
        }
        self.write("balancing.setSettlements", &totals.into());
    }

    fn seal(&mut self, epochs: Range<u64>) {
        let epochs = Vec::from_iter(epochs.map(|number| START + number));
        self.write("balancing.sealEpochs", &json!({"epochs": epochs}));
    }

    fn correct(&mut self, epochs: Range<u64>, wh: u64) {
        self.book(epochs.clone(), wh);
        self.seal(epochs);
    }

    fn delivered_wh(&self) -> u64 {
        self.drawn_wh.iter().map(|wh| PRODUCED_WH.min(*wh)).sum()
    }

    /// The names of a node's finished files.
    fn names(&self, id: u64) -> BTreeSet<String> {
        let paths = files(&self.cluster, id);
        let names = paths.iter().filter_map(|path| path.file_name()?.to_str());
        names
            .filter(|name| name.ends_with(".parquet"))
            .map(str::to_owned)
            .collect()
    }

    /// Waits until these nodes have archived all corrections in the same files, and have deleted all others.
    fn converge(&self, ids: &[u64]) -> BTreeSet<String> {
        self.cluster.certified(ids, 1);
        eventually("the nodes have one pair of files for each day", SOON, || {
            let is_archived = |id: &u64| metric(&self.cluster, *id, "archived_epochs") == Some(DAYS * DAY);
            let are_archived = ids.iter().all(is_archived);
            self.cluster.drop_log(ids);

            let names = self.names(ids[0]);
            let are_same = ids.iter().all(|id| self.names(*id) == names);
            (are_archived && are_same && names.len() as u64 == 2 * DAYS).then_some(names)
        })
    }

    /// Deletes a node's files of a day.
    fn lose_day(&self, id: u64, day: u64) {
        self.remove_files(id, self.names(id).iter().filter(|name| is_of_day(name, day)));
    }

    fn remove_files<'a>(&self, id: u64, names: impl Iterator<Item = &'a String>) {
        for name in names {
            let path = self.cluster.path(&format!("data/node-{id}/disk/archive/{name}"));
            fs::remove_file(path).expect("a file");
        }
    }

    /// Waits until these nodes have written a day again, and deletes its `earlier` files. A snapshot would do
    /// that too, but ordering one also purges the log, so that a lagging node would never need the files.
    fn delete_replaced(&self, ids: &[u64], earlier: &BTreeSet<String>, day: u64) {
        for &id in ids {
            eventually(&format!("node {id} has written day {day} again"), SOON, || {
                (self.names(id).difference(earlier).count() >= 2).then_some(())
            });
            self.remove_files(id, earlier.iter().filter(|name| is_of_day(name, day)));
        }
    }

    fn check_bills(&self) {
        let [from, to] = [START, START + DAYS * DAY - 1].map(|epoch| epoch.to_string());
        let out = self.cluster.path("bill").display().to_string();
        let kwh = |wh: u64| json!(format!("{}.{:03}", wh / 1_000, wh % 1_000));
        for id in self.cluster.ids() {
            let node = self.cluster.api(id);
            let Output { code, stdout, stderr } = self.cluster.cli(&[
                "bill", "flat", "--from", &from, "--to", &to, "--node", &node, "--wait", "--json", "--since",
                "none", "--out", &out, "--force",
            ]);
            assert_eq!(code, 0, "{stdout}{stderr}");

            let bill: Value = serde_json::from_str(&stdout).expect("JSON");
            assert_eq!(
                bill["period"]["drawnKwh"],
                kwh(self.drawn_wh.iter().sum()),
                "node {id}: {bill}"
            );
            assert_eq!(
                bill["period"]["contracts"][0]["energyKwh"],
                kwh(self.delivered_wh()),
                "node {id}: {bill}"
            );
        }
    }

    /// What the contract delivered, by the manual's query of node 1's files.
    fn queried_wh(&self) -> u64 {
        let manual = include_str!("../../docs/internals/formats.md");
        let (_, query) = manual.split_once("duckdb.sql(\"\"\"").expect("the query");
        let (query, _) = query.split_once("\"\"\"").expect("its end");

        let script = "import duckdb, sys; print(duckdb.sql(sys.argv[1]).sum('energy_wh').fetchall()[0][0])";
        let mut command = Command::new(python());
        command
            .args(["-c", script, query])
            .current_dir(self.cluster.path(""));
        let Output { code, stdout, stderr } = command.output().expect("Python").into();
        assert_eq!(code, 0, "{stderr}");
        stdout.trim().parse().expect("a sum")
    }
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_days_are_corrected_while_nodes_are_killed_lag_and_lose_files() {
    let mut trade = Trade::archived(3);
    let first_files = trade.converge(&[1, 2, 3]);

    // All nodes are killed before or while they write the days again, and node 2 loses one of them.
    trade.correct(2..2 * DAY + 3, 150);
    for id in trade.cluster.ids() {
        trade.cluster.kill9(id);
    }
    trade.lose_day(2, 0);
    for id in trade.cluster.ids() {
        trade.cluster.spawn(id);
    }
    for id in trade.cluster.ids() {
        trade.cluster.wait_ready(id);
    }
    let corrected_files = trade.converge(&[1, 2, 3]);
    assert_eq!(
        corrected_files.intersection(&first_files).count(),
        2,
        "the last day"
    );
    trade.check_bills();

    // Node 3 misses two versions of a day, and loses the one that it has. The others delete theirs.
    trade.cluster.kill9(3);
    for wh in [170, 190] {
        let earlier_files = trade.names(1);
        trade.correct(DAY + 1..DAY + 4, wh);
        trade.delete_replaced(&[1, 2], &earlier_files, 1);
    }
    trade.lose_day(3, 1);
    trade.cluster.restart(3);
    trade.converge(&[1, 2, 3]);
    trade.check_bills();

    // Node 1 has the late value in its snapshot, and so needs the lost day only to write it again. By then the
    // others have deleted their copies.
    let late = 3 * DAY + 2..3 * DAY + 3;
    trade.book(late.clone(), 20);
    trade.cluster.drop_log(&[1]);
    trade.cluster.kill9(1);
    trade.lose_day(1, 3);
    trade.seal(late);
    trade.delete_replaced(&[2, 3], &corrected_files, 3);
    trade.cluster.restart(1);
    eventually("node 1 has copied the other epochs from a peer", SOON, || {
        trade
            .cluster
            .log(1)
            .says(phrase!("with the help of a peer"))
            .then_some(())
    });
    trade.converge(&[1, 2, 3]);
    trade.check_bills();

    for id in trade.cluster.ids() {
        assert_eq!(trade.cluster.status(id).expect("it answers")["alarms"], json!([]));
    }
}

#[test]
#[ignore = "needs Python with DuckDB: run by `.ci/run`"]
fn external_the_manuals_query_gives_the_right_sum_before_during_and_after_a_rewrite() {
    let mut trade = Trade::archived(1);
    let before_wh = trade.delivered_wh();
    assert_eq!(trade.queried_wh(), before_wh);

    trade.book(1..4, 190);
    assert_eq!(trade.queried_wh(), before_wh, "the values aren't sealed yet");

    trade.seal(1..4);
    eventually("the first day has old and new files", SOON, || {
        (trade.names(1).len() as u64 == 2 * DAYS + 2).then_some(())
    });
    assert_ne!(trade.delivered_wh(), before_wh);
    assert_eq!(trade.queried_wh(), trade.delivered_wh());

    trade.converge(&[1]);
    assert_eq!(trade.queried_wh(), trade.delivered_wh());
}

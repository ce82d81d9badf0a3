//! `gridseal log` on a development cluster. `parties::consent` and `parties::market` read the log of several
//! parties.

use std::fs::{self, File};
use std::process::Child;

use phrases::{Only, Says as _, phrase};
use serde_json::{Value, json};

use super::bill::{assert_says, path};
use crate::common::cluster::SOON;
use crate::common::{Cluster, Output, Plan, eventually, program};

const PERIOD: &str = "--from 2020-01-01 --to 2020-01-01T00:15";

pub(super) fn start_keeping_log(plan: Plan) -> Cluster {
    let cluster = plan.keeping_log().start();
    cluster.wait_until_rules_are_known();
    cluster
}

#[track_caller]
fn run(cluster: &Cluster, line: &str) {
    assert_says(cluster.cli(&Vec::from_iter(line.split(' '))), 0, &[]);
}

fn book(cluster: &Cluster, meter: &str, drawn: &str) {
    run(
        cluster,
        &format!(
            "call balancing.setSettlement meterId={meter} epoch=2020-01-01T00:00 drawn={drawn} label=meter"
        ),
    );
}

/// The README's trade.
fn trade(cluster: &Cluster) {
    run(
        cluster,
        "ppa add sun --seller roof --buyer ann --energy 5kWh --price 20ct --from 2020-01-01",
    );
    book(cluster, "roof", "-1.5kWh");
    book(cluster, "ann", "0.6kWh");
    run(cluster, &format!("seal {PERIOD}"));
}

#[track_caller]
pub(super) fn log(cluster: &Cluster, options: &[&str]) -> String {
    let Output { code, stdout, stderr } =
        cluster.cli(&[&["log", "--data", &cluster.data()], options].concat());
    assert_eq!(code, 0, "{stdout}{stderr}");
    stdout
}

/// The sentences of the actions that took effect. A busy machine may add retries.
fn sentences(cluster: &Cluster, options: &[&str]) -> Vec<String> {
    let out = log(cluster, &[&["--json"], options].concat());
    let lines = out.lines().map(|line| line.parse::<Value>().expect("JSON"));
    let done = lines.filter(|line| line["status"] == "done");
    done.map(|line| line["text"].as_str().expect("a text").to_owned())
        .collect()
}

/// A running `log --follow`, which prints to the files `followed` and `notes`.
struct Follower(Child);

impl Follower {
    fn start(cluster: &Cluster, node: u64) -> Follower {
        let file = |name| File::create(cluster.path(name)).expect("a file");
        let mut command = program();
        command.args([
            "log",
            "--follow",
            "--json",
            "-n",
            "999",
            "--data",
            &cluster.data(),
            "--node",
            &cluster.api(node),
        ]);
        let follower = Follower(
            command
                .stdout(file("followed"))
                .stderr(file("notes"))
                .spawn()
                .expect("it starts"),
        );
        await_text(cluster, "followed", phrase!("founded"));
        follower
    }
}

impl Drop for Follower {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn read(cluster: &Cluster, file: &str) -> String {
    fs::read_to_string(cluster.path(file)).expect("a file")
}

#[track_caller]
fn await_text(cluster: &Cluster, file: &str, text: &str) {
    eventually(&format!("{file} has {text:?}"), SOON, || {
        read(cluster, file).says(text).then_some(())
    });
}

#[test]
fn actions_are_worded_marked_and_found_by_their_effects() {
    let cluster = &start_keeping_log(Plan::nodes(1));
    trade(cluster);
    book(cluster, "ann", "0.4kWh");
    run(cluster, &format!("seal {PERIOD}"));
    cluster.call(1, "contract.cancel", &json!({"contractId": "moon"}));
    let batch = [(1, 300), (2, -50)]
        .map(|(epoch, drawn)| json!({"meterId": "a. b", "epoch": epoch, "drawn": drawn, "label": "l"}));
    for _ in 0..2 {
        cluster
            .persist(&[1], "balancing.setSettlements", &json!(batch), "twice")
            .ok();
    }
    cluster.ok(1, "balancing.sealEpochs", &json!({"epochs": [1, 2]}));
    cluster.certified(&[1], 3);

    let of_ann = [
        Only(phrase!(
            "Add the PPA sun: roof sells ann up to 5 kWh at 20 ct, from 2020-01-01 00:00."
        )),
        Only(phrase!("Book 0.6 kWh drawn by ann at 2020-01-01 00:00.")),
        Only(phrase!(
            "Seal 2020-01-01 00:00. Made 2 seals; PPAs delivered 0.6 kWh."
        )),
        Only(phrase!("Book 0.4 kWh drawn by ann at 2020-01-01 00:00.")),
        Only(phrase!(
            "Seal 2020-01-01 00:00. Made 2 seals (2 corrections); PPAs delivered 0.2 kWh less."
        )),
    ];
    assert_eq!(sentences(cluster, &["--asset", "ann"]), of_ann);
    assert_eq!(
        sentences(cluster, &["--ppa", "sun"]),
        [of_ann[0], of_ann[2], of_ann[4]]
    );
    assert_eq!(log(cluster, &["-n", "2", "--json"]).lines().count(), 2);

    run(cluster, "book quarry --fed-in 0kWh --at 2020-01-01T00:00");
    let table = log(cluster, &["--zone", "Asia/Tokyo"]);
    for part in [
        phrase!("Book 0 kWh as feed-in for quarry at 2020-01-01 09:00.\n"),
        " JST  signer   action\n",
        phrase!("gateway  Book 1.5 kWh fed in by roof at 2020-01-01 09:00.\n"),
        phrase!("REFUSED (unknown_contract): Cancel the contract `moon`.\n"),
        phrase!(
            "REPEATED: Book 2 values of `a. b` from 1970-01-01 09:15 until 1970-01-01 09:45: 0.3 kWh drawn and 0.05 kWh fed in.\n"
        ),
        phrase!("Seal from 1970-01-01 09:15 until 1970-01-01 09:45. Made 2 seals; PPAs delivered 0 kWh.\n"),
    ] {
        assert!(table.says(part), "{part}{table}");
    }
    assert!(table.omits(phrase!("is certified")) && log(cluster, &["--all"]).says(phrase!("is certified")));
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_all_nodes_and_a_follower_print_the_same_log_after_a_partition() {
    let cluster = &start_keeping_log(Plan::nodes(3).proxied());
    trade(cluster);
    let isolated = cluster.leader(&[1, 2, 3]);
    let _follower = Follower::start(cluster, isolated);

    cluster.cut_off(&[isolated]);
    let value = json!({"meterId": "ben", "epoch": 1, "consumption": 700, "label": "l"});
    cluster.settle_and_seal(&[isolated % 3 + 1], &value);
    await_text(cluster, "notes", phrase!("Waiting for the cluster"));
    cluster.heal();

    await_text(cluster, "followed", phrase!("Add 0.7 kWh drawn by ben"));
    // Another election may fall between two reads.
    eventually("all print the same", SOON, || {
        let logs = [1, 2, 3].map(|node| log(cluster, &["--json", "-n", "999", "--node", &cluster.api(node)]));
        let followed = read(cluster, "followed");
        logs.iter().all(|log| *log == followed).then_some(())
    });
}

#[test]
fn following_ends_with_a_recovery_and_a_backup_has_the_log() {
    let mut cluster = start_keeping_log(Plan::nodes(1));
    let backup = path(&cluster, "backup");
    book(&cluster, "kept", "1kWh");
    assert_says(
        cluster.cli(&["backup", &backup, "--data", &cluster.data()]),
        0,
        &[],
    );
    let mut follower = Follower::start(&cluster, 1);

    // These fill the chunk that the follower has partly read.
    let values =
        vec![json!({"meterId": "lost", "epoch": 1, "consumption": 1, "label": "l".repeat(128)}); 4000];
    for _ in 0..2 {
        cluster.ok(1, "balancing.addSettlements", &json!(values));
    }
    book(&cluster, "lost", "1kWh");
    await_text(&cluster, "followed", phrase!("drawn by lost"));
    assert_eq!(cluster.ok(1, "audit.log", &json!({"chunk": 0}))["last"], false);
    assert!(log(&cluster, &["--json", "-n", "999"]).starts_with(&read(&cluster, "followed")));

    cluster.kill9(1);
    assert_says(
        cluster.cli(&[
            "recover",
            "--from",
            &backup,
            "--yes",
            "--accept=lost-actions",
            "--data",
            &cluster.data(),
        ]),
        0,
        &[],
    );
    cluster.restart(1);
    let exit = eventually("the follower stops", SOON, || {
        follower.0.try_wait().expect("a child")
    });
    assert_eq!(exit.code(), Some(1));
    assert!(read(&cluster, "notes").says(phrase!("the cluster was recovered")));

    let recovered = phrase!("was recovered");
    let words_in = |out: String| {
        let words = ["kept", "lost", recovered].into_iter();
        Vec::from_iter(words.filter(|word| out.says(word)))
    };
    assert_eq!(words_in(log(&cluster, &[])), ["kept", recovered]);
    assert_eq!(words_in(log(&cluster, &["--from", &backup])), ["kept"]);
}

#[test]
fn a_cluster_without_a_log_gets_an_explanation() {
    let cluster = Plan::nodes(1).prepare();
    assert_says(
        cluster.cli(&["log", "--data", &cluster.data()]),
        2,
        &[phrase!("doesn't keep its log"), "--no-log"],
    );
}

#[test]
fn requests_that_made_no_seal_are_shown_only_on_demand() {
    let cluster = start_keeping_log(Plan::nodes(1));
    trade(&cluster);
    run(&cluster, "call balancing.sealEpoch epoch=1753152");

    let shown = log(&cluster, &[]);
    assert!(
        shown.says(phrase!("Made 2 seals")) && shown.omits(phrase!("Made no seal")),
        "{shown}"
    );
    for option in ["--all", "--json"] {
        assert!(log(&cluster, &[option]).says(phrase!("Made no seal")));
    }
}

//! `gridseal bill` says why a PPA fell short, its remedies give the right amount, and it keeps meter files.

use std::fs;

use serde_json::{Value, json};

use super::bill::{assert_says, path, wait_archived};
use crate::common::{Cluster, Plan};

/// 2020-01-01 00:00 UTC, which is over a year before any test cluster's founding.
const FIRST: u64 = 1_753_152;
const PERIOD: &str = "--from 2020-01-01 --to 2020-01-01T01:00";

fn run(cluster: &Cluster, line: &str) -> (i32, String, String) {
    cluster.cli(&Vec::from_iter(line.split(' ')))
}

/// Adds a PPA for 1.00 per kWh, named after its buyer and served last, unless `terms` differ.
fn add(cluster: &Cluster, seller: &str, buyer: &str, mut terms: Value) {
    let mut all = json!({"contractId": buyer, "assetId": seller, "partnerId": buyer, "direction": "to", "delivery": "matched",
        "energy": 100_000, "price": 1_000_000, "valid_from": FIRST, "priority": "last"});
    all.as_object_mut()
        .expect("an object")
        .append(terms.as_object_mut().expect("an object"));
    cluster.ok(1, "contract.add", &all);
}

/// The epochs count from [`FIRST`].
fn book(cluster: &Cluster, meter: &str, epochs: impl IntoIterator<Item = u64>, kwh: i64) {
    let value =
        |epoch| json!({"meterId": meter, "epoch": FIRST + epoch, "drawn": kwh * 1000, "label": "meter"});
    cluster.ok(
        1,
        "balancing.setSettlements",
        &epochs.into_iter().map(value).collect(),
    );
}

/// The codes of all causes on the first day.
fn codes(cluster: &Cluster, asset: &str) -> String {
    let found = cluster.ok(
        1,
        "balancing.diagnosis",
        &json!({"assetId": asset, "from": FIRST, "to": FIRST + 95}),
    );
    let causes = found
        .as_array()
        .expect("a list")
        .iter()
        .flat_map(|ppa| ppa["causes"].as_array().expect("a list"));
    Vec::from_iter(causes.map(|cause| cause["code"].as_str().expect("a code"))).join(" ")
}

/// Checks the amount of the mill's final bill, and returns its warnings and notes.
#[track_caller]
fn bill(cluster: &Cluster, due: &str) -> String {
    let (code, out, error) = run(cluster, &format!("bill mill {PERIOD} --wait --format json"));
    assert_eq!(code, 0, "{error}");
    let bill: Value = out.parse().expect("JSON");
    assert_eq!(bill["due"], format!("{due}0000"), "{error}");
    error
        .lines()
        .filter(|line| !line.starts_with("Waiting"))
        .collect()
}

#[track_caller]
fn obey(cluster: &Cluster, advice: &str) {
    let (_, rest) = advice.split_once("Run `gridseal ").expect(advice);
    assert_says(run(cluster, rest.split_once('`').expect(advice).0), 0, &[]);
}

fn seal(cluster: &Cluster) {
    assert_says(run(cluster, &format!("seal {PERIOD}")), 0, &[]);
}

#[test]
fn a_gap_is_reported_exactly_if_its_meter_decides() {
    let cluster = &Plan::nodes(1).start();
    for (delivery, direction, deciding) in [
        ("matched", "to", [true, true]),
        ("as_available", "to", [true, false]),
        ("as_available", "from", [true, true]),
        ("shared", "to", [true, true]),
        ("firm", "to", [false, false]),
    ] {
        let [owner, partner] = ["owner", "partner"].map(|side| format!("{delivery}-{direction}-{side}"));
        add(
            cluster,
            &owner,
            &partner,
            json!({"delivery": delivery, "direction": direction}),
        );
        book(cluster, &owner, 0..2, -1);
        book(cluster, &partner, 1..3, 1);
        let reported = [partner, owner].map(|billed| codes(cluster, &billed).contains("missing_values"));
        assert_eq!(reported, deciding, "{delivery} {direction}");
    }

    for (buyer, epochs) in [("first", 0..4), ("second", 0..2), ("third", 0..4)] {
        add(cluster, "weir", buyer, json!({}));
        book(cluster, buyer, epochs, 1);
    }
    book(cluster, "weir", 0..4, -2);
    assert_eq!(
        [codes(cluster, "first"), codes(cluster, "third")],
        ["", "missing_values"]
    );

    // A seller without any value is a forgotten meter, unless it resells.
    add(cluster, "desk", "shop", json!({}));
    book(cluster, "shop", 0..4, 1);
    assert_eq!(codes(cluster, "shop"), "missing_values");
    add(cluster, "weir", "desk", json!({}));
    assert_eq!(codes(cluster, "shop"), "");

    // The second day shows that the export leaves out the nights.
    add(cluster, "roof", "home", json!({}));
    book(cluster, "home", 0..96, 1);
    book(cluster, "roof", 30..70, -1);
    assert_eq!(codes(cluster, "home"), "missing_values");
    book(cluster, "roof", 125..168, -1);
    assert_eq!(codes(cluster, "home"), "");
}

#[test]
fn wrong_dates_and_missing_values_are_named_until_they_are_corrected() {
    let cluster = &Plan::nodes(1).start();
    add(
        cluster,
        "weir",
        "mill",
        json!({"valid_from": FIRST + 1, "valid_until": FIRST + 2}),
    );
    book(cluster, "weir", 0..2, -3);
    book(cluster, "mill", 0..4, 2);
    seal(cluster);
    let said = bill(cluster, "2.00");
    for part in [
        "warning: the PPA `mill` lacks meter values of `weir` in 1 epoch(s) between 2020-01-01 00:30+00:00 and 2020-01-01 00:45",
        "note: the PPA `mill` starts at 2020-01-01 00:15+00:00, so it doesn't cover 1 earlier epoch(s)",
        "note: the PPA `mill` ends at 2020-01-01 00:45+00:00, so it doesn't cover 1 later epoch(s)",
    ] {
        assert!(said.contains(part), "{said}");
    }

    assert_says(run(cluster, "ppa end mill --from start"), 0, &[]);
    add(
        cluster,
        "weir",
        "mill",
        json!({"contractId": "anew", "valid_until": FIRST + 1}),
    );
    add(
        cluster,
        "weir",
        "mill",
        json!({"contractId": "renewal", "valid_from": FIRST + 2}),
    );
    book(cluster, "weir", 2..4, -3);
    seal(cluster);
    assert_eq!(bill(cluster, "8.00"), "");
}

#[test]
fn energy_that_returns_to_a_cap_is_delivered_by_the_advised_seal() {
    for options in ["", "[archive]\nafter_epochs = 0\n"] {
        let cluster = &Plan::nodes(1).options(options).start();
        add(
            cluster,
            "weir",
            "mill",
            json!({"delivery": "as_available", "energy_total": 50_000}),
        );
        book(cluster, "mill", 0..4, 3);
        // The second epoch stays `fulfilled`, because it has nothing to deliver.
        for (epoch, kwh) in (0..).zip([-2000, 0, -2, -2]) {
            book(cluster, "weir", [epoch], kwh);
        }
        seal(cluster);
        assert!(
            bill(cluster, "50.00")
                .starts_with("note: the PPA `mill` has used up its lifetime cap of 50.000 kWh")
        );
        if !options.is_empty() {
            wait_archived(cluster, 1, "statements");
        }

        book(cluster, "weir", [0], -2);
        cluster.ok(1, "balancing.sealEpoch", &json!({"epoch": FIRST}));
        obey(cluster, &bill(cluster, "2.00"));
        assert_eq!(bill(cluster, "6.00"), "");
    }
}

#[test]
fn beside_a_capped_pool_the_advice_is_to_seal_one_epoch() {
    let cluster = &Plan::nodes(1).start();
    add(
        cluster,
        "roof",
        "home",
        json!({"delivery": "shared", "energy_total": 1000}),
    );
    add(cluster, "weir", "mill", json!({"energy_total": 5000}));
    book(cluster, "weir", 0..2, -9);
    book(cluster, "mill", 0..2, 3);
    seal(cluster);

    // The cap has only reduced the second delivery, so no seal says `fulfilled`.
    book(cluster, "mill", [0], 1);
    cluster.ok(1, "balancing.sealEpoch", &json!({"epoch": FIRST}));
    let advice = bill(cluster, "3.00");
    assert!(advice.contains("balancing.sealEpoch"), "{advice}");
    obey(cluster, &advice);
    assert_eq!(bill(cluster, "4.00"), "");
}

#[test]
fn an_old_firm_ppa_is_billed_after_the_advised_seal() {
    let cluster = &Plan::nodes(1).start();
    add(
        cluster,
        "weir",
        "mill",
        json!({"delivery": "firm", "energy": 2000}),
    );
    obey(cluster, &bill(cluster, "0.00"));
    assert_eq!(bill(cluster, "8.00"), "");
}

#[test]
fn a_year_is_questioned_unless_its_epoch_has_values() {
    let cluster = &Plan::nodes(1).start();
    for (epoch, is_questioned) in [(2025, true), (2027, false)] {
        cluster.ok(
            1,
            "balancing.setSettlement",
            &json!({"meterId": "mill", "epoch": epoch, "drawn": 1, "label": "meter"}),
        );
        let (code, _, error) = run(cluster, "bill mill --from 2026 --to 2027");
        assert_eq!(
            (code, error.contains("begins at 1970-01-22")),
            (0, is_questioned),
            "{error}"
        );
    }
}

#[test]
fn force_replaces_earlier_bills_and_no_meter_file() {
    const VALUES: &[u8] = b"Zeit;Z\xe4hler\n2020-01-01 00:00;5\n";
    let cluster = &Plan::nodes(1).start();
    book(cluster, "mill", 0..1, 1);
    seal(cluster);

    for (kept, written) in [("csv", "txt"), ("txt", "csv")] {
        let name = path(cluster, kept);
        let save = |to: &str, options: &[&str]| {
            cluster.cli(
                &[
                    &["bill", "mill", "--from", "2020-01-01", "--to", to, "--out", &name],
                    options,
                ]
                .concat(),
            )
        };
        let read = |ending| fs::read(format!("{name}.{ending}")).expect("a file");
        fs::write(format!("{name}.{kept}"), VALUES).expect("a file");

        let warning = format!(".{kept} isn't a bill");
        assert_says(save("2020-01-01", &[]), 0, &[&warning]);
        let earlier = read(written);
        assert_says(save("2020-01-02", &[]), 2, &["add --force"]);
        assert_says(save("2020-01-02", &["--force"]), 0, &[&warning]);
        assert_ne!(read(written), earlier);
        assert_eq!(read(kept), VALUES);
    }
}

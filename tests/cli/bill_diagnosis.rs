//! `gridseal bill` says why a PPA fell short, its remedies give the right amount, and it keeps meter files.

use std::fs;

use serde_json::{Value, json};

use super::bill::{assert_says, path, wait_archived};
use crate::common::{Cluster, Output, Plan};

/// 2020-01-01 00:00 UTC, which is over a year before any test cluster's founding.
const FIRST: u64 = 1_753_152;
const PERIOD: &str = "--from 2020-01-01 --to 2020-01-01T01:00";

fn run(cluster: &Cluster, line: &str) -> Output {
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

/// The diagnosis of the first hour.
fn diagnosis(cluster: &Cluster, asset: &str) -> Value {
    cluster.ok(
        1,
        "balancing.diagnosis",
        &json!({"assetId": asset, "from": FIRST, "to": FIRST + 3}),
    )
}

/// The codes of its causes.
fn codes(cluster: &Cluster, asset: &str) -> String {
    let found = diagnosis(cluster, asset);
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
    let Output { code, stdout, stderr } = run(cluster, &format!("bill mill {PERIOD} --wait --format json"));
    assert_eq!(code, 0, "{stderr}");
    let bill: Value = stdout.parse().expect("JSON");
    assert_eq!(bill["due"], format!("{due}0000"), "{stderr}");
    stderr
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
        for billed in [&owner, &partner] {
            let found = diagnosis(cluster, billed).to_string();
            let mentions =
                [&owner, &partner].map(|meter| found.matches(&format!("of `{meter}` in 2 ")).count());
            assert_eq!(mentions, deciding.map(usize::from), "{found}");
        }
    }

    for (buyer, epochs) in [("first", 0..4), ("second", 0..2), ("third", 0..4)] {
        add(cluster, "weir", buyer, json!({}));
        book(cluster, buyer, epochs, 1);
    }
    book(cluster, "weir", 0..4, -2);
    assert_eq!(
        [codes(cluster, "first"), codes(cluster, "third")],
        ["missing_values"; 2]
    );

    // A seller without any value is a forgotten meter, unless it resells.
    add(cluster, "desk", "shop", json!({}));
    book(cluster, "shop", 0..4, 1);
    assert_eq!(codes(cluster, "shop"), "missing_values");
    add(cluster, "weir", "desk", json!({}));
    assert!(
        diagnosis(cluster, "shop")
            .to_string()
            .contains("values of `second`, which")
    );
    book(cluster, "second", 2..4, 0);
    assert_eq!(codes(cluster, "shop"), "");

    // A meter below a side counts only while it is linked.
    cluster.ok(
        1,
        "asset.upsert",
        &json!({"assetId": "pump", "balancerule": {"from": "shop"}, "valid_from": FIRST + 3}),
    );
    assert!(
        diagnosis(cluster, "first")
            .to_string()
            .contains("values of `pump` below `shop`")
    );
    book(cluster, "pump", [3], 1);
    assert_eq!(codes(cluster, "first"), "");

    // The second day shows that the export leaves out the nights.
    add(cluster, "roof", "home", json!({}));
    book(cluster, "home", 0..96, 1);
    book(cluster, "roof", 2..40, -1);
    assert_eq!(codes(cluster, "home"), "missing_values");
    book(cluster, "roof", 97..140, -1);
    assert_eq!(codes(cluster, "home"), "");
}

#[test]
fn a_complete_bill_may_have_estimates_but_nothing_missing_cleared_or_waiting() {
    let cluster = &Plan::nodes(1).start();
    let complete = |code, expected| {
        seal(cluster);
        let name = path(cluster, "mill");
        let line = format!("bill mill {PERIOD} --wait --complete --out");
        let output = cluster.cli(&Vec::from_iter(line.split(' ').chain([name.as_str()])));

        let is_written = fs::exists(format!("{name}.proof.json")).expect("a folder");
        assert_eq!(
            [is_written, !output.stdout.is_empty()],
            [code == 0; 2],
            "{output:?}"
        );
        assert_says(output, code, &[expected]);
    };
    add(cluster, "weir", "mill", json!({}));
    book(cluster, "weir", 0..4, -3);
    book(cluster, "mill", 0..3, 2);
    assert_says(
        run(cluster, &format!("bill mill {PERIOD} --complete")),
        1,
        &["not final"],
    );
    complete(1, "lacks meter values of `mill` in 1 epoch");
    assert_says(
        run(cluster, &format!("bill mill {PERIOD} --strict")),
        0,
        &["6.00"],
    );

    book(cluster, "mill", [3], 2);
    assert_says(run(cluster, &format!("import --clear weir {PERIOD}")), 0, &[]);
    complete(1, "cleared meter values of `weir` (labelled `meter`) in 4 epoch");

    book(cluster, "weir", 0..4, -3);
    add(
        cluster,
        "roof",
        "mill",
        json!({"contractId": "sun", "status": "proposed"}),
    );
    complete(1, "the PPA `sun` awaits approval");

    assert_says(run(cluster, "ppa end sun --from start"), 0, &[]);
    let mark = json!({"meterId": "weir", "epoch": FIRST, "drawn": 0, "label": "estimated#2 meter"});
    cluster.ok(1, "balancing.setSettlement", &mark);
    complete(0, "estimated meter values of `weir` in 1 epoch");

    let future = run(cluster, "bill mill --month 2090-01 --complete");
    assert!(!future.stderr.contains("lacks"), "{future:?}");
    assert_says(future, 1, &["its period hasn't ended"]);
}

#[test]
fn of_too_many_meters_the_nearest_are_checked() {
    let cluster = &Plan::nodes(1).start();
    add(cluster, "park", "mill", json!({}));
    let panel = |number| json!({"assetId": format!("panel{number}"), "balancerule": {"to": "park"}});
    cluster.ok(1, "asset.upsertMany", &(0..500).map(panel).collect());
    assert_eq!(codes(cluster, "mill"), "missing_values");

    let year = run(cluster, "bill mill --from 2020-01-01 --to 2020-12-31");
    assert_says(
        year,
        0,
        &["values of `mill` in 35136 epoch", "only the nearest were checked"],
    );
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
        "warning: the PPA `mill` lacks meter values of `weir` in 1 epoch between 2020-01-01 00:30+00:00 and 2020-01-01 00:45",
        "note: the PPA `mill` starts at 2020-01-01 00:15+00:00, so it doesn't cover 1 earlier epoch in",
        "note: the PPA `mill` ends at 2020-01-01 00:45+00:00, so it doesn't cover 1 later epoch in",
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
fn a_cap_that_went_to_a_later_epoch_is_refused_until_the_ppa_is_added_again() {
    let seal_in_order = |cluster: &Cluster, epochs: &[u64]| {
        for epoch in epochs {
            cluster.ok(1, "balancing.sealEpoch", &json!({"epoch": FIRST + epoch}));
        }
    };
    // The seller's kWh in each epoch, the order of sealing, and whether that is wrong. The cap is 5 kWh.
    for (kwh, order, is_wrong) in [
        ([3, 3, 3, 3], [0, 1, 2, 3], false),
        ([0, 0, 3, 3], [2, 3, 0, 1], false),
        ([1, 1, 3, 3], [1, 0, 2, 3], false),
        ([3, 3, 3, 3], [2, 3, 0, 1], true),
        ([0, 0, 3, 3], [0, 1, 3, 2], true),
    ] {
        let cluster = &Plan::nodes(1).start();
        let terms = |id| json!({"contractId": id, "delivery": "as_available", "energy_total": 5000});
        add(cluster, "weir", "mill", terms("sun"));
        for (epoch, kwh) in (0..).zip(kwh) {
            book(cluster, "weir", [epoch], -kwh);
        }
        seal_in_order(cluster, &order);

        if is_wrong {
            // Both the epoch that lost energy and the one that got it are billed wrongly.
            for epoch in [FIRST + order[2], FIRST + 3] {
                let line = format!("bill mill --at {epoch} --wait --complete");
                assert_says(run(cluster, &line), 1, &["later epochs got energy"]);
            }
            obey(cluster, &bill(cluster, "5.00"));
            add(cluster, "weir", "mill", terms("anew"));
            seal(cluster);
        }
        assert_eq!(codes(cluster, "mill"), "cap_used_up", "{kwh:?} {order:?}");
    }
}

#[test]
fn a_rivals_cap_that_went_to_a_later_epoch_is_refused_until_it_is_mended() {
    for options in ["", "[archive]\nafter_epochs = 0\n"] {
        let cluster = &Plan::nodes(1).options(options).start();
        let capped = |id| json!({"contractId": id, "energy_total": 3000, "priority": -1});
        add(cluster, "weir", "inn", capped("beer"));
        add(cluster, "weir", "mill", json!({}));
        book(cluster, "weir", 0..4, -3);
        book(cluster, "inn", 0..4, 3);
        book(cluster, "mill", 0..4, 3);
        for epoch in [3, 0, 1, 2] {
            cluster.ok(1, "balancing.sealEpoch", &json!({"epoch": FIRST + epoch}));
        }
        if !options.is_empty() {
            wait_archived(cluster, 1, "statements");
        }

        // The mill got the first epoch's energy, which was the inn's.
        let first = format!("bill mill --at {FIRST} --wait --complete --format json");
        let refusal = run(cluster, &first);
        let advice = refusal.stderr.clone();
        assert_says(
            refusal,
            1,
            &["`beer`, which can affect `mill`", "later epochs got energy"],
        );

        obey(cluster, &advice);
        add(cluster, "weir", "inn", capped("anew"));
        seal(cluster);
        let Output { code, stdout, stderr } = run(cluster, &first);
        assert!(code == 0 && stdout.contains(r#""0.000000""#), "{stdout}{stderr}");
        assert_eq!(codes(cluster, "mill"), "");
    }
}

#[test]
fn a_buyers_correction_that_a_used_up_cap_ignored_concerns_no_later_period() {
    let cluster = &Plan::nodes(1).start();
    add(cluster, "weir", "mill", json!({"energy_total": 5000}));
    book(cluster, "weir", 0..4, -9);
    book(cluster, "mill", 0..4, 2);
    seal(cluster);
    assert_eq!(codes(cluster, "mill"), "cap_used_up");

    // The delivery stays the same, so only the buyer gets a new seal.
    book(cluster, "mill", [0], 3);
    seal(cluster);
    assert_eq!(codes(cluster, "mill"), "cap_out_of_order");

    let later = format!("bill mill --at {} --wait --complete", FIRST + 3);
    assert_says(run(cluster, &later), 0, &["has used up its lifetime cap"]);
}

#[test]
fn a_side_with_only_zeros_gets_a_note_and_a_wrong_sign_a_warning() {
    let cluster = &Plan::nodes(1).start();
    add(cluster, "park", "mill", json!({}));
    cluster.ok(
        1,
        "asset.upsert",
        &json!({"assetId": "panel", "balancerule": {"from": "park", "to": "park"}, "valid_from": FIRST}),
    );

    // The kWh that the seller's meter and the buyer drew, and the side without energy.
    for (panel, mill, idle) in [(0, 2, Some("park")), (-2, 0, Some("mill")), (2, 2, None)] {
        book(cluster, "panel", 0..4, panel);
        book(cluster, "mill", 0..4, mill);
        seal(cluster);

        let said = bill(cluster, "0.00");
        match idle {
            Some(side) => assert_eq!(
                said,
                format!(
                    "note: the PPA `mill` depends on `{side}`, whose meter values in this period are all 0"
                )
            ),
            None => assert!(
                said.starts_with("warning: an active contract delivered nothing"),
                "{said}"
            ),
        }
    }
}

#[test]
fn a_register_that_has_ended_is_named_until_it_has_zeros() {
    let cluster = &Plan::nodes(1).start();
    let book_night = |epochs: std::ops::Range<u64>, drawn| {
        let value = |epoch| json!({"meterId": "mill", "epoch": epoch, "drawn": drawn, "label": "night"});
        cluster.ok(1, "balancing.setSettlements", &epochs.map(value).collect());
    };
    add(cluster, "weir", "mill", json!({}));
    book(cluster, "weir", 0..4, -9);
    book(cluster, "mill", 0..4, 1);
    assert_eq!(codes(cluster, "mill"), "");

    // The first label stands in for the other, unless both had energy side by side.
    for (drawn, expected) in [(0, ""), (1000, "missing_values")] {
        let earlier = json!({"meterId": "mill", "epoch": FIRST - 1, "drawn": drawn, "label": "meter"});
        cluster.ok(1, "balancing.setSettlement", &earlier);
        book_night(FIRST - 1..FIRST, 500);
        assert_eq!(codes(cluster, "mill"), expected);
    }
    assert!(
        diagnosis(cluster, "weir")
            .to_string()
            .contains("`mill` (labelled `night`) in 4 epoch")
    );

    book_night(FIRST..FIRST + 4, 0);
    assert_eq!(codes(cluster, "mill"), "");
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
    add(
        cluster,
        "weir",
        "mill",
        json!({"energy_total": 5000, "valid_until": FIRST + 1}),
    );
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
        let Output { code, stderr, .. } = run(cluster, "bill mill --from 2026 --to 2027");
        assert_eq!(
            (code, stderr.contains("begins at 1970-01-22")),
            (0, is_questioned),
            "{stderr}"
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

//! `gridseal bill` names the causes that can make an amount wrong, its remedies give the right amount, and it keeps meter files.

use std::fs;

use phrases::{Only, Says as _, phrase};
use serde_json::{Value, json};

use super::bill::{assert_says, path, verify, wait_archived};
use crate::common::wait::SOON;
use crate::common::{Cluster, Output, Plan, eventually};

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

/// The mill's final bill, which may be a refused draft, and its notes.
#[track_caller]
fn final_bill(cluster: &Cluster, period: &str) -> (Value, String) {
    let Output { code, stdout, stderr } = run(cluster, &format!("bill mill {period} --wait --json"));
    let bill: Value = stdout.parse().expect(&stderr);
    assert_eq!(
        (code, &bill["final"]),
        (i32::from(bill["draft"] == true), &json!(true)),
        "{stderr}"
    );
    (
        bill,
        stderr
            .lines()
            .filter(|line| !line.starts_with("Waiting"))
            .collect(),
    )
}

/// Checks the amount of the mill's payable bill, and returns its notes.
#[track_caller]
fn bill(cluster: &Cluster, due: &str) -> String {
    let (bill, notes) = final_bill(cluster, PERIOD);
    assert!(
        bill["draft"].is_null() && bill["due"] == format!("{due}0000"),
        "{bill}"
    );
    notes
}

/// Checks that the mill's bill is refused for just these causes, and returns the first.
#[track_caller]
fn refused(cluster: &Cluster, period: &str, names: &[&str]) -> Value {
    let (bill, notes) = final_bill(cluster, period);
    let causes = bill["causes"].as_array().expect(&notes);
    assert_eq!(
        Vec::from_iter(causes.iter().map(|cause| &cause["name"])),
        names,
        "{notes}"
    );
    causes[0].clone()
}

/// Runs the first command of a cause's remedy.
#[track_caller]
fn obey(cluster: &Cluster, cause: &Value) {
    let command = cause["remedies"][0]["commands"][0].as_array().expect("a command");
    let arguments = Vec::from_iter(command.iter().filter_map(Value::as_str));
    assert_says(cluster.cli(&arguments), 0, &[]);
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
            let request = json!({"assetId": billed, "from": FIRST, "to": FIRST + 3, "draft": true});
            let found = cluster.ok(1, "balancing.bill", &request)["bill"]["causes"].to_string();
            let mentions = [&owner, &partner]
                .map(|meter| found.times_said(phrase!(r#"{meter}\" are missing in 2 "#, meter)));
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
        ["", "missing_values"]
    );

    // A seller without any value is a forgotten meter, unless it resells.
    add(cluster, "desk", "shop", json!({}));
    book(cluster, "shop", 0..4, 1);
    assert_eq!(codes(cluster, "shop"), "missing_values");
    add(cluster, "weir", "desk", json!({}));
    assert!(
        diagnosis(cluster, "shop")
            .to_string()
            .says(phrase!(r#"values of \"second\""#))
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
        diagnosis(cluster, "shop")
            .to_string()
            .says(phrase!(r#"values of \"pump\""#))
    );
    book(cluster, "pump", [3], 1);
    assert_eq!(codes(cluster, "shop"), "");

    // The second day shows that the export leaves out the nights.
    add(cluster, "roof", "home", json!({}));
    book(cluster, "home", 0..96, 1);
    book(cluster, "roof", 2..40, -1);
    assert_eq!(codes(cluster, "home"), "missing_values");
    book(cluster, "roof", 98..140, -1);
    assert_eq!(codes(cluster, "home"), "");
}

#[test]
fn a_bill_may_have_short_estimates_but_nothing_missing_cleared_or_waiting() {
    let cluster = &Plan::nodes(1).start();
    add(cluster, "weir", "mill", json!({}));
    book(cluster, "weir", 0..4, -3);
    book(cluster, "mill", 0..3, 2);
    assert_says(
        run(cluster, &format!("bill mill {PERIOD}")),
        1,
        &["DRAFT", phrase!("not final")],
    );

    seal(cluster);
    let cause = refused(cluster, PERIOD, &["missing-values"]);
    assert_eq!(cause["meter"], "mill");
    assert_eq!(
        cause["epochs"],
        json!({"count": 1, "first": FIRST + 3, "last": FIRST + 3})
    );

    book(cluster, "mill", [3], 2);
    assert_says(
        run(cluster, &format!("import --clear weir {PERIOD} --seal")),
        0,
        &[],
    );
    let cause = refused(cluster, PERIOD, &["cleared-values"]);
    assert_eq!(
        (&cause["meter"], &cause["labels"]),
        (&json!("weir"), &json!(["meter"]))
    );

    book(cluster, "weir", 0..4, -3);
    seal(cluster);
    add(
        cluster,
        "roof",
        "mill",
        json!({"contractId": "sun", "status": "proposed"}),
    );
    assert_eq!(refused(cluster, PERIOD, &["awaits-approval"])["contract"], "sun");

    assert_says(run(cluster, "ppa end sun --from start"), 0, &[]);
    let mark = json!({"meterId": "weir", "epoch": FIRST, "drawn": 0, "label": "estimated#2 meter"});
    cluster.ok(1, "balancing.setSettlement", &mark);
    seal(cluster);
    let page = run(
        cluster,
        &format!("bill mill {PERIOD} --wait --complete --format invoice"),
    );
    assert_says(
        page,
        0,
        &[phrase!(
            r#"values of "weir" were estimated in 1 metering interval"#
        )],
    );

    refused(cluster, "--month 2090-01", &["period-not-ended"]);
}

#[test]
fn the_voters_confirm_a_gap_which_is_written_only_as_a_draft_or_if_it_is_accepted() {
    let cluster = &Plan::nodes(3).start();
    add(cluster, "weir", "mill", json!({}));
    book(cluster, "weir", 0..4, -3);
    book(cluster, "mill", 0..3, 2);
    seal(cluster);
    let save = |name: &str, options: &[&str]| {
        let line = format!("bill mill {PERIOD} --wait --out");
        let out = path(cluster, &format!("{name}/mill"));
        fs::create_dir_all(cluster.path(name)).expect("a folder");
        cluster.cli(&Vec::from_iter(
            line.split(' ').chain([&*out]).chain(options.iter().copied()),
        ))
    };
    let saved = |name: &str| fs::read_to_string(cluster.path(&format!("{name}/mill.proof.json")));

    for options in [&[][..], &["--force"], &["--accept", "unchecked"]] {
        assert_says(
            save("none", options),
            1,
            &["DRAFT", "6.00", "--accept missing-values"],
        );
        assert!(saved("none").is_err());
    }
    assert_says(save("none", &["--accept", "all"]), 2, &["missing-values"]);

    assert_says(save("draft", &["--draft"]), 0, &["DRAFT"]);
    assert!(saved("draft").expect("a proof").contains(r#""draft":true"#));

    let gap = phrase!(r#"ACCEPTED by the sender (missing-values): values of "mill" are missing"#);
    assert_says(save("sent", &["--accept", "missing-values"]), 0, &[gap]);
    let files = ["sent/mill.proof.json", "sent/mill.invoice.html"];
    assert_says(verify(cluster, &files), 0, &[gap, phrase!("VALID: ")]);

    // Once nothing is missing, the option leaves no trace.
    book(cluster, "mill", [3], 2);
    seal(cluster);
    assert_says(save("whole", &["--accept", "missing-values"]), 0, &["8.00"]);
    assert!(
        saved("whole")
            .expect("a proof")
            .starts_with(r#"{"format":"gridseal-bill/1""#)
    );
}

#[test]
fn of_too_many_meters_the_nearest_are_checked() {
    let cluster = &Plan::nodes(1).start();
    add(cluster, "park", "mill", json!({}));
    let panel = |number| json!({"assetId": format!("panel{number}"), "balancerule": {"to": "park"}});
    cluster.ok(1, "asset.upsertMany", &(0..500).map(panel).collect());
    assert_eq!(codes(cluster, "mill"), "missing_values");

    let (year, _) = final_bill(cluster, "--from 2020-01-01 --to 2020-12-31");
    let causes = year["causes"].as_array().expect("a list");
    assert_eq!(causes[0]["epochs"]["count"], 35_136);
    assert_eq!(causes[causes.len() - 1]["name"], "unchecked");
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
    let (draft, notes) = final_bill(cluster, PERIOD);
    let [missing, early] = &draft["causes"].as_array().expect("a list")[..] else {
        panic!("{notes}");
    };
    assert_eq!(
        (&missing["meter"], &missing["epochs"]["first"]),
        (&json!("weir"), &json!(FIRST + 2))
    );
    assert_eq!(
        (&early["name"], &early["epochs"]["last"]),
        (&json!("before-first-ppa"), &json!(FIRST))
    );
    let end =
        phrase!("note: the PPA `mill` ends at 2020-01-01 00:45+00:00, so it doesn't cover 1 later epoch in");
    assert!(notes.says(end), "{notes}");

    obey(cluster, early);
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
fn before_rules_6_energy_that_returns_to_a_cap_is_delivered_by_the_advised_seal() {
    for options in ["", "[archive]\nafter_epochs = 0\n"] {
        let cluster = &Plan::nodes(1).rules(5).options(options).start();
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
        assert!(bill(cluster, "50.00").says_first(phrase!(
            "note: the PPA `mill` has used up its lifetime cap of 50.000 kWh"
        )));
        if !options.is_empty() {
            wait_archived(cluster, 1, "statements");
        }

        book(cluster, "weir", [0], -2);
        cluster.ok(1, "balancing.sealEpoch", &json!({"epoch": FIRST}));
        obey(cluster, &refused(cluster, PERIOD, &["cap-has-room"]));
        assert_eq!(bill(cluster, "6.00"), "");
    }
}

#[test]
fn before_rules_6_a_cap_that_went_to_a_later_epoch_is_refused_until_the_ppa_is_added_again() {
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
        let cluster = &Plan::nodes(1).rules(5).start();
        let terms = |id| json!({"contractId": id, "delivery": "as_available", "energy_total": 5000});
        add(cluster, "weir", "mill", terms("sun"));
        for (epoch, kwh) in (0..).zip(kwh) {
            book(cluster, "weir", [epoch], -kwh);
        }
        seal_in_order(cluster, &order);

        if is_wrong {
            // Both the epoch that lost energy and the one that got it are billed wrongly.
            for epoch in [FIRST + order[2], FIRST + 3] {
                refused(cluster, &format!("--at {epoch}"), &["cap-out-of-order"]);
            }
            obey(cluster, &refused(cluster, PERIOD, &["cap-out-of-order"]));
            add(cluster, "weir", "mill", terms("anew"));
            seal(cluster);
        }
        assert_eq!(codes(cluster, "mill"), "cap_used_up", "{kwh:?} {order:?}");
    }
}

#[test]
fn before_rules_6_a_rivals_cap_that_went_to_a_later_epoch_is_refused_until_it_is_mended() {
    for options in ["", "[archive]\nafter_epochs = 0\n"] {
        let cluster = &Plan::nodes(1).rules(5).options(options).start();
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
        let first = format!("--at {FIRST}");
        let cause = refused(cluster, &first, &["cap-out-of-order"]);
        assert_eq!(cause["contract"], "beer");

        obey(cluster, &cause);
        add(cluster, "weir", "inn", capped("anew"));
        seal(cluster);
        let (mended, notes) = final_bill(cluster, &first);
        assert!(
            mended["draft"].is_null() && mended["due"] == "0.000000",
            "{notes}"
        );
        assert_eq!(codes(cluster, "mill"), "");
    }
}

#[test]
fn before_rules_6_a_buyers_correction_that_a_used_up_cap_ignored_concerns_no_later_period() {
    let cluster = &Plan::nodes(1).rules(5).start();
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
    assert_says(
        run(cluster, &later),
        0,
        &[phrase!("has used up its lifetime cap")],
    );
}

#[test]
fn a_side_with_only_zeros_gets_a_note_and_a_wrong_sign_is_refused() {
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

        match idle {
            Some(side) => {
                let notes = bill(cluster, "0.00");
                let idle = phrase!(
                    "note: the PPA `mill` depends on `{side}`, whose meter values in this period are all 0",
                    side
                );
                assert_eq!(notes, Only(idle));
            }
            None => assert_eq!(refused(cluster, PERIOD, &["wrong-direction"])["meter"], "park"),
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
            .says(phrase!(r#"(labelled \"night\") are missing in 4 "#))
    );

    book_night(FIRST..FIRST + 4, 0);
    assert_eq!(codes(cluster, "mill"), "");
}

#[test]
fn before_rules_6_beside_a_capped_pool_the_advice_is_to_seal_one_epoch() {
    let cluster = &Plan::nodes(1).rules(5).start();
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
    let cause = refused(cluster, PERIOD, &["cap-has-room"]);
    assert_eq!(cause["remedies"][0]["commands"][0][1], "balancing.sealEpoch");
    obey(cluster, &cause);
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
    obey(cluster, &refused(cluster, PERIOD, &["unsealed-firm-ppa"]));
    assert_eq!(bill(cluster, "8.00"), "");
}

#[test]
fn a_firm_ppa_since_1970_is_billed_once_it_has_a_start() {
    let cluster = &Plan::nodes(1).start();
    let firm = |id, start| json!({"contractId": id, "delivery": "firm", "energy": 2000, "valid_from": start, "valid_until": FIRST + 3});
    add(cluster, "weir", "mill", firm("always", 0));
    book(cluster, "weir", 0..4, -9);
    seal(cluster);

    obey(cluster, &refused(cluster, PERIOD, &["firm-without-start"]));
    add(cluster, "weir", "mill", firm("dated", FIRST));
    seal(cluster);
    bill(cluster, "8.00");
}

#[test]
fn energy_that_a_house_and_its_flat_both_buy_is_billed_only_after_the_advised_order() {
    // The mill is the house. In the second round all energy flows the other way, and nothing counts twice.
    for sign in [1, -1] {
        let cluster = &Plan::nodes(1).start();
        let link = json!({"assetId": "flat", "balancerule": {"from": "mill", "to": "mill"}, "valid_from": 0});
        cluster.ok(1, "asset.upsert", &link);
        for (priority, (from, to, kwh)) in
            [("roof", "mill", 20), ("flat", "shop", 6), ("turbine", "flat", 20)]
                .into_iter()
                .enumerate()
        {
            let (seller, buyer) = if sign > 0 { (from, to) } else { (to, from) };
            add(
                cluster,
                seller,
                buyer,
                json!({"contractId": from, "energy": kwh * 1000, "priority": priority}),
            );
        }
        for (meter, kwh) in [("flat", 4), ("shop", 0), ("roof", -20), ("turbine", -20)] {
            book(cluster, meter, 0..4, sign * kwh);
        }
        seal(cluster);
        bill(cluster, &format!("{}.00", sign * 16));

        book(cluster, "shop", [2], sign * 6);
        seal(cluster);
        let due_of = |asset: &str| {
            let output = run(cluster, &format!("bill {asset} {PERIOD} --wait --json"));
            let bill: Value = output.stdout.parse().expect(&output.stderr);
            let due: f64 = bill["due"]
                .as_str()
                .expect("an amount")
                .parse()
                .expect("a number");
            (output.code, due.abs().round() as i64)
        };
        let before = ["roof", "turbine"].map(due_of);
        if sign < 0 {
            assert_eq!(before, [(0, 16), (0, 6)]);
            continue;
        }
        assert_eq!(before, [(1, 16), (1, 10)]);

        let cause = refused(cluster, PERIOD, &["counted-twice"]);
        for command in cause["remedies"][0]["commands"].as_array().expect("commands") {
            let words = command.as_array().expect("a command").iter();
            assert_says(
                cluster.cli(&Vec::from_iter(words.filter_map(Value::as_str))),
                0,
                &[],
            );
        }
        seal(cluster);
        assert_eq!(["roof", "turbine"].map(due_of), [(0, 8), (0, 14)]);
    }
}

#[test]
fn the_need_of_flats_that_are_too_many_to_check_is_not_counted_twice() {
    let cluster = &Plan::nodes(1).start();
    let flat = |number| json!({"assetId": format!("flat{number}"), "balancerule": {"from": "mill"}, "valid_from": 0});
    cluster.ok(1, "asset.upsertMany", &(100..600).map(flat).collect());
    add(cluster, "roof", "mill", json!({}));
    add(cluster, "turbine", "flat100", json!({}));
    for (meter, kwh) in [("flat100", 1), ("flat599", 4), ("roof", -9), ("turbine", -9)] {
        book(cluster, meter, [0], kwh);
    }
    seal(cluster);

    let (year, notes) = final_bill(cluster, "--from 2020-01-01 --to 2020-12-31");
    let causes = year["causes"].as_array().expect(&notes);
    let count = |name: &str| causes.iter().filter(|cause| cause["name"] == name).count();
    assert_eq!(["counted-twice", "unchecked"].map(count), [0, 1]);
}

#[test]
fn a_markets_own_bill_is_refused_for_a_participants_cleared_value() {
    let plan = Plan {
        epoch_ms: 1000,
        ..Plan::nodes(1)
    };
    let cluster = &plan.start();
    let terms = json!({"marketId": "mill", "gate": 0, "max_energy": 1000, "min_price": 0, "max_price": 1_000_000,
        "imbalance_buy": 2_000_000, "imbalance_sell": 0});
    cluster.ok(1, "market.open", &terms);
    cluster.ok(
        1,
        "asset.upsertMany",
        &json!([{"assetId": "roof"}, {"assetId": "shop"}]),
    );
    cluster.ok(
        1,
        "market.admit",
        &json!({"marketId": "mill", "assets": ["roof", "shop"]}),
    );

    let epoch = eventually("both orders arrive before their gate", SOON, || {
        let epoch = cluster.ok(1, "market.get", &json!({"marketId": "mill"}))["open"][2]["epoch"].as_u64()?;
        let places = |(asset, side)| {
            let orders = format!(r#"orders:=[{{"side":"{side}","energy":1000,"price":1000000}}]"#);
            let call = format!(
                "call market.setOrders marketId=mill assetId={asset} epoch={epoch} revision=1 {orders}"
            );
            run(cluster, &call).code == 0
        };
        [("roof", "offer"), ("shop", "bid")]
            .into_iter()
            .all(places)
            .then_some(epoch)
    });
    eventually("the epoch has ended", SOON, || {
        let open = cluster.ok(1, "market.get", &json!({"marketId": "mill"}))["open"][0]["epoch"].as_u64()?;
        (open > epoch + 1).then_some(())
    });

    let period = format!("--from {epoch} --to {epoch}");
    for line in [
        format!("book shop --drawn 1kWh --at {epoch}"),
        format!("call balancing.setSettlement meterId=roof epoch={epoch} drawn=-1kWh label=meter"),
        format!("seal {period}"),
        format!("bill mill {period} --wait"),
    ] {
        assert_says(run(cluster, &line), 0, &[]);
    }

    // This is what `import --clear` books, which needs longer epochs.
    let labels = ["meter", "estimated#1 meter", "measured#1 import --clear"];
    let zeros = labels.map(|label| json!({"meterId": "roof", "epoch": epoch, "drawn": 0, "label": label}));
    cluster.ok(1, "balancing.setSettlements", &json!(zeros));
    assert_says(run(cluster, &format!("seal {period}")), 0, &[]);
    assert_eq!(refused(cluster, &period, &["cleared-values"])["meter"], "roof");
}

#[test]
fn a_year_is_refused_unless_its_epoch_has_values() {
    let cluster = &Plan::nodes(1).start();
    for (epoch, expected) in [(2025, (2, true)), (2027, (0, false))] {
        cluster.ok(
            1,
            "balancing.setSettlement",
            &json!({"meterId": "mill", "epoch": epoch, "drawn": 1, "label": "meter"}),
        );
        let Output { code, stderr, .. } = run(cluster, "bill mill --from 2026 --to 2027 --draft");
        assert_eq!(
            (code, stderr.says(phrase!("begins at 1970-01-22"))),
            expected,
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
        fs::create_dir(cluster.path(kept)).expect("a folder");
        let name = path(cluster, &format!("{kept}/mill"));
        let save = |to: &str, options: &[&str]| {
            cluster.cli(
                &[
                    &[
                        "bill",
                        "mill",
                        "--from",
                        "2020-01-01",
                        "--to",
                        to,
                        "--wait",
                        "--out",
                        &name,
                    ],
                    options,
                ]
                .concat(),
            )
        };
        let read = |ending| fs::read(format!("{name}.{ending}")).expect("a file");
        fs::write(format!("{name}.{kept}"), VALUES).expect("a file");

        let warning = phrase!(".{kept} isn't a bill", kept);
        assert_says(save("2020-01-01", &[]), 0, &[warning]);
        let earlier = read(written);
        assert_says(save("2020-01-02", &[]), 2, &[phrase!("add --force")]);
        assert_says(save("2020-01-02", &["--force"]), 0, &[warning]);
        assert_ne!(read(written), earlier);
        assert_eq!(read(kept), VALUES);
    }
}

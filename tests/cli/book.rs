//! `gridseal book` beside the other sources of meter values, and `--at`.

use phrases::phrase;
use serde_json::json;

use super::ppa::says;
use crate::common::{Cluster, Plan};

const NOON: &str = "--at 2025-06-01T12:00";
const EPOCH: u64 = 1_943_088;

/// The sum of a meter's values at noon, in watt-hours drawn.
fn net(cluster: &Cluster, meter: &str) -> i64 {
    let metered = cluster.ok(
        1,
        "balancing.metered",
        &json!({"assets": [meter], "epochs": [EPOCH]}),
    );
    let statements = metered[0]["statements"].as_array().expect("statements");
    statements
        .iter()
        .map(|statement| statement["drawn"].as_i64().expect("an energy"))
        .sum()
}

#[track_caller]
fn book(cluster: &Cluster, words: &str, code: i32, expected: &str) {
    says(cluster, &format!("book {words} {NOON}"), code, expected);
}

#[test]
fn a_value_counts_once_before_and_after_an_import() {
    let cluster = Plan::nodes(1).start();
    for (meter, option, label, heading, sign) in [
        ("ann", "--drawn", "consumption", "Verbrauch", 1),
        ("roof", "--fed-in", "feed-in", "production", -1),
    ] {
        let file = format!("start,{heading} (kWh)\n2025-06-01 12:00,0.4\n2025-06-01 12:15,0.5\n");
        std::fs::write(cluster.path(&format!("{meter}.csv")), file).expect("a file");

        book(
            &cluster,
            &format!("{meter} {option} 0.6kWh"),
            0,
            phrase!("The meter is new"),
        );
        says(
            &cluster,
            &format!("import {meter}.csv --zone UTC --replace-label {label}"),
            0,
            phrase!("1 changed"),
        );
        assert_eq!(net(&cluster, meter), sign * 400);

        book(
            &cluster,
            &format!("{meter} {option} 0.7kWh"),
            0,
            phrase!("It replaces 0.4 kWh"),
        );
        assert_eq!(net(&cluster, meter), sign * 700);
    }

    says(
        &cluster,
        "ppa add sun --seller roof --buyer ann --energy 5kWh --price 200EUR/MWh --from 2025-06-01",
        0,
        "20 ct",
    );
    book(&cluster, "ann --drawn 0.5kWh --seal", 0, phrase!("is sealed"));
    says(
        &cluster,
        &format!("seal --at {EPOCH}"),
        0,
        phrase!("0 of 1 epochs"),
    );
    says(
        &cluster,
        "bill ann --at 2025-06-01T14:10 --zone Europe/Berlin --wait",
        0,
        "0.100000",
    );
}

#[test]
fn another_clients_value_is_replaced_or_named_and_a_mistake_books_nothing() {
    let cluster = Plan::nodes(1).start();
    let set = |label: &str| {
        cluster.ok(
            1,
            "balancing.setSettlement",
            &json!({"meterId": "ann", "epoch": EPOCH, "drawn": 100, "label": label}),
        );
    };
    set("drawn");
    book(
        &cluster,
        "ann --drawn 1kWh",
        0,
        phrase!("replaces 0.1 kWh drawn under the label \"drawn\""),
    );
    set("pump");
    book(&cluster, "ann --drawn 2kWh", 1, "--label");
    book(
        &cluster,
        "ann --drawn 2kWh --label pump",
        0,
        phrase!("adds to 1 kWh drawn"),
    );
    book(
        &cluster,
        "ann --fed-in 0.5kWh",
        0,
        phrase!("also has 1 kWh drawn"),
    );

    book(&cluster, "ann --fed-in 2", 2, phrase!("such as 1.5kWh"));
    book(&cluster, "ann --fed-in -2kWh", 2, phrase!("without a minus sign"));
    book(&cluster, "ann", 2, "--drawn");
    says(
        &cluster,
        "book ann --drawn 1kWh --at 2150-01-01T00:00 --seal",
        1,
        phrase!("nothing was booked"),
    );
    assert_eq!(net(&cluster, "ann"), 2500);

    let said = says(
        &cluster,
        "book ann --drawn 1kWh --at 1200",
        0,
        phrase!("a time as --at"),
    );
    assert!(!said.contains("--month"), "{said}");
}

#[test]
fn the_value_of_readings_is_replaced_only_once_they_reach_the_epochs_end() {
    let cluster = Plan::nodes(1).start();
    let read = |minute: u64| {
        let time = EPOCH * 900_000 + minute * 60_000;
        cluster.ok(
            1,
            "metering.updateReading",
            &json!({"meterId": "ann", "time": time, "reading": minute * 100}),
        );
    };

    read(0);
    read(5);
    book(&cluster, "ann --drawn 5kWh", 1, phrase!("only a part"));
    book(
        &cluster,
        "ann --drawn 5kWh --label virtual_1",
        1,
        phrase!("only a part"),
    );
    book(&cluster, "ann --fed-in 0.1kWh", 0, phrase!("also has 0.5 kWh"));
    assert_eq!(net(&cluster, "ann"), 400);

    read(15);
    book(&cluster, "ann --drawn 5kWh", 0, phrase!("replaces 1.5 kWh"));
    read(20);
    assert_eq!(net(&cluster, "ann"), 4900);
}

//! Rounding to watt-hours carries its remainder per meter, direction and day.

use std::collections::BTreeMap;
use std::ops::Range;

use meters::{Report, Value};

use crate::support::guessing;

/// Reads quarter-hours counted from 1 June 2026, 00:00 in Vienna. Returns the values by label.
fn read(headings: &str, cells: &str, quarters: Range<u32>) -> (BTreeMap<String, Vec<i64>>, Report) {
    let row = |at: u32| {
        format!(
            "{:02}.06.2026 {:02}:{:02};{cells}\n",
            1 + at / 96,
            at / 4 % 24,
            at % 4 * 15
        )
    };
    let text = format!("Beginn;{headings}\n{}", quarters.map(row).collect::<String>());
    let mut values = BTreeMap::<String, Vec<i64>>::new();
    let mut take = |value: &Value| {
        values
            .entry(value.label.to_string())
            .or_default()
            .push(value.drawn)
    };
    let summary = guessing("").read("home.csv", text.as_bytes(), &mut take);
    (values, summary.expect("readable"))
}

#[test]
fn each_direction_keeps_its_daily_sum() {
    let (values, summary) = read("Bezug (kWh);Einspeisung (kWh)", "0,0004;0,0106", 0..192);
    for (label, exact, day) in [("Bezug", 0.4, 38), ("Einspeisung", -10.6, -1_018)] {
        let (first, second) = values[label].split_at(96);
        assert_eq!(first.iter().sum::<i64>(), day, "{label}");
        assert_eq!(first, second, "the carry restarts at local midnight");
        assert!(first.iter().all(|value| (*value as f64 - exact).abs() < 1.0));
    }
    assert!(summary.rounded);
}

#[test]
fn tariffs_share_the_carry() {
    let (values, _) = read("Bezug HT (kWh);Bezug NT (kWh)", "0,0005;0,0005", 0..3);
    assert_eq!(values.values().flatten().sum::<i64>(), 3);
}

#[test]
fn a_download_that_starts_later_agrees_from_the_next_midnight() {
    let whole = &read("Bezug (kWh)", "0,0123", 0..192).0["Bezug"][41..];
    let later = &read("Bezug (kWh)", "0,0123", 41..192).0["Bezug"];
    assert_eq!(whole[55..], later[55..]);
    assert!(whole.iter().zip(later).all(|(a, b)| a.abs_diff(*b) <= 1));
}

#[test]
fn whole_watt_hours_are_not_rounded() {
    let (values, summary) = read("Bezug (kWh)", "0,012", 0..3);
    assert_eq!((&values["Bezug"][..], summary.rounded), (&[12; 3][..], false));
}

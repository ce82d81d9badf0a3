//! Files that describe the same energy under different headings, or have the same name.

use phrases::{Says as _, phrase};

use crate::folder::{community, refused, study};

/// Two quarter-hours, with these headings and cells.
fn file(headings: &str, [first, second]: [&str; 2]) -> String {
    format!(
        "Von;Bis;{headings}\n04.03.2025 00:00;04.03.2025 00:15;{first}\n04.03.2025 00:15;04.03.2025 00:30;{second}\n"
    )
}

fn one(files: &str) -> String {
    community(&["A"], "buy = '24 ct'").replace("{ path = 'm.csv' }", files)
}

const ALL: &str = "{ path = '*.csv', layout = { meter = 'A' } }";

fn totals(entries: &str, files: &[&str]) -> [i64; 2] {
    let files: Vec<(&str, &str)> = ["1.csv", "2.csv", "3.csv"]
        .into_iter()
        .zip(files.iter().copied())
        .collect();
    let (study, _) = study(&one(entries), &files).expect("it runs");
    let account = &study.variants[0].1.accounts[0];
    [account.used, account.made]
}

#[test]
fn the_same_energy_counts_once_under_any_heading() {
    let total = file("Verbrauch (kWh)", ["0,4", "0,3"]);
    let renamed = file("Bezug (kWh)", ["0,4", "0,3"]);
    let registers = file("Bezug HT (kWh);Bezug NT (kWh)", ["0,1;0,3", "0,3;0"]);
    let (high, low) = (
        file("Bezug HT (kWh)", ["0,1", "0,3"]),
        file("Bezug NT (kWh)", ["0,3", "0,0"]),
    );
    for files in [
        &[&*total, &renamed][..],
        &[&total, &registers],
        &[&registers, &total],
        &[&high, &low],
        &[&high, &low, &total],
        &[&total, &high, &low],
    ] {
        assert_eq!(totals(ALL, files), [700, 0], "{files:?}");
    }
    let other = file("Bezug (kWh)", ["0,4", "0,2"]);
    refused(
        &one(ALL),
        &[("1.csv", &total), ("2.csv", &other)],
        &[
            phrase!("1.csv and 2.csv differ"),
            phrase!("300 Wh, the other 200"),
        ],
    );
}

#[test]
fn feed_in_counts_once_beside_a_signed_series() {
    let signed = file("Verbrauch (kWh)", ["0,4", "-0,3"]);
    assert_eq!(
        totals(ALL, &[&signed, &file("Einspeisung (kWh)", ["0,0", "0,3"])]),
        [400, 300]
    );
}

#[test]
fn one_heading_may_serve_both_directions() {
    let entries = "{ path = '1.csv', layout = { meter = 'A', flow = 'drawn' } }, \
                   { path = '2.csv', layout = { meter = 'A', flow = 'fed-in' } }";
    let files = [
        file("Wert (kWh)", ["0,4", "0,3"]),
        file("Wert (kWh)", ["0,0", "0,2"]),
    ];
    assert_eq!(totals(entries, &[&files[0], &files[1]]), [700, 200]);
}

#[test]
fn files_of_the_same_name_are_told_apart_by_their_folders() {
    let (anna, ben) = (
        file("Verbrauch (kWh)", ["0,4", "0,3"]),
        file("Verbrauch (kWh)", ["0,1", "0,2"]),
    );
    let files = [("anna/A.csv", &*anna), ("ben/A.csv", &*ben)];
    refused(
        &one("{ path = '*/A.csv' }"),
        &files,
        &[phrase!("anna/A.csv and ben/A.csv differ"), "layout = { meter ="],
    );
    let entries = "{ path = 'anna/A.csv' }, { path = 'ben/A.csv', layout = { meter = 'B' } }";
    let (study, _) = study(&(one(entries) + "[[member]]\nname = 'B'"), &files).expect("it runs");
    let used: Vec<i64> = study.variants[0]
        .1
        .accounts
        .iter()
        .map(|account| account.used)
        .collect();
    assert_eq!(used, [700, 300]);
}

#[test]
fn a_later_entry_corrects_an_earlier_one_unless_it_is_only_estimated() {
    let entries = format!("{}, {}", ALL.replace('*', "[12]"), ALL.replace('*', "3"));
    let month = file("Verbrauch (kWh)", ["0,4", "0,3"]);
    let rival = file("Verbrauch (kWh)", ["0,4", "0,9"]);
    for (second, correction, used) in [
        (&month, file("Verbrauch (kWh)", ["", "0,1"]), 500),
        (
            &month,
            file("Bezug HT (kWh);Bezug NT (kWh)", ["0,1;0,1", "0,3;0"]),
            500,
        ),
        (&month, file("Verbrauch (kWh)", ["", "0"]), 400),
        (
            &month,
            file("Verbrauch (kWh);Status", ["0,1;geschätzt", "0,2;gemessen"]),
            600,
        ),
        (&rival, month.clone(), 700),
    ] {
        assert_eq!(
            totals(&entries, &[&month, second, &correction]),
            [used, 0],
            "{correction}"
        );
    }
    let files = [("1.csv", &*month), ("3.csv", &*rival)];
    let (study, _) = study(&one(&entries), &files).expect("it runs");
    assert!(
        study
            .values
            .warnings()
            .concat()
            .says(phrase!("those of 3.csv count"))
    );
}

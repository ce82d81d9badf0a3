use phrases::phrase;

use super::national_xml::record;
use super::{JUNE, TEN, assert_refused, edit, file, read, zip};

use crate::support::guessing;

fn table(heading: &str, rows: &[(&str, &str)]) -> Vec<u8> {
    let rows = rows
        .iter()
        .map(|(time, value)| format!("01.06.2026 {time};{value}\n"));
    format!("Zeitstempel von;{heading} (kWh)\n{}", rows.collect::<String>()).into_bytes()
}

#[test]
fn zipped_nem12_is_read() {
    let day = read(file("nem12-day.zip"), "");
    assert_eq!(
        day.flows()[..3],
        [(1_935_224, 100), (1_935_225, 100), (1_935_226, 105)]
    );
    assert_eq!((day.sum(), day.values.len()), (11_430, 96));
    let nested = zip(&[("inner.zip", &file("nem.zip"))]);
    assert_eq!(read(nested, "").sum(), 24_000);
}

#[test]
fn every_file_is_read_or_listed() {
    let anna = table("Verbrauch", &[("00:00", "0,25"), ("00:15", "0,3")]);
    let archive = zip(&[
        ("anna.csv", &anna),
        ("__MACOSX/._anna.csv", b"\0\x05"),
        ("terms.pdf", b"%PDF"),
        ("README.txt", b"Your values.\n"),
        ("customer.xml", b"<feed><entry/></feed>"),
        (
            "days.csv",
            b"Datum;Verbrauch (kWh)\n01.06.2026;8,5\n02.06.2026;9,1\n",
        ),
        ("ben.xlsx", &file("o-time.xlsx")),
    ]);
    let all = read(archive, "");
    assert_eq!(
        (all.meters(), all.summary.meters),
        (vec!["home-anna", "home-ben"], 2)
    );
    assert_eq!(
        all.summary.skipped_names(),
        ["README.txt", "customer.xml", "days.csv", "terms.pdf"]
    );
    assert_refused(
        zip(&[("anna.csv", &anna), ("ben.csv", b"a;b\n1;2\n")]),
        phrase!("ben.csv: no table"),
    );
    assert_refused(
        zip(&[("a.csv", &anna), ("b.xml", &file("gb-cut.xml"))]),
        phrase!("b.xml: line"),
    );
    assert_refused(
        zip(&[("n.csv", &file("nem-96.csv"))]),
        phrase!("n.csv: the day has 96"),
    );
    assert_refused(
        zip(&[("terms.pdf", b"%PDF")]),
        phrase!("no file of interval values"),
    );
}

#[test]
fn files_of_the_same_name_in_two_folders_are_two_meters() {
    let values = table("Verbrauch", &[("00:00", "0,25"), ("00:15", "0,3")]);
    let both = read(zip(&[("anna/june.csv", &values), ("ben/june.csv", &values)]), "");
    assert_eq!(
        (both.meters(), both.sum()),
        (vec!["home-anna-june", "home-ben-june"], 1_100)
    );
}

#[test]
fn a_file_in_an_archive_is_named_after_both() {
    let values = table("Wert", &[("00:00", "0,25"), ("00:15", "0,3")]);
    for (archive, file, meter, first) in [
        ("anna.zip", "Verbrauch.csv", "anna-Verbrauch", 250),
        ("Verbrauch.csv.zip", "Verbrauch.csv", "Verbrauch", 250),
        ("Verbrauch.zip", "Einspeisung.csv", "Einspeisung", -250),
    ] {
        let layout = guessing("time_zone = 'Europe/Berlin'");
        let mut read = Vec::new();
        layout
            .read(archive, &zip(&[(file, &values)])[..], &mut |value| {
                read.push(value.clone())
            })
            .expect("it can be read");
        assert_eq!((&*read[0].meter, read[0].drawn), (meter, first));
    }
}

#[test]
fn energy_in_two_files_counts_once() {
    let first = table("Verbrauch", &[("00:00", "0,25"), ("00:15", "0,3")]);
    let second = table("Bezug", &[("00:15", "0,3"), ("00:30", "0,4")]);
    let fed_in = table("Einspeisung", &[("00:00", "0,1"), ("00:15", "0")]);
    let all = read(
        zip(&[("a.csv", &first), ("b.csv", &second), ("c.csv", &fed_in)]),
        "meter = 'M'",
    );
    assert_eq!(
        all.flows(),
        [
            (JUNE, -100),
            (JUNE, 250),
            (JUNE + 1, 0),
            (JUNE + 1, 300),
            (JUNE + 2, 400)
        ]
    );
    let other = table("Bezug", &[("00:15", "0,9"), ("00:30", "0,4")]);
    assert_refused(
        zip(&[("a.csv", &first), ("a.txt", &other)]),
        phrase!("a.csv and a.txt have different values"),
    );
}

#[test]
fn a_later_document_corrects_an_earlier_one() {
    let early = record(&[("1-1:1.9.0 G.01", ["0.9", "0.3"])]);
    let late = edit(
        &record(&[("1-1:1.9.0 G.01", ["0.25", "0.3"])]),
        "2026-06-02",
        "2026-06-09",
    );
    let both = read(
        zip(&[("a.xml", late.as_bytes()), ("b.xml", early.as_bytes())]),
        "",
    );
    assert_eq!(both.flows(), [(TEN, 250), (TEN + 1, 300)]);
    both.assert_note(phrase!("issued later"));
}

#[test]
fn a_copy_in_another_format_does_not_count_twice() {
    let feed = file("gb-flat.xml");
    let all = read(
        zip(&[("data.xml", &feed), ("data_formatted.html", b"<html></html>")]),
        "",
    );
    assert_eq!(all.sum(), read(feed, "").sum());
    assert!(all.summary.skipped_names().contains(&"data_formatted.html"));
    let values = table("Verbrauch", &[("00:00", "0,8"), ("01:00", "0,4")]);
    assert_refused(
        zip(&[("a.csv", &values), ("b.txt", &values)]),
        phrase!("count twice"),
    );
}

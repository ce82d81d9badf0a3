//! Small files that would need gigabytes or minutes without the limits.

use phrases::phrase;

use super::mscons::{message, register};
use super::sheets::{TWO, ods, xls};
use super::{assert_refused, file, read, zip};

/// An archive whose first file declares this unpacked size.
fn declaring(size: u32, name: &str) -> Vec<u8> {
    let other = if name.starts_with("xl/") {
        "xl/workbook.xml"
    } else {
        "empty"
    };
    let mut archive = zip(&[(name, b"100,NEM12,1,A,B\n900\n"), (other, b"")]);
    let directory = archive
        .windows(4)
        .position(|bytes| bytes == b"PK\x01\x02")
        .expect("it has one");
    archive[directory + 24..directory + 28].copy_from_slice(&size.to_le_bytes());
    archive
}

#[test]
fn a_far_cell_costs_nothing() {
    let near = read(file("x-far4.xlsx"), "").flows();
    assert!(!near.is_empty());
    assert_eq!(read(file("x-far2.xlsx"), "").flows(), near);
    let note = "<table-row><table-cell number-columns-repeated='90'/><table-cell><p>note</p></table-cell></table-row>";
    assert_eq!(read(ods(note), "").flows(), TWO);
    assert_refused(xls((65_535, 1_400)), phrase!("used ranges"));
}

#[test]
fn repeated_cells_are_counted_before_they_are_stored() {
    let filled = "<table-row number-rows-repeated='9000'><table-cell number-columns-repeated='9000' value='1'/></table-row>";
    assert_refused(ods(filled), phrase!("filled cells"));
}

#[test]
fn archives_are_measured_before_they_are_unpacked() {
    assert_refused(declaring(2_000_000_000, "a.csv"), phrase!("bytes when unpacked"));
    assert_refused(declaring(5, "a.csv"), "a.csv");
    assert_refused(
        declaring(500_000_000, "xl/sharedStrings.xml"),
        phrase!("shared strings"),
    );
    assert_refused(
        declaring(500_000_000, "xl/worksheets/sheet1.xml"),
        phrase!("per packed byte"),
    );
    let deep = zip(&[("b.zip", &zip(&[("c.zip", &file("nem.zip"))]))]);
    assert_refused(deep, phrase!("levels of zip archives"));
}

#[test]
fn time_is_limited() {
    assert_refused(file("gb-huger.xml"), phrase!("days in one reading"));
    assert_refused(file("far.csv"), phrase!("years between"));
    let years =
        register("1-1:1.9.0", &[]) + "QTY+220:1'DTM+163:202301010000?+00:303'DTM+164:202601010000?+00:303'";
    let meters: String = (0..60).map(|meter| format!("LOC+172+M{meter}'{years}")).collect();
    assert_refused(message(&meters), phrase!("readings longer than a day"));
    let counter =
        "Zeit;Zählerstand Bezug kWh\n01.06.1980 00:00;1\n01.06.1980 00:15;2\n01.06.2070 00:00;900\n";
    assert_refused(counter, phrase!("days in one reading"));
}

#[test]
fn lines_columns_and_depth_are_limited() {
    assert_refused(
        format!("Zeit;Verbrauch kWh{}", ";".repeat(2_000_000)),
        phrase!("16384 columns"),
    );
    assert_refused(
        format!("Zeit;\"{}", "x".repeat(2_000_000)),
        phrase!("bytes in one line"),
    );
    assert_refused(
        format!("UNB+{}", "x".repeat(2_000_000)),
        phrase!("bytes in one line"),
    );
    assert_refused("words\n".repeat(20_000), phrase!("rows without a number"));
    assert_refused("<feed>".repeat(100), phrase!("levels of XML"));
}

#[test]
fn an_absurd_amount_is_a_bad_row() {
    let table =
        "Zeitstempel von;Verbrauch (kWh)\n01.06.2026 00:00;0,25\n01.06.2026 00:15;99999999999999999999\n";
    assert_refused(table, phrase!("more energy than any meter counts"));
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_rows_outside_tables_are_limited() {
    assert_refused("1,x\n".repeat(200_001), phrase!("rows outside tables"));
}

#[test]
fn a_title_is_read_after_a_long_run_of_other_rows() {
    let file = "1;x\n".repeat(1_100)
        + "Meter number;12345678\nZeit;Bezug (kWh)\n01.06.2026 00:00;0,5\n01.06.2026 00:15;0,25\n";
    let read = crate::support::read("a.csv", file.as_bytes(), "");
    assert_eq!(read.meters(), [("12345678", 750)]);
}

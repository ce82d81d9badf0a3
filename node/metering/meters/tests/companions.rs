//! Columns beside a metered one that must not be added to it.

use phrases::phrase;

use crate::support::{DRAWN, IGNORE, kwh, load, quarters, read, read_as_chosen, read_as_suggested, surplus};

const VIENNA: &str = "time_zone = 'Europe/Vienna'";

/// Sixteen quarter-hours with 6,000 Wh in the first column.
fn beside_load(headings: &str, other: impl Fn(usize) -> i64) -> Vec<u8> {
    let rows = quarters(16, |at| format!("{};{}", kwh(load(at)), kwh(other(at))));
    format!("Zeit;{headings}\n{rows}").into_bytes()
}

#[test]
fn heat_forecasts_limits_and_prices_are_listed_and_not_booked() {
    for (heading, reason) in [
        ("Heat produced (kWh)", "heat"),
        ("W\u{e4}rmeerzeugung (kWh)", "heat"),
        ("Erzeugte W\u{e4}rme (kWh)", "heat"),
        ("Thermal energy (kWh)", "heat"),
        ("PV forecast (kWh)", "forecast"),
        ("Prognose Erzeugung (kWh)", "forecast"),
        ("Export limit (kW)", "limit"),
        ("Export earnings", "price"),
        ("Feed-in tariff", "price"),
        ("Solar radiation", phrase!("not energy")),
        ("Spotpris (\u{f6}re/kWh)", "price"),
    ] {
        let read = read(
            "a.csv",
            &beside_load(&format!("Verbrauch (kWh);{heading}"), surplus),
            VIENNA,
        );
        assert_eq!(read.totals(), (6_000, 0), "{heading}");
        read.assert_notes(reason);
    }
    let rate = beside_load("Consumption;Rate", |at| 200 + surplus(at));
    assert_eq!(
        read("a.csv", &rate, &format!("{VIENNA}\nunit = 'kWh'")).totals(),
        (6_000, 0)
    );
}

#[test]
fn a_file_of_only_forecasts_is_read() {
    let file = beside_load("Load forecast (kWh);PV forecast (kWh)", surplus);
    assert_eq!(read("a.csv", &file, VIENNA).totals(), (6_000, 1_920));
}

#[test]
fn extremes_of_power_are_not_added_to_its_mean() {
    for other in ["Peak import (kW)", "Import max (kW)"] {
        let file = beside_load(&format!("Import (kW);{other}"), |at| load(at) + 300);
        assert_eq!(read("a.csv", &file, VIENNA).totals(), (1_500, 0), "{other}");
    }
}

/// The totals of two columns about which the reader must ask, if the user adds them up.
fn both_as_drawn(headings: &str) -> (i64, i64) {
    let choices = Vec::from_iter(headings.split(';').map(|heading| (heading, DRAWN)));
    read_as_chosen("a.csv", &beside_load(headings, surplus), VIENNA, &choices).totals()
}

#[test]
fn a_lone_tariff_counts_only_if_the_other_column_lacks_it() {
    let headings = "Verbrauch (kWh);Verbrauch NT (kWh)";
    let within = beside_load(headings, |at| if at < 8 { load(at) } else { 0 });
    assert_eq!(read("a.csv", &within, VIENNA).totals(), (6_000, 0));
    assert_eq!(both_as_drawn(headings), (7_920, 0));
}

#[test]
fn a_running_total_is_not_added_to_its_amounts() {
    let file = beside_load("Usage (kWh);Usage day (kWh)", |at| (0..=at).map(load).sum());
    assert_eq!(read("a.csv", &file, VIENNA).totals(), (6_000, 0));
}

#[test]
fn columns_of_other_periods_are_asked_about() {
    for headings in [
        "Verbrauch 2026 (kWh);Verbrauch 2025 (kWh)",
        "Verbrauch 15min (kWh);Verbrauch 24h (kWh)",
    ] {
        let file = beside_load(headings, |at| 9_000 + surplus(at));
        let choices: Vec<_> = headings.split(';').zip([DRAWN, IGNORE]).collect();
        assert_eq!(
            read_as_chosen("a.csv", &file, VIENNA, &choices).totals(),
            (6_000, 0),
            "{headings}"
        );
    }
    assert_eq!(
        both_as_drawn("Verbrauch 2001 (kWh);Verbrauch 2002 (kWh)"),
        (7_920, 0)
    );
}

#[test]
fn an_inverters_inputs_are_not_added_to_its_output() {
    let layout = format!("{VIENNA}\nflow = 'fed-in'");
    let file = beside_load("AC Power (kW);DC Power (kW)", |at| load(at) + 12);
    assert_eq!(read("a.csv", &file, &layout).totals(), (0, 1_500));
    let rows = quarters(16, |at| format!("{0};{0};{1}", load(at) / 2, load(at)));
    let file = format!("Zeit;PV1 Power (W);PV2 Power (W);PV Power (W)\n{rows}");
    assert_eq!(read("a.csv", file.as_bytes(), &layout).totals(), (0, 1_500));
}

#[test]
fn a_rating_in_a_heading_is_not_its_unit() {
    let file = format!(
        "Zeit;Bezug (kWh) Anschluss 15 kW\n{}",
        quarters(16, |at| kwh(load(at)))
    );
    assert_eq!(read("a.csv", file.as_bytes(), VIENNA).totals(), (6_000, 0));
}

#[test]
fn actual_and_estimated_values_can_be_one_meter() {
    let rows = quarters(16, |at| match at % 4 {
        0 => format!(";{}", kwh(load(at))),
        _ => format!("{};", kwh(load(at))),
    });
    let file = format!("Zeit;Actual usage (kWh);Estimated usage (kWh)\n{rows}");
    assert_eq!(
        read_as_chosen(
            "a.csv",
            file.as_bytes(),
            VIENNA,
            &[("Actual usage (kWh)", DRAWN), ("Estimated usage (kWh)", DRAWN)]
        )
        .meters(),
        [("a", 6_000)]
    );
}

#[test]
fn an_export_register_is_suggested_as_fed_in() {
    let rows = |register: &str, amount: fn(usize) -> i64| {
        quarters(16, |at| format!("{register};{}", kwh(amount(at))))
    };
    let file = format!(
        "Zeit;Register;Value (kWh)\n{}{}",
        rows("771#E1", load),
        rows("771#B1", surplus)
    );
    assert_eq!(
        read_as_suggested("a.csv", file.as_bytes(), VIENNA).totals(),
        (6_000, 1_920)
    );
}

#[test]
fn rows_of_forecasts_are_not_added_to_metered_rows() {
    let rows = |register: &str| quarters(16, |at| format!("{register};{}", kwh(load(at))));
    let file = format!(
        "Zeit;Register;Value (kWh)\n{}{}",
        rows("Import"),
        rows("Import forecast")
    );
    let read = read("a.csv", file.as_bytes(), VIENNA);
    assert_eq!(read.totals(), (6_000, 0));
    read.assert_notes(phrase!("Import forecast (forecast"));
}

#[test]
fn a_remark_about_a_battery_does_not_hide_a_column() {
    for drawn in [
        "Import incl. battery",
        "Bezug ohne Eigenverbrauch",
        "Bezug Speicherofen",
    ] {
        let file = beside_load(&format!("{drawn} (kWh);Export (kWh)"), surplus);
        assert_eq!(read("a.csv", &file, VIENNA).totals(), (6_000, 1_920), "{drawn}");
    }
}

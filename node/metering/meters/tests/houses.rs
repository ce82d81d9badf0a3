//! Exports of inverters and energy managers: directions and consistent pairs of columns.

use meters::{Error, Report, Value};
use phrases::{Says as _, phrase};

use crate::support::guessing;

/// The first quarter-hour of 1 June 2026 in Vienna.
const JUNE: u64 = 1_978_072;

fn read(text: &str, layout: &str) -> (Vec<(u64, i64)>, Result<Report, Error>) {
    let mut layout = guessing(layout);
    layout
        .options
        .time_zone
        .get_or_insert_with(|| "Europe/Vienna".to_owned());
    let mut values = Vec::new();
    let mut take = |value: &Value| values.push((value.epoch, value.drawn));
    let summary = layout.read("home.csv", text.as_bytes(), &mut take);
    values.sort_unstable();
    (values, summary)
}

#[track_caller]
fn reads(text: &str, layout: &str, expected: &[(u64, i64)]) -> Report {
    let (values, summary) = read(text, layout);
    let summary = summary.expect("it can be read");
    assert_eq!(values, expected, "{text}{summary:?}");
    assert_eq!(summary.problems, []);
    summary
}

#[track_caller]
fn asks(text: &str, layout: &str) -> String {
    match read(text, layout) {
        (values, Err(Error::Ask { question, flag })) if values.is_empty() => format!("{question}: {flag}"),
        other => panic!("{text}{other:?}"),
    }
}

#[test]
fn a_house_is_counted_once() {
    let summary = reads(
        "Uhrzeit;Netzbezug [kW];Netzeinspeisung [kW];Stromverbrauch [kW];Akkubeladung [kW];Akkuentnahme [kW];\
         Stromerzeugung [kW];Akku Spannung [V]\n\
         01.06.2026 00:00:00;0,4;0,0;0,8;0,0;0,4;0,0;51,2\n01.06.2026 00:15:00;0,0;0,8;0,4;0,4;0,0;1,6;51,2\n",
        "",
        &[(JUNE, 0), (JUNE, 200), (JUNE + 1, -400), (JUNE + 1, 100)],
    );
    let said = summary.to_string();
    assert!(
        said.says(phrase!("(the house's consumption and production)")),
        "{said}"
    );
    for name in ["Netzbezug [kW]", "Netzeinspeisung [kW]", "Akkubeladung [kW]"] {
        assert!(summary.skipped_names().contains(&name), "{summary:?}");
    }
    reads(
        "Time,Production (Wh),Consumption (Wh),Import (Wh),Export (Wh)\n\
         2026-06-01 00:00,0,141,141,0\n2026-06-01 00:15,500,300,0,200\n",
        "",
        &[(JUNE, 0), (JUNE, 141), (JUNE + 1, -500), (JUNE + 1, 300)],
    );
    // Without production, what passed the grid is the pair that is whole.
    let summary = reads(
        "Time,Consumption (Wh),Imported from grid (Wh),Exported to grid (Wh)\n\
         2026-06-01 00:00,141,100,0\n2026-06-01 00:15,300,0,200\n",
        "",
        &[(JUNE, 0), (JUNE, 100), (JUNE + 1, -200), (JUNE + 1, 0)],
    );
    assert!(
        summary
            .to_string()
            .says(phrase!("(import from the grid and export)"))
    );
}

#[test]
fn tariffs_add_up_and_totals_stand_for_them() {
    let rows = "2026-06-01 00:00,3,1,2\n2026-06-01 00:15,7,3,4\n";
    reads(
        &format!("Time,Import total (Wh),Import T1 (Wh),Import T2 (Wh)\n{rows}"),
        "",
        &[(JUNE, 3), (JUNE + 1, 7)],
    );
    reads(
        &format!("Time,SOC (%),Import day (Wh),Import night (Wh)\n{rows}"),
        "",
        &[(JUNE, 1), (JUNE, 2), (JUNE + 1, 3), (JUNE + 1, 4)],
    );
}

#[test]
fn quantities_that_overlap_are_asked_about() {
    let text = "Time,Production (Wh),Export (Wh)\n2026-06-01 00:00,5,2\n2026-06-01 00:15,6,3\n";
    let asked = asks(text, "");
    assert!(
        asked.contains("columns = { \"Production (Wh)\" = \"?\", \"Export (Wh)\" = \"?\" } # replace"),
        "{asked}"
    );
    reads(
        text,
        "columns = { \"Production (Wh)\" = { flow = \"fed-in\" } }",
        &[(JUNE, -5), (JUNE + 1, -6)],
    );
    asks(
        "Time,Kitchen consumption (Wh),House consumption (Wh)\n2026-06-01 00:00,5,12\n2026-06-01 00:15,6,13\n",
        "",
    );
    asks(
        "Time,Anna (Wh),Ben (Wh),Carla (Wh)\n2026-06-01 00:00,5,12,3\n2026-06-01 00:15,6,13,4\n",
        "",
    );
}

#[test]
fn production_is_fed_in_whatever_it_is_called() {
    for heading in [
        "Feed-in Power(kW)",
        "Ertrag (kW)",
        "Yield(kW)",
        "Energy Produced (kW)",
        "PV (kW)",
        "Pac(kW)",
        "1-1:2.29.0 [kW]",
        "2.8.0 (kW)",
        "-A/40123456 [kW]",
        "To grid (kW)",
        "PV-Ertrag [kW]",
    ] {
        let text = format!("Time,{heading}\n2026-06-01 00:00,0.4\n2026-06-01 00:15,0.8\n");
        reads(&text, "", &[(JUNE, -100), (JUNE + 1, -200)]);
    }
    for heading in ["Energy (kW)", "Power (kW)", "Xyz (kW)"] {
        let text = format!("Time,{heading}\n2026-06-01 00:00,0.4\n2026-06-01 00:15,0.8\n");
        let asked = asks(&text, "");
        assert!(
            asked.says_last(phrase!("could be drawn or fed in: --flow drawn or --flow fed-in")),
            "{asked}"
        );
        reads(&text, "flow = 'fed-in'", &[(JUNE, -100), (JUNE + 1, -200)]);
        reads(&text, "flow = 'drawn'", &[(JUNE, 100), (JUNE + 1, 200)]);
    }
}

#[test]
fn directions_stand_in_codes_in_rows_and_below_headings() {
    let both = [(JUNE, 0), (JUNE, 100), (JUNE + 1, -300), (JUNE + 1, 0)];
    reads(
        "Datum;+A/40123456 [kW];Status;-A/40123456 [kW];Status\n\
         01.06.2026 00:15;0,4;OK;0,0;OK\n01.06.2026 00:30;0,0;OK;1,2;OK\n",
        "meter = 'M'",
        &both,
    );
    reads(
        "Datum;Uhrzeit;1-1:1.29.0 [kWh];1-1:2.29.0 [kWh]\n01.06.2026;00:00;0,1;0,0\n01.06.2026;00:15;0,0;0,3\n",
        "",
        &both,
    );
    reads(
        "Datum und Uhrzeit,Energie | Symo 8.2-3-M (1),Verbrauch\n[dd.MM.yyyy HH:mm],[Wh],[Wh]\n\
         01.06.2026 00:00,0.00,100.00\n01.06.2026 00:15,300.00,0.00\n",
        "",
        &both,
    );
    let hour = |first: u64, value: i64| (first..first + 4).map(move |epoch| (epoch, value));
    let expected: Vec<_> = hour(JUNE, 100).chain(hour(JUNE + 4, -200)).collect();
    reads(
        "Data;Wartość kWh;Rodzaj\n2026-06-01 1:00;0,4;pobór\n2026-06-01 2:00;0,8;oddanie\n",
        "",
        &expected,
    );
}

#[test]
fn what_is_little_adds_up() {
    let rows = |minutes: usize, count: usize, value: &str| {
        let row = |place: usize| {
            let minute = place * minutes;
            format!("2026-06-01 {:02}:{:02},{value}\n", minute / 60, minute % 60)
        };
        let rows: String = (0..count).map(row).collect();
        let (values, summary) = read(&format!("Time,Load Consumption(kW)\n{rows}"), "");
        summary.expect("it can be read");
        values.iter().map(|(_, drawn)| drawn).sum::<i64>()
    };
    assert_eq!(rows(5, 288, "0.03"), 720);
    assert_eq!(rows(5, 288, "0.031"), 744);
    assert_eq!(rows(15, 96, "0.03"), 720);
}

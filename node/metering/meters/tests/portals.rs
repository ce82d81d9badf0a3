//! Portal tables with codes, shares, sums, several tables and time zones.

use meters::{Error, Report, Value};
use phrases::{Only, Says as _, phrase};

use crate::support::guessing;

/// The first quarter-hour of 1 June 2026 in Vienna.
const JUNE: u64 = 1_978_072;

type Values = Vec<(String, u64, i64)>;

fn read(text: &[u8], layout: &str) -> (Values, Result<Report, Error>) {
    let layout = guessing(layout);
    let mut values = Values::new();
    let mut take = |value: &Value| values.push((value.meter.to_string(), value.epoch, value.drawn));
    let summary = layout.read("home.csv", text, &mut take);
    values.sort_unstable();
    (values, summary)
}

#[track_caller]
fn reads(text: &str, layout: &str, expected: &[(&str, u64, i64)]) -> Report {
    let (values, summary) = read(text.as_bytes(), layout);
    let summary = summary.unwrap_or_else(|error| panic!("{error}\n{text}"));
    assert_eq!(summary.problems, [], "{text}");
    let expected: Values = expected
        .iter()
        .map(|(meter, epoch, drawn)| ((*meter).to_owned(), *epoch, *drawn))
        .collect();
    assert_eq!(values, expected, "{text}{summary:?}");
    summary
}

#[track_caller]
fn asks(text: &str, layout: &str) -> String {
    match read(text.as_bytes(), layout) {
        (values, Err(error @ Error::Ask { .. })) if values.is_empty() => error.to_string(),
        other => panic!("{text}{other:?}"),
    }
}

/// Rows of `HH:MM` and what `value` gives for each quarter-hour of 1 June.
fn day(row: impl Fn(u64, &str, &str) -> String) -> String {
    let clock = |quarter: u64| format!("{:02}:{:02}", quarter / 4 % 24, quarter % 4 * 15);
    (0..96)
        .map(|quarter| row(quarter, &clock(quarter), &clock(quarter + 1)) + "\n")
        .collect()
}

#[test]
fn a_community_has_its_members_above_the_columns() {
    let text = "MeteringpointID;AT0010000000000000001000099990001;AT0010000000000000001000099990001;AT0010000000000000001000099990002\n\
                Name;Anna;Anna;Ben\nEnergy direction;CONSUMPTION;CONSUMPTION;GENERATION\n\
                Period start;01.06.2026 00:00:00;01.06.2026 00:00:00;01.06.2026 00:00:00\n\
                Metercode;Gesamtverbrauch lt. Messung (bei Teilnahme gem. Erzeugung) [KWH];Eigendeckung gemeinschaftliche Erzeugung [KWH];\
                Gesamte gemeinschaftliche Erzeugung [KWH]\n\
                01.06.2026 00:00:00;0,1;0,05;0\n01.06.2026 00:15:00;0,2;0,1;0,3\n";
    let (anna, ben) = (
        "AT0010000000000000001000099990001",
        "AT0010000000000000001000099990002",
    );
    let expected = [
        (anna, JUNE, 100),
        (anna, JUNE + 1, 200),
        (ben, JUNE, 0),
        (ben, JUNE + 1, -300),
    ];
    let summary = reads(text, "", &expected);
    assert_eq!(summary.meters, 2);
}

#[test]
fn registers_that_count_the_same_again_or_something_else_are_left_out() {
    let row = |code: &str, value: &str| format!("01.06.2026 00:00;01.06.2026 00:15;M;{code};{value};kWh\n");
    let heading = "Startdatum;Enddatum;Zählpunktbezeichnung;OBIS;Wert;Einheit\n";
    let community = [
        ("1-1:1.9.0 P.01", "0,3"),
        ("1-1:1.9.0 G.01", "0,4"),
        ("1-1:2.9.0 G.02", "0,2"),
        ("1-1:2.9.0 G.03", "0,1"),
    ];
    let rows: String = community.map(|(code, value)| row(code, value)).concat();
    reads(&format!("{heading}{rows}"), "", &[("M", JUNE, 400)]);
    let rows = [
        row("1-1:1.29.0", "0,4"),
        row("1-1:2.29.0", "0,1"),
        row("1-1:3.29.0", "0,7"),
    ]
    .concat();
    let summary = reads(
        &format!("{heading}{rows}"),
        "",
        &[("M", JUNE, -100), ("M", JUNE, 400)],
    );
    assert_eq!(summary.skipped_names(), ["Enddatum", "1-1:3.29.0"]);
    // Codes that nobody here knows are asked for, and can be told.
    let codes = "Datum;Zeit;Register;Menge (kWh)\n01.06.2026;00:00;GC;0,4\n01.06.2026;00:00;GG;0,1\n01.06.2026;00:00;X;9\n";
    let asked = asks(codes, "");
    assert!(asked.contains("registers = { \"GC\" = \"?\""), "{asked}");
    let told = "registers = { GC = 'drawn', GG = 'fed-in', X = 'ignore' }";
    reads(codes, told, &[("home", JUNE, -100), ("home", JUNE, 400)]);
}

#[test]
fn reactive_energy_and_gas_are_no_energy_in_mscons() {
    let message = |code: &str| {
        format!(
            "UNH+1+MSCONS'LOC+172+M'PIA+5+{code}:SRW'QTY+220:0.4'DTM+163:202605312200?+00:303'DTM+164:202605312215?+00:303'UNT+7+1'"
        )
    };
    reads(&message("1-1?:1.29.0"), "", &[("M", JUNE, 400)]);
    for code in ["1-1?:3.29.0", "7-20?:99.33.17"] {
        let summary = reads(&message(code), "", &[]);
        assert_eq!(summary.to_string(), Only(phrase!("no values of electric energy")));
    }
}

#[test]
fn days_stand_beside_quarter_hours_and_times_may_name_their_last_minute() {
    let text = "Zählpunktnummer;;;Zählpunktnummer;;\nkWh;;;kWh;;\nDATE_FROM;DATE_TO;VALUE;DATE_FROM;DATE_TO;VALUE\n\
                30.05.2026 00:00;30.05.2026 23:59;18,21;01.06.2026 00:00;01.06.2026 00:14;0,1\n\
                31.05.2026 00:00;31.05.2026 23:59;10,9;01.06.2026 00:15;01.06.2026 00:29;0,2\n";
    let zone = "time_zone = 'Europe/Vienna'";
    reads(text, zone, &[("home", JUNE, 100), ("home", JUNE + 1, 200)]);
    let among = "Beginn;Ende;Verbrauch (kWh)\n01.06.2026 00:00;02.06.2026 00:00;8,5\n\
                 01.06.2026 00:00;01.06.2026 00:15;0,1\n01.06.2026 00:15;01.06.2026 00:30;0,2\n";
    reads(among, "", &[("home", JUNE, 100), ("home", JUNE + 1, 200)]);
}

#[test]
fn another_table_below_is_not_taken_for_more_of_the_same() {
    let quarters = "Zeit;Verbrauch (kWh)\n01.06.2026 00:00;0,1\n01.06.2026 00:15;0,2\n";
    let summary = reads(
        &format!("{quarters}\nTag;Summe des Tages\n02.06.2026;8,5\n03.06.2026;9,1\n"),
        "",
        &[("home", JUNE, 100), ("home", JUNE + 1, 200)],
    );
    assert_eq!(summary.skipped_names(), [Only(phrase!("the table below line 5"))]);
    // On the next page of a report the heading comes again.
    let pages = format!("{quarters}\nZeit;Verbrauch (kWh)\n01.06.2026 00:30;0,3\n");
    reads(
        &pages,
        "",
        &[
            ("home", JUNE, 100),
            ("home", JUNE + 1, 200),
            ("home", JUNE + 2, 300),
        ],
    );
    let days = "Datum;Verbrauch (kWh)\n01.06.2026;8,5\n02.06.2026;9,1\n";
    let (values, _) = read(days.as_bytes(), "");
    assert_eq!(values.iter().map(|(.., wh)| wh).sum::<i64>(), 17_600);
    assert!(matches!(
        read(b"<html><body>Please log in</body></html>", "").1,
        Err(Error::NoFeed)
    ));
}

#[test]
fn a_cell_may_hold_both_ends_of_its_time() {
    let expected = [("home", JUNE, 100), ("home", JUNE + 1, 200)];
    for (heading, rows) in [
        (
            "Datum;Zeitraum",
            ["01.06.2026;00:00 - 00:15", "01.06.2026;00:15 - 00:30"],
        ),
        (
            "Datum;Zeitraum",
            ["01.06.2026;00:00-00:15", "01.06.2026;00:15-00:30"],
        ),
        (
            "Zeitraum;",
            ["01.06.2026 00:00-00:15;", "01.06.2026 00:15-00:30;"],
        ),
        (
            "Zeitraum;",
            [
                "2026-06-01 00:00:00 to 2026-06-01 00:15:00;",
                "2026-06-01 00:15:00 to 2026-06-01 00:30:00;",
            ],
        ),
        // Days since 1899, as spreadsheets count.
        ("Zeitpunkt;", ["46174;", "46174,010416667;"]),
        ("Datum;", ["01-Jun-2026 00:00;", "01-Jun-2026 00:15;"]),
    ] {
        let [first, second] = rows;
        let text = format!("{heading};Verbrauch (kWh)\n{first};0,1\n{second};0,2\n");
        reads(&text, "time_zone = 'Europe/Vienna'", &expected);
    }
}

#[test]
fn hours_count_from_nought_or_from_one() {
    for first in [0, 1] {
        let rows: String = (0..24)
            .map(|hour| format!("2026-06-01,{},0.4\n", hour + first))
            .collect();
        let (values, _) = read(
            format!("date,hour,consumption_kwh\n{rows}").as_bytes(),
            "time_zone = 'Europe/Vienna'",
        );
        assert_eq!((values.len(), values[0].1), (96, JUNE), "from {first}");
    }
    let part = "date,hour,consumption_kwh\n2026-06-01,7,0.4\n2026-06-01,8,0.4\n";
    assert!(asks(part, "time_zone = 'Europe/Vienna'").contains("--stamp start for 0 to 23"));
}

#[test]
fn columns_of_a_day_may_name_ends_or_be_numbered() {
    let layout = "time_zone = 'Europe/Vienna'\nunit = 'Wh'\nflow = 'drawn'";
    let ends: Vec<String> = (1..=48)
        .map(|half| format!("{}:{:02}", half / 2 % 24, half % 2 * 30))
        .collect();
    let numbers: Vec<String> = (1..=24).map(|hour| format!("H{hour}")).collect();
    for (names, quarters) in [(ends, 2), (numbers, 4)] {
        let values = vec!["8"; names.len()].join(";");
        let text = format!("Date;{}\n2026-06-01;{values}\n", names.join(";"));
        let expected: Vec<_> = (JUNE..JUNE + 96)
            .map(|epoch| ("home", epoch, 8 / quarters))
            .collect();
        reads(&text, layout, &expected);
        assert!(asks(&text, "time_zone = 'Europe/Vienna'\nunit = 'Wh'").contains("--flow"));
    }
}

#[test]
fn a_counter_may_begin_anew_each_day() {
    let sun = |quarter: u64| 400_u64.saturating_sub(quarter.abs_diff(50) * 20);
    let shown = |quarter: u64| (0..quarter).map(sun).sum::<u64>();
    let rows = day(|quarter, time, _| format!("2026-06-01 {time},{}", shown(quarter)));
    let text = format!("Time,Daily Yield (Wh)\n{rows}");
    let (values, _) = read(text.as_bytes(), "time_zone = 'Europe/Vienna'");
    let made: i64 = values.iter().map(|(_, _, drawn)| drawn).sum();
    assert_eq!(made, -shown(95).cast_signed());
}

#[test]
fn power_and_counters_beside_energy_are_the_same_energy() {
    reads(
        "Datum;kWh;kW;Status\n01.06.2026 00:00;0,1;0,4;OK\n01.06.2026 00:15;0,2;0,8;OK\n",
        "",
        &[("home", JUNE, 100), ("home", JUNE + 1, 200)],
    );
    reads(
        "Ablesezeitpunkt;Zaehlerstand Gesamt - 1.8.0;Verbrauch Gesamt - 1.8.0;Status\n\
         2026-06-01T00:15:00+02:00;11816,5;0,1;VAL\n2026-06-01T00:30:00+02:00;11816,7;0,2;VAL\n",
        "unit = 'kWh'",
        &[("home", JUNE, 100), ("home", JUNE + 1, 200)],
    );
    reads(
        "Zeit;Leistung (kWh/h);Gas (kWh)\n01.06.2026 00:00;0,4;9\n01.06.2026 00:15;0,8;9\n",
        "flow = 'drawn'",
        &[("home", JUNE, 100), ("home", JUNE + 1, 200)],
    );
}

#[test]
fn members_may_stand_in_columns_or_in_rows() {
    let layout = "time_zone = 'Europe/Vienna'\nunit = 'Wh'\nflow = 'drawn'";
    let columns = format!(
        ",Anna,Ben\n{}",
        day(|quarter, time, _| format!("2026-06-01 {time},{},7", quarter % 9))
    );
    let rows = format!(
        "time,household,value\n{}",
        day(|quarter, time, _| format!("2026-06-01 {time},Anna,{}\n2026-06-01 {time},Ben,7", quarter % 9))
    );
    let mut expected: Vec<_> = (0..96)
        .map(|quarter| ("Anna", JUNE + quarter, quarter.cast_signed() % 9))
        .collect();
    expected.extend((0..96).map(|quarter| ("Ben", JUNE + quarter, 7)));
    reads(&columns, layout, &expected);
    reads(&rows, layout, &expected);
    assert!(
        asks(&columns, "time_zone = 'Europe/Vienna'")
            .says(phrase!("use --layout FILE with columns = { \"Anna\" = \"?\""))
    );
}

#[test]
fn units_may_be_written_apart_and_others_are_named() {
    let text = "Zeit;Verbrauch;Einheit\n01.06.2026 00:00;0,1;kW\u{b7}h\n01.06.2026 00:15;0,8;kWh/h\n01.06.2026 00:30;7;m\u{b3}\n";
    let summary = reads(text, "", &[("home", JUNE, 100), ("home", JUNE + 1, 200)]);
    assert_eq!(summary.skipped_names(), ["values in m\u{b3}"]);
}

#[test]
fn a_file_may_be_called_export_whatever_is_in_it() {
    let text = "Datum;kWh\n01.06.2026 00:00;0,1\n01.06.2026 00:15;0,2\n";
    for (name, sign) in [("export-2026.csv", 1), ("Einspeisung Juni.csv", -1)] {
        let mut values = Vec::new();
        let mut take = |value: &Value| values.push(value.drawn);
        guessing("")
            .read(name, text.as_bytes(), &mut take)
            .expect("it can be read");
        assert_eq!(values, [100 * sign, 200 * sign], "{name}");
    }
}

#[test]
fn a_meter_without_an_id_is_called_after_the_file_and_that_is_said() {
    let text = "Zeit;Verbrauch (kWh)\n01.06.2026 00:00;0,1\n01.06.2026 00:15;0,2\n";
    let expected = |meter| [(meter, JUNE, 100), (meter, JUNE + 1, 200)];
    let said = reads(text, "", &expected("home")).to_string();
    assert!(said.says(phrase!("1 meter (home, after the file)")), "{said}");
    let said = reads(text, "meter = 'M'", &expected("M")).to_string();
    assert!(said.says(phrase!("1 meter, ")), "{said}");
}

#[test]
fn a_heading_may_name_its_clock() {
    let text = "Zeit (UTC);Verbrauch (kWh)\n31.05.2026 22:00;0,1\n31.05.2026 22:15;0,2\n";
    reads(
        text,
        "stamp = 'start'",
        &[("home", JUNE, 100), ("home", JUNE + 1, 200)],
    );
    assert!(asks(&text.replace("UTC", "MEZ"), "").says(phrase!("could hold all year")));
}

#[test]
fn central_europe_has_letters_of_its_own() {
    let text = b"Datum a \xe8as;Spot\xf8eba [kWh];Dod\xe1vka [kWh]\n01.06.2026 00:00;0,1;0\n01.06.2026 00:15;0;0,2\n";
    let (values, summary) = read(text, "");
    let values: Vec<_> = values.iter().map(|(_, epoch, drawn)| (*epoch, *drawn)).collect();
    assert_eq!(
        values,
        [(JUNE, 0), (JUNE, 100), (JUNE + 1, -200), (JUNE + 1, 0)],
        "{summary:?}"
    );
}

#[test]
fn an_italian_day_without_a_pod_needs_no_options() {
    let time = |at: usize| format!("{:02}:{:02}", at / 4 % 24, at % 4 * 15);
    let heading: Vec<String> = (0..96)
        .map(|at| format!("{}-{}", time(at), time(at + 1)))
        .collect();
    let text = format!(
        "Giorno;{}\n01/06/2026;{}\n",
        heading.join(";"),
        "0,125;".repeat(96)
    );
    let read = crate::support::read("a.csv", text.as_bytes(), "");
    assert_eq!(
        (read.values[0].epoch, read.totals()),
        (crate::support::JUNE, (12_000, 0))
    );
}

//! Common table layouts, with made-up values.

use meters::{Error, Report, Value};
use phrases::{Only, Says as _, phrase};

use crate::support::guessing;

fn read(text: &[u8], layout: &str) -> (Vec<(u64, i64)>, Result<Report, Error>) {
    let layout = guessing(layout);
    let mut values = Vec::new();
    let mut take = |value: &Value| values.push((value.epoch, value.drawn));
    let summary = layout.read("home.csv", text, &mut take);
    values.sort_unstable();
    (values, summary)
}

/// The first quarter-hour of 1 June 2026 in Vienna.
const JUNE: u64 = 1_978_072;

#[track_caller]
fn reads(text: &str, layout: &str, expected: &[(u64, i64)]) -> Report {
    let (values, summary) = read(text.as_bytes(), layout);
    let summary = summary.expect("it can be read");
    assert_eq!(values, expected, "{summary:?}");
    summary
}

#[track_caller]
fn asks(text: &str, flag: &str) {
    let (values, summary) = read(text.as_bytes(), "");
    match summary {
        Err(Error::Ask { flag: asked, .. }) => assert!(asked.says(flag), "{asked}"),
        other => panic!("{other:?}"),
    }
    assert_eq!(values, [], "nothing is guessed meanwhile");
}

#[test]
fn titles_sums_and_a_second_table_stand_around_values() {
    let summary = reads(
        "\u{feff}Kundennummer: 123\nZählpunkt: AT0020000000000000000000000099902\n\n\
         Messzeitpunkt;Verbrauch (kWh);Restnetzbezug (kWh);\n\
         01.06.2026 00:15;0,100;0,1;\n01.06.2026 00:30;0,200;0,1;\nSumme;0,300;;\n\n\
         Messzeitpunkt;Einspeisung (kWh);\n01.06.2026 00:15;0,400;\n01.06.2026 00:30;-;\n01.06.2026 00:45;0,500;\n",
        "",
        &[(JUNE, -400), (JUNE, 100), (JUNE + 1, 200), (JUNE + 2, -500)],
    );
    let gaps = summary
        .covered
        .gaps("AT0020000000000000000000000099902", &summary.covered.time());
    let gaps: Vec<_> = gaps.into_iter().flatten().collect();
    assert_eq!(gaps, [JUNE + 2..JUNE + 3, JUNE + 1..JUNE + 2]);
    assert_eq!((summary.meters, summary.zone.as_str()), (1, "Europe/Vienna"));
}

#[test]
fn letters_come_in_several_encodings() {
    let text =
        "Datum;Uhrzeit;Bezug [kWh];Qualität\r\n01.06.2026;00:00;1,5;\r\n01.06.2026;00:15;1,25;geschätzt\r\n";
    let expected = [(JUNE, 1_500), (JUNE + 1, 1_250)];
    assert_eq!(reads(text, "", &expected).estimated, 1);
    let utf16: Vec<u8> = format!("\u{feff}{text}")
        .encode_utf16()
        .flat_map(u16::to_le_bytes)
        .collect();
    assert_eq!(read(&utf16, "").0, expected);
    let latin: Vec<u8> = text
        .chars()
        .map(|c| u8::try_from(u32::from(c)).expect("a western letter"))
        .collect();
    let (values, summary) = read(&latin, "");
    assert_eq!(
        (values.as_slice(), summary.expect("read").estimated),
        (&expected[..], 1)
    );
}

#[test]
fn half_hours_with_offsets_may_come_newest_first() {
    reads(
        " Consumption (kWh), Estimated Cost Inc. Tax (p), Start, End\n\
         0.144,3.1,2026-10-25T01:30:00+01:00,2026-10-25T01:00:00+00:00\n\
         0.121,3.2,2026-10-25T01:00:00+01:00,2026-10-25T01:30:00+01:00\n",
        "",
        &[(1_992_096, 61), (1_992_097, 60), (1_992_098, 72), (1_992_099, 72)],
    );
}

#[test]
fn a_row_may_be_a_day() {
    let times: Vec<String> = (0..96)
        .map(|quarter| {
            let end = (quarter + 1) % 96;
            format!(
                "\"{:02}:{:02}-{:02}:{:02}\"",
                quarter / 4,
                quarter % 4 * 15,
                end / 4,
                end % 4 * 15
            )
        })
        .collect();
    let values: Vec<String> = (0..96).map(|quarter| format!("\"0,{quarter:03}\"")).collect();
    let text = format!(
        "\"POD\";\"Giorno\";{}\n\"IT001E00000000\";\"01/06/2026\";{}\n",
        times.join(";"),
        values.join(";")
    );
    let expected: Vec<_> = (0..96)
        .map(|quarter| (JUNE + quarter, quarter.cast_signed()))
        .collect();
    reads(&text, "", &expected);
}

/// As spreadsheets save a column of moments that begins at midnight.
#[test]
fn midnight_may_be_a_day_without_a_time() {
    reads(
        "Zeitstempel;Bezug [kWh]\n2026-06-01;0,1\n2026-06-01 00:15:00;0,2\n",
        "",
        &[(JUNE, 100), (JUNE + 1, 200)],
    );
}

#[test]
fn power_becomes_energy() {
    reads(
        "Datum;Profil +A [kW];Status\n01.06.2026 00:15;0,4;ok\n01.06.2026 00:30;0,8;ok\n",
        "",
        &[(JUNE, 100), (JUNE + 1, 200)],
    );
    reads(
        "timestamp,power_w\n1780264800,-400\n1780265700,-800\n1780266600,200\n",
        "stamp = 'start'",
        &[(JUNE, -100), (JUNE + 1, -200), (JUNE + 2, 50)],
    );
}

#[test]
fn the_night_without_two_o_clock_has_no_gap() {
    let summary = reads(
        "Datum Zeit von;Datum Zeit bis;Wert (kWh)\n2026-03-29 01:45;2026-03-29 03:00;0,1\n\
         2026-03-29 03:00;2026-03-29 03:15;0,2\n2026-03-29 03:15;2026-03-29 03:30;0,3\n",
        "",
        &[(1_971_939, 100), (1_971_940, 200), (1_971_941, 300)],
    );
    let meter = summary.covered.meters().next().expect("a meter");
    assert!(summary.covered.gaps(meter, &summary.covered.time()).is_empty());
}

#[test]
fn an_hour_that_was_left_out_has_nothing() {
    let text = "Datum;Zeit;Verbrauch [kWh]\n29.03.2026;01:45;0,1\n29.03.2026;02:00;0\n29.03.2026;03:00;0,2\n";
    let layout = "stamp = 'start'\nstep_minutes = 15";
    reads(text, layout, &[(1_971_939, 100), (1_971_940, 200)]);
    let (_, summary) = read(text.replace(";0\n", ";0,3\n").as_bytes(), layout);
    let problem = summary.expect("it can be read").problems.remove(0);
    assert!(
        problem.line == 3 && problem.reason.contains("--time-zone UTC+1"),
        "{problem}"
    );
}

#[test]
fn the_long_night_may_name_its_ends() {
    // 02:00 to 03:00 comes twice; its first pass ends at 03:00 in some files, at 02:00 in others.
    for third in ["03:00", "02:00"] {
        let rows = [
            "02:00", "02:15", "02:30", "02:45", third, "02:15", "02:30", "02:45", "03:00", "03:15",
        ];
        let rows: String = rows
            .iter()
            .map(|time| format!("25.10.2026 {time};0,1\n"))
            .collect();
        let expected: Vec<_> = (1_992_095..1_992_105).map(|epoch| (epoch, 100)).collect();
        reads(&format!("Messzeitpunkt;Verbrauch (kWh)\n{rows}"), "", &expected);
    }
}

#[test]
fn a_profile_needs_its_day() {
    let text = "INTERVAL;ENERGY(kWh)\n23:30;0.09\n23:45;0.222\n00:00;0.23\n";
    asks(text, "--time-zone");
    reads(
        text,
        "time_zone = 'Europe/Vienna'\nfirst_day = '2026-05-31'",
        &[(JUNE - 2, 90), (JUNE - 1, 222), (JUNE, 230)],
    );
}

#[test]
fn what_can_be_read_in_two_ways_is_asked() {
    asks(
        "Date,Time,Usage (kWh)\n3/4/2026,00:00,0.12\n3/4/2026,00:15,0.22\n",
        "--dates",
    );
    asks(
        "Date,Usage (kWh)\n2026-06-01 00:00,0.12\n2026-06-01 00:15,0.22\n",
        "--time-zone",
    );
    asks(
        "Datum;Verbrauch\n01.06.2026 00:00;0,1\n01.06.2026 00:15;0,2\n",
        "--unit",
    );
    asks(
        "Zeitpunkt;Verbrauch kWh\n01.06.2026 07:00;0,1\n01.06.2026 07:15;0,2\n",
        "--stamp",
    );
    asks(
        "time;use kWh\n2026-06-01T00:00Z;1.234\n2026-06-01T00:15Z;2.500\n",
        "--decimal",
    );
}

#[test]
fn bad_rows_are_named_and_the_others_read() {
    let summary = reads(
        "Zeit;Verbrauch (kWh)\n01.06.2026 00:00;0,1\n01.06.2026 00:15;kaputt\n01.06.2026 00:75;0,1\n01.06.2026 00:30;0,1\n01.06.2026 00:30;0,2\n",
        "",
        &[(JUNE, 100), (JUNE + 2, 100)],
    );
    let problems: Vec<String> = summary.problems.iter().map(ToString::to_string).collect();
    assert_eq!(
        problems,
        [
            Only(phrase!(
                "line 3: \"kaputt\" in Verbrauch (kWh) is not a number like 1234,5"
            )),
            Only(phrase!("line 4: \"01.06.2026 00:75\" is not a valid time")),
            Only(phrase!(
                "line 6: the quarter-hour from 2026-05-31T22:30:00Z has a value of the same meter in an earlier row"
            )),
        ]
    );
}

#[test]
fn a_morning_on_which_one_house_uses_more_and_more_is_no_counter() {
    let rows = (0..6).map(|row| {
        format!(
            "{},{},{}\n",
            1_780_264_800 + 900 * row,
            500 + 30 * row,
            900 - 90 * row
        )
    });
    let text = "start,m_1_load_Wh,m_2_load_Wh\n".to_owned() + &rows.collect::<String>();
    let (values, summary) = read(text.as_bytes(), "");
    assert_eq!((values[0], values.len()), ((JUNE, 500), 12), "{summary:?}");
}

#[test]
fn a_layout_of_ones_own_decides() {
    let text = "when,a,b,c,d\n2026-06-01 00:00,5,7,9,1\n2026-06-01 00:15,6,8,10,1\n";
    let layout = "time_zone = 'Europe/Vienna'\nunit = 'Wh'\n[columns]\nwhen = 'start'\na = {}\nb = { flow = 'fed-in', label = 'PV' }\n\
                  d = 'ignore'";
    let summary = reads(
        text,
        layout,
        &[(JUNE, -7), (JUNE, 5), (JUNE + 1, -8), (JUNE + 1, 6)],
    );
    assert_eq!(summary.skipped_names(), ["c"], "it was forgotten, and d wasn't");
    let (_, misspelt) = read(text.as_bytes(), &layout.replace("a = {}", "A = {}"));
    assert!(matches!(misspelt, Err(Error::NoColumn(name)) if name == "A"));
}

#[test]
fn headings_come_in_many_languages() {
    let quarters = [(JUNE, 100), (JUNE + 1, 200)];
    for text in [
        // Denmark
        "MålepunktsID;Fra_dato;Til_dato;Mængde;Måleenhed;Kvalitet;Type\n\
         571313100000000001;01-06-2026 00:00:00;01-06-2026 00:15:00;0,1;KWH;Målt;Tidsserie\n\
         571313100000000001;01-06-2026 00:15:00;01-06-2026 00:30:00;0,2;KWH;Målt;Tidsserie\n",
        // Finland
        "Mittauspisteen tunnus;Tuotteen tyyppi;Yksikkötyyppi;Alkuaika;Määrä;Laatu\n\
         643007574000000001;8716867000030;kWh;2026-05-31T22:00:00.000Z;0,100;OK\n\
         643007574000000001;8716867000030;kWh;2026-05-31T22:15:00.000Z;0,200;OK\n",
        // Germany
        "Messlokation;DE0001234567890000000000000000001\nEinheit;kWh\n\nvon;bis;Wert;Status\n\
         01.06.2026 00:00;01.06.2026 00:15;0,1;W\n01.06.2026 00:15;01.06.2026 00:30;0,2;W\n",
        // A portal that names its clock
        "Metering point,Timestamp (CET/CEST),Active energy import [kWh],Reactive energy [kvarh]\n\
         SI0001,2026-06-01 00:00,0.1,0.01\nSI0001,2026-06-01 00:15,0.2,0.01\n",
    ] {
        reads(text, "", &quarters);
    }
    // Both ways, told apart by a column or by headings.
    reads(
        "Zählpunktbezeichnung;Beginn;Ende;Richtung;Menge kWh\n\
         AT0030000000000000000000000123456;2026-06-01 00:00;2026-06-01 00:15;Bezug;0,1\n\
         AT0030000000000000000000000123456;2026-06-01 00:00;2026-06-01 00:15;Einspeisung;0,3\n",
        "",
        &[(JUNE, -300), (JUNE, 100)],
    );
    reads(
        "Data;Godzina;Pobór energii [kWh];Oddanie energii [kWh]\n2026-06-01;1;0,4;0\n2026-06-01;2;0;0,8\n",
        "",
        &[
            (JUNE, 0),
            (JUNE, 100),
            (JUNE + 1, 0),
            (JUNE + 1, 100),
            (JUNE + 2, 0),
            (JUNE + 2, 100),
            (JUNE + 3, 0),
            (JUNE + 3, 100),
            (JUNE + 4, -200),
            (JUNE + 4, 0),
            (JUNE + 5, -200),
            (JUNE + 5, 0),
            (JUNE + 6, -200),
            (JUNE + 6, 0),
            (JUNE + 7, -200),
            (JUNE + 7, 0),
        ],
    );
    // Two columns in words that nobody here knows: one may be the other way round.
    asks(
        "Datum;Zeit;Abc (kWh);Xyz (kWh)\n01.06.2026;00:00;0,1;0\n01.06.2026;00:15;0,2;0\n",
        phrase!("--layout FILE with columns"),
    );
}

#[test]
fn meters_may_share_a_table_and_be_called_after_what_they_count() {
    let rows: String = (0..7)
        .flat_map(|quarter| {
            [("import", 1_000, 100), ("export", 500, 50)]
                .map(|(name, from, step)| (quarter, name, from, step))
        })
        .map(|(quarter, name, from, step)| {
            let shown = from * 1_000 + quarter * step;
            format!(
                "sensor.energy_{name},{}.{:03},2026-06-01T0{}:{:02}:00Z\n",
                shown / 1_000,
                shown % 1_000,
                quarter / 4,
                quarter % 4 * 15
            )
        })
        .collect();
    let expected: Vec<_> = (JUNE + 8..JUNE + 14)
        .flat_map(|epoch| [(epoch, -50), (epoch, 100)])
        .collect();
    let summary = reads(
        &format!("entity_id,state,last_changed\n{rows}"),
        "unit = 'kWh'",
        &expected,
    );
    assert_eq!(summary.meters, 2);
}

#[test]
fn what_follows_from_two_columns_is_not_booked_beside_them() {
    reads(
        "Meter Number,Date,Start Time,Duration,Consumption,Generation,Net\n\
         0123,6/1/2026,12:00 AM,15,0.4,0.1,0.3\n0123,6/1/2026,12:15 AM,15,0.2,0.5,-0.3\n",
        "unit = 'kWh'\ntime_zone = 'Europe/Vienna'\ndates = 'month-first'",
        &[(JUNE, -100), (JUNE, 400), (JUNE + 1, -500), (JUNE + 1, 200)],
    );
}

#[test]
fn no_table_is_no_table() {
    for text in ["", "\n\n", "hello", "a;b\n1;2\n", "{\"meterId\": 1}"] {
        assert!(
            matches!(read(text.as_bytes(), "").1, Err(Error::NoTable)),
            "{text:?}"
        );
    }
}

#[test]
fn a_logger_may_write_a_few_seconds_early_or_late() {
    let late = [0, 0, 0, 2, 0, 0, 0, 3, 1, 0, 0, 0];
    let row = |(at, late): (usize, &u8)| format!("01.06.2026 00:{:02}:{late:02};1200\n", at * 5);
    let rows: Vec<String> = late.iter().enumerate().map(row).collect();
    for rows in [rows.concat(), rows.iter().rev().cloned().collect()] {
        for stamp in ["start", "end"] {
            for (unit, total) in [("W", 1_200), ("Wh", 14_400)] {
                let text = format!("Zeit;Bezug ({unit})\n{rows}");
                let (values, summary) = read(text.as_bytes(), &format!("stamp = '{stamp}'"));
                assert_eq!(summary.expect("it can be read").problems, [], "{stamp} {text}");
                assert_eq!(
                    values.iter().map(|(_, drawn)| drawn).sum::<i64>(),
                    total,
                    "{stamp} {text}"
                );
            }
        }
    }
}

#[test]
fn power_in_changing_steps_may_have_the_newest_row_first() {
    let ends = ["02:00", "01:50", "01:40", "01:30", "01:00", "00:30"];
    let rows = ends
        .map(|end| format!("2026-06-01T{end}:00+02:00;1200\n"))
        .concat();
    let expected: Vec<_> = (JUNE..JUNE + 8).map(|epoch| (epoch, 300)).collect();
    reads(&format!("Zeit;Bezug (W)\n{rows}"), "stamp = 'end'", &expected);
}

#[test]
fn the_meters_of_an_exchange_keep_their_ids() {
    let text = "meter,start,Consumption (Wh)\nA1,2026-06-01T12:00Z,1\nA1,2026-06-01T12:15Z,2\n\
                B2,2026-06-01T12:30Z,1\nB2,2026-06-01T12:45Z,3\n";
    let read = crate::support::read("flat.csv", text.as_bytes(), "");
    assert_eq!(read.meters(), [("A1", 3), ("B2", 4)]);
}

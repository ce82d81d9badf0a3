//! What a file states wins over options and inferences, and missing rows stay gaps.

use phrases::{Says as _, phrase};

use crate::support::{
    DRAWN, FED_IN, JUNE, Read, clock, kwh, load, path, quarters, question, read, read_as_chosen,
    read_as_suggested, try_read,
};

pub(crate) const VIENNA: &str = "time_zone = 'Europe/Vienna'\n";

/// Reads rows in their order and reversed, which must give the same energy.
#[track_caller]
fn both_ways(heading: &str, rows: impl Iterator<Item = String>, layout: &str) -> Read {
    let mut rows: Vec<String> = rows.collect();
    let of = |rows: &[String]| {
        read(
            "a.csv",
            format!("{heading}\n{}\n", rows.join("\n")).as_bytes(),
            &format!("{VIENNA}{layout}"),
        )
    };
    let forward = of(&rows);
    rows.reverse();
    assert_eq!(of(&rows).flows(true), forward.flows(true), "{heading}, reversed");
    forward
}

pub(crate) fn missing(read: &Read) -> Vec<u64> {
    let covered = &read.summary.covered;
    covered
        .gaps("a", &covered.time())
        .into_iter()
        .flatten()
        .flatten()
        .map(|epoch| epoch - JUNE)
        .collect()
}

/// A roof's watt-hours in an hour: 14,400 a day.
fn sun(hour: usize) -> i64 {
    400 * i64::try_from(6_usize.saturating_sub((hour % 24).abs_diff(12))).expect("small")
}

fn day(heading: &str, cells: impl Fn(usize) -> String) -> Vec<u8> {
    let rows: Vec<String> = (0..24)
        .map(|hour| format!("{};{}\n", clock(4 * hour), cells(hour)))
        .collect();
    format!("{heading}\n{}", rows.concat()).into_bytes()
}

fn refusal(file: &str) -> String {
    try_read("a.csv", file.as_bytes(), VIENNA)
        .err()
        .expect("refused")
        .to_string()
}

#[test]
fn a_stated_step_holds_for_its_row() {
    for [half, hour] in [["PT30M", "PT1H"], ["30", "60"]] {
        for layout in ["", "step_minutes = 15"] {
            let rows = [(2, half), (4, half), (8, hour), (12, half)]
                .map(|(end, step)| format!("{};400;{step}", clock(end)));
            let read = both_ways("Horodate;Valeur (W);Pas", rows.into_iter(), layout);
            assert_eq!((read.totals(), missing(&read)), ((1_000, 0), vec![8, 9]));
        }
    }
}

#[test]
fn missing_rows_and_empty_cells_are_gaps() {
    for heading in ["Ende;Bezug (W)", "Horodate;Valeur (W)"] {
        let rows = (1..=24)
            .filter(|at| ![6, 15].contains(at))
            .map(|at| format!("{};400", clock(2 * at)));
        let read = both_ways(heading, rows, "");
        assert_eq!(
            (read.totals(), missing(&read)),
            ((4_400, 0), vec![10, 11, 28, 29])
        );
    }
    for empty in ["", "Null", "NAN", "n/e"] {
        let rows = (0..41).map(|at| format!("{};{};0", clock(at), if at % 2 == 0 { "7" } else { empty }));
        let read = both_ways("Beginn;Bezug (Wh);Einspeisung (Wh)", rows, "");
        assert_eq!(missing(&read), (1..41).step_by(2).collect::<Vec<_>>());
    }
    let rows = [0, 5, 10, 15, 25].map(|minute| format!("01.06.2026 00:{minute:02};120"));
    let read = both_ways("Beginn;Bezug (W)", rows.into_iter(), "");
    assert_eq!(read.totals(), (50, 0));
    read.assert_notes(phrase!("missing within a quarter-hour at line 6"));
}

#[test]
fn a_stated_zone_wins() {
    let file = |heading: &str| {
        format!("{heading};Bezug (Wh)\n{}", quarters(8, |at| load(at).to_string())).into_bytes()
    };
    for (heading, first) in [
        ("Start (CET/CEST)", JUNE),
        ("start_utc", JUNE + 8),
        ("Start (Europe/Riga)", JUNE - 4),
        ("Time zone: UTC\nStart", JUNE + 8),
    ] {
        let read = read("a.csv", &file(heading), "time_zone = 'Europe/Lisbon'");
        assert_eq!(read.values[0].epoch, first, "{heading}");
        read.assert_notes(phrase!("Europe/Lisbon (the file says"));
    }
    for heading in ["Start (EST)", "Start (UTC+10)", "Start (CET)"] {
        assert!(
            question("a.csv", &file(heading), "time_zone = 'Europe/Lisbon'")
                .0
                .says(phrase!("contradicts"))
        );
    }
}

#[test]
fn a_unit_that_contradicts_the_file_is_a_question() {
    for heading in ["Zeit;Bezug (kWh)", "Einheit: kWh\nZeit;Bezug"] {
        let file = format!("{heading}\n{}", quarters(8, |at| load(at).to_string()));
        let read = read_as_suggested("a.csv", file.as_bytes(), "unit = 'Wh'");
        assert_eq!(read.totals(), (3_000, 0));
        read.assert_notes(phrase!("although the file says kWh"));
    }
}

#[test]
fn feed_in_is_not_dropped_or_booked_as_drawn() {
    let cells = |hour| {
        format!(
            "{};{}",
            kwh(load(hour)),
            if hour < 3 {
                "Ei mitattu.".to_owned()
            } else {
                kwh(sun(hour))
            }
        )
    };
    let finnish = |name: &str| {
        day(
            &format!("Ajankohta;Laskutettava kulutus (kWh);{name} (kWh)"),
            cells,
        )
    };
    assert_eq!(
        read("a.csv", &finnish("Ylijäämätuotanto"), "").totals(),
        (9_000, 14_400)
    );
    assert!(question("a.csv", &finnish("Katto"), "").0.contains("Katto"));
    for name in ["Dach (kW)", "Leistung Süd (kW)"] {
        let file = day(&format!("Beginn;Bezug (kWh);{name}"), cells);
        assert_eq!(
            read_as_chosen("a.csv", &file, "", &[("Bezug (kWh)", DRAWN), (name, FED_IN)]).totals(),
            (9_000, 14_400)
        );
    }
    let rows: Vec<String> = (0..24)
        .map(|hour| format!("2026-06-01T{hour:02}:00:00-07:00,{}\n", sun(hour) - 4))
        .collect();
    let file = format!("time,ac_power\n{}", rows.concat());
    assert!(
        question("a.csv", file.as_bytes(), "unit = 'W'")
            .0
            .contains("solar")
    );
    assert_eq!(
        read("a.csv", file.as_bytes(), "unit = 'W'\nflow = 'fed-in'").totals(),
        (52, 14_356)
    );
}

#[test]
fn a_total_among_its_devices_is_a_question() {
    let rows = |name: &str, part: i64| quarters(8, |at| format!("{name};{}", load(at) / part));
    let file = format!("Time;Name;Wh\n{}{}", rows("Total Usage", 1), rows("Oven", 4));
    let read = read_as_chosen(
        "a.csv",
        file.as_bytes(),
        VIENNA,
        &[("Total Usage", "'drawn'"), ("Oven", "'ignore'")],
    );
    assert_eq!(read.totals(), (3_000, 0));
}

#[test]
fn midnight_may_have_the_date_of_the_day_that_it_ends() {
    let row = |hour: usize| {
        format!(
            "2026-06-0{} {:02}:00;{}",
            1 + hour / 24,
            (hour + 1) % 24,
            load(hour)
        )
    };
    let one = both_ways("date;Usage (Wh)", (0..48).map(row), "");
    assert_eq!(one.summary.covered.time(), JUNE..JUNE + 192);
    // The first midnight is beyond the sampled rows.
    let rows: Vec<String> = (0..48 * 50)
        .map(|at| format!("m{};{}\n", at % 50, row(at / 50)))
        .collect();
    let many = read(
        "a.csv",
        format!("meter;end;Usage (Wh)\n{}", rows.concat()).as_bytes(),
        VIENNA,
    );
    assert_eq!(many.summary.covered.time(), JUNE..JUNE + 192);
}

#[test]
fn the_long_night_may_end_two_hours_at_three() {
    let rows = [1, 2, 3, 3, 4]
        .into_iter()
        .enumerate()
        .map(|(at, hour)| format!("2026-10-25 {hour}:00;{}", load(at)));
    let read = both_ways("Ende;Bezug (Wh)", rows, "");
    assert!(
        read.flows(true)
            .into_values()
            .eq((0..20).map(|at| load(at / 4) / 4))
    );
    assert!(missing(&read).is_empty());
}

#[test]
fn unix_times_are_read_and_other_times_named() {
    for suffix in [".0", "000.0", "000000000"] {
        let rows = (JUNE..)
            .zip(0..8)
            .map(|(epoch, at)| format!("{}{suffix},{}", epoch * 900, load(at)));
        let read = both_ways("timestamp,consumption (Wh)", rows, "stamp = 'start'");
        assert_eq!((read.values[0].epoch, read.totals()), (JUNE, (3_000, 0)));
    }
    assert!(refusal("timestamp,consumption (Wh)\nW23-1 0h,5\n").says(phrase!("line 2: \"W23-1 0h\"")));
}

#[test]
fn options_replace_a_heading() {
    let file = quarters(8, |at| kwh(load(at))).replace(' ', ";");
    assert!(refusal(&file).says(phrase!("no heading")));
    for layout in [
        "unit = 'kWh'\nflow = 'drawn'",
        "columns = { 'column 3' = { unit = 'kWh' } }",
    ] {
        let read = read("a.csv", file.as_bytes(), &format!("{VIENNA}{layout}"));
        assert_eq!((read.values[0].epoch, read.totals()), (JUNE, (3_000, 0)));
    }
}

#[test]
fn separators_in_cells_are_text_and_quotes_must_close() {
    for text in ["\"a|b\"", "a|b", "\"a;b\"", "\"two\nlines\""] {
        let rows = (0..8).map(|at| format!("{},{},{text}", clock(at), load(at)));
        assert_eq!(both_ways("Start,Import (Wh),Note", rows, "").totals(), (3_000, 0));
    }
    for rest in [quarters(2, |_| "5;".to_owned()), "a;\n".repeat(200)] {
        let error = refusal(&format!(
            "Start;Import (Wh);Note\n31.05.2026 23:45;5;\"open\n{rest}"
        ));
        assert!(error.says(phrase!("line 2: a quoted cell")), "{error}");
    }
}

#[test]
fn dates_about_a_metering_point_are_not_its_id() {
    let file = std::fs::read_to_string(path("layouts/eda-community-report.csv")).expect("a sample");
    let other = file.replace("Report Filter", "Metering Point active");
    assert_eq!(
        read("a.csv", other.as_bytes(), "").meters(),
        read("a.csv", file.as_bytes(), "").meters()
    );
}

#[test]
fn intervals_keep_a_changed_step_at_midnight_and_when_clocks_go_back() {
    let hours = (0..23).map(|hour| format!("24.10.2026;{hour:02}:00;{:02}:00;400", hour + 1));
    let quarters = [
        "24.10.2026;23:45;00:00;400",
        "25.10.2026;02:45;02:00;400",
        "25.10.2026;02:45;03:00;400",
    ];
    let read = both_ways(
        "Datum;Von;Bis;Bezug (W)",
        hours.chain(quarters.map(str::to_owned)),
        "",
    );
    assert_eq!(read.totals(), (23 * 400 + 3 * 100, 0));
}

#[test]
fn only_a_column_role_overrules_a_stated_start_or_end() {
    for (heading, stamp, like) in [("Beginn", "end", "Ende"), ("Ende", "start", "Beginn")] {
        let file = |time: &str| day(&format!("{time};Bezug (Wh)"), |_| "400".to_owned());
        let layout = format!("{VIENNA}stamp = '{stamp}'\n");
        let columns = format!("columns = {{ \"{heading}\" = \"{stamp}\" }}");
        assert!(question("a.csv", &file(heading), &layout).1.ends_with(&columns));
        assert_eq!(
            read("a.csv", &file(heading), &format!("{layout}{columns}")).flows(true),
            read("a.csv", &file(like), &layout).flows(true)
        );
    }
}

#[test]
fn a_signed_column_has_only_its_real_gaps_whichever_signs_each_file_has() {
    let signs = [[0, 0], [0, 1], [0, -1], [1, -1]];
    for entry in ["flow = 'drawn'", "flow = 'drawn', negative = 'fed-in'"] {
        let layout = format!("{VIENNA}stamp = 'start'\ncolumns.'Grid (Wh)' = {{ {entry} }}");
        let covered = |start: usize, signs: [i64; 2]| {
            let rows = (start..start + 4).map(|at| format!("{};{}\n", clock(at), 200 * signs[at % 2]));
            let file = format!("Time;Grid (Wh)\n{}", String::from_iter(rows));
            let found = try_read("a.csv", file.as_bytes(), &layout).expect("a table");
            found.summary.covered
        };
        for first in signs {
            for second in signs {
                let mut all = covered(0, first);
                all.join(&covered(5, second));
                let gap = JUNE + 4..JUNE + 5;
                assert_eq!(all.gaps("a", &all.time()), [[gap]], "{first:?} {second:?}");
            }
        }
    }
}

#[test]
fn a_bearing_is_no_register() {
    let layout =
        format!("{VIENNA}no_guess = true\nstamp = 'start'\ncolumns.'Power (W)' = {{ flow = 'fed-in' }}");
    let angle: fn(usize) -> String = |hour| (hour * 73 % 360).to_string();
    let compass: fn(usize) -> String = |hour| ["N", "NE", "E", "S", "SW", "W"][hour % 6].to_owned();
    for (heading, bearing) in [
        ("Wind direction (deg)", angle),
        ("WindDirection", angle),
        ("Nacelle direction", angle),
        ("Richtung (°)", angle),
        ("Wind direction", compass),
        ("Direction du vent", compass),
    ] {
        let file = day(&format!("Time;Power (W);{heading}"), |hour| {
            format!("{};{}", sun(hour), bearing(hour))
        });
        let found = read("a.csv", &file, &layout);
        assert_eq!(found.totals(), (0, 14_400), "{heading}");
        assert!(
            found
                .values
                .iter()
                .all(|value| &*value.label == "Power" && !value.estimated),
            "{heading}"
        );
        found.assert_notes(phrase!("not taken: {heading}", heading));
    }
}

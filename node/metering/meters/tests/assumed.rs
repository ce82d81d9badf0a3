//! Inferences are reported with their option; contradicting data gives a question.

use phrases::{Says as _, phrase};

use crate::support::{
    JUNE, clock, kwh, load, quarters, question, read, read_as_chosen, read_as_suggested, surplus,
};

/// A roof's watt-hours in a quarter-hour of the day.
fn sun(at: usize) -> i64 {
    let from_noon = (at % 96).abs_diff(50) as u32;
    (900 - i64::from(from_noon * from_noon)).max(0)
}

fn table(heading: &str, count: usize, cells: impl Fn(usize) -> String) -> Vec<u8> {
    format!("{heading}\n{}", quarters(count, cells)).into_bytes()
}

#[test]
fn inferences_are_stated_until_the_user_confirms_them() {
    let text = table("Zeit;Wert (kWh)", 8, |at| kwh(load(at)));
    let options: Vec<String> = read("a.csv", &text, "")
        .summary
        .assumed
        .into_iter()
        .map(|one| one.option)
        .collect();
    assert_eq!(
        options,
        ["--counter", "--time-zone", "--stamp end", "--flow fed-in"]
    );
    let stated = "counter = false\ntime_zone = 'Europe/Vienna'\nstamp = 'start'\nflow = 'drawn'";
    assert_eq!(read("a.csv", &text, stated).summary.assumed, []);
}

#[test]
fn a_drawn_series_that_follows_the_sun_is_asked_about() {
    let day: i64 = (0..96).map(sun).sum();
    for heading in ["Zeit;Wert (kWh)", "Zeit;kWh"] {
        let text = table(heading, 96, |at| kwh(sun(at)));
        assert_eq!(question("a.csv", &text, "").1, "--flow drawn or --flow fed-in");
        assert_eq!(read("a.csv", &text, "flow = 'fed-in'").totals(), (0, day));
        assert_eq!(read("a.csv", &text, "flow = 'drawn'").totals(), (day, 0));
    }

    // An option can confirm a heading, but only the column's line overrides it.
    let named = table("Zeit;Verbrauch (kWh)", 96, |at| kwh(sun(at)));
    assert!(question("a.csv", &named, "").1.contains("`columns`"));
    assert_eq!(read("a.csv", &named, "flow = 'drawn'").totals(), (day, 0));
    let line = "columns.'Verbrauch (kWh)' = { flow = 'fed-in' }";
    assert_eq!(read("a.csv", &named, line).totals(), (0, day));

    let counter = table(
        "Zeit;kWh",
        97,
        |at| kwh(7_000_000 + (0..at).map(sun).sum::<i64>()),
    );
    assert!(question("a.csv", &counter, "").0.says(phrase!("solar roof")));
    let rows = quarters(96, |at| format!("A1;{}", kwh(load(at))))
        + &quarters(96, |at| format!("B2;{}", kwh(sun(at))));
    let meters = read_as_chosen(
        "a.csv",
        format!("Zeit;Zählpunkt;Wert (kWh)\n{rows}").as_bytes(),
        "",
        &[("B2", "'fed-in'")],
    );
    assert_eq!(meters.meters(), [("A1", 36_000), ("B2", -day)]);
    let shop = table("Zeit;Verbrauch (kWh)", 96, |at| {
        kwh(if (32..72).contains(&at) { load(at) } else { 0 })
    });
    assert_eq!(read("a.csv", &shop, "").totals(), (15_000, 0));
}

#[test]
fn lieferung_follows_what_is_beside_it() {
    let block =
        |register: &str, value: fn(usize) -> i64| quarters(8, |at| format!("{register};{}", kwh(value(at))));
    let totals = |heading: &str, rows: String| {
        read(
            "a.csv",
            format!("Zeit;Register;{heading} (kWh)\n{rows}").as_bytes(),
            "",
        )
        .totals()
    };
    assert_eq!(
        totals("Verbrauch", block("Wirkenergie Lieferung", load)),
        (3_000, 0)
    );
    assert_eq!(
        totals("Wert", block("Bezug", load) + &block("Lieferung", surplus)),
        (3_000, 960)
    );
    assert_eq!(
        totals("Wert", block("Lieferung", load) + &block("Einspeisung", surplus)),
        (3_000, 960)
    );
    let all_night = table("Zeit;Lieferung (kWh)", 96, |at| kwh(load(at)));
    assert_eq!(
        question("a.csv", &all_night, "").1,
        "--flow drawn or --flow fed-in"
    );
}

#[test]
fn a_fed_in_column_with_both_signs_is_a_balance() {
    let text = table("Zeit;Einspeisung (kWh)", 8, |at| {
        kwh(if at < 4 { -load(at) } else { load(at) })
    });
    assert_eq!(read("a.csv", &text, "").totals(), (1_560, 1_440));
}

#[test]
fn amounts_that_only_rise_are_asked_about() {
    let shown = |at: usize| (0..at).map(surplus).sum::<i64>();
    let idle = table("Zeit;Bezug (kWh);Einspeisung (kWh)", 7, |at| {
        format!("7,412;{}", kwh(130 + shown(at)))
    });
    let from_zero = table("Zeit;Bezug (kWh)", 9, |at| kwh((0..at).map(load).sum()));
    let short = table("Zeit;Bezug (kWh)", 3, |at| {
        kwh(800_000 + (0..at).map(load).sum::<i64>())
    });
    for (text, totals) in [(idle, (0, 900)), (from_zero, (3_000, 0)), (short, (800, 0))] {
        assert!(question("a.csv", &text, "").1.starts_with("--counter"));
        assert_eq!(read("a.csv", &text, "counter = true").totals(), totals);
    }
    let mixed = table("Zeit;Bezug (kWh);Einspeisung (kWh)", 9, |at| {
        format!("{};{}", kwh(load(at)), kwh(900_000 + shown(at)))
    });
    assert_eq!(read_as_suggested("a.csv", &mixed, "").totals(), (3_412, 960));
}

#[test]
fn counters_are_told_from_amounts_with_the_same_names() {
    for heading in ["Import T1 (kWh)", "1-1:1.8.0 (kWh)"] {
        assert_eq!(
            read(
                "a.csv",
                &table(&format!("Zeit;{heading}"), 8, |at| kwh(load(at))),
                ""
            )
            .totals(),
            (3_000, 0),
            "{heading}"
        );
    }
    let spans = table("Von;Bis;Zählerstand Bezug (kWh)", 8, |at| {
        format!(
            "{};{}",
            clock(at + 1),
            kwh(500_000 + (0..=at).map(load).sum::<i64>())
        )
    });
    assert!(
        read("a.csv", &spans, "")
            .flows(false)
            .into_values()
            .eq((1..8).map(load))
    );
}

#[test]
fn a_counter_that_drops_to_zero_and_comes_back_has_not_counted_everything_again() {
    for lost in [3..4, 2..6] {
        let text = table("Zeit;Zählerstand Bezug (kWh)", 9, |at| {
            kwh(if lost.contains(&at) {
                0
            } else {
                500_000 + (0..at).map(load).sum::<i64>()
            })
        });
        let read = read("a.csv", &text, "");
        assert_eq!(read.totals(), (3_000, 0));
        read.assert_notes(phrase!("drop and come back"));
    }
}

#[test]
fn what_the_file_settles_is_not_asked() {
    let zone = "time_zone = 'Europe/Vienna'";
    let late = table("Start;Usage (kWh)", 1_100, |at| {
        if at == 1_099 { "0,055" } else { "5,200" }.to_owned()
    });
    assert_eq!(read("a.csv", &late, zone).totals(), (1_099 * 5_200 + 55, 0));
    let beside = table("Start;Usage (kWh);Export (kWh)", 2, |_| "5,200;0,055".to_owned());
    assert_eq!(read("a.csv", &beside, zone).totals(), (10_400, 110));
    let whole_days = |range: std::ops::Range<usize>| {
        range
            .rev()
            .map(|at| format!("{};0,1\n", clock(at)))
            .collect::<String>()
    };
    for range in [0..96, 1..97] {
        let newest_first = read(
            "a.csv",
            format!("Time;Usage (kWh)\n{}", whole_days(range)).as_bytes(),
            zone,
        );
        assert_eq!(newest_first.summary.covered.time(), JUNE..JUNE + 96);
    }
    let american = quarters(192, |_| "0,1".to_owned())
        .replace("01.06.", "06/01/")
        .replace("02.06.", "06/02/");
    assert_eq!(
        read("a.csv", format!("Start;Usage (kWh)\n{american}").as_bytes(), zone)
            .summary
            .covered
            .time(),
        JUNE..JUNE + 192
    );
}

#[test]
fn either_end_of_the_skipped_hour_may_be_the_filler() {
    for [two, three] in [["0,2", "0"], ["0", "0,2"]] {
        let rows = [
            ("01:45", "0,1"),
            ("02:00", two),
            ("02:15", "0"),
            ("02:30", "0"),
            ("02:45", "0"),
            ("03:00", three),
            ("03:15", "0,3"),
        ];
        let mut rows = rows.map(|(time, value)| format!("29.03.2026 {time};{value}\n"));
        for _ in 0..2 {
            let read = read(
                "a.csv",
                format!("Ende;Bezug (kWh)\n{}", rows.concat()).as_bytes(),
                "",
            );
            assert!(read.flows(false).into_values().eq([100, 200, 300]) && read.values.len() == 3);
            rows.reverse();
        }
    }
}

#[test]
fn registers_that_are_added_up_are_named() {
    let rows = ["Verbrauch Haus", "Verbrauch Wärmepumpe"]
        .map(|register| quarters(8, |at| format!("{register};{}", kwh(load(at)))));
    let read = read(
        "a.csv",
        format!("Zeit;Register;Wert (kWh)\n{}", rows.concat()).as_bytes(),
        "",
    );
    assert_eq!(read.totals(), (6_000, 0));
    read.assert_notes(phrase!("Verbrauch Haus and Verbrauch Wärmepumpe add up"));
}

#[test]
fn the_flow_option_settles_a_register_that_follows_the_sun() {
    let text = table("Zeit;Register;Wert (kWh)", 96, |at| {
        format!("Bezug;{}", kwh(sun(at)))
    });
    assert!(question("a.csv", &text, "").0.says(phrase!("solar roof")));
    assert_eq!(
        read("a.csv", &text, "flow = 'drawn'").totals(),
        ((0..96).map(sun).sum(), 0)
    );
}

#[test]
fn the_counter_option_settles_amounts_that_only_rise() {
    let text = table("Zeit;Bezug (kWh)", 100, |at| format!("0,{:03}", at + 1));
    assert_eq!(read("a.csv", &text, "counter = false").totals(), (5_050, 0));
}

#[test]
fn local_times_that_begin_a_step_after_midnight_are_ends() {
    let rows: String = (1..9).map(|at| format!("{};0,1\n", clock(at))).collect();
    let read = read(
        "a.csv",
        format!("Timestamp;Usage (kWh)\n{rows}").as_bytes(),
        "time_zone = 'Europe/Vienna'",
    );
    assert_eq!(read.summary.covered.time(), JUNE..JUNE + 8);
    read.assert_notes(phrase!("times are the end of each interval"));
}

#[test]
fn gas_in_a_name_does_not_stop_the_import() {
    let plain = |heading: &str| table(heading, 8, |at| kwh(load(at)));
    for (name, title) in [
        ("gas 2026.csv", ""),
        ("a.csv", "Stadtwerke Gas und Wasser GmbH\n"),
    ] {
        let read = read(name, &plain(&format!("{title}Zeit;Verbrauch (kWh)")), "");
        assert_eq!(read.totals(), (3_000, 0));
        read.assert_notes(phrase!("is electricity, although"));
    }
    for heading in [
        "Verbrauch Gasbetonwerk",
        "Bezug Wasserversorgung",
        "BioGas Bezug",
        "Gas station usage",
    ] {
        let read = read("a.csv", &plain(&format!("Zeit;{heading} (kWh)")), "");
        assert_eq!(read.totals(), (3_000, 0), "{heading}");
    }
}

#[test]
fn times_may_have_the_abbreviation_of_a_zone() {
    let file = |zone: &str| {
        format!("Start,Usage (Wh)\n2026-06-01 12:00 AM {zone},5\n2026-06-01 12:15 AM {zone},4\n")
    };
    for (zone, hours) in [("CEST", 0), ("PDT", 9), ("(EDT)", 6), ("WEST", 1)] {
        assert_eq!(
            read("a.csv", file(zone).as_bytes(), "").values[0].epoch,
            JUNE + 4 * hours,
            "{zone}"
        );
    }
    // India, Ireland or Israel.
    assert!(
        question("a.csv", file("IST").as_bytes(), "")
            .1
            .starts_with("--time-zone")
    );
    let dublin = read("a.csv", file("IST").as_bytes(), "time_zone = 'Europe/Dublin'");
    assert_eq!(dublin.values[0].epoch, JUNE + 4);
}

#[test]
fn feed_in_with_a_trickle_at_night_is_asked_about() {
    let fed_in = |at| sun(at).max(20);
    let text = table("Datum;kWh;Status", 96, |at| format!("{};VALID", kwh(fed_in(at))));
    assert_eq!(question("a.csv", &text, "").1, "--flow drawn or --flow fed-in");
    let day = (0..96).map(fed_in).sum();
    assert_eq!(read("a.csv", &text, "flow = 'fed-in'").totals(), (0, day));

    // A shop with the same standby load opens and closes at once.
    let shop = |at: usize| if (32..72).contains(&at) { 900 } else { 20 };
    let text = table("Datum;kWh;Status", 96, |at| format!("{};VALID", kwh(shop(at))));
    assert_eq!(read("a.csv", &text, "").totals(), (37_120, 0));
}

#[test]
fn a_known_layout_leaves_the_direction_of_lieferung_open() {
    let heading = "DatumUhrzeit;Anlage;Zählpunkt;OBIS-Code;Verbrauch;Einheit";
    let profile = |energy: fn(usize) -> i64| {
        let meter = "AT0099990000000000000000000000001";
        table(heading, 96, |at| {
            format!("555;{meter};Lastprofil Wirk Lieferung;{};kWh", kwh(energy(at)))
        })
    };
    assert_eq!(read("a.csv", &profile(load), "").totals(), (36_000, 0));
    let (roof, day) = (profile(sun), (0..96).map(sun).sum());
    assert_eq!(
        read_as_chosen("a.csv", &roof, "", &[("Lastprofil Wirk Lieferung", "'fed-in'")]).totals(),
        (0, day)
    );
    assert_eq!(read("a.csv", &roof, "flow = 'fed-in'").totals(), (0, day));
    assert_eq!(read("a.csv", &roof, "flow = 'drawn'").totals(), (day, 0));
}

#[test]
fn a_zone_in_the_heading_of_the_times_is_used() {
    let text = table("Zeit (America/New_York);Verbrauch (kWh)", 8, |at| kwh(load(at)));
    let first = |layout| read("a.csv", &text, layout).values[0].epoch;
    assert_eq!(first(""), JUNE + 24);
    assert_eq!(first("time_zone = 'Europe/Berlin'"), JUNE + 24);
}

#[test]
fn a_title_whose_obis_code_contradicts_the_heading_is_asked_about() {
    let total: i64 = (0..8).map(load).sum();
    let file = |code: &str, heading: &str| {
        table(&format!("OBIS-Code;{code}\n\nZeit;{heading} (kWh)"), 8, |at| {
            kwh(load(at))
        })
    };
    for (code, heading) in [("1-1:2.29.0", "Verbrauch"), ("1-1:1.29.0", "Einspeisung")] {
        let text = file(code, heading);
        assert_eq!(question("a.csv", &text, "").1, "--flow drawn or --flow fed-in");
        assert_eq!(read("a.csv", &text, "flow = 'fed-in'").totals(), (0, total));
        assert_eq!(read("a.csv", &text, "flow = 'drawn'").totals(), (total, 0));
    }
    assert_eq!(
        read("a.csv", &file("1-1:1.29.0", "Verbrauch"), "").totals(),
        (total, 0)
    );
    assert_eq!(
        read("a.csv", &file("1-1:2.29.0", "Wert"), "").totals(),
        (0, total)
    );
}

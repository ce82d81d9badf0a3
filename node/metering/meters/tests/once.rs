//! Energy counts once, however many columns, rows and tables show it.

use phrases::{Says as _, phrase};

use crate::support::{
    DRAWN, IGNORE, clock, kwh, load, quarters, question, read, read_as_chosen, read_as_suggested, surplus,
    try_read, workbook,
};

fn table(heading: &str, cells: impl Fn(usize) -> String) -> String {
    format!("{heading}\n{}", quarters(8, cells))
}

/// The watt-hours of the hour that begins with a quarter.
fn hour(at: usize) -> i64 {
    (at..at + 4).map(load).sum()
}

#[track_caller]
fn assert_is_the_load(text: impl AsRef<[u8]>, layout: &str) {
    let read = read("a.csv", text.as_ref(), layout);
    let found: Vec<i64> = read.flows(true).into_values().collect();
    assert_eq!(
        found,
        (0..8).map(load).collect::<Vec<_>>(),
        "{}",
        String::from_utf8_lossy(text.as_ref())
    );
    assert_ne!(read.summary.skipped, [], "the repetition is listed");
}

#[test]
fn totals_beside_tariffs_in_columns() {
    let cells = |at| {
        format!(
            "{};{};{}",
            kwh(load(at) / 4),
            kwh(load(at)),
            kwh(load(at) / 4 * 3)
        )
    };
    for heading in [
        "1-1:1.29.1 (kWh);1-1:1.29.0 (kWh);1-1:1.29.2 (kWh)",
        "Bezug HT (kWh);Bezug (kWh);Bezug NT (kWh)",
        "Afname dag (kWh);Afname totaal (kWh);Afname nacht (kWh)",
        "Import T1 (kWh);Import (kWh);Import T2 (kWh)",
        "HT (kWh);Summe (kWh);NT (kWh)",
    ] {
        assert_is_the_load(
            table(&format!("Beginn;{heading}"), cells),
            "time_zone = 'Europe/Vienna'\nflow = 'drawn'",
        );
    }
    assert_is_the_load(
        table("Beginn;1-1:1.9.0 (kWh);1-1:1.29.0 (kWh)", |at| {
            format!("{0};{0}", kwh(load(at)))
        }),
        "time_zone = 'UTC'",
    );
    // The tariffs are used where the total is missing.
    let gaps = |at: usize| {
        if at < 3 {
            format!("{};;0", kwh(load(at)))
        } else {
            cells(at)
        }
    };
    assert_is_the_load(
        table("Beginn;Bezug HT (kWh);Bezug gesamt (kWh);Bezug NT (kWh)", gaps),
        "",
    );
}

#[test]
fn totals_beside_tariffs_in_rows() {
    for [part, other, total] in [
        ["1-1:1.29.1", "1-1:1.29.2", "1-1:1.29.0"],
        ["Bezug HT", "Bezug NT", "Bezug"],
        ["Afname Dag", "Afname Nacht", "Afname Totaal"],
    ] {
        let block = |(register, fourths): (&str, i64)| {
            quarters(8, |at| format!("{register};{}", kwh(load(at) / 4 * fourths)))
        };
        let rows = [(part, 1), (other, 3), (total, 4)].map(block).concat();
        assert_is_the_load(format!("Beginn;Register;Wert (kWh)\n{rows}"), "time_zone = 'UTC'");
    }
    let counter = |(code, fourths): (&str, i64)| {
        quarters(9, |at| {
            format!(
                "{code};{}",
                kwh(900_000 + (0..at).map(load).sum::<i64>() / 4 * fourths)
            )
        })
    };
    let rows = [("1.8.1", 1), ("1.8.2", 3), ("1.8.0", 4)].map(counter).concat();
    assert_is_the_load(format!("Zeit;OBIS;Wert (kWh)\n{rows}"), "");
}

#[test]
fn a_house_in_rows_is_counted_once() {
    let block =
        |(register, factor): (&str, i64)| quarters(8, |at| format!("{register};{}", kwh(load(at) * factor)));
    let rows = [
        ("Import", 1),
        ("Consumption", 3),
        ("Production", 4),
        ("Export", 2),
    ]
    .map(block);
    let text = |count: usize| format!("Start;Type;Value (kWh)\n{}", rows[..count].concat());
    assert_eq!(
        read("a.csv", text(4).as_bytes(), "time_zone = 'UTC'").totals(),
        (9_000, 12_000)
    );
    assert_eq!(
        read_as_chosen(
            "a.csv",
            text(3).replace("Production", "Gas").as_bytes(),
            "time_zone = 'UTC'",
            &[("Import", "'ignore'"), ("Consumption", "'drawn'")]
        )
        .totals(),
        (9_000, 0)
    );
}

#[test]
fn power_beside_energy() {
    let both = |at| format!("{};{}", kwh(load(at) * 4), kwh(load(at)));
    assert_is_the_load(table("Beginn;Bezug (kW);Bezug (kWh)", both), "unit = 'kWh'");
    assert_is_the_load(table("Beginn;Leistung Bezug;Energie Bezug", both), "unit = 'kWh'");
    assert_is_the_load(
        table("Beginn;Bezug (kW);Bezug (kWh)", both),
        "columns = { 'Bezug (kW)' = {}, 'Bezug (kWh)' = {} }",
    );
    assert_is_the_load(
        table("Beginn;Bezug (kW);Bezug (kWh)", |at| {
            if at < 5 {
                format!("{};", kwh(load(at) * 4))
            } else {
                both(at)
            }
        }),
        "",
    );
    let rows = |at| {
        format!(
            "Bezug;{};kW\n{};Bezug;{};kWh",
            kwh(load(at) * 4),
            clock(at),
            kwh(load(at))
        )
    };
    assert_is_the_load(table("Beginn;Richtung;Wert;Einheit", rows), "time_zone = 'UTC'");
}

#[test]
fn hours_beside_quarter_hours() {
    let first = |at: usize| {
        format!(
            "{};{}",
            if at.is_multiple_of(4) {
                kwh(hour(at))
            } else {
                String::new()
            },
            kwh(load(at))
        )
    };
    assert_is_the_load(table("Beginn;Verbrauch (kWh);Verbrauch (kWh)", first), "");
    let last = |at: usize| {
        format!(
            "{};{}",
            kwh(load(at)),
            if at % 4 == 3 {
                kwh(hour(at - 3))
            } else {
                String::new()
            }
        )
    };
    assert_is_the_load(table("Beginn;Verbrauch (kWh);Verbrauch gesamt (kWh)", last), "");
    let span = |at: usize, length: usize, value: i64| {
        format!("{};{};{}\n", clock(at), clock(at + length), kwh(value))
    };
    let heading = "Von;Bis;Verbrauch (kWh)\n";
    let (hours, fine) = (
        [0, 4].map(|at| span(at, 4, hour(at))).concat(),
        (0..8).map(|at| span(at, 1, load(at))).collect::<String>(),
    );
    assert_is_the_load(format!("{heading}{hours}{fine}"), "");
    assert_is_the_load(
        workbook(&[
            ("Stundenwerte", &format!("{heading}{hours}")),
            ("Viertelstundenwerte", &format!("{heading}{fine}")),
        ]),
        "",
    );
    assert_is_the_load(
        workbook(&[
            ("Übersicht", &format!("Von;Bis;Menge\n{}", span(0, 96, 3_000))),
            ("Werte", &format!("{heading}{fine}")),
        ]),
        "",
    );
    let wrong = try_read(
        "a.csv",
        format!("{heading}{}{fine}", span(0, 4, 9_000)).as_bytes(),
        "",
    )
    .expect("readable");
    assert_eq!(
        wrong.summary.problems[0].line, 2,
        "an hour that its quarters contradict"
    );
}

#[test]
fn overlapping_downloads_in_one_file() {
    let rows = |range: std::ops::Range<usize>, value: &dyn Fn(usize) -> i64| {
        range
            .map(|at| format!("{};{}\n", clock(at), kwh(value(at))))
            .collect::<String>()
    };
    let heading = "Beginn;Verbrauch (kWh)\n";
    assert_is_the_load(
        format!("{heading}{}{heading}{}", rows(3..8, &load), rows(0..5, &load)),
        "",
    );
    let shown = |at: usize| 500_000 + (0..at).map(load).sum::<i64>();
    assert_is_the_load(
        format!(
            "Zeit;Zählerstand Bezug (kWh)\n{}{}",
            rows(0..6, &shown),
            rows(3..9, &shown)
        ),
        "",
    );
}

#[test]
fn two_tables_of_one_meter_and_direction_are_asked_about() {
    let text = table("Beginn;Verbrauch (kWh)", |at| kwh(load(at)))
        + &table("Beginn;Netzbezug (kWh)", |at| kwh(load(at)));
    assert_eq!(
        read_as_suggested("a.csv", text.as_bytes(), "").totals(),
        (3_000, 0)
    );
    let tariffs = text
        .replace("Verbrauch", "Bezug HT")
        .replace("Netzbezug", "Bezug NT");
    assert_eq!(read("a.csv", tariffs.as_bytes(), "").totals(), (6_000, 0));
}

#[test]
fn the_total_of_several_members_is_no_member() {
    let text = table("Beginn;Anna (kWh);Ben (kWh);Summe (kWh)", |at| {
        format!(
            "{};{};{}",
            kwh(load(at)),
            kwh(surplus(at)),
            kwh(load(at) + surplus(at))
        )
    });
    assert_eq!(
        read("a.csv", text.as_bytes(), "time_zone = 'UTC'\nflow = 'drawn'").meters(),
        [("Anna", 3_000), ("Ben", 960)]
    );
}

#[test]
fn what_a_community_left_over_is_the_whole_only_while_nothing_is_shared() {
    let rest = table("Beginn;Restnetzbezug (kWh);Eigendeckung (kWh)", |at| {
        format!("{};{}", kwh(load(at) / 4 * 3), kwh(load(at) / 4))
    });
    assert_eq!(
        read_as_suggested("a.csv", rest.as_bytes(), "time_zone = 'UTC'").meters(),
        [("a", 3_000)]
    );
    let in_rows = [("Restnetzbezug", 3), ("Eigendeckung", 1)]
        .map(|(register, fourths)| quarters(8, |at| format!("{register};{}", kwh(load(at) / 4 * fourths))));
    let in_rows = format!("Beginn;Register;Wert (kWh)\n{}", in_rows.concat());
    assert_eq!(
        read_as_suggested("a.csv", in_rows.as_bytes(), "time_zone = 'UTC'").meters(),
        [("a", 3_000)]
    );
    let rows = |at: usize| match at {
        ..4 => format!("1-1:1.9.0 P.01;{}", kwh(load(at))),
        _ => format!(
            "1-1:1.9.0 P.01;0,1\n{};1-1:1.9.0 G.01;{}",
            clock(at),
            kwh(load(at))
        ),
    };
    assert_is_the_load(table("Beginn;OBIS;Wert (kWh)", rows), "time_zone = 'UTC'");
}

#[test]
fn suggested_layouts_count_once_and_lose_nothing() {
    let zone = "time_zone = 'UTC'";
    let two = |at| format!("{};{}", kwh(load(at) / 4), kwh(load(at)));
    for names in [
        ["Kitchen consumption (kWh)", "House consumption (kWh)"],
        ["Export (kWh)", "Production (kWh)"],
        ["Anna consumption (kWh)", "Ben consumption (kWh)"],
    ] {
        let file = table(&format!("Start;{}", names.join(";")), two);
        let choices = [(names[0], "'ignore'"), (names[1], "{}")];
        let (drawn, fed_in) = read_as_chosen("a.csv", file.as_bytes(), zone, &choices).totals();
        assert_eq!(drawn + fed_in, 3_000);
    }
    let codes = ["GC", "Einspeisung", "Blindarbeit"]
        .map(|code| quarters(8, |at| format!("{code};{}", kwh(load(at)))));
    assert_eq!(
        read_as_chosen(
            "a.csv",
            format!("Start;Register;Wert (kWh)\n{}", codes.concat()).as_bytes(),
            zone,
            &[("GC", "'drawn'")]
        )
        .totals(),
        (3_000, 3_000)
    );
}

/// More rows than are held back at once.
#[test]
fn a_long_file_of_tariffs_and_totals() {
    let cycles: u16 = test_size::quick_or_full(200, 13_000);
    let row = |at: usize| {
        let time = 1_780_264_800 + at * 900;
        format!("{time},1.9.1,{}\n{time},1.9.0,{}\n", load(at) / 4, load(at))
    };
    let text = format!(
        "start,obis,value (Wh)\n{}",
        (0..8 * usize::from(cycles)).map(row).collect::<String>()
    );
    assert_eq!(
        read("a.csv", text.as_bytes(), "").totals(),
        (i64::from(cycles) * 3_000, 0)
    );
}

const UTC: &str = "time_zone = 'UTC'\ndecimal = 'comma'";

/// The load in a tariff that applies from 8 o'clock.
fn by_day(at: usize) -> i64 {
    if at < 32 { 0 } else { load(at) }
}

#[test]
fn a_counter_in_its_own_rows_is_compared() {
    let amounts =
        |code: &str, amount: fn(usize) -> i64| quarters(96, |at| format!("{code};{}", kwh(amount(at))));
    let counter = |code: &str, amount: fn(usize) -> i64| {
        quarters(97, |at| {
            format!("{code};{}", kwh(900_000 + (0..at).map(amount).sum::<i64>()))
        })
    };
    let file = |blocks: &[String]| format!("Beginn;OBIS;Wert (kWh)\n{}", blocks.concat()).into_bytes();
    let by_night: fn(usize) -> i64 = |at| load(at) - by_day(at);
    let blocks = [
        counter("1.8.0", load),
        amounts("1.29.1", by_day),
        amounts("1.29.2", by_night),
    ];
    assert_eq!(read("a.csv", &file(&blocks), UTC).totals(), (36_000, 0));
    let stalled = [
        counter("1.8.0", by_day),
        counter("1.8.1", by_day),
        counter("1.8.2", by_night),
    ];
    for wrong in [&blocks[..2], &stalled[..]] {
        assert_eq!(
            read_as_suggested("a.csv", &file(wrong), UTC).totals(),
            (36_000, 0)
        );
    }
}

#[test]
fn power_in_its_own_rows_is_compared() {
    let file = |code: &str, amount: fn(usize) -> i64| {
        let energy = quarters(96, |at| format!("1.29.0;{};kWh", kwh(amount(at))));
        let power = quarters(96, |at| format!("{code};{};kW", kwh(load(at) * 4)));
        format!("Beginn;OBIS;Wert;Einheit\n{energy}{power}").into_bytes()
    };
    let same = read("a.csv", &file("1.5.0", load), UTC);
    assert_eq!(same.totals(), (36_000, 0));
    assert!(same.summary.notes().concat().omits(phrase!("add up")));
    let differing = file("1.5.0", by_day);
    assert_eq!(
        read_as_suggested("a.csv", &differing, UTC).totals(),
        ((0..96).map(by_day).sum(), 0)
    );
    let by_power = r#"registers = { "1.29.0" = "ignore" }"#;
    assert!(question("a.csv", &differing, UTC).0.contains(by_power));
    assert_eq!(
        read("a.csv", &differing, &format!("{UTC}\n{by_power}")).totals(),
        (36_000, 0)
    );
    read("a.csv", &file("1.29.0", by_day), UTC).assert_notes(phrase!("1.29.0 in kW has more energy"));
}

#[test]
fn a_peak_may_exceed_the_energy() {
    for [energy, power] in [
        ["Bezug", "Bezug Höchstleistung"],
        ["Afname", "Afname piekvermogen"],
    ] {
        let amounts = quarters(96, |at| format!("{energy};{};kWh", kwh(load(at))));
        let powers = quarters(96, |_| format!("{power};9,5;kW"));
        let file = format!("Beginn;Register;Wert;Einheit\n{amounts}{powers}");
        assert_eq!(
            read("a.csv", file.as_bytes(), UTC).totals(),
            (36_000, 0),
            "{power}"
        );
    }
}

#[test]
fn listed_momentary_power_is_no_further_load() {
    for power in [
        "Import instantaneous (kW)",
        "Bezug aktuell (kW)",
        "Momentanwert (kW)",
    ] {
        let file = table(&format!("Start;Import (kWh);{power}"), |at| {
            format!("{};{}", kwh(load(at)), kwh(load(at) * 4))
        });
        let layout = format!("{UTC}\ncolumns = {{ 'Import (kWh)' = {DRAWN}, '{power}' = {DRAWN} }}");
        assert_eq!(
            read("a.csv", file.as_bytes(), &layout).totals(),
            (3_000, 0),
            "{power}"
        );
    }
}

#[test]
fn listed_columns_of_power_and_energy_add_up() {
    for [energy, power] in [
        ["Import (kWh)", "Wallbox (kW)"],
        ["Heat pump (kWh)", "Import (kW)"],
    ] {
        let file = table(&format!("Start;{energy};{power}"), |at| {
            format!("{};{}", kwh(load(at)), kwh(surplus(at) * 4))
        });
        let layout = format!("{UTC}\ncolumns = {{ '{energy}' = {DRAWN}, '{power}' = {DRAWN} }}");
        let read = read("a.csv", file.as_bytes(), &layout);
        assert_eq!(read.meters(), [("a", 3_960)], "{power}");
        read.assert_notes(phrase!("is a further load"));
    }
}

#[test]
fn a_further_column_beside_both_directions() {
    let file = |heading: &str| {
        let cells = |at| format!("{};{};{}", kwh(load(at)), kwh(surplus(at)), kwh(load(at + 1) * 3));
        table(&format!("Start;Import (kWh);Export (kWh);{heading}"), cells).into_bytes()
    };
    let choices = [
        ("Import (kWh)", DRAWN),
        ("Export (kWh)", IGNORE),
        ("Peak (kWh)", DRAWN),
    ];
    assert_eq!(
        read_as_chosen("a.csv", &file("Peak (kWh)"), UTC, &choices).totals(),
        (12_000, 0)
    );
    read("a.csv", &file("Wallbox (kW)"), UTC)
        .assert_notes(phrase!("Wallbox (kW) (power beside energy, not compared)"));
}

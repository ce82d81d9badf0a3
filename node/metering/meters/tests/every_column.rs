//! Energy is left out only if every row allows it, and no column that varies goes unmentioned.

use phrases::{Says as _, phrase};

use crate::support::{
    DRAWN, IGNORE, clock, kwh, load, quarters, question, read, read_as_chosen, read_as_suggested, read_by,
    surplus, try_read,
};

const UTC: &str = "time_zone = 'UTC'";

fn table(heading: &str, rows: usize, cells: impl Fn(usize) -> String) -> Vec<u8> {
    format!("Start;{heading}\n{}", quarters(rows, cells)).into_bytes()
}

#[test]
fn one_large_value_hides_no_tariff() {
    let file = table("Bezug NT (kWh);Bezug HT (kWh)", 97, |at| match at {
        96 => "900,0;800,0".to_owned(),
        24..72 => format!("0;{}", kwh(load(at))),
        _ => format!("{};0", kwh(load(at))),
    });
    assert_eq!(read("a.csv", &file, UTC).totals(), (1_736_000, 0));
}

#[test]
fn a_single_row_beyond_the_sample_refutes_that_a_column_is_contained() {
    // Multiples of the load: in most rows, and in one.
    for (heading, usual, odd) in [
        ("Bezug (kWh);Bezug NT (kWh);Preis", [1, 1, 1], [0, 1, 1]),
        ("Bezug (kWh);Bezug HT (kWh);Bezug NT (kWh)", [2, 1, 1], [1, 1, 1]),
        ("Total usage (kWh);Oven usage (kWh);Preis", [2, 1, 1], [0, 1, 1]),
        ("Anna (kWh);Ben (kWh);Summe (kWh)", [1, 1, 2], [0, 1, 2]),
        ("Import (kWh);Export (kWh);Garage (kWh)", [2, 0, 1], [0, 0, 1]),
    ] {
        let file = |odd: [i64; 3]| {
            table(heading, 1_200, |at| {
                let factors = match at {
                    1_100 => odd,
                    3 => [0; 3],
                    _ => usual,
                };
                factors.map(|factor| kwh(factor * load(at))).join(";")
            })
        };
        let layout = format!("{UTC}\nflow = 'drawn'");
        assert_ne!(read("a.csv", &file(usual), &layout).summary.skipped, []);
        let (asked, _) = question("a.csv", &file(odd), &layout);
        assert!(asked.says_first(phrase!("line 1102: ")), "{asked}");
    }
}

#[test]
fn a_total_that_is_less_than_its_parts_is_a_question() {
    let columns = table("Bezug gesamt (kWh);Bezug HT (kWh);Bezug NT (kWh)", 8, |at| {
        format!("0;{};{}", kwh(load(at)), kwh(surplus(at)))
    });
    let choices = [
        ("Bezug gesamt (kWh)", IGNORE),
        ("Bezug HT (kWh)", DRAWN),
        ("Bezug NT (kWh)", DRAWN),
    ];
    assert_eq!(
        read_as_chosen("a.csv", &columns, UTC, &choices).totals(),
        (3_960, 0)
    );
    let rows = ["1.29.0", "1.29.1", "1.29.2"].map(|code| quarters(8, |at| format!("{code};{}", load(at))));
    let rows = format!("Start;OBIS;Value (Wh)\n{}", rows.concat());
    assert_eq!(
        read_as_suggested("a.csv", rows.as_bytes(), UTC).totals(),
        (6_000, 0)
    );
}

#[test]
fn a_counter_or_a_power_is_not_dropped_for_amounts_that_lack_its_energy() {
    let counter = table("Bezug HT (Wh);Counter (Wh)", 17, |at| {
        format!("{};{}", load(at) / 2, 90_000 + (0..at).map(load).sum::<i64>())
    });
    let power = table("Bezug HT (Wh);Bezug (W)", 16, |at| format!("0;{}", 4 * load(at)));
    for (file, name) in [(counter, "Counter (Wh)"), (power, "Bezug (W)")] {
        let choices = [("Bezug HT (Wh)", IGNORE), (name, DRAWN)];
        assert_eq!(read_as_chosen("a.csv", &file, UTC, &choices).totals(), (6_000, 0));
    }
}

/// The load of the quarter-hours before this one.
fn so_far(at: usize) -> i64 {
    (0..at).map(load).sum()
}

fn newest_first(file: &[u8]) -> Vec<u8> {
    let mut lines: Vec<&[u8]> = file.split_inclusive(|byte| *byte == b'\n').collect();
    lines[1..].reverse();
    lines.concat()
}

/// A heading, and the cell of each quarter-hour.
type Repetition = (&'static str, fn(usize) -> Option<i64>);

const REPETITIONS: [Repetition; 7] = [
    ("Counter (kWh)", |at| Some(90_000 + so_far(at))),
    ("Counter (kWh)", |at| Some(90_000 + so_far(at + 1))),
    ("Counter (kWh)", |at| {
        (at % 4 == 3).then(|| 90_000 + so_far(at + 1))
    }),
    ("Usage day (kWh)", |at| Some(so_far(at % 96 + 1))),
    ("Usage (kW)", |at| Some(4 * load(at))),
    ("Total usage (kWh)", |at| {
        (at % 4 == 3).then(|| so_far(at + 1) - so_far(at - 3))
    }),
    ("Total usage (kWh)", |at| {
        at.is_multiple_of(4).then(|| so_far(at + 4) - so_far(at))
    }),
];

/// The load beside its repetition. It is 0 in the `lost` rows.
fn repeated((heading, other): Repetition, lost: std::ops::Range<usize>) -> Vec<u8> {
    table(&format!("Usage (kWh);{heading}"), 1_200, |at| {
        let amount = if lost.contains(&at) { 0 } else { load(at) };
        format!("{};{}", kwh(amount), other(at).map(kwh).unwrap_or_default())
    })
}

#[test]
fn one_row_refutes_that_a_counter_a_power_or_a_subtotal_is_contained() {
    for one in REPETITIONS {
        assert_eq!(
            read("a.csv", &repeated(one, 0..0), UTC).totals(),
            (450_000, 0),
            "{}",
            one.0
        );
        for at in [1_101, 50, 1_198]
            .into_iter()
            .take(test_size::quick_or_full(1, 3))
        {
            let file = repeated(one, at..at + 1);
            let (asked, _) = question("a.csv", &file, UTC);
            assert!(
                (2..6).any(|later| asked.starts_with(&format!("line {}: {}", at + later, one.0))),
                "{at}: {asked}"
            );
            let choices = [("Usage (kWh)", DRAWN), (one.0, IGNORE)];
            assert_eq!(
                read_as_chosen("a.csv", &file, UTC, &choices).totals(),
                (450_000 - load(at), 0)
            );
        }
    }
    let [whole, lacking] = [0..0, 50..51].map(|lost| newest_first(&repeated(REPETITIONS[0], lost)));
    assert_eq!(read("a.csv", &whole, UTC).totals(), (450_000, 0));
    assert!(question("a.csv", &lacking, UTC).0.says(phrase!("more energy")));
}

#[test]
fn missing_rows_and_an_irregular_counter_refute_nothing() {
    let irregular: [Repetition; 3] = [
        ("Counter (kWh)", |at| Some(90_000 + so_far(at % 1_104))),
        ("Counter (kWh)", |at| {
            Some(if at == 1_100 { 0 } else { 90_000 + so_far(at) })
        }),
        ("Counter (kWh)", |at| Some(90_000 + so_far((at + 10) / 4 * 4 - 2))),
    ];
    for one in REPETITIONS.into_iter().chain(irregular) {
        let file = repeated(one, 0..0);
        let mut lines: Vec<&[u8]> = file.split_inclusive(|byte| *byte == b'\n').collect();
        lines.drain(1_121..1_129);
        assert_eq!(
            read("a.csv", &lines.concat(), UTC).totals(),
            (447_000, 0),
            "{}",
            one.0
        );
    }
}

#[test]
fn momentary_power_is_compared_over_hours() {
    let power: Repetition = ("Usage (kW)", |at| Some(load(at) * [1, 9, 2][at % 3]));
    assert_eq!(read("a.csv", &repeated(power, 0..0), UTC).totals(), (450_000, 0));
    assert!(
        question("a.csv", &repeated(power, 1_100..1_110), UTC)
            .0
            .says(phrase!("more energy"))
    );
}

#[test]
fn a_total_counter_must_keep_up_with_its_tariffs() {
    for start in [1_800_000, 5_000_000] {
        let file = |stop: usize| {
            table("1.8.0 (kWh);1.8.1 (kWh);1.8.2 (kWh)", 1_201, |at| {
                format!(
                    "{};{1};{1}",
                    kwh(start + so_far(at.min(stop))),
                    kwh(900_000 + so_far(at) / 2)
                )
            })
        };
        assert_eq!(read("a.csv", &file(1_200), UTC).totals(), (450_000, 0));
        assert!(
            question("a.csv", &file(1_100), UTC)
                .0
                .says_first(phrase!("line 1103: "))
        );
    }
}

fn flagged(heading: &str, flags: [&str; 2]) -> Vec<u8> {
    table(&format!("Usage (Wh);{heading}"), 8, |at| {
        format!("{};{}", load(at), flags[usize::from(at == 5)])
    })
}

fn estimates(file: &[u8], layout: &str) -> Vec<i64> {
    let values = read("a.csv", file, layout).values.into_iter();
    values
        .filter(|value| value.estimated)
        .map(|value| value.drawn)
        .collect()
}

#[test]
fn estimates_are_found_under_any_heading() {
    for (heading, flags) in [
        ("ReadType", ["Actual", "Estimated"]),
        ("Estimated", ["false", "true"]),
        ("IsEstimated", ["0", "1"]),
        ("Measured", ["yes", "no"]),
        ("ESTIMATED_ACTUAL", ["A", "E"]),
        ("Kvalitet", ["Målt", "Estimeret"]),
        ("QualityFlag", ["A", "E"]),
        ("Status", ["W", "E"]),
        ("Kennzeichen", ["W", "E"]),
        ("Quality", ["A", "N/A"]),
        ("Status", ["OK", "unknown"]),
        ("Notes", ["", "This was estimated"]),
        ("Status;Source", ["OK;Actual", "OK;Substitute"]),
    ] {
        assert_eq!(estimates(&flagged(heading, flags), UTC), [load(5)], "{heading}");
    }
    for (heading, flags) in [
        ("Phase", ["L1", "L2"]),
        ("Fuel", ["E", "E"]),
        ("Side", ["W", "E"]),
        ("Status", ["N/A"; 2]),
        ("Supplier", ["E.ON Energie"; 2]),
        ("Wing", ["Block A", "Block E"]),
        ("Adresse", ["Schatzweg 4"; 2]),
        ("Estimated cost", ["$0.10", "$0.20"]),
        ("Notes", ["", "not an estimate"]),
    ] {
        assert_eq!(estimates(&flagged(heading, flags), UTC), [0; 0], "{heading}");
    }
}

#[test]
fn unknown_flags_and_texts_are_asked_about_or_listed() {
    let file = flagged("Quality", ["A", "S14"]);
    assert_eq!(read_as_suggested("a.csv", &file, UTC).summary.estimated, 1);
    assert_eq!(
        estimates(&file, &format!("{UTC}\ncolumns.Quality.estimated = []")),
        [0; 0]
    );
    read("a.csv", &flagged("Status", ["OK", "Fault"]), UTC).assert_notes(phrase!("\"Fault\" in Status"));
    read("a.csv", &flagged("Weather", ["dry", "wet"]), UTC).assert_notes(phrase!("Weather (text"));
}

#[test]
fn a_late_flag_without_a_grade_is_named_and_not_measured() {
    let file = table("Usage (Wh);ReadType", 1_200, |at| {
        format!("{};{}", load(at), if at == 1_100 { "N/A" } else { "Actual" })
    });
    assert_eq!(estimates(&file, UTC), [load(1_100)]);
    read("a.csv", &file, UTC).assert_notes(phrase!("\"N/A\" in ReadType"));
    assert_eq!(
        estimates(&file, &format!("{UTC}\ncolumns.ReadType.estimated = []")),
        [0; 0]
    );
}

#[test]
fn ids_tell_meters_apart_or_are_a_question() {
    let file = |heading: &str, ids: [&str; 2], shift: usize| {
        let rows = (0..8).map(|at| format!("{};{};{}\n", ids[0], clock(at), load(at)));
        let others = (0..8).map(|at| format!("{};{};{}\n", ids[1], clock(at + shift), surplus(at)));
        format!(
            "{heading};Start;Usage (Wh)\n{}",
            rows.chain(others).collect::<String>()
        )
        .into_bytes()
    };
    let ids = ["1700000000001", "1700000000002"];
    for shift in [0, 96] {
        let meters = [(ids[0], 3_000), (ids[1], 960)];
        for heading in ["MPR", "NMI", "icp_number", "MaLo", "MaLo-ID", "GSRN"] {
            assert_eq!(read("a.csv", &file(heading, ids, shift), UTC).meters(), meters);
        }
        assert_eq!(
            read_as_suggested("a.csv", &file("Ref", ids, shift), UTC).meters(),
            meters
        );
    }
    assert_eq!(
        read_as_suggested("a.csv", &file("Wing", ["north", "south"], 0), UTC).meters(),
        [("north", 3_000), ("south", 960)]
    );
    assert_eq!(
        read("a.csv", &file("NMI", [ids[0]; 2], 8), UTC).meters(),
        [("a", 3_960)]
    );
}

#[test]
fn the_suggested_column_of_a_table_without_heading_has_the_values() {
    let file = quarters(8, |at| format!("1;{};;{};", load(at), at % 2));
    let (_, answer) = question("a.csv", file.as_bytes(), UTC);
    assert!(answer.says(phrase!("\"column 3\"")), "{answer}");
}

#[test]
fn each_row_with_an_invalid_time_is_counted() {
    let file = format!(
        "Start;Usage (Wh)\n{0};1\n{1};2\n{2}{3};1\n",
        clock(0),
        clock(1),
        "x 7;5\n".repeat(9),
        clock(2)
    );
    assert_eq!(
        try_read("a.csv", file.as_bytes(), UTC)
            .expect("readable")
            .summary
            .bad_rows,
        9
    );
}

#[test]
fn the_communitys_zone_is_an_assumption_that_strict_reading_accepts() {
    let mut layout =
        meters::Layout::from_toml("counter = false\ncolumns = { Start = 'start', 'Usage (Wh)' = {} }")
            .expect("a layout");
    (layout.options.usual_zone, layout.strict) = (Some("Asia/Tokyo".to_owned()), true);
    let read = read_by(
        "a.csv",
        &table("Usage (Wh)", 8, |at| load(at).to_string()),
        &layout,
    );
    read.expect("accepted")
        .assert_notes(phrase!("from your settings: times are those of Asia/Tokyo"));
}

#[test]
fn a_remark_is_no_heading_and_a_first_row_without_a_time_is_listed() {
    let file = format!(
        "# Exported: today\nMPAN;Start;Wh\n17;<b>;4\n17;{};5\n17;{};3\n",
        clock(1),
        clock(2)
    );
    let read = read("a.csv", file.as_bytes(), UTC);
    assert_eq!(read.totals(), (8, 0));
    read.assert_notes(phrase!("line 3 (no time)"));
}

//! Guesses are warnings or are refused, contradicted ones are questions, and one edit of a draft answers
//! everything.

use meters::{Draft, Layout, Reason};
use phrases::{Says as _, phrase};

use crate::support::{
    JUNE, Read, answer, clock, guessing, path, question, read, read_by, read_or_draft, save, try_read,
};

const BERLIN: &str = "time_zone = 'Europe/Berlin'\n";
/// The sums of `load` and `sun` over two days.
const USED: i64 = 28_800;
const MADE: i64 = 57_600;

fn load(hour: usize) -> i64 {
    [300, 900, 500, 700, 400, 800][hour % 6]
}

fn sun(hour: usize) -> i64 {
    800 * i64::try_from(6_usize.saturating_sub((hour % 24).abs_diff(12))).expect("small")
}

fn lines(heading: &str, count: usize, row: impl Fn(usize) -> String) -> Vec<u8> {
    (0..count)
        .fold(format!("{heading}\n"), |file, at| file + &row(at) + "\n")
        .into_bytes()
}

/// Two days of hours.
fn table<const N: usize>(heading: &str, cells: impl Fn(usize) -> [i64; N]) -> Vec<u8> {
    lines(heading, 48, |hour| {
        format!(
            "{};{}",
            clock(4 * hour),
            cells(hour).map(|cell| cell.to_string()).join(";")
        )
    })
}

/// The file must be a question, whose completed draft leaves nothing to guess.
#[track_caller]
fn after_one_edit(file: &[u8], layout: &str, truth: &[(&str, &str)]) -> Read {
    let draft = read_or_draft("a.csv", file, layout)
        .map(|read| read.summary.notes())
        .expect_err("a question");
    let layout = answer(&draft, truth);
    let read = read_or_draft("a.csv", file, &layout).unwrap_or_else(|second| panic!("{layout}\n{second}"));
    assert_eq!(
        (read.summary.guesses().next(), read.summary.bad_rows),
        (None, 0),
        "{layout}"
    );
    read
}

const DRAWN: &str = "'drawn'";
const FED_IN: &str = "'fed-in'";

#[test]
fn columns_that_repeat_or_sum_each_other_are_one_question() {
    let own = |hour| load(hour).min(sun(hour));
    let self_used: i64 = (0..48).map(own).sum();
    let flows = |hour| [own(hour), sun(hour) - own(hour), load(hour) - own(hour)];
    let at_grid = (USED - self_used, MADE - self_used);
    for (file, [drawn, fed_in], totals) in [
        (
            table("Time;Wh;Day total (Wh)", |h| [load(h), USED / 2]),
            ["Wh", ""],
            (USED, 0),
        ),
        (
            table("Time;Usage (Wh);Total usage (kWh)", |h| [load(h), 432]),
            ["Usage (Wh)", ""],
            (USED, 0),
        ),
        (
            table("Time;CT1 (Wh);CT2 (Wh);CT3 (Wh);CT4 (Wh)", |h| {
                [load(h), 100, load(h) - 100, 70]
            }),
            ["CT1 (Wh)", ""],
            (USED, 0),
        ),
        (
            table("Time;PV (Wh);Export (Wh);Usage (Wh)", flows),
            ["Usage (Wh)", "Export (Wh)"],
            at_grid,
        ),
        (
            table("Time;use (W);gen (W);Solar (W);Solar+ (W)", |h| {
                [load(h), sun(h), sun(h) - 3, sun(h)]
            }),
            ["use (W)", "gen (W)"],
            (USED, MADE),
        ),
        (
            table("Time;Hourly Total (Wh);Daily Total (Wh)", |h| [load(h), USED / 2]),
            ["Hourly Total (Wh)", ""],
            (USED, 0),
        ),
        (
            table("Time;Usage (Wh);Total usage (Wh)", |h| [load(h), USED * 15]),
            ["Usage (Wh)", ""],
            (USED, 0),
        ),
        (
            table("Time;Usage (Wh);Usage day (Wh)", |h| [load(h), USED / 2]),
            ["Usage (Wh)", ""],
            (USED, 0),
        ),
        (
            table("Time;Read (Wh);Billed (Wh)", |h| [load(h); 2]),
            ["Read (Wh)", ""],
            (USED, 0),
        ),
        (
            table("Time;Now (Wh);So far (Wh)", |h| {
                [load(h), (0..=h % 24).map(load).sum()]
            }),
            ["Now (Wh)", ""],
            (USED, 0),
        ),
        (
            table("Time;All (Wh);Oven (Wh);Rest (Wh)", |h| {
                [load(h), 100, load(h) - 100]
            }),
            ["All (Wh)", ""],
            (USED, 0),
        ),
        (
            table("Time;PV to Home (Wh);PV to Grid (Wh);Grid to Home (Wh)", flows),
            ["Grid to Home (Wh)", "PV to Grid (Wh)"],
            at_grid,
        ),
        (
            table("Time;PV direct (Wh);Export (Wh);Home (Wh)", flows),
            ["Home (Wh)", "Export (Wh)"],
            at_grid,
        ),
    ] {
        for layout in [String::new(), format!("{BERLIN}flow = 'drawn'")] {
            assert_eq!(
                after_one_edit(&file, &layout, &[(drawn, DRAWN), (fed_in, FED_IN)]).totals(),
                totals,
                "{drawn}"
            );
        }
    }
    let rows = lines("Time;Register;Value (Wh)", 96, |at| {
        format!(
            "{};{};{}",
            clock(at / 2 * 4),
            ["raw", "billed"][at % 2],
            load(at / 2)
        )
    });
    assert_eq!(
        after_one_edit(&rows, &format!("{BERLIN}flow = 'drawn'"), &[("raw", DRAWN)]).totals(),
        (USED, 0)
    );
}

#[test]
fn a_draft_has_totals_and_flags_are_advised_only_if_they_settle_everything() {
    let advice = |file: &[u8]| {
        guessing("")
            .read_or_draft("a.csv", file, || Ok(file), &mut |_| ())
            .expect_err("a question")
            .to_string()
    };
    let columns = advice(&table("Time;Anna (Wh);Ben (W)", |hour| [load(hour), sun(hour)]));
    assert!(
        columns.contains("# 28.800 kWh") && columns.contains("# 57.600 kWh"),
        "{columns}"
    );
    assert!(
        !columns.contains("--flow") && !columns.contains("--time-zone"),
        "{columns}"
    );
    let flags = advice(&table("Time;Energy", |hour| [load(hour)]));
    assert!(
        ["--flow", "--unit", "--time-zone", "--stamp"]
            .iter()
            .all(|flag| flags.contains(flag)),
        "{flags}"
    );
}

#[test]
fn a_draft_covers_further_tables_and_missing_headings() {
    let two = [
        table("Time;Anna;Copy", |hour| [load(hour); 2]),
        table("Time;Export (Wh)", |hour| [sun(hour)]),
    ]
    .concat();
    assert_eq!(
        after_one_edit(&two, "", &[("Anna", DRAWN), ("Export (Wh)", FED_IN)]).totals(),
        (USED, MADE)
    );
    let cells = |hour| [21, load(hour), sun(hour)];
    assert_eq!(
        after_one_edit(
            &table("", cells),
            "",
            &[("column 3", DRAWN), ("column 4", FED_IN)]
        )
        .totals(),
        (USED, MADE)
    );
    for first in ["temperature", "x"] {
        let shifted = table(&format!("{first};consumption (Wh);production (Wh)"), cells);
        assert!(
            question("a.csv", &shifted, BERLIN)
                .0
                .says(phrase!("more cells than the heading"))
        );
        assert_eq!(
            after_one_edit(&shifted, "", &[("heading_offset", "1")]).totals(),
            (USED, MADE)
        );
    }
}

#[test]
fn an_unnamed_last_column_takes_one_edit() {
    let file = table("Start;Consumption (Wh)", |hour| [load(hour), 1]);
    let answers = [("heading_offset", "0")];
    assert_eq!(after_one_edit(&file, "", &answers).totals(), (USED, 0));
}

#[test]
fn a_guess_is_a_warning_with_its_energy_or_is_refused() {
    let file = table("Start;Delivered (Wh);Export (Wh);Garage (Wh)", |hour| {
        [load(hour), sun(hour), load(hour) / 4]
    });
    let guessed = read("a.csv", &file, BERLIN);
    assert!(
        guessed
            .summary
            .guesses()
            .map(|guess| guess.watt_hours)
            .eq([Some(USED / 4), Some(USED)])
    );
    assert_eq!(guessed.summary.skipped[0].basis, Reason::Guessed);
    guessed.assert_notes(phrase!(
        "warning: assumed that Delivered (Wh) is drawn, with 28.800 kWh at stake"
    ));
    let truth = [("Delivered (Wh)", DRAWN), ("Garage (Wh)", DRAWN)];
    assert_eq!(
        after_one_edit(&file, "no_guess = true", &truth).totals(),
        (USED + USED / 4, MADE)
    );

    let mut draft = Draft::new(&Layout::from_toml(&format!("{BERLIN}no_guess = true")).expect("a layout"));
    draft.examine("a.csv", || Ok(&file[..]));
    let open = draft.to_toml(
        &Layout::from_toml(&save("a.csv", &file, BERLIN).expect("saved")).expect("a layout"),
        &[],
    );
    assert!(
        Layout::from_toml(&open)
            .expect_err("it is open")
            .message()
            .says(phrase!("is still"))
    );
    let answered = Layout::from_toml(&answer(&open, &truth)).expect("a layout");
    assert_eq!(
        read_by("a.csv", &file, &answered).expect(&open).totals(),
        (USED + USED / 4, MADE)
    );
}

#[test]
fn a_saved_guess_is_a_question_where_the_file_contradicts_it() {
    for heading in ["Start;PV (Wh);PV 2 (Wh)", "Start;Delivered (Wh);Received (Wh)"] {
        // 0.12.0 also saved the sum of columns that are no peers.
        let peers = table(&heading.replace("PV (", "PV 1 ("), |hour| [load(hour), sun(hour)]);
        let saved = save("a.csv", &peers, BERLIN)
            .expect("saved")
            .replace("PV 1 (", "PV (");
        let first = heading.split(';').nth(1).expect("a column");
        assert_eq!(
            after_one_edit(&table(heading, |hour| [sun(hour); 2]), &saved, &[(first, FED_IN)]).totals(),
            (0, MADE)
        );
    }
}

#[test]
fn a_shape_raises_a_question_and_never_answers_it() {
    let net = |hour| [(sun(hour) - load(hour)).max(0), (load(hour) - sun(hour)).max(0)];
    let sum = |side: usize, hours: usize| (0..hours).map(|hour| net(hour)[side]).sum::<i64>();
    for [roof, house] in [
        ["Delivered (Wh)", "Received (Wh)"],
        ["Import (Wh)", "Export (Wh)"],
    ] {
        let file = table(&format!("Time;{roof};{house}"), net);
        assert_eq!(
            after_one_edit(&file, BERLIN, &[(roof, FED_IN), (house, DRAWN)]).totals(),
            (sum(1, 48), sum(0, 48))
        );
    }
    let beside_zeros = table("Time;Usage (Wh);Production (Wh)", |hour| [sun(hour), 0]);
    assert!(
        question("a.csv", &beside_zeros, BERLIN)
            .0
            .says(phrase!("solar roof"))
    );
    let counters = lines("entity_id,state,last_changed", 98, |at| {
        let (side, hour) = (at / 49, at % 49);
        format!(
            "sensor.energy_{},{},{}Z",
            ["export", "import"][side],
            4_000_000 + sum(side, hour),
            clock(4 * hour)
        )
    });
    assert_eq!(
        read("a.csv", &counters, "unit = 'Wh'").totals(),
        (sum(1, 48), sum(0, 48))
    );
}

#[test]
fn consumption_that_follows_the_sun_under_a_clear_heading_is_read_unless_guesses_are_refused() {
    let file = table("Start;House_1_load_Wh;Wallbox_2_load_Wh", |hour| {
        [load(hour), sun(hour)]
    });
    let guessed = read("a.csv", &file, BERLIN);
    assert_eq!(guessed.totals(), (USED + MADE, 0));
    guessed.assert_notes(phrase!("although it follows the sun, with 57.600 kWh at stake"));
    let truth = [("Wallbox_2_load_Wh", FED_IN)];
    assert_eq!(
        after_one_edit(&file, "no_guess = true", &truth).totals(),
        (USED, MADE)
    );
}

#[test]
fn leaving_out_a_possible_load_is_a_guess() {
    let file = |name| {
        table(&format!("Start;Consumption (Wh);{name}"), |hour| {
            [load(hour), load(hour + 1) / 4]
        })
    };
    let sure = format!("{BERLIN}no_guess = true");
    for (name, energy) in [
        ("Car battery charging (kWh)", USED * 250),
        ("Garage (EV)", USED / 4),
        ("Flat (A)", USED / 4),
    ] {
        let guessed = read("a.csv", &file(name), BERLIN);
        assert_eq!(guessed.totals(), (USED, 0));
        guessed.assert_notes(phrase!(
            "warning: assumed that {name} has no further energy",
            name
        ));
        assert_eq!(after_one_edit(&file(name), &sure, &[]).totals(), (USED, 0));
        assert_eq!(
            after_one_edit(&file(name), &sure, &[(name, DRAWN)]).totals(),
            (USED + energy, 0)
        );
    }
    let truth = [("Consumption", DRAWN)];
    assert_eq!(
        after_one_edit(&file("Battery charging (Wh)"), &sure, &truth).totals(),
        (USED, 0)
    );
    for name in ["Car battery (%)", "Current (A)", "U (V)"] {
        assert_eq!(read("a.csv", &file(name), &sure).totals(), (USED, 0));
    }
}

#[test]
fn leaving_out_the_rows_of_a_possible_load_is_a_guess() {
    let types = ["Consumption", "Car battery charging"];
    let file = lines("Start;Type;Value (Wh)", 96, |at| {
        format!(
            "{};{};{}",
            clock(at / 2 * 4),
            types[at % 2],
            [load(at / 2), 100][at % 2]
        )
    });
    let truth = types.map(|name| (name, DRAWN));
    assert_eq!(
        after_one_edit(&file, "no_guess = true", &truth[..1]).totals(),
        (USED, 0)
    );
    assert_eq!(
        after_one_edit(&file, "no_guess = true", &truth).totals(),
        (USED + 4_800, 0)
    );
}

#[test]
fn the_meters_of_a_saved_layout_may_have_the_same_curve() {
    let saved = "[[table]]
        headings = ['Start', 'Anna (Wh)', 'Ben (Wh)']
        step_seconds = [3600]
        local_times = true
        [table.read]
        stamp = 'start'
        time_zone = 'Europe/Berlin'
        [table.read.columns]
        'Anna (Wh)' = { counter = false, flow = 'drawn', meter = 'Anna', unit = 'Wh' }
        'Ben (Wh)' = { counter = false, flow = 'drawn', meter = 'Ben', unit = 'Wh' }";
    let file = table("Start;Anna (Wh);Ben (Wh)", |hour| [load(hour); 2]);
    assert_eq!(
        try_read("a.csv", &file, saved).expect("two meters").totals(),
        (2 * USED, 0)
    );
    let one_meter = saved.replace("'Anna'", "'home'").replace("'Ben'", "'home'");
    assert!(question("a.csv", &file, &one_meter).0.contains("repeats"));
}

#[test]
fn negative_consumption_can_be_stated() {
    let file = table("Start;Usage (Wh)", |hour| [-load(hour)]);
    read("a.csv", &file, BERLIN).assert_notes(phrase!("all its numbers are negative"));
    assert_eq!(
        read("a.csv", &file, &format!("{BERLIN}inverted = ['Usage (Wh)']")).totals(),
        (USED, 0)
    );
}

#[test]
fn power_at_irregular_times_holds_only_if_the_layout_says_so() {
    let on_a_grid = lines("Start;Usage (W)", 9, |at| {
        format!("{};{}", clock(at * at), load(at))
    });
    assert!(question("a.csv", &on_a_grid, BERLIN).0.says(phrase!("irregular")));
    let rows = [
        "00:00,600",
        "01:00,1200",
        "02:00,60",
        "12:00,3600",
        "12:25,3600",
        "20:00,unavailable",
        "45:00,120",
        "52:30,9",
    ];
    for order in [|at| at, |at| 7 - at] as [fn(usize) -> usize; 2] {
        let file = lines("time,state", 8, |at| format!("2026-06-01 00:{}", rows[order(at)]));
        let truth = [("hold", "true"), ("unit", "'W'"), ("flow", DRAWN)];
        for layout in [
            "",
            "unit = 'W'\nflow = 'drawn'\nstamp = 'start'\ntime_zone = 'UTC'\nstep_minutes = 1",
        ] {
            let values = after_one_edit(&file, layout, &truth).flows(false);
            assert_eq!(Vec::from_iter(values.into_values()), [220, 300, 15]);
        }
    }
}

#[test]
fn a_long_row_is_a_sum_only_of_rows_that_exist() {
    let sure = format!("{BERLIN}no_guess = true");
    for [start, end] in [["18:20", "00:31"], ["00:00", "00:00"]] {
        let file = format!(
            "Start,End,Consumption (kWh)\n2026-06-15 18:03,2026-06-15 18:44,5\n\
2026-06-17 {start},2026-06-19 {end},40\n2026-06-19 00:35,2026-06-19 01:16,6\n"
        );
        assert_eq!(read("a.csv", file.as_bytes(), &sure).totals(), (51_000, 0));
        let with_sum = |sum: i64| format!("{file}2026-06-15 00:00,2026-06-16 00:00,{sum}\n").into_bytes();
        assert_eq!(read("a.csv", &with_sum(5), &sure).totals(), (51_000, 0));
        assert!(
            question("a.csv", &with_sum(9), &sure)
                .0
                .says(phrase!("9.000 kWh at stake"))
        );
    }
    let sum_first = |sum: i64| {
        format!(
            "Start,End,Consumption (kWh)\n2026-06-15 18:03,2026-06-18 09:31,{sum}\n\
             2026-06-15 18:03,2026-06-15 18:44,5\n2026-06-18 09:00,2026-06-18 09:31,6\n"
        )
        .into_bytes()
    };
    assert_eq!(read("a.csv", &sum_first(11), &sure).totals(), (11_000, 0));
    assert_eq!(
        try_read("a.csv", &sum_first(40), BERLIN)
            .expect("a table")
            .summary
            .problems[0]
            .line,
        2
    );
    let night = b"Date,Start,End,Consumption (kW)\n2026-06-15,18:00,18:30,2\n2026-06-15,22:00,06:00,1\n";
    assert_eq!(read("a.csv", night, &sure).totals(), (9_000, 0));
}

#[test]
fn a_counter_that_runs_ahead_or_falls_behind_gives_only_its_advance() {
    for (error, is_reversed) in [(9_000, false), (-9_000, false), (9_000, true)] {
        let file = lines("Time;Consumption counter (Wh)", 241, |at| {
            let at = if is_reversed { 240 - at } else { at };
            format!(
                "{};{}",
                clock(at),
                3_900_000 + (0..at).map(load).sum::<i64>() + if at % 50 / 3 == 4 { error } else { 0 }
            )
        });
        let read = read("a.csv", &file, &format!("{BERLIN}no_guess = true"));
        assert_eq!((read.totals(), read.summary.began_anew), ((5 * USED, 0), 0));
    }
}

/// Hourly readings of a counter, and a layout that says so.
fn counter(hours: usize, is_reversed: bool, shown: impl Fn(usize) -> i64) -> (Vec<u8>, &'static str) {
    let file = lines("Time;Import (Wh)", hours + 1, |at| {
        let hour = if is_reversed { hours - at } else { at };
        format!("{};{}", clock(4 * hour), shown(hour))
    });
    (
        file,
        "time_zone = 'Europe/Berlin'\ncounter = true\nno_guess = true",
    )
}

fn steady(hour: usize) -> i64 {
    12_000_000 + (0..hour).map(load).sum::<i64>()
}

#[test]
fn a_new_meter_with_a_slightly_lower_reading_counts_at_once() {
    for (days, is_reversed) in [(2_u8, false), (6, false), (26, true)] {
        let (file, layout) = counter(24 * usize::from(days), is_reversed, |hour| {
            steady(hour) - 900_000 * i64::from(hour > 30)
        });
        let read = read("a.csv", &file, layout);
        assert_eq!(
            (read.totals().0, read.summary.began_anew),
            (i64::from(days) * USED / 2 - load(30), 1)
        );
    }
}

#[test]
fn a_sessions_counter_may_pass_the_last_session_in_one_step() {
    let (file, layout) = counter(8, false, |hour| [0, 3, 5, 0, 0, 7, 14, 20, 20][hour] * 1_000);
    assert_eq!(
        read("a.csv", &file, &format!("{layout}\nrestarts = true")).totals(),
        (25_000, 0)
    );
}

#[test]
fn a_counter_that_allows_two_readings_is_a_guess() {
    let asks = |shown: fn(usize) -> i64, finding: &str| {
        let (file, layout) = counter(48, false, shown);
        let draft = read_or_draft("a.csv", &file, layout)
            .map(|read| read.totals())
            .expect_err(finding);
        assert!(draft.says(finding), "{draft}");
    };
    asks(|hour| steady(hour) * i64::from(hour > 0), "max_kw = ");
    asks(
        |hour| steady(hour) + 3_000_000 * i64::from(hour > 30),
        "max_kw = ",
    );
    asks(|hour| [1, 7, 1, 7, 14, 20][hour % 6] * 1_000, "restarts = ");
    asks(
        |hour| steady(hour) - (0..hour).map(sun).sum::<i64>(),
        phrase!("keeps falling"),
    );
}

#[test]
fn tariffs_and_phases_do_not_add_up() {
    let file = table(
        "Time;Import T1 (Wh);Import T2 (Wh);Import L1 (Wh);Import L2 (Wh)",
        |hour| {
            let first = load(hour) * i64::from(hour % 24 < 12);
            [
                first,
                load(hour) - first,
                load(hour + 1) / 4,
                load(hour) - load(hour + 1) / 4,
            ]
        },
    );
    let truth = [("Import T1 (Wh)", DRAWN), ("Import T2 (Wh)", DRAWN)];
    assert_eq!(after_one_edit(&file, BERLIN, &truth).totals(), (USED, 0));
}

#[test]
fn production_beside_only_the_import_is_a_guess() {
    let file = table("Start;Grid import (Wh);PV production (Wh)", |hour| {
        [load(hour), sun(hour)]
    });
    let read = after_one_edit(
        &file,
        &format!("{BERLIN}no_guess = true"),
        &[("PV production (Wh)", FED_IN)],
    );
    assert_eq!(read.totals(), (USED, MADE));
}

#[track_caller]
fn assert_is_the_load(file: &[u8], layout: &str) {
    let read = read("a.csv", file, &format!("{BERLIN}no_guess = true\n{layout}"));
    let found: Vec<_> = read
        .flows(false)
        .into_iter()
        .map(|((_, epoch, _), drawn)| (epoch, drawn))
        .collect();
    assert_eq!(
        found,
        (JUNE..)
            .zip((0..192).map(|at| load(at / 4) / 4))
            .collect::<Vec<_>>()
    );
}

/// The load under times in a format of `strftime`.
fn formatted(heading: &str, format: &str) -> Vec<u8> {
    lines(&format!("{heading};Usage (Wh)"), 48, |hour| {
        let time = jiff::civil::date(2026, 6, 1 + i8::from(hour >= 24)).at(
            i8::try_from(hour % 24).expect("an hour"),
            0,
            0,
            0,
        );
        format!(
            "{};{}",
            time.strftime(format).to_string().replace("m_", ".m."),
            load(hour)
        )
    })
}

#[test]
fn a_twelve_hour_clock_needs_no_layout() {
    for time in ["%-I:%M %p", "%-I %P_", "%-I%P", "%I:%M:%S %P_"] {
        for (heading, date) in [
            ("Day;Hour of Day", "%F;"),
            ("Date;Time", "%F;"),
            ("Time", "%b %-d, %Y "),
        ] {
            assert_is_the_load(&formatted(heading, &format!("{date}{time}")), "stamp = 'start'");
        }
    }
}

#[test]
fn a_layout_states_the_format_of_the_times() {
    for (heading, format) in [
        ("When", "%Y%m%d%H"),
        ("When", "%y-%m-%d %Hh"),
        ("Day;Hour", "%Y/%j;%H%M"),
        ("Year;Month;Day;Hour", "%Y;%m;%d;%H"),
    ] {
        assert_is_the_load(
            &formatted(heading, format),
            &format!("stamp = 'start'\ntime_format = '{}'", format.replace(';', " ")),
        );
    }
    let ends = lines("End;Usage (Wh)", 48, |hour| {
        format!("2026060{}{:02};{}", 1 + hour / 24, 1 + hour % 24, load(hour))
    });
    assert_is_the_load(&ends, "time_format = '%Y%m%d%H'");
    let mixed = [&ends[..], b"03.06.2026 01:00;5\n"].concat();
    for (format, words) in [
        ("%Y%m%d%H", phrase!("line 50")),
        ("%F", phrase!("no cell has")),
        ("%", phrase!("no cell has")),
    ] {
        let error = try_read("a.csv", &mixed, &format!("{BERLIN}time_format = '{format}'"))
            .err()
            .expect("refused");
        assert!(error.to_string().says(words), "{error}");
    }
}

#[test]
fn days_may_be_columns() {
    for (heading, minutes) in [
        ("Hour;2026-06-01 (Wh);2026-06-02 (Wh)", ""),
        (";Mon 1 Jun 2026;Tue 2 Jun 2026", ":00"),
        ("Zeit;Bezug 01.06.2026;Bezug 02.06.2026", ""),
    ] {
        let file = lines(&format!("{heading};Total"), 24, |hour| {
            format!("{hour}{minutes};{0};{0};{1}", load(hour), 2 * load(hour))
        });
        assert_is_the_load(&file, "stamp = 'start'\nflow = 'drawn'\nunit = 'Wh'");
    }
}

#[test]
fn standard_formats_need_no_guess() {
    for file in [
        "cases/portals/nem12.csv",
        "cases/portals/green-button.xml",
        "cases/portals/lastgang.txt",
        "formats/files/sdat.xml",
    ] {
        let bytes = std::fs::read(path("tests").join(file)).expect("a sample");
        assert_eq!(
            read(file, &bytes, "no_guess = true").values,
            read(file, &bytes, "").values
        );
    }
}

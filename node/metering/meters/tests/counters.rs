//! Counters in files: the power limit, restarts, the time of a count, and several files of one counter.

use std::collections::BTreeMap;

use meters::{Layout, Seams};
use phrases::{Says as _, phrase};
use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use crate::support::{JUNE, Read, answer, guessing, read, read_by, read_or_draft, save, try_read, workbook};

const COUNTER: &str = "counter = true\nmeter = 'm'\n";
const SURE: &str = "counter = true\nmeter = 'm'\nno_guess = true\n";
const HOUR: i64 = 3_600;

/// Readings as seconds since June began, and watt-hours.
fn text(time: &str, readings: &[(i64, i64)]) -> String {
    let row = |(at, count): &(i64, i64)| {
        let time = jiff::Timestamp::from_second(JUNE.cast_signed() * 900 + at).expect("a time");
        format!("{time};{count}\n")
    };
    format!(
        "{time};Import (Wh)\n{}",
        String::from_iter(readings.iter().map(row))
    )
}

fn file(step: i64, count: i64, shown: impl Fn(i64) -> i64) -> Vec<u8> {
    text(
        "Time",
        &Vec::from_iter((0..=count).map(|at| (at * step, shown(at)))),
    )
    .into_bytes()
}

#[track_caller]
fn draft(file: &[u8], layout: &str) -> String {
    read_or_draft("a.csv", file, layout)
        .map(|read| read.totals())
        .expect_err("a question")
}

#[test]
fn a_dip_may_return_in_several_steps() {
    let tenths = |at| match at {
        30 => 6,
        31 => 8,
        _ => 10,
    };
    let file = file(900, 60, |at| (5_230_000 + 90 * at) * tenths(at) / 10);
    assert_eq!(read("a.csv", &file, SURE).totals(), (5_400, 0));
}

#[test]
fn a_dropped_jump_is_a_question_that_the_limit_answers() {
    let file = file(900, 60, |at| 900_000 + 50 * at + 30_000 * i64::from(at > 20));
    let guessed = read("a.csv", &file, COUNTER);
    assert_eq!(guessed.totals(), (2_950, 0));
    guessed.assert_notes(phrase!(
        "below 43.5 kW, with 30.050 kWh at stake (otherwise use --max-kw"
    ));
    let with = |kw| read("a.csv", &file, &answer(&draft(&file, SURE), &[("max_kw", kw)]));
    assert_eq!(
        [with("150").totals().0, with("'4.6'").totals().0],
        [33_000, 2_950]
    );
    with("4.6").assert_notes(phrase!("not taken: 30.050 kWh of the jump"));
}

#[test]
fn a_rare_fast_charger_and_yearly_readings_are_counted() {
    let charger = file(900, 200, |at| 900_000 + 5 * at + 37_000 * (at - 90).clamp(0, 3));
    assert_eq!(read("a.csv", &charger, SURE).totals(), (112_000, 0));
    let yearly = file(380 * 24 * HOUR, 2, |at| 900_000 + 3_000_000 * at);
    assert_eq!(
        try_read("a.csv", &yearly, SURE).expect("a table").totals(),
        (6_000_000, 0)
    );
}

#[test]
fn a_leap_that_sets_the_limit_itself_is_a_question_and_old_layouts_answer_it() {
    let file = file(HOUR, 1, |at| 4_000_000 * at);
    assert!(draft(&file, SURE).contains("max_kw = \"?\""));
    let accepted = r#"accepted = ["a counter's leap at 2026-05-31T23:00:00Z is energy, and no false reading or new meter",
        "a counter that keeps falling is faulty, and shows no energy in the other direction"]"#;
    assert_eq!(
        read("a.csv", &file, &format!("{SURE}{accepted}")).totals(),
        (4_000_000, 0)
    );
}

/// Reads a file after confirming the guesses that its draft asks about, one of which must have these words.
#[track_caller]
fn confirmed(file: &[u8], layout: &str, words: &str) -> Read {
    let draft = draft(file, layout);
    assert!(draft.says(words), "{draft}");
    try_read("a.csv", file, &draft.replace("\"?\"", "true")).expect("a table")
}

#[test]
fn restarts_are_evident_if_they_are_daily_and_otherwise_a_question() {
    let daily = file(HOUR, 95, |at| 20 + 5_000 * i64::from(at % 24 > 9));
    assert_eq!(read("a.csv", &daily, SURE).totals(), (20_000, 0));
    let once = file(HOUR, 8, |at| 1_000 * at * i64::from(at != 4));
    let with = |restarts| answer(&draft(&once, SURE), &[("restarts", restarts)]);
    assert_eq!(read("a.csv", &once, &with("false")).totals(), (8_000, 0));
    let restarting = confirmed(&once, &with("true"), phrase!("is new energy"));
    assert_eq!(restarting.totals(), (11_000, 0));
    read("a.csv", &once, COUNTER).assert_notes(phrase!("3.000 kWh at stake (otherwise use --restarts true)"));
}

#[test]
fn a_counter_that_runs_backwards_is_a_question_whatever_else_is_stated() {
    // The small falls would pass for a glitch, and the large ones for a lasting fault.
    for (fall, stake) in [
        (100, phrase!("0.300 kWh at stake")),
        (2_000, phrase!("6.000 kWh at stake")),
    ] {
        let file = file(HOUR, 24, |at| {
            5_000_000 + 400 * at - (400 + fall) * (at - 10).clamp(0, 3)
        });
        let layout = format!("{SURE}max_kw = 30\nrestarts = false\n");
        let draft = draft(&file, &layout);
        let what =
            phrase!("a counter that keeps falling is faulty, and shows no energy in the other direction");
        assert!(draft.says(what), "{draft}");
        try_read("a.csv", &file, COUNTER)
            .expect("a table")
            .assert_notes(stake);
        let accepted = try_read("a.csv", &file, &format!("{layout}accepted = [{what:?}]"));
        assert_eq!(accepted.expect("a table").totals().1, 0);
    }
}

#[test]
fn a_frozen_loggers_catch_up_is_spread_as_an_estimate() {
    let file = file(900, 60, |at| {
        900_001 + 900 * if (20..40).contains(&at) { 20 } else { at }
    });
    let mut values = read("a.csv", &file, SURE).values;
    values.sort_by_key(|value| value.epoch);
    let found = Vec::from_iter(values.iter().map(|value| (value.drawn, value.estimated)));
    assert_eq!(
        found,
        Vec::from_iter((0..60).map(|at| (900, (20..40).contains(&at))))
    );
}

#[test]
fn invalid_keys_are_refused() {
    for value in ["0", "-3", "nan", "inf", "1e30", "'30 kW'", "[1]", "'end'"] {
        for key in ["max_kw", "restarts", "count_at"] {
            let error = Layout::from_toml(&format!("{key} = {value}")).expect_err(value);
            assert!(error.to_string().contains(key), "{error}");
        }
    }
}

#[test]
fn hourly_statistics_land_in_their_hour() {
    let mut readings = Vec::from_iter((0..24).map(|hour| {
        (
            hour * HOUR,
            4_812_000 + 100 * hour + 2_900 * i64::from(hour >= 12),
        )
    }));
    let hour = |read: Read| {
        (read
            .values
            .iter()
            .find(|value| value.drawn == 750)
            .expect("the oven")
            .epoch
            - JUNE)
            / 4
    };
    for _ in 0..2 {
        let [starts, times] = ["start", "Time"].map(|heading| text(heading, &readings).into_bytes());
        assert_eq!(hour(read("a.csv", &times, SURE)), 11);
        for (file, layout) in [
            (&starts, &*format!("{SURE}stamp = 'start'")),
            (&times, "no_guess = true"),
        ] {
            let draft = draft(file, layout);
            assert!(!draft.contains("stamp = \"?\""), "{draft}");
            let with = |when| {
                hour(read(
                    "a.csv",
                    file,
                    &answer(&draft, &[("count_at", when), ("counter", "true")]),
                ))
            };
            assert_eq!([with("'row-time'"), with("'interval-end'")], [11, 12], "{draft}");
        }
        // An earlier release saved no answer to this question.
        let saved = save("a.csv", &starts, &format!("{COUNTER}count_at = 'row-time'")).expect("saved");
        let old = try_read(
            "a.csv",
            &starts,
            &saved.replace("count_at = \"row-time\"", "no_guess = true"),
        )
        .expect("a table");
        old.assert_notes("--count-at interval-end");
        assert_eq!(hour(old), 11);
        readings.reverse();
    }
}

/// Each quarter-hour's watt-hours in files that are read together. Those that have the same quarter-hour must
/// agree on it.
fn together(files: &[Vec<u8>]) -> BTreeMap<u64, i64> {
    together_by(files, SURE)
}

fn together_by(files: &[Vec<u8>], layout: &str) -> BTreeMap<u64, i64> {
    let mut layout = guessing(layout);
    layout.counters.begin_first_pass(Seams::default());
    let ends = Vec::from_iter(files.iter().map(|file| {
        read_by("a", file, &layout)
            .expect("a table")
            .summary
            .take_counter_ends()
    }));
    let mut all = BTreeMap::new();
    for (file, seams) in files.iter().zip(Seams::between(&ends)) {
        layout.counters.begin_second_pass(seams.unwrap_or_default());
        let read = read_by("a", file, &layout).expect("a table");
        assert_eq!(read.summary.problems, []);
        for value in read.values {
            assert_eq!(*all.entry(value.epoch).or_insert(value.drawn), value.drawn);
        }
    }
    all
}

#[test]
fn files_give_what_one_file_with_their_rows_gives() {
    for seed in 0..test_size::quick_or_full(10, 300) {
        let mut random = StdRng::seed_from_u64(seed);
        let step = [60, 300, 420, 900, HOUR][random.random_range(0..5)];
        let offset = 60 * random.random_range(0..3);
        // The energy of each minute is whole, so rounding can't differ.
        let mut readings =
            Vec::from_iter((0..60).map(|at| (offset + at * step, 9_000_000 + at * at * step / 60)));
        let (mut parts, mut start) = (Vec::new(), 0);
        while start < readings.len() {
            let end = readings.len().min(start + random.random_range(1..25));
            parts.push(start.saturating_sub([0, 0, 1, 5][random.random_range(0..4)])..end);
            if (4..56).contains(&start) && random.random_bool(0.3) {
                readings[start - random.random_range(0..2)].1 = 0;
            }
            start = end;
        }
        parts.shuffle(&mut random);
        let write = |part: &std::ops::Range<usize>| {
            let mut rows = readings[part.clone()].to_vec();
            if seed % 3 == 0 {
                rows.reverse();
            }
            text("Time", &rows).into_bytes()
        };
        let (found, whole) = (
            together(&Vec::from_iter(parts.iter().map(write))),
            together(&[write(&(0..60))]),
        );
        assert_eq!(found, whole, "seed {seed}: {parts:?}");
        assert_eq!(found.values().sum::<i64>(), readings[59].1 - readings[0].1);
    }
}

#[test]
fn only_a_wrong_forecast_needs_a_second_pass() {
    let folder = tempfile::tempdir().expect("a folder");
    let paths = ["a.csv", "b.csv", "c.csv"].map(|name| folder.path().join(name));
    let mut layout = Layout::from_toml(SURE).expect("a layout");
    for (length, step, is_descending) in [
        (20, 900, false),
        (500, 300, true),
        (1_201, 60, false),
        (1_201, 900, true),
    ] {
        let part = |number: i64, base: i64| {
            let mut rows = Vec::from_iter(
                (number * length..(number + 1) * length).map(|at| (at * step, base + 30 * at)),
            );
            if is_descending {
                rows.reverse();
            }
            text("Time", &rows).into_bytes()
        };
        let mut files = [0, 1, 2].map(|number| part(number, 990_000));
        for (path, file) in paths.iter().zip(&files) {
            std::fs::write(path, file).expect("a file");
        }
        let forecast = Seams::forecast(&paths.each_ref().map(|path| (path.as_path(), &layout)));
        let mut first_pass = |files: &[Vec<u8>]| {
            let (mut values, mut ends) = (BTreeMap::new(), Vec::new());
            for (file, seams) in files.iter().zip(&forecast) {
                layout.counters.begin_first_pass(seams.clone());
                let mut read = read_by("a", file, &layout).expect("a table");
                values.extend(read.values.iter().map(|value| (value.epoch, value.drawn)));
                ends.push(read.summary.take_counter_ends());
            }
            (
                values,
                Vec::from_iter(Seams::between(&ends).iter().map(Option::is_some)),
            )
        };
        assert_eq!(
            first_pass(&files),
            (together(&files), vec![false; 3]),
            "{length} rows"
        );
        files[2] = part(2, 990_001);
        assert!(first_pass(&files).1[1], "{length} rows");
    }
}

#[test]
fn a_counter_continues_across_sheets() {
    let readings = Vec::from_iter((0..=60).map(|at| (300 * at, 9_000_000 + 50 * at)));
    let [one, other] = [&readings[..31], &readings[31..]].map(|rows| text("Time", rows));
    let values = together(&[workbook(&[("May", &one), ("June", &other)])]);
    assert_eq!(Vec::from_iter(values.into_values()), [150; 20]);
}

#[test]
fn a_question_that_no_other_file_settles_is_asked_in_the_second_pass() {
    let file = file(900, 20, |at| (900_000 + 50 * at) * i64::from(at > 0));
    let mut layout = Layout::from_toml(SURE).expect("a layout");
    layout.counters.begin_first_pass(Seams::default());
    let ends = read_by("a", &file, &layout)
        .expect("a table")
        .summary
        .take_counter_ends();
    layout
        .counters
        .begin_second_pass(Seams::between(&[ends]).remove(0).expect("a second pass"));
    assert!(matches!(
        read_by("a", &file, &layout),
        Err(meters::Error::Ask { .. })
    ));
}

#[test]
fn a_count_that_returns_after_a_false_zero_is_a_question() {
    let zero_each_night = file(HOUR, 96, |at| (20_000 + 100 * at) * i64::from(at % 24 != 20));
    let reboot = file(HOUR, 96, |at| match at {
        30..34 => 100 * (at - 30),
        _ => 30_000 + 100 * at,
    });
    for file in [zero_each_night, reboot] {
        let draft = draft(&file, SURE);
        let denied = read("a.csv", &file, &answer(&draft, &[("restarts", "false")]));
        assert_eq!(denied.totals(), (9_600, 0));

        read("a.csv", &file, COUNTER).assert_notes(phrase!("(otherwise use --restarts false)"));
        confirmed(
            &file,
            &answer(&draft, &[("restarts", "true")]),
            phrase!("a counter's return"),
        );
    }
}

/// These are known limits: with so few readings, another explanation is cheaper than the true one.
#[test]
fn short_histories_with_several_faults_are_still_misread() {
    /// The hours between readings, the readings, the true energy, the energy read, and whether `restarts` is
    /// asked for.
    type Case = (i64, &'static [i64], i64, i64, bool);
    let cases: [Case; 6] = [
        // A spike that ends in two falls, and a dip that begins with two.
        (
            1,
            &[0, 75, 150, 9_225, 3_300, 3_375, 3_450, 3_525, 600, 0, 1_750],
            2_350,
            4_675,
            true,
        ),
        (
            1,
            &[90_000, 90_075, 87_150, 87_225, 87_300, 87_375, 10_450, 90_525],
            525,
            3_450,
            true,
        ),
        // A session with a spike, and a monthly rise that resembles a restart's fall.
        (
            1,
            &[7_000, 0, 300, 600, 9_900, 1_200, 0, 2_000, 9_000],
            10_200,
            2_000,
            true,
        ),
        (
            720,
            &[0, 5_320, 5_709, 1, 324, 5_227, 10_411],
            16_119,
            10_411,
            true,
        ),
        // A false 0 ends shortly before a restart, or a slight dip ends with it.
        (1, &[59_500, 59_600, 0, 59_800, 160, 400], 540, 500, false),
        (
            1,
            &[58_600, 59_400, 57_100, 57_900, 0, 300, 900],
            1_700,
            2_500,
            false,
        ),
    ];
    for (hours, counts, truth, energy, is_asked) in cases {
        let times = (0..).map(|at| at * hours * HOUR);
        let file = text("Time", &Vec::from_iter(times.zip(counts.iter().copied())));
        let found = try_read("a.csv", file.as_bytes(), COUNTER).expect("a table");
        assert_eq!(found.totals().0, energy, "{counts:?}");

        if is_asked {
            assert!(draft(file.as_bytes(), SURE).contains("restarts = \"?\""));
        } else {
            assert_eq!(found.summary.guesses().count(), 0, "{counts:?}");
            assert!(found.totals().0.abs_diff(truth) < 1_000, "{counts:?}");
        }
    }
}

/// Ten days at 2 kW, during seven of which the logger repeats one count.
fn frozen_readings() -> Vec<(i64, i64)> {
    let shown = |at| if (100..800).contains(&at) { 100 } else { at };
    Vec::from_iter((0..=960).map(|at| (900 * at, 7_300_001 + 500 * shown(at))))
}

#[test]
fn a_stated_limit_allows_a_catch_up_over_the_whole_standstill() {
    let file = text("Time", &frozen_readings());

    let mut counted = confirmed(
        file.as_bytes(),
        &format!("{SURE}max_kw = 15"),
        phrase!("is energy, and no new meter"),
    );
    counted.values.sort_by_key(|value| value.epoch);

    let found = counted.values.iter().map(|value| (value.drawn, value.estimated));
    assert!(found.eq((0..960).map(|at| (500, (100..800).contains(&at)))));

    let limited = try_read("a.csv", file.as_bytes(), &format!("{SURE}max_kw = 1.9")).expect("a table");
    limited.assert_notes(phrase!("not taken: 350.000 kWh of the jump"));
}

#[test]
fn files_share_a_catch_up_wherever_they_end() {
    for length in [96, 250, 401, 750, 800] {
        let readings = frozen_readings();
        let files = Vec::from_iter(
            readings
                .chunks(length)
                .map(|rows| text("Time", rows).into_bytes()),
        );
        let values = together_by(&files, &format!("{COUNTER}max_kw = 15"));
        assert!(values.into_values().eq([500; 960]), "{length} rows");
    }
}

#[test]
fn the_return_from_a_false_value_is_no_catch_up() {
    for (stuck, hours) in [(0, 0..200), (0, 10..200), (700, 10..200)] {
        let file = file(HOUR, 210, |at| {
            if hours.contains(&at) {
                stuck
            } else {
                300_000 + 100 * at
            }
        });
        for restarts in [true, false] {
            let layout = format!("{COUNTER}max_kw = 15\nrestarts = {restarts}");
            let (drawn, _) = try_read("a.csv", &file, &layout).expect("a table").totals();
            assert!((1_000..=21_000).contains(&drawn), "{drawn} Wh after {stuck}");
        }
    }
}

#[test]
fn an_accepted_leap_raises_the_derived_limit_of_its_file() {
    let what = "a counter's leap at 2026-06-01T08:00:00Z is energy, and no false reading or new meter";
    let leaping = |hour: i64, steps| {
        file(HOUR, 48, |at| {
            900_000 + 100 * at + 200_000 * (at - hour).clamp(0, steps)
        })
    };
    for accepted in [
        format!("accepted = [{what:?}]"),
        format!("accepted.{what:?} = true"),
    ] {
        let layout = format!("{SURE}{accepted}\n");
        assert_eq!(read("a.csv", &leaping(9, 1), &layout).totals().0, 204_800);
        assert!(draft(&leaping(9, 2), &layout).contains("max_kw = \"?\""));
        let longer = try_read("a.csv", &leaping(9, 2), &format!("{COUNTER}{accepted}")).expect("a table");
        assert_eq!(longer.totals().0, 404_800);
        assert!(draft(&leaping(20, 1), &layout).contains("max_kw = \"?\""));

        let limited = read("a.csv", &leaping(9, 1), &format!("{layout}max_kw = 30"));
        assert_eq!(limited.totals().0, 4_700);
    }
}

/// The totals are those of release 0.6.0, which asked only about the largest leap.
#[test]
fn each_jump_that_counts_beside_an_accepted_leap_is_named() {
    let leap = |time| format!("a counter's leap at {time} is energy, and no false reading or new meter");
    let check = |file: &[u8], accepted, energy, named: &[(&'static str, i64)]| {
        let layout = format!("{COUNTER}accepted = [{:?}]", leap(accepted));
        let found = try_read("a.csv", file, &layout).expect("a table");
        assert_eq!(found.totals().0, energy);

        let warnings = found
            .summary
            .guesses()
            .map(|one| (one.what.clone(), one.watt_hours));
        let expected = named.iter().map(|(time, rise)| (leap(*time), Some(*rise)));
        assert_eq!(Vec::from_iter(warnings), Vec::from_iter(expected));
    };

    // The accepted leap raises the derived limit above two other jumps. Later, the meter is exchanged.
    let hourly = file(HOUR, 96, |at| {
        let jumps = [(8, 2_000_000), (20, 60_000), (70, 50_000), (85, -3_000_000)];
        let passed = jumps.iter().filter(|(hour, _)| at >= *hour);
        900_000 + 100 * at + passed.map(|(_, jump)| jump).sum::<i64>()
    });
    let named = [("2026-06-01T18:00:00Z", 60_100), ("2026-06-03T20:00:00Z", 50_100)];
    check(&hourly, "2026-06-01T06:00:00Z", 2_119_500, &named);

    // Spread over a day, both jumps are within the derived limit.
    let daily = file(24 * HOUR, 60, |at| {
        900_000 + 2_000 * at + 900_000 * i64::from(at >= 8) + 150_000 * i64::from(at >= 20)
    });
    let named = [("2026-06-20T22:00:00Z", 152_000)];
    check(&daily, "2026-06-08T22:00:00Z", 1_170_000, &named);
}

#[test]
fn a_late_reading_is_measured_and_a_missing_one_is_estimated() {
    for step in [60, 300, 900, HOUR] {
        let mut readings = Vec::from_iter((0..60).map(|at| (at * step + at * at % 7, 4_200_000 + 50 * at)));
        let estimates = |readings: &[(i64, i64)]| {
            let found = try_read("a.csv", text("Time", readings).as_bytes(), SURE).expect("a table");
            assert_eq!(found.totals().0, 2_950);
            found.summary.estimated
        };
        assert_eq!(estimates(&readings), 0, "{step} s");

        readings.remove(20);
        let touched = (readings[20].0 - 1) / 900 - readings[19].0 / 900 + 1;
        assert_eq!(estimates(&readings).cast_signed(), touched, "{step} s");
    }
}

#[test]
fn meters_that_a_logger_reads_in_turn_are_measured() {
    let row = |at: u64| {
        format!(
            "{};m{};{}\n",
            JUNE * 900 + at / 3 * 300 + at % 3 * 2,
            at % 3,
            90_000 + 10 * at
        )
    };
    let file = format!(
        "Time;Meter ID;Import (Wh)\n{}",
        String::from_iter((0..63).map(row))
    );
    let found = read("a.csv", file.as_bytes(), "counter = true");
    assert_eq!((found.totals().0, found.summary.estimated), (1_800, 0));
}

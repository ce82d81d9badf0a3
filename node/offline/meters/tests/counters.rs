//! Counters in files: the power limit, restarts, the time of a count, and several files of one counter.

use std::collections::BTreeMap;

use meters::{Layout, Seams};
use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use crate::support::{JUNE, Read, answer, read, read_by, read_or_draft, save, try_read, workbook};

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
    guessed.assert_notes("below 43.5 kW, with 30.050 kWh at stake (otherwise use --max-kw");
    let with = |kw| read("a.csv", &file, &answer(&draft(&file, SURE), &[("max_kw", kw)]));
    assert_eq!(
        [with("150").totals().0, with("'4.6'").totals().0],
        [33_000, 2_950]
    );
    with("4.6").assert_notes("not taken: 30.050 kWh of the jump");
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

#[test]
fn restarts_are_evident_if_they_are_daily_and_otherwise_a_question() {
    let daily = file(HOUR, 95, |at| 20 + 5_000 * i64::from(at % 24 > 9));
    assert_eq!(read("a.csv", &daily, SURE).totals(), (20_000, 0));
    let once = file(HOUR, 8, |at| 1_000 * at * i64::from(at != 4));
    let with = |restarts| {
        read(
            "a.csv",
            &once,
            &answer(&draft(&once, SURE), &[("restarts", restarts)]),
        )
        .totals()
        .0
    };
    assert_eq!([with("true"), with("false")], [11_000, 8_000]);
    read("a.csv", &once, COUNTER).assert_notes("3.000 kWh at stake (otherwise use --restarts true)");
}

#[test]
fn a_counter_that_runs_backwards_is_a_question_whatever_else_is_stated() {
    // The small falls would pass for a glitch, and the large ones for a lasting fault.
    for (fall, stake) in [(100, "0.300 kWh at stake"), (2_000, "6.000 kWh at stake")] {
        let file = file(HOUR, 24, |at| {
            5_000_000 + 400 * at - (400 + fall) * (at - 10).clamp(0, 3)
        });
        let layout = format!("{SURE}max_kw = 30\nrestarts = false\n");
        let draft = draft(&file, &layout);
        let what = "a counter that keeps falling is faulty, and shows no energy in the other direction";
        assert!(draft.contains(what), "{draft}");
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

/// Each quarter-hour's watt-hours in files that are read together. Those that have the same quarter-hour must agree on it.
fn together(files: &[Vec<u8>]) -> BTreeMap<u64, i64> {
    let mut layout = Layout::from_toml(SURE).expect("a layout");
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

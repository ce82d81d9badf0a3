//! What stands at the top of a table, or in a column of steps, changes none of its values unnoticed.

use phrases::phrase;

use crate::support::{clock, load, read, try_read};

const SURE: &str = "time_zone = 'Europe/Berlin'\nno_guess = true\n";

#[test]
fn a_title_above_rows_of_days_changes_nothing() {
    let clocks: String = (0..48)
        .map(|half| format!(";{}", &clock(2 * half)[11..]))
        .collect();
    let numbers: String = (1..=48).map(|half| format!(";{half}")).collect();
    let padded = format!("Smart meter report{}\n", ";".repeat(48));
    for times in [clocks, numbers] {
        for days in [1, 6, 12].into_iter().take(test_size::quick_or_full(1, 3)) {
            let row = |day: usize| {
                let values: String = (0..48).map(|half| format!(";{}", load(day + half))).collect();
                format!("{}{values}\n", &clock(96 * day)[..10])
            };
            let table = format!("Date{times}\n{}", (0..days).map(row).collect::<String>());
            let flows = |title: &str| {
                let layout = format!("{SURE}unit = 'Wh'\nflow = 'drawn'");
                read("a.csv", format!("{title}{table}").as_bytes(), &layout).flows(false)
            };
            let bare = flows("");
            assert_eq!(
                bare.values().sum::<i64>(),
                18_000 * i64::try_from(days).expect("small")
            );
            for title in [
                &padded,
                "Report\n",
                "Report\n\n",
                "Report\nCustomer;Ann\n",
                "Report\nFrom;2026-06-01\n",
            ] {
                assert_eq!(flows(title), bare, "{title}");
            }
        }
    }
}

#[test]
fn a_column_of_steps_is_in_the_unit_that_the_times_show() {
    for (interval, seconds) in [
        (60, 60),
        (60, 3_600),
        (10, 10),
        (10, 600),
        (30, 30),
        (5, 5),
        (300, 300),
    ] {
        let line = |at: i64| format!("{};{interval};3600\n", 1_780_264_800 + at * seconds);
        let file = format!(
            "TIMESTAMP;INTERVAL;Feed-in (W)\n{}",
            (0..180).map(line).collect::<String>()
        );
        let minutes = format!("step_minutes = {}", seconds / 60);
        for more in ["", &minutes].into_iter().take(if seconds < 60 { 1 } else { 2 }) {
            let read = read(
                "a.csv",
                file.as_bytes(),
                &format!("{SURE}stamp = 'start'\n{more}"),
            );
            assert_eq!(
                read.totals(),
                (0, 180 * seconds),
                "{interval} for {seconds} s, {more}"
            );
        }
    }
}

#[test]
fn first_rows_with_a_broken_time_get_the_question_that_later_ones_get() {
    for (heading, layout) in [
        ("Start;Import (Wh)", ""),
        ("Report\nStart;Import\n;Wh", ""),
        ("Start;Anna", "unit = 'Wh'\nflow = 'drawn'"),
    ] {
        for text in ["########", "#VALUE!", "Invalid Date", "", "n/a", "lost"] {
            // A single row with a label, or below an unknown heading, may be a part of that heading.
            let is_clear = text.starts_with(['#', 'I'])
                || text != "lost" && layout.is_empty() && !heading.contains('\n');
            for count in [1, 2, 30].into_iter().skip(usize::from(!is_clear)) {
                let outcome = |first: usize| {
                    let is_broken = |at| (first..first + count).contains(&at);
                    let line = |at| {
                        format!(
                            "{};{}\n",
                            if is_broken(at) { text.to_owned() } else { clock(at) },
                            load(at)
                        )
                    };
                    let file = format!("{heading}\n{}", (0..96).map(line).collect::<String>());
                    let layout = format!("time_zone = 'UTC'\n{layout}");
                    try_read("a.csv", file.as_bytes(), &format!("no_guess = true\n{layout}"))
                        .map(|read| read.totals())
                        .expect_err(&file);
                    let read = try_read("a.csv", file.as_bytes(), &layout).expect(&file);
                    let guesses = read
                        .summary
                        .guesses()
                        .map(|guess| (guess.what.clone(), guess.watt_hours));
                    (read.totals(), guesses.collect::<Vec<_>>())
                };
                let lost: i64 = (0..count).map(load).sum();
                let guess = (
                    "rows without a time have no further energy".to_owned(),
                    Some(lost),
                );
                let firsts = if count == 2 { &[0, 48][..] } else { &[0] };
                for first in firsts {
                    assert_eq!(
                        outcome(*first),
                        ((36_000 - lost, 0), vec![guess.clone()]),
                        "{heading} {text} {count} from {first}"
                    );
                }
            }
        }
    }
}

#[test]
fn sums_and_ids_below_the_heading_are_no_lost_rows() {
    let rows: String = (0..96)
        .map(|at| format!("{};{}\n", clock(at), load(at)))
        .collect();
    for above in ["Total;36000", ";36000", "Average;375", "Total;36000\nAverage;375"] {
        let file = format!("Start;Import (Wh)\n{above}\n{rows}");
        assert_eq!(
            read("a.csv", file.as_bytes(), SURE).totals(),
            (36_000, 0),
            "{above}"
        );
    }
}

#[test]
fn a_broken_first_time_is_no_heading() {
    let rows: String = (1..96)
        .map(|at| format!("{};{}\n", clock(at), load(at)))
        .collect();
    let layout = "time_zone = 'UTC'\nunit = 'Wh'\nflow = 'drawn'\nstamp = 'start'";
    read("a.csv", format!("########;412\n{rows}").as_bytes(), layout).assert_notes(phrase!(
        "rows without a time have no further energy, with 0.412 kWh at stake"
    ));
}

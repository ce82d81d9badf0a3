//! A change of step that the file doesn't state looks like a regular loss of rows.

use std::ops::Range;

use meters::{Error, Layout};
use phrases::{Says as _, phrase};

use crate::stated::{VIENNA, missing};
use crate::support::{Read, clock, question, read, read_by, save, try_read};

/// 97 quarter-hours of 400, without every other row in `thinned`.
fn thin(unit: &str, thinned: Range<usize>) -> Vec<u8> {
    let rows = (0..97).filter(|at| !thinned.contains(at) || at % 2 == 0);
    let rows: Vec<String> = rows.map(|at| format!("{};400\n", clock(at))).collect();
    format!("Beginn;Bezug ({unit})\n{}", rows.concat()).into_bytes()
}

fn read_by_layout_of(sample: &[u8], file: &[u8]) -> Result<Read, Error> {
    let saved = save("a.csv", sample, VIENNA).expect("saved");
    read_by("a.csv", file, &Layout::from_toml(&saved).expect("a layout"))
}

#[test]
fn a_step_may_change_anywhere_but_power_needs_confirmation() {
    // Counts of rows, and their lengths in quarter-hours.
    for parts in [
        [(1_100, 2), (12, 4), (8, 1)],
        [(8, 4), (40, 1), (12, 2)],
        [(24, 4), (8, 1), (8, 4)],
    ] {
        for (time, unit) in [("Beginn", "W"), ("Ende", "W"), ("Beginn", "Wh"), ("Ende", "Wh")] {
            let (mut rows, mut end) = (Vec::new(), 0);
            for length in parts
                .into_iter()
                .flat_map(|(count, length)| std::iter::repeat_n(length, count))
            {
                end += length;
                let at = if time == "Ende" { end } else { end - length };
                let value = if unit == "W" { 400 } else { 100 * length };
                rows.push(format!("{};{value}\n", clock(at)));
            }
            for order in ["oldest first", "newest first"] {
                let file = format!("{time};Bezug ({unit})\n{}", rows.concat()).into_bytes();
                let read = if unit == "W" {
                    assert!(question("a.csv", &file, VIENNA).0.contains("--save-layout"));
                    read_by_layout_of(&file, &file).expect("confirmed")
                } else {
                    read("a.csv", &file, VIENNA)
                };
                assert_eq!(
                    (read.values.len(), read.summary.bad_rows),
                    (end, 0),
                    "{time} {unit} {parts:?}, {order}"
                );
                assert!(read.values.iter().all(|value| value.drawn == 100));
                assert!(missing(&read).is_empty());
                read.assert_notes(phrase!("the step changes from"));
                rows.reverse();
            }
        }
    }
}

#[test]
fn a_regular_loss_of_rows_is_not_filled_in() {
    for (thinned, energy, gaps) in [
        (0..30, 8_200, 15),
        (30..60, 8_200, 15),
        (66..96, 8_200, 15),
        (0..90, 5_200, 45),
        (6..96, 5_200, 45),
    ] {
        let file = thin("W", thinned);
        assert_eq!(question("a.csv", &file, VIENNA).1, "--step-minutes 15");
        let read = read("a.csv", &file, &format!("{VIENNA}step_minutes = 15"));
        assert_eq!((read.totals(), missing(&read).len()), ((energy, 0), gaps));
    }
    let energy = try_read("a.csv", &thin("Wh", 30..60), VIENNA).expect("a table");
    assert!(energy.summary.problems[0].reason.contains("--step-minutes 15"));
    let titled = |title: &str| [title.into(), thin("W", 30..60)].concat();
    let read = read("a.csv", &titled("Intervall: 15 min\n"), VIENNA);
    assert_eq!((read.totals(), missing(&read).len()), ((8_200, 0), 15));
    assert!(
        question("a.csv", &titled("Intervall: 5 min\n"), VIENNA)
            .0
            .says(phrase!("a step of 5 minutes"))
    );
}

#[test]
fn rows_at_any_other_distance_than_the_title_states_are_a_question() {
    for quarters in [2, 3, 4, 6, 8, 12] {
        let rows: Vec<String> = (0..6)
            .map(|row| format!("{};400\n", clock(row * quarters)))
            .collect();
        let file = format!("Intervall: 15 min\nBeginn;Bezug (W)\n{}", rows.concat()).into_bytes();

        let asked = question("a.csv", &file, VIENNA).0;
        let minutes = 15 * quarters;
        assert!(
            asked.says(phrase!("the rows are {minutes} apart", minutes)),
            "{asked}"
        );
        let read = read("a.csv", &file, &format!("{VIENNA}step_minutes = 15"));
        assert_eq!(read.totals(), (600, 0));
    }
}

#[test]
fn a_saved_layout_accepts_only_the_change_that_it_has_seen() {
    for unit in ["W", "Wh"] {
        for (seen, later) in [(0..0, 66..96), (66..96, 60..96), (0..30, 0..36), (0..30, 66..96)] {
            let error = read_by_layout_of(&thin(unit, seen), &thin(unit, later))
                .err()
                .expect("refused");
            assert!(error.to_string().contains("--step-minutes 15"), "{error}");
        }
    }
    let short = |day: usize| {
        let rows = [1, 2, 3, 4, 5, 7, 9, 11].map(|at| format!("{};400\n", clock(96 * day + at)));
        format!("Ende;Bezug (W)\n{}", rows.concat()).into_bytes()
    };
    assert_eq!(read("a.csv", &short(0), VIENNA).totals(), (1_100, 0));
    let error = read_by_layout_of(&short(0), &short(1)).err().expect("refused");
    assert!(error.to_string().says(phrase!("each power holds")), "{error}");
}

//! Rows of whole days, numbered intervals of a day, and years of two digits.

use phrases::{Says as _, phrase};

use crate::support::{JUNE, load, question, read, read_as_suggested, try_read};

const VIENNA: &str = "time_zone = 'Europe/Vienna'";

#[test]
fn a_day_has_23_or_25_hours_when_clocks_change() {
    for (month, first, hours) in [(3, 26, 119), (10, 22, 121)] {
        for (heading, row) in [("Vanaf;Tot", "<;>"), ("Start", "<"), ("End", ">")] {
            let midnight = |day: usize| format!("2026-{month:02}-{day} 00:00");
            let row = |day| {
                format!(
                    "{};{}\n",
                    row.replace('<', &midnight(day)).replace('>', &midnight(day + 1)),
                    load(day)
                )
            };
            let file = format!(
                "{heading};Usage (Wh)\n{}",
                (first..first + 5).map(row).collect::<String>()
            );
            let read = read("a.csv", file.as_bytes(), VIENNA);
            assert_eq!(
                (read.totals().0, read.values.len()),
                ((first..first + 5).map(load).sum(), 4 * hours),
                "{file}"
            );
        }
    }
}

#[test]
fn intervals_may_be_numbered_in_a_column() {
    let rows = |date: &str, count: usize| {
        (0..count)
            .map(|at| format!("{date};{};{}\n", at + 1, load(at)))
            .collect::<String>()
    };
    for (heading, count, parts) in [("Hora", 96, 1), ("Settlement Period", 48, 2), ("Periodo", 24, 4)] {
        let file = format!("Date;{heading};Usage (Wh)\n{}", rows("2026-06-01", count));
        let values = read("a.csv", file.as_bytes(), VIENNA).values;
        assert_eq!(
            (values.len(), values[95].epoch, values[95].drawn),
            (96, JUNE + 95, load(7) / parts)
        );
    }
    let file = |rows: String| format!("Date;Hora;Usage (Wh)\n{rows}").into_bytes();
    assert_eq!(
        read(
            "a.csv",
            &file(rows("2026-10-25", 100) + &rows("2026-10-26", 96)),
            VIENNA
        )
        .values
        .len(),
        196
    );
    assert!(
        question("a.csv", &file(rows("2026-06-01", 40)), VIENNA)
            .1
            .contains("--step-minutes")
    );
    let mixed = try_read(
        "a.csv",
        &file(rows("2026-06-01", 24) + &rows("2026-06-02", 96)),
        VIENNA,
    );
    assert!(
        mixed.expect("readable").summary.problems[0]
            .reason
            .says(phrase!("split"))
    );
}

#[test]
fn numbered_columns_may_have_a_unit_and_flags() {
    let file = |names: &str| {
        let heading = (1..=48).map(|number| names.replace('#', &number.to_string()));
        let cells = (0..48).map(|at| format!(";{};7;{}", load(at), if at == 2 { "E" } else { "A" }));
        format!(
            "Date{}\n2026-06-01{}\n",
            heading.collect::<String>(),
            cells.collect::<String>()
        )
        .into_bytes()
    };
    let day = read(
        "a.csv",
        &file(";Wh_#;kVArh_#;Type_#"),
        &format!("{VIENNA}\nflow = 'drawn'"),
    );
    let estimated = day
        .values
        .iter()
        .filter(|value| value.estimated)
        .map(|value| value.epoch - JUNE);
    assert_eq!((day.totals(), estimated.collect()), ((18_000, 0), vec![4, 5]));
    let both = file(";Export # (Wh);Import # (Wh);Flag #");
    assert_eq!(read_as_suggested("a.csv", &both, VIENNA).totals(), (0, 18_000));
}

#[test]
fn years_of_two_digits_are_from_1970_to_2069() {
    let file = b"Start;Usage (Wh)\n14/06/90 00:00;5\n14/06/90 00:15;3\n";
    assert_eq!(
        read("a.csv", file, "time_zone = 'Etc/GMT-1'").values[0].epoch,
        717_020
    );
}

//! Years without summer time, dates without times, and typical years without a year.

use jiff::civil::{DateTime, date};
use jiff::{SignedDuration, ToSpan as _};

use crate::support::{Read, load, question, read, try_read};

const CHICAGO: &str = "time_zone = 'America/Chicago'\n";

fn epoch(time: impl Into<DateTime>, zone: &str) -> u64 {
    let time = time.into().in_tz(zone).expect("a zone");
    time.timestamp().as_second().unsigned_abs() / 900
}

fn energy(found: &Read, epochs: std::ops::Range<u64>) -> i64 {
    let values = found.values.iter().filter(|value| epochs.contains(&value.epoch));
    values.map(|value| value.drawn).sum()
}

/// The headings of a row's times, and their cells for an interval.
type Form = (&'static str, fn(DateTime, DateTime) -> String);

const FORMS: [Form; 4] = [
    ("start", |start, _| start.to_string()),
    ("end", |_, end| end.to_string()),
    ("start,end", |start, end| format!("{start},{end}")),
    ("date,hour", |start, _| {
        format!("{},{}", start.date(), start.hour() + 1)
    }),
];

/// Two days of 24 hours from each of Chicago's clock changes on.
fn starts(minutes: i64) -> Vec<DateTime> {
    let count = usize::try_from(48 * 60 / minutes).expect("positive");
    let days = [date(2025, 3, 9), date(2025, 11, 2)].into_iter();
    days.flat_map(|day| day.at(0, 0, 0, 0).series(minutes.minutes()).take(count))
        .collect()
}

/// A table whose values are 0 at night, unless it `has_night_load`.
fn table((headings, cells): Form, starts: &[DateTime], minutes: i64, has_night_load: bool) -> String {
    let mut text = format!("{headings},consumption (Wh)\n");
    for (row, start) in starts.iter().enumerate() {
        let is_on = has_night_load || (4..23).contains(&start.hour());
        let end = *start + SignedDuration::from_mins(minutes);
        text += &format!("{},{}\n", cells(*start, end), load(row) * i64::from(is_on));
    }
    text
}

#[test]
fn a_file_without_summer_time_is_noticed_and_the_advice_works() {
    const ADVICE: &str = "--time-zone UTC-6 for every file without summer time";
    for (minutes, forms) in [(60, &FORMS[..]), (15, &FORMS[..3])] {
        for form in forms {
            for has_night_load in [false, true] {
                let starts = starts(minutes);
                let file = table(*form, &starts, minutes, has_night_load);

                let (_, answers) = question("a.csv", file.as_bytes(), &format!("{CHICAGO}no_guess = true"));
                assert!(answers.ends_with(ADVICE), "{answers}");

                let found = try_read("a.csv", file.as_bytes(), CHICAGO).expect(form.0);
                found.assert_notes(ADVICE);
                let problem = found.summary.problems.first();
                assert_eq!(
                    problem.map(|problem| problem.reason.contains(ADVICE)),
                    has_night_load.then_some(true),
                    "{}",
                    form.0
                );

                let found = read("a.csv", file.as_bytes(), "time_zone = 'UTC-6'");
                for (row, start) in starts.iter().enumerate().filter(|(_, start)| start.hour() == 12) {
                    let first = epoch(*start, "Etc/GMT+6");
                    assert_eq!(
                        energy(&found, first..first + minutes.unsigned_abs() / 15),
                        load(row)
                    );
                }
            }
        }
    }
}

#[test]
fn a_file_that_skips_or_repeats_an_hour_has_summer_time() {
    for minutes in [15, 60] {
        let mut skipping = starts(minutes);
        skipping.retain(|start| (start.day(), start.hour()) != (9, 2));

        let mut repeating = starts(minutes);
        let [from, until] = [1, 2]
            .map(|hour| repeating.partition_point(|start| *start < date(2025, 11, 2).at(hour, 0, 0, 0)));
        repeating = [&repeating[..until], &repeating[from..]].concat();

        for form in &FORMS[..3] {
            for starts in [&skipping, &repeating] {
                let found = read("a.csv", table(*form, starts, minutes, false).as_bytes(), CHICAGO);
                assert!(!found.summary.may_lack_summer_time(), "{} {minutes}", form.0);
            }
        }
    }
}

#[test]
fn the_advice_is_each_zones_standard_time() {
    for (zone, day, standard) in [
        ("Europe/Dublin", date(2025, 3, 30), "UTC+0"),
        ("Australia/Adelaide", date(2025, 10, 5), "UTC+9:30"),
        ("America/St_Johns", date(2025, 3, 9), "UTC-3:30"),
    ] {
        let starts = Vec::from_iter(day.at(0, 0, 0, 0).series(1.hour()).take(24));
        let file = table(FORMS[0], &starts, 60, true);
        let found = try_read("a.csv", file.as_bytes(), &format!("time_zone = '{zone}'")).expect(zone);
        found.assert_notes(&format!("--time-zone {standard} "));

        let found = read("a.csv", file.as_bytes(), &format!("time_zone = '{standard}'"));
        assert_eq!(found.summary.covered.time().start, epoch(day, zone));
    }
}

#[test]
fn dates_without_times_are_estimates() {
    const AMOUNTS: [i64; 3] = [310, 220, 270];
    const COUNTS: [i64; 4] = [12_000, 12_310, 12_530, 12_800];
    // Each period has the change to summer time.
    for (first, step) in [
        (date(2025, 3, 8), 1.day()),
        (date(2025, 3, 1), 1.week()),
        (date(2025, 2, 1), 1.month()),
    ] {
        let days = Vec::from_iter(first.series(step).take(4));
        for (key, dates, numbers) in [
            ("stamp = 'start'", &days[..], &AMOUNTS[..]),
            ("stamp = 'end'", &days[1..], &AMOUNTS[..]),
            ("counter = true", &days[..], &COUNTS[..]),
        ] {
            let rows = dates
                .iter()
                .zip(numbers)
                .map(|(day, number)| format!("{day},{number}\n"));
            let file = format!("date,consumption (kWh)\n{}", String::from_iter(rows));

            let found = read(
                "a.csv",
                file.as_bytes(),
                &format!("{CHICAGO}{key}\ntime_format = '%Y-%m-%d'"),
            );
            let without_format = read("a.csv", file.as_bytes(), &format!("{CHICAGO}{key}"));
            assert_eq!(without_format.values, found.values, "{key} {step}");

            let edges = Vec::from_iter(days.iter().map(|day| epoch(*day, "America/Chicago")));
            let amounts = Vec::from_iter(edges.windows(2).map(|pair| energy(&found, pair[0]..pair[1])));
            assert_eq!(amounts, AMOUNTS.map(|kwh| kwh * 1_000), "{key} {step}");
            assert_eq!(found.summary.estimated, edges[3] - edges[0], "{key} {step}");
        }
    }
}

#[test]
fn a_typical_year_is_the_twelve_months_from_its_first_day() {
    let forms: [(&str, &str, Form); 4] = [
        (
            "%m %d %H",
            "start",
            ("Month,Day,Hour", |start, _| {
                start.strftime("%-m,%-d,%-H").to_string()
            }),
        ),
        (
            "%m/%d %T",
            "end",
            ("Date/Time", |start, _| {
                format!(" {}  {:02}:00:00", start.strftime("%m/%d"), start.hour() + 1)
            }),
        ),
        (
            "%d.%m. %R",
            "end",
            ("Time", |_, end| end.strftime("%d.%m. %R").to_string()),
        ),
        (
            "%b %d %R",
            "start",
            ("start,end", |start, end| {
                format!("{},{}", start.strftime("%b %d %R"), end.strftime("%b %d %R"))
            }),
        ),
    ];
    for (format, stamp, form) in forms {
        for first in [date(2025, 1, 1), date(2023, 7, 1)] {
            let days = [first, first + 1.year() - 1.day()].into_iter();
            let starts = Vec::from_iter(days.flat_map(|day| day.at(0, 0, 0, 0).series(1.hour()).take(24)));
            let file = table(form, &starts, 60, true);
            let layout = format!("time_zone = 'UTC'\nstamp = '{stamp}'\ntime_format = '{format}'\n");
            assert!(
                question("a.csv", file.as_bytes(), &layout)
                    .1
                    .contains("--first-day")
            );

            let found = read(
                "a.csv",
                file.as_bytes(),
                &format!("{layout}first_day = '{first}'"),
            );
            for (row, start) in starts.iter().enumerate() {
                let first = epoch(*start, "UTC");
                assert_eq!(energy(&found, first..first + 4), load(row), "{format} {start}");
            }
        }
    }
}

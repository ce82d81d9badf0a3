//! How tables write their times, and which of several columns of times is taken.

use jiff::Timestamp;
use jiff::tz::TimeZone;
use phrases::{Says as _, phrase};

use crate::support::{
    JUNE, Read, answer, guessing, load, question, read, read_by, read_or_draft, save, try_read,
};

const BERLIN: &str = "time_zone = 'Europe/Berlin'\nno_guess = true\n";
const START: i64 = JUNE.cast_signed() * 900;
const HOUR: i64 = 3_600;

fn written(seconds: i64, zone: &str, format: &str) -> String {
    let time = Timestamp::from_second(seconds).expect("a time");
    time.in_tz(zone).expect("a zone").strftime(format).to_string()
}

fn local(seconds: i64, format: &str) -> String {
    written(seconds, "Europe/Berlin", format)
}

/// A table of 48 rows from `start` on. `times` gives a row's other cells by its Unix seconds.
fn table(headings: &str, start: i64, step: i64, times: impl Fn(i64) -> String) -> String {
    let row = |at: usize| {
        format!(
            "{};{}\n",
            times(start + step * i64::try_from(at).expect("small")),
            load(at)
        )
    };
    format!(
        "{headings};Consumption (Wh)\n{}",
        String::from_iter((0..48).map(row))
    )
}

/// Checks that each row of such a table was booked at its time.
#[track_caller]
fn assert_placed(found: &Read, start: i64, step: i64) {
    let mut rows = [0; 48];
    for value in &found.values {
        let row = (value.epoch.cast_signed() * 900 - start).div_euclid(step);
        rows[usize::try_from(row).expect("no value is early")] += value.drawn;
    }
    assert_eq!(rows, std::array::from_fn(load));
}

#[test]
fn any_space_may_stand_in_a_time() {
    for space in ['\u{a0}', '\u{2009}', '\u{202f}'] {
        let spans = table("Time period", START, 900, |at| {
            format!("{}{space}to {}", local(at, "%F %T"), local(at + 900, "%F %T"))
        });
        assert_placed(&read("a.csv", spans.as_bytes(), BERLIN), START, 900);

        let starts = table("Start", START, 900, |at| local(at, &format!("%F %I:%M{space}%p")));
        for typed in [' ', space] {
            let layout = format!("{BERLIN}time_format = '%F %I:%M{typed}%p'");
            assert_placed(&read("a.csv", starts.as_bytes(), &layout), START, 900);
        }
    }
}

#[test]
fn a_row_may_start_by_the_old_clock_and_end_by_the_new() {
    for name in ["America/Chicago", "Europe/Berlin"] {
        let zone = TimeZone::get(name).expect("a zone");
        let by_old_clock = |seconds: i64, format: &str| {
            let offset = zone.to_offset(Timestamp::from_second(seconds - 1).expect("a time"));
            written(seconds + i64::from(offset.seconds()), "UTC", format)
        };
        let layout = format!("time_zone = '{name}'");

        for change in zone
            .following(Timestamp::from_second(START).expect("a time"))
            .take(2)
        {
            let start = change.timestamp().as_second() - 2 * HOUR;
            for step in [900, 1_800, HOUR] {
                let file = table("Date;Start time;End time", start, step, |at| {
                    format!("{};{}", by_old_clock(at, "%F;%R"), by_old_clock(at + step, "%R"))
                });
                assert_placed(&read("a.csv", file.as_bytes(), &layout), start, step);

                let mut lines = Vec::from_iter(file.lines());
                lines[1..].reverse();
                assert_placed(&read("a.csv", lines.join("\n").as_bytes(), &layout), start, step);
            }
        }
    }
}

#[test]
fn a_days_columns_may_have_their_times_in_brackets() {
    let ends = String::from_iter((1..=48).map(|half| format!(";[{:02}:{:02}]", half / 2, half % 2 * 30)));
    let values = String::from_iter((0..48).map(|half| format!(";{}", load(half))));
    let file = format!("Date;Total Units{ends}\nJun 1 2026 12:00AM;18000{values}\n");
    let layout = format!("{BERLIN}flow = 'drawn'\nunit = 'Wh'");
    assert_placed(&read("a.csv", file.as_bytes(), &layout), START, 1_800);
}

const STARTS: &str = "time_zone = 'Europe/Berlin'\nno_guess = true\nstamp = 'start'\n";

fn utc(seconds: i64, format: &str) -> String {
    written(seconds, "UTC", format)
}

/// When a row was stored: some irregular hours later.
fn stored(seconds: i64) -> String {
    local(seconds + 3 * HOUR + seconds % 1_013, "%F %T")
}

#[test]
fn a_timestamp_is_preferred_to_its_date_and_hour() {
    for step in [900, HOUR] {
        for zone in ["UTC", "Europe/Berlin"] {
            let first = table("timestamp;date;hour", START, step, |at| {
                utc(at, "%FT%TZ;") + &written(at, zone, "%F;%-H")
            });
            let last = table("date;hour;timestamp", START, step, |at| {
                written(at, zone, "%F;%-H;") + &utc(at, "%s")
            });
            for file in [first, last] {
                let found = read("a.csv", file.as_bytes(), STARTS);
                assert_placed(&found, START, step);
                found.assert_notes(phrase!("not taken: date, hour ("));
            }
        }
    }
}

#[test]
fn times_that_agree_are_listed_without_a_question() {
    let rows: [fn(i64) -> String; 7] = [
        |at| local(at, "%F %T;") + &local(at + HOUR, "%F %T"),
        |at| local(at, "%F %R;") + &local(at + HOUR - 60, "%F %R"),
        |at| local(at, "%F %T;") + &utc(at, "%FT%TZ"),
        |at| utc(at, "%FT%TZ;") + &local(at, "%F %T"),
        |at| utc(at, "%FT%TZ;") + &written(at, "Asia/Kolkata", "%FT%T%:z"),
        |at| local(at, "%F %T;%F 23:41:07"),
        |at| local(at, "%F %T;2027-01-05 08:12:00"),
    ];
    // The clocks go back within the second period.
    for start in [START, START + 145 * 24 * HOUR] {
        for row in rows {
            let found = read("a.csv", table("Time;Other", start, HOUR, row).as_bytes(), STARTS);
            assert_placed(&found, start, HOUR);
            found.assert_notes(phrase!("not taken: Other ("));
        }
    }
}

#[test]
fn times_that_disagree_are_a_question_that_one_edit_answers() {
    let with = |headings, row: fn(i64) -> String| table(headings, START, HOUR, row);
    for (right, file) in [
        ("Time", with("Time;Other", |at| local(at, "%F %T;") + &stored(at))),
        ("Time", with("Other;Time", |at| stored(at) + &local(at, ";%F %T"))),
        (
            "Time",
            with("Date;Time;Other", |at| local(at, "%F;%R;") + &stored(at)),
        ),
        (
            "Hour",
            with("Date;Hour;Other", |at| local(at, "%F;%-H;") + &stored(at)),
        ),
        ("Time", with("Other;Time", |at| utc(at, "%F %T;%FT%TZ"))),
        (
            "Time",
            with("Other;Time", |at| utc(at, "%F %T;") + &local(at, "%F %T")),
        ),
    ] {
        let draft = read_or_draft("a.csv", file.as_bytes(), BERLIN)
            .err()
            .expect(&file);
        assert!(draft.says(phrase!("columns.\"Other\" = \"?\"")), "{draft}");

        let answered = answer(&draft, &[(right, "'start'")]);
        for layout in [answered, format!("{BERLIN}columns.{right} = 'start'")] {
            assert_placed(&read("a.csv", file.as_bytes(), &layout), START, HOUR);
        }
    }
}

#[test]
fn a_saved_layout_keeps_its_times_unless_the_file_proves_them_wrong() {
    // In winter, a wrong zone moves the times by just one step.
    for start in [START, START + 200 * 24 * HOUR] {
        let with = |row: fn(i64) -> String| table("date;hour;timestamp", start, HOUR, row);
        // Releases up to 0.7.0 saved this layout whatever the last column had.
        let saved = save("a.csv", with(|at| local(at, "%F;%-H;text")).as_bytes(), STARTS).expect("saved");
        let saved = format!("no_guess = true\n{saved}");

        let agreeing = with(|at| local(at, "%F;%-H;") + &utc(at, "%FT%TZ"));
        let unrelated = with(|at| local(at, "%F;%-H;") + &stored(at));
        for file in [agreeing, unrelated] {
            assert_placed(
                &try_read("a.csv", file.as_bytes(), &saved).expect("a table"),
                start,
                HOUR,
            );
        }

        let (finding, _) = question("a.csv", with(|at| utc(at, "%F;%-H;%FT%TZ")).as_bytes(), &saved);
        assert!(
            finding.says(phrase!("Europe/Berlin, contradicts timestamp")),
            "{finding}"
        );
    }
}

#[test]
fn a_stated_zone_wins_over_that_of_a_date_but_not_of_a_time() {
    let bare = table("date;time", START, HOUR, |at| local(at, "%FT00:00:00Z;%T"));
    let spans = table("date;start;end", START, HOUR, |at| {
        local(at, "%FT00:00:00Z;%R;") + &local(at + HOUR, "%R")
    });
    let exact = table("date;time", START, HOUR, |at| utc(at, "%FT00:00:00Z;%TZ"));
    for file in [&bare, &spans, &exact] {
        assert_placed(&read("a.csv", file.as_bytes(), STARTS), START, HOUR);
    }

    let mut layout = guessing("");
    assert_placed(
        &read_by("a.csv", bare.as_bytes(), &layout).expect("a table"),
        START + 2 * HOUR,
        HOUR,
    );
    layout.options.usual_zone = Some("Europe/Berlin".to_owned());
    assert_placed(
        &read_by("a.csv", bare.as_bytes(), &layout).expect("a table"),
        START,
        HOUR,
    );
}

#[test]
fn a_layout_that_was_saved_with_the_offset_of_the_dates_keeps_it_if_that_is_confirmed() {
    // As 0.8.0 saved it.
    const SAVED: &str = "[[table]]
headings = ['date', 'time', 'Consumption (Wh)']
local_times = false
step_seconds = [3600]
read.columns.'Consumption (Wh)' = { counter = false, flow = 'drawn', unit = 'Wh' }";

    for (format, questions) in [("%FT00:00:00Z;%T", 1), ("%FT00:00:00Z;%TZ", 0)] {
        let file = table("date;time", START, HOUR, |at| utc(at, format));
        let mut layout = format!("{STARTS}{SAVED}");
        let draft = read_or_draft("a.csv", file.as_bytes(), &layout)
            .err()
            .unwrap_or_default();
        assert_eq!(draft.matches("\"?\"").count(), questions, "{draft}");
        if questions > 0 {
            layout = draft.replace("\"?\"", "true");
        }

        let found = try_read("a.csv", file.as_bytes(), &layout).expect(format);

        assert_placed(&found, START, HOUR);
    }
}

#[test]
fn an_offset_is_a_zone() {
    let file = table("start", START, HOUR, |at| utc(at, "%F %R")).replace("Consumption", "drawn");
    let read_in = |zone: &str| {
        try_read(
            "a.csv",
            file.as_bytes(),
            &format!("no_guess = true\ntime_zone = '{zone}'"),
        )
    };

    for hours in -12..=14 {
        for zone in [
            format!("UTC{hours:+}"),
            format!("{hours:+03}:00"),
            format!("gmt {hours:+03}00"),
        ] {
            assert_placed(&read_in(&zone).expect(&zone), START - hours * HOUR, HOUR);
        }
    }
    for zone in [
        "UTC6",
        "UTC+",
        "UTC+15",
        "-13",
        "+01:07",
        "UTC+5.5",
        "+1h",
        "+100",
        "UTC+\u{e9}",
    ] {
        assert!(read_in(zone).is_err(), "{zone}");
    }
}

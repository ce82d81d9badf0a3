//! By default, the reader stops at every guess, and asks nothing that the file settles.

use jiff::ToSpan as _;
use jiff::civil::date;
use meters::{Error, Layout};
use phrases::{Says as _, phrase};

use crate::support::{Read, answer, draft_in, load, quarters, read_by, surplus, workbook};

const UTC: &str = "time_zone = 'UTC'\n";

/// Reads a file as an import does.
fn import(file: impl AsRef<[u8]>, layout: &str) -> Result<Read, Error> {
    let mut layout = Layout::from_toml(layout).unwrap_or_else(|error| panic!("{layout}: {error}"));
    layout.prefers_grid = true;

    let bytes = file.as_ref();
    let mut values = Vec::new();
    let summary = layout.read_or_draft("a.csv", bytes, || Ok(bytes), &mut |value| {
        values.push(value.clone())
    })?;
    assert_eq!(summary.problems, []);
    Ok(Read { values, summary })
}

#[track_caller]
fn totals(file: impl AsRef<[u8]>, layout: &str) -> (i64, i64) {
    import(file, layout)
        .unwrap_or_else(|error| panic!("{error}"))
        .totals()
}

#[track_caller]
fn refusal(file: &str, layout: &str) -> String {
    import(file, layout)
        .map(|read| read.totals())
        .expect_err("a refusal")
        .to_string()
}

#[track_caller]
fn draft(file: &str, layout: &str) -> String {
    draft_in(&refusal(file, layout)).to_owned()
}

fn open_lines(draft: &str) -> Vec<&str> {
    let lines = draft.lines().filter(|line| line.contains("\"?\""));
    lines
        .map(|line| line.split("  #").next().unwrap_or_default())
        .collect()
}

/// A day of quarter-hours. [`load`] adds up to 36,000 Wh in it, and [`surplus`] to 11,520.
fn day(heading: &str, cells: impl Fn(usize) -> String) -> String {
    format!("{heading}\n{}", quarters(96, cells))
}

#[test]
fn a_guessed_zone_or_direction_is_a_question() {
    let german = day("Beginn;Verbrauch (Wh)", |at| load(at).to_string());
    assert_eq!(open_lines(&draft(&german, "")), ["time_zone = \"?\""]);
    assert_eq!(totals(&german, UTC), (36_000, 0));

    let delivered = day("start;Delivered (Wh)", |at| load(at).to_string());
    assert_eq!(open_lines(&draft(&delivered, UTC)), ["flow = \"?\""]);
    assert_eq!(totals(&delivered, &format!("{UTC}flow = 'fed-in'")), (0, 36_000));
}

#[test]
fn a_guess_in_a_pipe_names_its_answers() {
    let file = day("time;Import (Wh)", |at| load(at).to_string());
    let layout = Layout::from_toml(UTC).expect("a layout");

    let Err(Error::Ask { flag, .. }) = read_by("-", file.as_bytes(), &layout) else {
        panic!("no question");
    };
    assert_eq!(flag, "--stamp start or --stamp end");
}

#[test]
fn a_counter_that_runs_backwards_is_never_booked_as_amounts() {
    let count = |at: usize| {
        5_000_000 + 300 * at.min(24) + 300 * at.saturating_sub(80) - 200 * (at.clamp(24, 80) - 24)
    };
    for time in ["time", "start"] {
        let file = day(&format!("{time};Meter reading consumption (Wh)"), |at| {
            count(at).to_string()
        });
        let draft = draft(&file, UTC);
        assert!(open_lines(&draft).contains(&"counter = \"?\""), "{draft}");
    }
}

#[test]
fn a_stated_direction_is_never_reversed_by_the_sign() {
    for (heading, flow, expected) in [
        ("Consumption", "drawn", (35_588, 1)),
        ("Export", "fed-in", (1, 35_588)),
    ] {
        let file = day(&format!("start;{heading} (Wh)"), |at| {
            if at == 0 { 1 } else { -load(at) }.to_string()
        });
        let draft = draft(&file, &format!("{UTC}flow = '{flow}'"));

        let layout = answer(&draft, &[("negative", &format!("'{flow}'"))]);
        assert_eq!(totals(&file, &layout), expected, "{layout}");
    }
}

#[test]
fn a_listed_column_counts_or_is_asked_about() {
    let layout = format!("{UTC}columns.'East total yield (Wh)' = {{}}\ncolumns.'West yield (Wh)' = {{}}");
    let heading = "start;East total yield (Wh);West yield (Wh)";

    let similar = day(heading, |at| format!("{};{}", load(at), load(at) + 2));
    assert_eq!(totals(&similar, &layout), (0, 72_192));

    let equal = day(heading, |at| format!("{0};{0}", load(at)));
    let draft = draft(&equal, &layout);
    assert!(draft.says(phrase!("although the layout lists it")), "{draft}");
    assert_eq!(totals(&equal, &draft.replace("\"?\"", "true")), (0, 36_000));
}

#[test]
fn a_flow_does_not_say_that_all_production_is_fed_in() {
    let file = day("start;Import (Wh);Production (Wh)", |at| {
        format!("{};{}", load(at), surplus(at))
    });
    let draft = draft(&file, &format!("{UTC}flow = 'fed-in'"));
    assert!(
        draft.says(phrase!("all of Production (Wh) is fed into the grid")),
        "{draft}"
    );
}

#[test]
fn the_grids_columns_in_an_unknown_language_may_replace_those_of_the_house() {
    let heading = "start;Importieren (Wh);Exportieren (Wh);Produktion (Wh);Verbrauch (Wh)";
    let file = day(heading, |at| {
        format!(
            "{};{};{};{}",
            load(at) / 4,
            surplus(at) / 2,
            surplus(at),
            load(at)
        )
    });

    let layout = answer(
        &draft(&file, UTC),
        &[("Importieren", "'drawn'"), ("Exportieren", "'fed-in'")],
    );
    assert_eq!(totals(&file, &layout), (9_000, 5_760), "{layout}");
}

#[test]
fn a_layout_names_a_heading_as_it_is_typed() {
    let layout = format!("{UTC}columns.'\u{c9}nergie Delivered (Wh)' = {{ flow = 'drawn' }}");
    let file = |heading: &str| day(&format!("start;{heading}"), |at| load(at).to_string());

    assert_eq!(
        totals(file("E\u{301}nergie\u{a0}Delivered (Wh)"), &layout),
        (36_000, 0)
    );
    let Err(Error::NoColumn(name)) = import(file("Energy Delivered (Wh)"), &layout) else {
        panic!("the layout's column is not named");
    };
    assert_eq!(name, "\u{c9}nergie Delivered (Wh)");
}

#[test]
fn a_repetition_of_the_wrong_hour_names_the_clock_change_and_cannot_be_skipped() {
    let file = |twice: usize| {
        let mut hours = Vec::from_iter((0..24).chain([twice]));
        hours.sort_unstable();
        let row = |at: usize| {
            format!(
                "2025-11-02 {:02}:{:02},{}\n",
                hours[at / 4],
                at % 4 * 15,
                load(at)
            )
        };
        format!("start,consumption (Wh)\n{}", String::from_iter((0..100).map(row)))
    };
    let zone = "time_zone = 'America/Los_Angeles'";

    assert_eq!(totals(file(1), zone), (37_560, 0));
    for twice in [0, 2] {
        let message = refusal(&file(twice), zone);
        let hour = format!("0{twice}:00");
        let cause = phrase!(
            "repeat the hour from 01:00, but the file repeats the hour from {hour}",
            hour
        );
        assert!(message.says(cause), "{message}");
    }
}

#[test]
fn only_the_flags_of_taken_columns_must_be_understood() {
    let heading = "Beginn;Einspeisung (Wh);Qualität;Gemeinschaftsüberschuss (Wh);Qualität EG";
    let flag = |at: usize| ["G", "F", "E"][at / 32];

    let of_omitted = day(heading, |at| {
        format!("{};G;{};{}", load(at), surplus(at), flag(at))
    });
    let found = import(&of_omitted, UTC).expect("it is read");
    assert_eq!((found.totals(), found.summary.estimated), ((0, 36_000), 0));

    let of_taken = day(heading, |at| {
        format!("{};{};{};G", load(at), flag(at), surplus(at))
    });
    assert!(draft(&of_taken, UTC).contains("estimated = \"?\""));
}

/// Twelve rows from 1 January 2025 on, which add up to 4,560 kWh.
fn periods(heading: &str, step: jiff::Span, format: &str) -> String {
    let dates = date(2025, 1, 1).series(step).take(12).enumerate();
    let rows = dates.map(|(at, date)| format!("{};{}\n", date.strftime(format), load(at)));
    format!("{heading};Import (kWh)\n{}", String::from_iter(rows))
}

#[track_caller]
fn assert_covers(file: &str, layout: &str, days: u64) {
    let found = import(file, layout).unwrap_or_else(|error| panic!("{error}\n{file}"));
    let new_year = 1_735_689_600 / 900;
    assert_eq!(found.totals(), (4_560_000, 0), "{file}");
    assert_eq!(
        found.summary.covered.time(),
        new_year..new_year + days * 96,
        "{file}"
    );
}

#[test]
fn days_and_months_need_no_format() {
    for format in ["%Y-%m-%d", "%d.%m.%Y", "%d %b %Y"] {
        assert_covers(&periods("Date", 1.day(), format), UTC, 12);
    }
    for format in ["%d.%m.%Y", "%Y-%m", "%m/%Y", "%m.%Y", "%B %Y"] {
        assert_covers(&periods("Month", 1.month(), format), UTC, 365);
    }
}

#[test]
fn a_week_may_begin_or_end_with_its_date() {
    let file = periods("Date", 1.week(), "%Y-%m-%d");
    assert_eq!(open_lines(&draft(&file, UTC)), ["stamp = \"?\""]);
}

#[test]
fn months_by_name_need_only_their_year() {
    let file = periods("Monat", 1.month(), "%B")
        .replace("March", "März")
        .replace("May", "Mai");
    assert_eq!(open_lines(&draft(&file, UTC)), ["first_day = \"?\""]);
    assert_covers(&file, &format!("{UTC}first_day = '2025-01-01'"), 365);

    assert_covers(&periods("Year;Month", 1.month(), "%Y;%b"), UTC, 365);
}

#[test]
fn days_are_read_only_if_the_file_has_no_shorter_intervals() {
    let days = periods("Date", 1.day(), "%Y-%m-%d");
    let intervals = day("start;Import (Wh)", |at| load(at).to_string());
    assert_eq!(totals(format!("{days}\n{intervals}"), UTC), (36_000, 0));
    assert_eq!(
        totals(workbook(&[("Data", &days), ("Info", "Thank you")]), UTC),
        (4_560_000, 0)
    );

    // Equal amounts would pass as repetitions of one row.
    let rows = String::from_iter((0..24).map(|hour| format!("2025-01-01;slot #{hour};5\n")));
    let unread_times = import(format!("Date;When;Import (kWh)\n{rows}"), UTC);
    assert!(matches!(unread_times, Err(Error::OnlyDays(1))));
}

#[test]
fn a_draft_for_days_asks_for_no_unit_that_a_heading_states() {
    let row = |at: usize| format!("2025-06-{:02},{},{}\n", at + 1, load(at), load(at + 3));
    let file = format!(
        "Date,Stable (kWh),Dairy (kWh)\n{}",
        String::from_iter((0..16).map(row))
    );

    let expected = ["Stable", "Dairy"]
        .map(|name| format!(r#"columns."{name} (kWh)" = {{ flow = "?", meter = "{name}" }}"#));
    assert_eq!(open_lines(&draft(&file, UTC)), expected);
}

//! Billing periods, months, and profiles without times.

use jiff::ToSpan as _;
use jiff::civil::{Date, date};
use phrases::{Only, Says as _, phrase};
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};

use crate::support::{Read, load, question, read, read_or_draft, save, try_read, workbook};

const DATES: &str = "time_zone = 'Europe/Berlin'\ncounter = false\ntime_format = '%Y-%m-%d'\n";
const PROFILE: &str = "time_zone = 'UTC'\nflow = 'drawn'\nfirst_day = '2025-01-01'\nstep_minutes = 60\n";

fn midnight(day: Date, zone: &str) -> u64 {
    day.in_tz(zone)
        .expect("a zone")
        .timestamp()
        .as_second()
        .unsigned_abs()
        / 900
}

/// The watt-hours between each two days in Berlin. No value may be outside them.
#[track_caller]
fn between(found: &Read, days: &[Date]) -> Vec<i64> {
    let edges = Vec::from_iter(days.iter().map(|day| midnight(*day, "Europe/Berlin")));
    assert_eq!(found.summary.covered.time(), edges[0]..edges[edges.len() - 1]);

    let sum = |pair: &[u64]| {
        let values = found
            .values
            .iter()
            .filter(|value| (pair[0]..pair[1]).contains(&value.epoch));
        values.map(|value| value.drawn).sum()
    };
    edges.windows(2).map(sum).collect()
}

fn guesses(found: &Read) -> String {
    Vec::from_iter(found.summary.guesses().map(|guess| guess.what.as_str())).join("\n")
}

#[test]
fn the_rows_decide_whether_periods_include_their_last_day() {
    for step in [1.day(), 1.week(), 1.month()] {
        for days_before_next in [0, 1] {
            for is_descending in [false, true] {
                let days = Vec::from_iter(date(2025, 3, 1).series(step).take(4));
                let row = |(pair, kwh): (&[Date], i64)| {
                    format!("{},{},{kwh}\n", pair[0], pair[1] - days_before_next.days())
                };
                let mut rows = Vec::from_iter(days.windows(2).zip([31, 22, 27]).map(row));
                if is_descending {
                    rows.reverse();
                }

                let file = format!("From,To,Consumption (kWh)\n{}", rows.concat());
                let found = read("a.csv", file.as_bytes(), DATES);
                assert_eq!(between(&found, &days), [31_000, 22_000, 27_000], "{file}");
                assert_eq!(found.summary.values, found.summary.covered.time().count() as u64);
                assert_eq!(guesses(&found), "", "{file}");
            }
        }
    }
}

#[test]
fn a_single_period_or_rows_that_disagree_are_a_guess_that_a_layout_can_settle() {
    let file = b"From,To,Consumption (kWh)\n2025-01-01,2025-01-31,31\n";
    let found = read("a.csv", file, DATES);
    assert_eq!(between(&found, &[date(2025, 1, 1), date(2025, 2, 1)]), [31_000]);
    found.assert_notes("--inclusive-end false");
    let draft = read_or_draft("a.csv", file, &format!("{DATES}no_guess = true")).err();
    assert!(draft.expect("a draft").contains("inclusive_end = \"?\""));

    let found = read("a.csv", file, &format!("{DATES}inclusive_end = false"));
    assert_eq!(between(&found, &[date(2025, 1, 1), date(2025, 1, 31)]), [31_000]);
    assert_eq!(guesses(&found), "");

    let mixed = b"From,To,Consumption (kWh)\n2025-01-01,2025-01-31,31\n2025-02-01,2025-03-01,9\n2025-03-01,2025-04-01,20\n";
    assert_eq!(
        guesses(&read("a.csv", mixed, DATES)),
        Only(phrase!("each period ends as its end date begins"))
    );

    // A layout that was saved with several periods also reads a single one.
    let two = b"From,To,Consumption (kWh)\n2025-03-01,2025-03-31,31\n2025-04-01,2025-04-30,9\n";
    let found = try_read("a.csv", file, &save("a.csv", two, DATES).expect("saved")).expect("readable");
    assert_eq!(between(&found, &[date(2025, 1, 1), date(2025, 2, 1)]), [31_000]);
}

#[test]
fn a_layout_of_0_9_0_still_reads_a_single_day_week_or_month() {
    let start = date(2025, 1, 1);
    for days in [1_i64, 7, 31] {
        let end = start + days.days();
        let file = format!("From,To,Consumption (kWh)\n{start},{end},31\n");
        let layout = format!(
            "time_format = '%F'\ntime_zone = 'Europe/Berlin'\n\
             [[table]]\nheadings = ['From', 'To', 'Consumption (kWh)']\nlocal_times = true\nstep_seconds = [{}]\n\
             [table.read]\ntime_zone = 'Europe/Berlin'\n\
             [table.read.columns]\n'Consumption (kWh)' = {{ counter = false, flow = 'drawn', unit = 'kWh' }}\n",
            days * 86_400
        );

        let found = try_read("a.csv", file.as_bytes(), &layout).expect("readable");
        assert_eq!(between(&found, &[start, end]), [31_000], "{file}");
        assert_eq!(
            guesses(&found),
            Only(phrase!("each period ends as its end date begins"))
        );
    }
}

#[test]
fn a_month_covers_all_its_days() {
    let months = Vec::from_iter(date(2024, 2, 1).series(1.month()).take(4));
    for format in ["%Y-%m", "%b %Y", "%m/%Y"] {
        let layout = DATES.replace("%Y-%m-%d", format);
        for (heading, count) in [("Month", 1), ("Month", 3), ("To", 3), ("From,To", 3)] {
            let row = |(month, kwh): (&Date, i64)| {
                let cell = format!("{},", month.strftime(format));
                format!("{}{kwh}\n", cell.repeat(heading.split(',').count()))
            };
            let rows = String::from_iter(months.iter().zip([31, 22, 27]).take(count).map(row));
            let file = format!("{heading},Consumption (kWh)\n{rows}");
            let found = read("a.csv", file.as_bytes(), &layout);
            let without_format = read(
                "a.csv",
                file.as_bytes(),
                "time_zone = 'Europe/Berlin'\ncounter = false",
            );
            assert_eq!(without_format.values, found.values, "{file}");
            assert_eq!(
                between(&found, &months[..=count]),
                [31_000, 22_000, 27_000][..count],
                "{file}"
            );
        }
    }

    let quarters = b"From,To,Consumption (kWh)\n2025-01,2025-03,31\n2025-04,2025-06,9\n";
    let found = read("a.csv", quarters, &DATES.replace("-%d", ""));
    assert_eq!(
        between(&found, &[1, 4, 7].map(|month| date(2025, month, 1))),
        [31_000, 9_000]
    );
}

/// The watt-hours of each hour from 1 January 2025 on.
fn hours(found: &Read) -> Vec<i64> {
    let first = midnight(date(2025, 1, 1), "UTC");
    let mut sums = vec![0; (found.summary.covered.time().end - first).div_ceil(4) as usize];
    for value in &found.values {
        sums[(value.epoch - first) as usize / 4] += value.drawn;
    }
    sums
}

#[test]
fn numbers_without_times_follow_each_other_from_the_first_day() {
    type Form = (&'static str, &'static str, fn(usize) -> String);
    let forms: [Form; 10] = [
        ("Load [kW]\n", "", |row| format!("0.{}", load(row))),
        ("Load [kW]\n", "", |row| format!("0,{}", load(row))),
        ("A house\n\nLoad [Wh]\n", "", |row| load(row).to_string()),
        (",Load [Wh]\n", "", |row| format!("{row},{}", load(row))),
        ("Hour;Load [kW]\n", "", |row| {
            format!("{};0,{}", row + 1, load(row))
        }),
        ("Load [Wh]\n", "", |row| format!("{},{}", row + 1, load(row))),
        (",0\n", "unit = 'Wh'", |row| format!("{row},{}", load(row))),
        ("", "unit = 'W'", |row| load(row).to_string()),
        ("", "unit = 'W'", |row| format!("{row},{}", load(row))),
        ("", "unit = 'kW'\ndecimal = 'comma'", |row| {
            format!("0,{}", load(row))
        }),
    ];
    for (heading, more, cells) in forms {
        let file = heading.to_owned() + &String::from_iter((0..48).map(|row| cells(row) + "\n"));
        let found = read("a.csv", file.as_bytes(), &format!("{PROFILE}{more}"));
        assert_eq!(hours(&found), Vec::from_iter((0..48).map(load)), "{file}");

        let error = try_read("a.csv", file.as_bytes(), "")
            .err()
            .expect("it is refused");
        let message = error.to_string().replace('-', "_");
        assert!(
            message.contains("first_day") && message.contains("step_minutes"),
            "{message}"
        );
    }
}

#[test]
fn each_sheet_begins_on_the_first_day_and_times_take_precedence() {
    let sheets = [("a", "Import (Wh)\n4\n8\n4"), ("b", "Export (Wh)\n12\n4\n8")];
    let found = read(
        "a.xml",
        &workbook(&sheets),
        &PROFILE.replace("flow = 'drawn'", ""),
    );
    assert_eq!(hours(&found), [-8, 4, -4]);

    let file = b"start,Load [Wh]\n1735693200,4\n1735696800,8\n1735700400,4\n";
    assert_eq!(hours(&read("a.csv", file, PROFILE)), [0, 4, 8, 4]);
}

#[test]
fn a_missing_row_never_shifts_a_profile() {
    let found = read("a.csv", b"Load [Wh]\nNaN\n8\nNaN\n4\n", PROFILE);
    assert_eq!(hours(&found), [0, 8, 0, 4]);
    assert!(guesses(&found).says(phrase!("no whole days")));

    for (file, words) in [
        (
            "Load [Wh]\n4\n8\n4\n\n8\n",
            phrase!("line 5: the profile is interrupted"),
        ),
        (
            "Load [Wh]\r\n4\r\n\r\n8\r\n4\r\n",
            phrase!("line 3: the profile is interrupted"),
        ),
        (
            "Load [Wh]\n4\n\"\"\n8\n4\n",
            phrase!("line 3: the profile is interrupted"),
        ),
        (
            "Load [Wh]\n4\n8\n4\nerror\n8\n",
            phrase!("line 5: the profile is interrupted"),
        ),
        (
            "Load [Wh]\n4\nerror\n8\n4\n8\n",
            phrase!("line 3: the profile is interrupted"),
        ),
        (
            ",Load [Wh]\n0,4\n1,8\n2,4\n4,8\n",
            phrase!("line 5: the index is 4, but 3 comes next"),
        ),
    ] {
        let error = try_read("a.csv", file.as_bytes(), PROFILE).err().expect(file);
        assert!(error.to_string().says(words), "{file}: {error}");
    }
    assert!(
        question("a.csv", b"0,25\n0,5\n0,75\n", PROFILE)
            .1
            .contains("--decimal")
    );
}

#[test]
fn a_leap_day_or_a_clock_change_in_a_profile_is_pointed_out() {
    for (first_day, zone, rows, minutes, words) in [
        ("2025-01-01", "Europe/Berlin", 365, 1_440, None),
        ("2024-01-01", "UTC", 366, 1_440, None),
        ("2024-01-01", "UTC", 365, 1_440, Some(phrase!("has 29 February"))),
        (
            "2025-01-01",
            "UTC",
            366,
            1_440,
            Some(phrase!("has no 29 February")),
        ),
        ("2025-03-29", "UTC+1", 72, 60, None),
        (
            "2025-03-29",
            "Europe/Berlin",
            72,
            60,
            Some(phrase!("clocks change on 2025-03-30")),
        ),
    ] {
        let file = format!("Consumption (kWh)\n{}", "96\n".repeat(rows));
        let layout = format!(
            "time_zone = '{zone}'\nfirst_day = '{first_day}'\nstep_minutes = {minutes}\ncounter = false"
        );
        let found = try_read("a.csv", file.as_bytes(), &layout).expect("readable");

        assert_eq!(found.summary.values, (rows * minutes / 15) as u64, "{layout}");
        match words {
            Some(words) => assert!(guesses(&found).says(words), "{layout}"),
            None => assert_eq!(guesses(&found), "", "{layout}"),
        }
    }
}

#[test]
fn a_damaged_profile_is_refused_or_keeps_each_number_in_its_hour() {
    const DAMAGE: [&str; 7] = ["", "NaN", "x", "\"\"", "-", "4;4", "\u{20ac}"];
    let mut random = StdRng::seed_from_u64(1);
    let mut accepted = 0;
    for _ in 0..150 {
        let mut rows = Vec::from_iter((0..8).map(|row| load(row).to_string()));
        let mut expected = Vec::from_iter((0..8).map(load));
        for _ in 0..random.random_range(0..3) {
            let row = random.random_range(1..7);
            DAMAGE[random.random_range(0..DAMAGE.len())].clone_into(&mut rows[row]);
            expected[row] = 0;
        }

        let file = format!("Load [Wh]\n{}\n", rows.join("\n"));
        if let Ok(found) = try_read("a.csv", file.as_bytes(), PROFILE) {
            assert_eq!(hours(&found), expected, "{file}");
            accepted += 1;
        }
    }
    assert!(accepted > 50, "{accepted}");
}

fn refusal(file: &str, layout: &str) -> String {
    try_read("a.csv", file.as_bytes(), layout)
        .err()
        .expect(file)
        .to_string()
}

#[test]
fn a_profile_is_refused_if_a_column_names_several_meters() {
    for (heading, stated) in [
        ("house", "columns.house = 'meter'"),
        ("meter id", ""),
        ("NMI", ""),
    ] {
        let layout = format!("{PROFILE}{stated}");
        let file = |ids: &[u8]| {
            format!("{heading},Load [Wh]\n") + &String::from_iter(ids.iter().map(|id| format!("{id},4\n")))
        };
        for (ids, line) in [(&[7, 8, 7, 8][..], 3), (&[7, 7, 7, 7, 8, 8, 8, 8], 6)] {
            let error = refusal(&file(ids), &layout);
            let column = format!("{heading:?}");
            let expected = phrase!(
                "line {line}: the column {column} names several meters (7 and 8)",
                line,
                column
            );
            assert!(error.says_first(expected), "{error}");
        }
        assert_eq!(hours(&read("a.csv", file(&[7; 4]).as_bytes(), &layout)), [4; 4]);
    }
}

#[test]
fn numbered_months_get_the_format_that_reads_them() {
    for (file, format) in [
        (
            "Month,Year,Consumption (kWh)\n11,2025,31\n12,2025,32\n1,2026,30\n",
            "%m %Y",
        ),
        (
            "Jahr;Monat;Verbrauch (kWh)\n2025;12;31\n2026;01;32\n2026;02;30\n",
            "%Y %m",
        ),
    ] {
        let error = refusal(file, "time_zone = 'UTC'");
        assert!(
            error.ends_with(&format!("numbered months: use --time-format {format:?}")),
            "{error}"
        );

        let found = read(
            "a.csv",
            file.as_bytes(),
            &format!("time_zone = 'UTC'\ntime_format = '{format}'"),
        );
        assert_eq!(found.totals(), (93_000, 0));
    }

    let error = refusal("Month,Consumption (kWh)\n1,30\n2,31\n3,32\n", "");
    assert!(error.says(phrase!("write each with its year")), "{error}");
    // These rows are hours, although they have a month.
    let error = refusal("Month,Load (kWh)\n1,30\n1,31\n1,32\n2,30\n2,31\n", "");
    assert!(error.omits(phrase!("numbered months")), "{error}");
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_months_beside_a_year_are_recognised_under_any_heading() {
    let table = |heading: &str, per_year: u32, periods: &[u32]| {
        let row = |at: &u32| {
            format!(
                "{},{:02},{}\n",
                2024 + at / per_year,
                at % per_year + 1,
                900 + at * 37 % 11
            )
        };
        format!(
            "Jahr,{heading},Ertrag (kWh)\n{}",
            String::from_iter(periods.iter().map(row))
        )
    };
    let advice = |file: &str| refusal(file, "time_zone = 'UTC'");

    for heading in ["Monate", "Kuukausi", "MM", "Periode", "Nr.", ""] {
        for periods in [(6..20).collect(), (0..5).collect(), Vec::from_iter((6..20).rev())] {
            let file = table(heading, 12, &periods);
            assert!(
                advice(&file).says_last(phrase!("use --time-format \"%Y %m\"")),
                "{file}"
            );
            let found = read(
                "a.csv",
                file.as_bytes(),
                "time_zone = 'UTC'\ntime_format = '%Y %m'",
            );
            let kwh: u32 = periods.iter().map(|at| 900 + at * 37 % 11).sum();
            assert_eq!(found.totals(), (0, i64::from(kwh) * 1_000), "{file}");
        }
    }

    // Weeks go beyond 12, and quarters restart after 4.
    for (heading, per_year, periods) in [
        ("Viikko", 52, 0..20),
        ("Viikko", 52, 50..58),
        ("Q", 4, 0..8),
        ("Week", 52, 0..8),
    ] {
        let file = table(heading, per_year, &Vec::from_iter(periods));
        assert!(!advice(&file).contains("months"), "{file}");
    }
}

#[test]
fn times_across_the_heading_are_pointed_out() {
    let file = "entity_id,type,unit,2026-04-06T00:00:00.000Z,2026-04-06T01:00:00.000Z,2026-04-06T02:00:00.000Z\n\
                sensor.in,grid_consumption,kWh,0.2,,0.4\nsensor.out,grid_return,kWh,0,1.5,0\n";
    let error = refusal(file, "");
    assert!(
        error.says_first(phrase!("line 1: the times run across the heading")),
        "{error}"
    );
    assert!(error.says(phrase!("transpose")), "{error}");
}

//! Compares the fast paths with the general code, on seeded texts and tables.

use std::fmt::Write as _;

use jiff::Timestamp;
use jiff::tz::TimeZone;
use phrases::{Says as _, phrase};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use crate::base::error::Error;
use crate::base::fast_path;
use crate::base::number::{Decimal, DecimalMark};
use crate::base::timestamp::{DateOrder, ParsedTime};
use crate::base::unit::Unit;
use crate::options::Options;
use crate::output::report::Report;
use crate::saved::Layout;

const FORMATS: [&str; 9] = [
    "%s",
    "%Y-%m-%d %H:%M",
    "%Y-%m-%dT%H:%M:%S",
    "%Y-%m-%dT%H:%M:%S%:z",
    "%Y-%m-%d %H:%M%:z",
    "%d.%m.%Y %H:%M",
    "%d.%m.%Y %H:%M:%S.000",
    "%d/%m/%Y %H:%M",
    "%d.%m.%Y;%H:%M",
];
/// Zones, and one of their clock changes in Unix seconds.
const CHANGES: [(&str, i64); 6] = [
    ("Europe/Vienna", 1_774_746_000),
    ("Europe/Vienna", 1_792_890_000),
    ("America/New_York", 1_793_512_800),
    ("Australia/Lord_Howe", 1_775_314_800),
    ("Pacific/Apia", 1_325_239_200),
    ("UTC", 1_780_000_200),
];

fn pick<T: Copy>(random: &mut StdRng, choices: &[T]) -> T {
    choices[random.random_range(0..choices.len())]
}

/// Replaces, inserts or removes up to two characters.
fn damage(random: &mut StdRng, text: &str) -> String {
    let mut text: Vec<char> = text.chars().collect();
    for _ in 0..random.random_range(0..3) {
        let at = random.random_range(0..=text.len());
        let end = text.len().min(at + random.random_range(0..2));
        let new = pick(random, &"0012345699.,-+:/ TZeé".chars().collect::<Vec<_>>());
        text.splice(at..end, random.random_bool(0.8).then_some(new));
    }
    text.into_iter().collect()
}

fn stamp(seconds: i64, zone: &TimeZone, format: &str) -> String {
    let at = Timestamp::from_second(seconds).expect("in range");
    let minutes = zone.to_offset(at).seconds() / 60;
    let offset = format!("{:+03}:{:02}", minutes / 60, minutes.abs() % 60);
    let format = format.replace("%s", &seconds.to_string()).replace("%:z", &offset);
    zone.to_datetime(at).strftime(&format).to_string()
}

#[test]
fn numbers_are_the_same() {
    let mut random = StdRng::seed_from_u64(1);
    for _ in 0..test_size::quick_or_full(3_000, 30_000) {
        let number = random.random::<i64>() >> random.random_range(0..64);
        let mut text = number.to_string();
        if random.random_bool(0.6) {
            text.insert(
                random.random_range(0..=text.len()),
                pick(&mut random, &['.', ',']),
            );
        }
        let text = damage(&mut random, &text);
        let mark = pick(&mut random, &[DecimalMark::Point, DecimalMark::Comma]);
        let unit = pick(&mut random, &[Unit::Wh, Unit::KWh, Unit::MWh, Unit::W, Unit::KW]);
        let read = || {
            let number = Decimal::parse(&text, mark)?;
            let energy = unit.energy(number, 900);
            let rounded = energy.map(|energy| (energy.rounded(), energy.nearest(), energy.whole()));
            Some((number, number.lossy().to_bits(), energy, rounded))
        };
        assert_eq!(read(), fast_path::without(read), "{text} {unit}");
    }
}

#[test]
fn times_are_the_same() {
    let mut random = StdRng::seed_from_u64(2);
    let zones = CHANGES.map(|(zone, _)| TimeZone::get(zone).expect("a zone"));
    for _ in 0..test_size::quick_or_full(3_000, 30_000) {
        let format = match random.random_bool(0.7) {
            true => pick(&mut random, &FORMATS),
            false => pick(
                &mut random,
                &[
                    "%F", "%d.%m.%Y", "%m/%d/%Y", "%R", "%T", "%R%:z", "%T%:z", "%FT%TZ",
                ],
            ),
        };
        let text = stamp(
            random.random_range(0..1 << 32),
            &zones[random.random_range(0..zones.len())],
            format,
        );
        let text = damage(&mut random, &text);
        let order = pick(
            &mut random,
            &[None, Some(DateOrder::DayFirst), Some(DateOrder::MonthFirst)],
        );
        let read = || ParsedTime::parse(&text, order).map(|time| (time, time.moment(None)));
        assert_eq!(read(), fast_path::without(read), "{text} {order:?}");
    }
}

/// The starts of a table's rows, around a clock change: with gaps, repeats and jitter, and in either order.
fn starts(random: &mut StdRng, change: i64, step: i64) -> Vec<i64> {
    let first = change - pick(random, &[0, 1, 3, 25, 27, 40, -24]) * 3_600;
    let jitter = pick(random, &[0, 0, 0, 20]);
    let mut starts: Vec<i64> = (0..110)
        .map(|row| first + row * step + random.random_range(0..=jitter))
        .collect();
    for _ in 0..pick(random, &[0, 0, 1, 4]) {
        let (one, other) = (
            random.random_range(0..starts.len()),
            random.random_range(0..starts.len()),
        );
        match random.random_range(0..3) {
            0 => _ = starts.remove(one),
            1 => starts.insert(one, starts[other]),
            _ => starts.swap(one, other),
        }
    }
    if random.random_bool(0.2) {
        starts.reverse();
    }
    starts
}

/// A wide or long table with a few bad cells, and its options.
fn table(random: &mut StdRng) -> (String, Options) {
    let ((zone, change), format) = (pick(random, &CHANGES), pick(random, &FORMATS));
    let step = pick(random, &[900, 900, 900, 300, 1_800, 3_600]);
    let (unit, mark) = (pick(random, &["Wh", "kWh", "kW", "W"]), pick(random, &['.', ',']));
    let (decimals, damaged) = (pick(random, &[0, 1, 3, 5]), pick(random, &[0.0, 0.0, 0.02]));
    let (is_long, is_counter) = (random.random_bool(0.3), random.random_bool(0.15));
    let (mut text, ends): (String, &[i64]) = match (format.contains(';'), random.random_range(0..3)) {
        (true, _) => ("date;start".into(), &[0]),
        (false, 0) => ("start".into(), &[0]),
        (false, 1) => ("end".into(), &[1]),
        (false, _) => ("start;end".into(), &[0, 1]),
    };
    text += &match is_long {
        true => format!(";meter;import ({unit})\n"),
        false => format!(";House_01_load_{unit};House_01_pv_{unit};House_02_load_{unit}\n"),
    };
    let clock = TimeZone::get(zone).expect("a zone");
    for start in starts(random, change, step) {
        let time: Vec<String> = ends
            .iter()
            .map(|end| stamp(start + end * step, &clock, format))
            .collect();
        let (time, mut row) = (time.join(";"), String::new());
        for (meter, seed) in [("A", 7), ("B", 11), ("C", 13)] {
            // It depends on the time alone, so that a repeated row repeats its values.
            let digits = match is_counter {
                true => 1_000_000 + (start - change) / seed,
                false => (start / 60 * seed).pow(2) % 997 % 400,
            };
            let number = format!(
                "{:.decimals$}",
                digits as f64 / 10_u32.pow(decimals as u32) as f64
            );
            let mut cell = number.replace('.', &mark.to_string());
            if random.random_bool(damaged) {
                let wrong = damage(random, &cell);
                cell = pick(random, &[&*wrong, "", "-3", "n/a", "\u{feff}5", "\"7\"", "2 kWh"]).to_owned();
            }
            match is_long {
                true => _ = writeln!(text, "{time};{meter};{cell}"),
                false => _ = write!(row, ";{cell}"),
            }
        }
        if !is_long {
            _ = writeln!(text, "{time}{row}");
        }
    }
    let options = Options {
        time_zone: Some(zone.to_owned()),
        dates: Some(DateOrder::DayFirst),
        counter: is_counter.then_some(true),
        ..Options::default()
    };
    (text, options)
}

/// Reads a file with and without the fast paths, and returns the number of values and the report if both
/// agree.
fn compare(seed: u64, text: &str, options: &Options) -> (usize, Result<Report, Error>) {
    let mut layout = Layout::from(options.clone());
    layout.allow_guesses();
    let read = || {
        let mut values = Vec::new();
        let report = layout.read("a.csv", text.as_bytes(), &mut |value| values.push(value.clone()));
        (values, report)
    };
    let (fast, general) = (read(), fast_path::without(read));
    assert!(fast.0 == general.0, "seed {seed}:\n{text}");
    assert_eq!(
        format!("{:?}", fast.1),
        format!("{:?}", general.1),
        "seed {seed}:\n{text}"
    );
    (fast.0.len(), fast.1)
}

#[test]
fn tables_give_the_same_values_in_the_same_order_and_the_same_report() {
    let (mut readable, mut with_bad_rows) = (0, 0);
    let seeds = test_size::quick_or_full(15, 150);
    for seed in 0..seeds {
        let (text, options) = table(&mut StdRng::seed_from_u64(seed));
        let (values, report) = compare(seed, &text, &options);
        readable += u64::from(report.is_ok() && values > 0);
        with_bad_rows += u64::from(report.is_ok_and(|report| report.bad_rows > 0));
    }
    assert!(
        readable >= seeds * 2 / 3 && with_bad_rows >= seeds / 10,
        "{readable}, {with_bad_rows}"
    );
}

/// The starts of many quarter-hours, mostly in order: with gaps, single odd times, and downloads that
/// overlap.
fn long_starts(random: &mut StdRng, change: i64) -> Vec<i64> {
    let mut start = change + pick(random, &[-900, -900, -300, -150, 110]) * 900;
    let odd = pick(random, &[0.0, 0.01, 0.03]);
    let mut starts = Vec::new();
    for _ in 0..300 {
        match random.random_bool(odd).then(|| random.random_range(0..5)) {
            Some(0) => start += random.random_range(1..120) * 900,
            Some(1) => start -= random.random_range(1..120) * 900,
            Some(2) => start -= 900,
            // A bad row, which still shortens the next value.
            Some(3) => starts.push(start - 840),
            _ => {}
        }
        starts.push(
            start
                + if random.random_bool(odd / 2.0) {
                    pick(random, &[-60, 60])
                } else {
                    0
                },
        );
        start += 900;
    }
    starts
}

/// A table that is long and regular enough for blocks and longer than the lookahead, with everything that can
/// end a run.
fn wide_table(random: &mut StdRng) -> (String, Options) {
    const ODD_CELLS: [&str; 14] = [
        "",
        "-",
        "n/a",
        "k.A.",
        "x",
        "-3",
        " 4",
        "\"7\"",
        "\"1\n2\"",
        "2 kWh",
        "1e2",
        "é",
        "12345678",
        "99999999999999999",
    ];
    let ((zone, change), format) = (pick(random, &CHANGES), pick(random, &FORMATS));
    let (unit, mark) = (pick(random, &["Wh", "kWh"]), pick(random, &[".", ","]));
    let (decimals, odd) = (pick(random, &[0, 1, 3, 5]), pick(random, &[0.0, 0.002, 0.01]));
    let (is_counter, quote) = (random.random_bool(0.08), pick(random, &["", "", "\""]));
    let (time, ends): (&str, &[i64]) = match (format.contains(';'), random.random_range(0..3)) {
        (true, _) => ("date;start", &[0]),
        (false, 0) => ("start", &[0]),
        (false, 1) => ("end", &[1]),
        (false, _) => ("start;end", &[0, 1]),
    };
    let names: Vec<String> = match random.random_range(0..5) {
        // Tariffs share their meter's rounding.
        0 => ["Bezug HT", "Bezug NT", "Einspeisung"]
            .map(|name| format!("{name} ({unit})"))
            .into(),
        _ => (0..random.random_range(1..14))
            .map(|column| format!("House_{:02}_{}_{unit}", column / 2, ["load", "pv"][column % 2]))
            .collect(),
    };
    // Some meters begin late or end early. The last column has no name that tells, and is empty as far as it
    // is surveyed.
    let mut life = || {
        pick(
            random,
            &[(0, 300), (0, 300), (0, 300), (0, 170), (40, 300), (260, 300)],
        )
    };
    let lives: Vec<_> = names.iter().map(|_| life()).collect();
    let heading = format!("{time};{};Cleo\n", names.join(";"));
    let (clock, mut text) = (TimeZone::get(zone).expect("a zone"), heading.clone());
    let starts = long_starts(random, change);
    let time_of = |start: i64| {
        let times = ends.iter().map(|end| stamp(start + end * 900, &clock, format));
        times.collect::<Vec<_>>().join(";")
    };
    for (row, start) in starts.iter().enumerate() {
        let time = time_of(*start);
        text += match time.find(';') {
            Some(at) if format.contains(';') && row > 0 && random.random_bool(0.03) => &time[at..],
            _ => &time,
        };
        for (seed, (first, end)) in (7..).zip(&lives) {
            let digits = match is_counter {
                true => 1_000_000 + (start - change) / seed,
                false => (start / 60 % 9_973 * seed).pow(2) % 997 % 400,
            };
            let number = format!(
                "{:.decimals$}",
                digits as f64 / 10_u32.pow(decimals as u32) as f64
            );
            _ = match (*first..*end).contains(&row) {
                false => write!(text, ";"),
                true if random.random_bool(odd) => write!(text, ";{}", pick(random, &ODD_CELLS)),
                true => write!(text, ";{quote}{}{quote}", number.replace('.', mark)),
            };
        }
        text += if row > 280 && random.random_bool(0.005) {
            ";5\n"
        } else {
            ";\n"
        };
        if random.random_bool(odd) {
            text += pick(
                random,
                &["\n", ";;\n", "Summe;12\n", "31.02.2026 25:00;1\n", &heading],
            );
        }
    }
    match random.random_range(0..12) {
        0 => text += &";".repeat(20_000),
        // Power counts only where the first table has no energy.
        1..4 => {
            text += &heading.replace("Wh", "W").replace(";Cleo", "");
            for start in &starts[100..130] {
                _ = writeln!(text, "{}{}", time_of(*start), ";4".repeat(names.len()));
            }
        }
        _ => {}
    }
    let options = Options {
        time_zone: Some(zone.to_owned()),
        dates: Some(DateOrder::DayFirst),
        counter: is_counter.then_some(true),
        ..Options::default()
    };
    (text.replace('\n', pick(random, &["\n", "\r\n"])), options)
}

#[test]
fn runs_of_regular_rows_give_the_same_values_in_the_same_order_and_the_same_report() {
    let (mut in_blocks, mut readable, mut with_bad_rows, mut with_repeats, mut stopped) = (0, 0, 0, 0, 0);
    let seeds = test_size::quick_or_full(8, 120);
    for seed in 0..seeds {
        let (text, options) = wide_table(&mut StdRng::seed_from_u64(seed));
        let (_, report) = compare(seed, &text, &options);
        if fast_path::BLOCK_ROWS.take() < 100 {
            continue;
        }
        in_blocks += 1;
        let Ok(report) = report else {
            stopped += 1;
            continue;
        };
        readable += 1;
        with_bad_rows += u64::from(report.bad_rows > 0);
        with_repeats += u64::from(
            report
                .skipped_names()
                .iter()
                .any(|what| what.says(phrase!("repeated value"))),
        );
    }
    assert!(
        in_blocks >= seeds / 2
            && readable >= seeds * 5 / 12
            && with_bad_rows >= seeds / 8
            && with_repeats >= seeds / 8
            && stopped >= seeds / 40,
        "{in_blocks}, {readable}, {with_bad_rows}, {with_repeats}, {stopped}"
    );
}

#[test]
fn blocks_feed_the_checks_of_direction_and_counters() {
    let solar = |row: i64| (144 - (row % 96 - 48).pow(2) / 4).max(0);
    // It stands still for longer than the sample.
    let rising = |row: i64| 1 + (row - 1_100).max(0);
    for (number, question) in [
        (&solar as &dyn Fn(i64) -> i64, phrase!("solar roof")),
        (&rising, phrase!("only ever rises")),
    ] {
        let rows = (0..1_400).map(|row| format!("{};{}\n", 1_780_272_000 + row * 900, number(row)));
        let text = format!("start;Wh\n{}", rows.collect::<String>());
        let error = compare(0, &text, &Options::default()).1.expect_err("a question");
        assert!(error.to_string().says(question), "{error}");
        assert!(fast_path::BLOCK_ROWS.take() > 1_300);
    }
}

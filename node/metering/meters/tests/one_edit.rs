//! For generated files whose times are readable, true answers to the first draft suffice and give the true
//! energy.

use jiff::Timestamp;
use jiff::tz::TimeZone;
use phrases::{Says as _, phrase};
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};

use crate::support::{answer, read_or_draft};

fn pick<T: Copy>(random: &mut StdRng, all: &[T]) -> T {
    all[random.random_range(0..all.len())]
}

/// A file, the true answer to each point that a draft may have, and the watt-hours drawn and fed in.
struct Case {
    file: String,
    truth: Vec<(String, String)>,
    totals: [f64; 2],
}

/// The start of each row and the end of the last, in seconds from the first.
fn times(random: &mut StdRng, step: i64, holds: bool) -> Vec<i64> {
    let mut time = pick(random, &[0, 7 * 3_600]);
    let next = |_| {
        let start = time;
        time += if holds {
            random.random_range(7..2 * step)
        } else {
            step
        };
        start
    };
    (0..=100).map(next).collect()
}

fn case(random: &mut StdRng) -> Case {
    let (unit, watt_seconds) = pick(
        random,
        &[
            ("Wh", 3_600.0),
            ("kWh", 3.6e6),
            ("Ws", 1.0),
            ("W", 1.0),
            ("kW", 1e3),
        ],
    );
    let is_power = unit.ends_with('W');
    let (is_counter, holds) = (
        !is_power && random.random_bool(0.3),
        is_power && random.random_bool(0.25),
    );
    let step = pick(random, &[60, 300, 900, 3_600]);
    let names_ends = !holds && random.random_bool(0.3);
    let zone = pick(random, &["Europe/Lisbon", "America/Chicago"]);
    let format = pick(random, &["%F %T", "%FT%T@", "%d/%m/%Y %T", "%m/%d/%Y %T"]);
    let mark = pick(random, &[".", ","]);
    let sign = if !is_counter && random.random_bool(0.2) {
        -1.0
    } else {
        1.0
    };
    let mut truth = vec![
        ("unit", format!("'{unit}'")),
        ("counter", is_counter.to_string()),
        ("hold", holds.to_string()),
        ("count_at", "'row-time'".to_owned()),
        ("max_kw", "30".to_owned()),
        ("stamp", format!("'{}'", if names_ends { "end" } else { "start" })),
        ("time_zone", format!("'{zone}'")),
        (
            "dates",
            format!(
                "'{}-first'",
                if format.starts_with("%m") { "month" } else { "day" }
            ),
        ),
        (
            "decimal",
            format!("'{}'", if mark == "." { "point" } else { "comma" }),
        ),
    ];
    let sides = pick(random, &[&[0][..], &[1], &[0, 1]]);
    let flow = |side: usize| ["'drawn'", "'fed-in'"][side].to_owned();
    truth.extend([("flow", flow(sides[0])), ("negative", flow(sides[0]))]);
    let mut truth: Vec<_> = truth
        .into_iter()
        .map(|(key, answer)| (key.to_owned(), answer))
        .collect();
    let suffix = if random.random_bool(0.4) {
        format!(" ({unit})")
    } else {
        String::new()
    };
    let names = pick(
        random,
        &[
            ["Import", "Export"],
            ["Delivered", "Received"],
            ["ch_a", "ac_output"],
            ["Value", "PV"],
        ],
    );
    let mut file = "timestamp".to_owned();
    for side in sides {
        file += &format!(";{}{suffix}", names[*side]);
        truth.push((format!("{}{suffix}", names[*side]), flow(*side)));
    }
    let (extra, cell) = pick(
        random,
        &[
            ("", ""),
            ("", ""),
            (";Uac (V)", ";230"),
            (";Inverter No.", ";1"),
            (";Riso (xyz)", ";9"),
        ],
    );
    file += extra;
    let (zone, missing) = (
        TimeZone::get(zone).expect("a zone"),
        pick(random, &[0.0, 0.02, 0.15]),
    );
    let format = format.replace(
        '@',
        if zone.iana_name() == Some("Europe/Lisbon") {
            "+01:00"
        } else {
            "-05:00"
        },
    );
    let times = times(random, step, holds);
    let (mut totals, mut was_missing) = ([0.0; 2], false);
    for (at, span) in times.windows(2).enumerate() {
        // Rows that are missing at regular distances would be a change of step, and the last row of a log has
        // no duration.
        was_missing =
            !holds && !was_missing && (5..95).contains(&at) && at % 8 < 5 && random.random_bool(missing);
        if was_missing && !is_counter {
            continue;
        }
        let time = Timestamp::from_second(1_780_358_400 + span[usize::from(names_ends)]).expect("a time");
        let mut line = format!("\n{}", zone.to_datetime(time).strftime(&format));
        for side in sides {
            let (watts, seconds) = (
                f64::from(random.random_range(1..40) * 60),
                (span[1] - span[0]) as f64,
            );
            if !(is_counter && at == 0 || holds && at == 99) {
                totals[*side] += watts * seconds / 3_600.0;
            }
            let number = match (is_power, is_counter) {
                (true, _) => watts,
                (_, true) => (4_000_000.0 + totals[*side]) * 3_600.0,
                _ => watts * seconds,
            };
            let sign = if *side == sides[0] { sign } else { 1.0 };
            let digits = if unit.starts_with('k') { 3 } else { 0 };
            line += &format!(";{:.digits$}", sign * number / watt_seconds).replace('.', mark);
        }
        if !was_missing {
            file += &(line + cell);
        }
    }
    Case { file, truth, totals }
}

#[test]
fn true_answers_to_the_first_draft_suffice() {
    let mut drafts = 0;
    let seeds = test_size::quick_or_full(4, 40);
    for seed in 0..seeds {
        let Case { file, truth, totals } = case(&mut StdRng::seed_from_u64(seed));
        let truth: Vec<(&str, &str)> = truth.iter().map(|(key, answer)| (&**key, &**answer)).collect();
        let start = format!("seed {seed}\n{}", &file[..200]);
        let read = read_or_draft("a.csv", file.as_bytes(), "no_guess = true").unwrap_or_else(|draft| {
            drafts += 1;
            let layout = answer(&draft, &truth);
            read_or_draft("a.csv", file.as_bytes(), &layout)
                .unwrap_or_else(|second| panic!("{start}\n{layout}\nThe second draft:\n{second}"))
        });
        let (drawn, fed_in) = read.totals();
        let is_right = |found: i64, side: usize| (found as f64 - totals[side]).abs() <= 5.0;
        assert!(
            is_right(drawn, 0) && is_right(fed_in, 1) && read.summary.bad_rows == 0,
            "{start}\n{drawn} and {fed_in} for {totals:?}: {:?}",
            read.summary.notes()
        );
    }
    assert!(drafts > seeds * 3 / 4, "only {drafts} files had a draft");
}

#[test]
fn an_answer_that_the_file_contradicts_stops_the_reader() {
    let rows = (0..96).map(|at| format!("{};{}\n", crate::support::clock(at), crate::support::load(at)));
    let file = format!("Start (UTC+1);Import\n{}", rows.collect::<String>());
    let draft = read_or_draft("a.csv", file.as_bytes(), "no_guess = true").map(|read| read.totals());
    let layout = answer(&draft.expect_err("a question"), &[("time_zone", "'Asia/Tokyo'")]);
    let second = crate::support::question("a.csv", file.as_bytes(), &layout).0;
    assert!(
        second.says(phrase!("contradicts the time zone Asia/Tokyo")),
        "{second}"
    );
}

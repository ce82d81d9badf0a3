//! Enumerates histories with one glitch or one lasting fault, by kind, depth, length, level and load.

use super::devices::MAX_WATTS;
use super::*;
use crate::entry::{DAY_MS, HOUR_MS};

/// The position of the first faulty reading.
const START: usize = 10;
const LENGTHS: [usize; 10] = [1, 2, 3, 4, 6, 7, 8, 30, 100, 200];
/// The watt-hours of successive quarter hours: steady, uneven, switched and mostly idle.
const LOADS: [&[i128]; 4] = [
    &[100],
    &[107, 93, 60, 140, 85],
    &[20, 20, 20, 20, 150, 150, 150],
    &[0, 0, 90],
];

fn healthy(level: i128, load: &[i128], count: usize) -> Vec<Reading> {
    let readings = (0..)
        .zip(load.iter().cycle())
        .scan(level, |value, (epoch, rise)| {
            *value += rise;
            Some(Reading::new(epoch * EPOCH_MS, *value, ()))
        });
    readings.take(count).collect()
}

/// The energy without the step to the reading at a lasting `fault`.
fn advance(healthy: &[Reading], fault: Option<usize>) -> i128 {
    let lost = fault.map_or(0, |place| healthy[place].value - healthy[place - 1].value);
    healthy[healthy.len() - 1].value - healthy[0].value - lost
}

/// Checks each level, load and length with healthy readings that go on for a while after that length.
fn for_each_history(check: impl Fn(&[Reading], usize, &str)) {
    for level in [10_000, 100_000, 5_000_000] {
        for load in LOADS {
            for length in LENGTHS {
                let case = format!("level {level}, load {load:?}, length {length}");
                check(&healthy(level, load, START + length + 10), length, &case);
            }
        }
    }
}

#[test]
fn one_glitch_leaves_a_files_energy_unchanged_or_is_reported() {
    for_each_history(|healthy, length, case| {
        let level = healthy[START - 1].value;
        let check = |kind: &str, value: &dyn Fn(i128) -> i128| {
            let mut shown = healthy.to_vec();
            for reading in &mut shown[START..START + length] {
                reading.value = value(reading.value);
            }

            let truth = advance(healthy, None);
            let intervals = file_intervals(&shown);
            let excess = counted_energy(&shown, &intervals) - truth;
            if excess == 0 {
                assert_eq!(file::comebacks(&shown, &intervals), [], "{kind}, {case}");
                return;
            }

            // Only a 0 may pass for a restart. The user is then asked, and denying it gives the truth.
            assert_eq!(shown[START].value, 0, "{kind}, {case}");
            if excess > 0 {
                let reported = counted_energy(&shown, &file::comebacks(&shown, &intervals));
                assert!(excess <= reported, "{excess} Wh too much, {kind}, {case}");
            } else {
                let is_dropped_jump = |one: &file::Interval| !one.is_counted && one.rise(&shown) > 0;
                assert!(intervals.iter().any(is_dropped_jump), "{kind}, {case}");
            }
            let denied = stated_energy(&shown, file::derived_limit(&shown), &[]);
            assert_eq!(denied, truth, "{kind}, {case}");
        };
        for percent in [11, 20, 30, 50, 90, 100] {
            check(&format!("{percent} % behind"), &|value| {
                value - level * percent / 100
            });
            // A rise passes for energy once it has lasted for a day, or the true count has overtaken it.
            if length < 96 && healthy[START + length].value - level < level * percent / 100 {
                check(&format!("{percent} % ahead"), &|value| {
                    value + level * percent / 100
                });
            }
        }
        // A register that grows by much of its count in the meantime may as well have restarted.
        if advance(healthy, None) < level / 10 {
            check("5 % behind", &|value| value - level / 20);
            check("zero", &|_| 0);
            check("stuck", &|_| level / 2);
            check("a tenth", &|value| value / 10);
            check("tenfold", &|value| value * 10);
        }
    });
}

#[test]
fn one_lasting_fall_costs_a_file_its_step_and_adds_nothing() {
    for_each_history(|healthy, _, case| {
        for percent in [1, 5, 15, 30, 50, 90, 100] {
            let (mut shown, fall) = (healthy.to_vec(), healthy[START].value * percent / 100);
            shown[START..]
                .iter_mut()
                .for_each(|reading| reading.value -= fall);
            let (counted, known) = (file_energy(&shown), advance(healthy, Some(START)));
            // A slight fall that is caught up passes for a glitch.
            let allowed = match percent {
                ..10 => known - fall..=advance(healthy, None),
                _ => known..=known,
            };
            assert!(allowed.contains(&counted), "{counted} after {percent} %, {case}");
        }
    });
}

#[test]
fn an_outage_does_not_excuse_a_jump_after_its_end() {
    for_each_history(|healthy, length, case| {
        for jump in [3_500, 6_000, 12_000] {
            let mut shown = healthy.to_vec();
            shown[0].value = shown[1].value;
            shown.drain(START..START + length);
            let known = advance(&shown, Some(START + 1));
            shown[START + 1..]
                .iter_mut()
                .for_each(|reading| reading.value += jump);
            assert_eq!(Live::of(MAX_WATTS, &shown).energy(), known, "{jump} Wh, {case}");
        }
    });
}

#[test]
fn a_fall_and_a_rise_that_resembles_it_are_a_glitch_whatever_loads_follow() {
    let cases: [(i64, &[i128]); 4] = [
        (EPOCH_MS, &[10_000, 10_020, 8_020, 8_040, 8_060, 10_400, 10_420]),
        (DAY_MS, &[10_000, 10_000, 9_500, 9_500, 9_500, 9_500, 12_000]),
        (DAY_MS, &[10_000, 10_020, 8_020, 8_040, 8_060, 10_100, 10_120]),
        (DAY_MS, &[1_000, 1_020, 3_100, 3_120, 3_140, 1_140, 1_160]),
    ];
    for (interval_ms, values) in cases {
        let last = values[values.len() - 1];
        for load in [2_400, 20] {
            let more = [20, 20 + load, 20 + 2 * load].map(|rise| last + rise);
            let shown = series(interval_ms, values.iter().copied().chain(more));
            assert_eq!(file_energy(&shown), advance(&shown, None), "{values:?}, {load}");
        }
    }
}

#[test]
fn daily_readings_that_catch_up_just_late_add_no_energy() {
    for lag in [3_700, 4_050] {
        let value = |day: i128| 100_000 + 1_000 * day - lag * i128::from((5..30).contains(&day));
        assert_eq!(file_energy(&series(DAY_MS, (0..=40).map(value))), 40_000, "{lag}");
    }
}

#[test]
fn a_files_slight_dip_may_last_for_three_days() {
    let value = |hour: i128| 5_000_000 + 100 * hour - 50_000 * i128::from((5..75).contains(&hour));
    assert_eq!(file_energy(&series(HOUR_MS, (0..=90).map(value))), 9_000);
}

#[test]
fn a_register_that_moves_in_steps_may_miss_messages_before_its_first_large_step() {
    for (refresh, missed) in [(5, 1), (15, 1), (15, 10), (60, 1), (60, 40)] {
        let large = MAX_WATTS * refresh as i128 / 61;
        let values = [0, 7, 14, 21, 21 + large, 28 + large].into_iter();
        let mut shown = series(
            MINUTE_MS,
            values.flat_map(|value| vec![5_000_000 + value; refresh]),
        );
        shown.drain(4 * refresh - 1 - missed..4 * refresh - 1);
        assert_eq!(
            Live::of(MAX_WATTS, &shown).energy(),
            28 + large,
            "{refresh} {missed}"
        );
    }
}

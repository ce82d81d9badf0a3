//! Worked examples, through the interface that reports an event with each reading.

use super::*;
use crate::Event::{Jumped, RanAhead, Restarted, Returned, SteppedBack};
use crate::entry::HOUR_MS;
use crate::{Counter, Event};

/// The energy and the events of hourly readings.
fn count(max_per_hour: Option<i128>, values: &[i128]) -> (i128, Vec<Event>) {
    let mut counter = Counter::new(max_per_hour);
    let readings = (0..)
        .zip(values)
        .map(|(hour, value)| Reading::new(hour * HOUR_MS, *value, ()));
    let events = readings.filter_map(|reading| counter.push(reading)).collect();
    (energy(counter.accepted()), events)
}

#[test]
fn faults_add_no_energy_with_or_without_a_power_limit() {
    let cases: [(&[i128], i128, &[Event]); 7] = [
        (&[5_000, 5_010, 0, 0, 0, 5_050], 50, &[Restarted, Returned]),
        (&[5_000, 5_010, 3_020, 3_030, 5_040], 40, &[Restarted, Returned]),
        (&[5_000, 5_010, 7, 19, 64], 67, &[Restarted]),
        (&[5_000, 5_010, 0, 0, 30], 40, &[Restarted]),
        (&[5_000, 6_510, 6_520, 6_530, 5_040], 40, &[RanAhead]),
        (
            &[5_000, 5_010, 0, 4_900, 5_020],
            20,
            &[Restarted, Jumped, Returned],
        ),
        (&[0, 0, 10, 20], 20, &[]),
    ];
    for (values, energy, events) in cases {
        for limit in [None, Some(10_000)] {
            assert_eq!(
                count(limit, values),
                (energy, events.to_vec()),
                "{values:?} {limit:?}"
            );
        }
    }
}

#[test]
fn an_implausible_jump_is_not_counted_whether_or_not_it_lasts() {
    assert_eq!(count(Some(100), &[500, 510, 9_000, 9_010]), (20, vec![Jumped]));
    assert_eq!(
        count(Some(100), &[500, 510, 9_000, 9_010, 540]),
        (40, vec![Jumped, Returned])
    );
    assert_eq!(count(Some(100), &[50, 60, 9_000, 0, 90, 100]).0, 50);
    assert_eq!(count(Some(100), &[0, 9_000, 9_010, 0, 9_030]).0, 30);
}

#[test]
fn a_daily_register_may_pass_yesterdays_value_quickly() {
    assert_eq!(
        count(None, &[0, 400, 1_000, 0, 50, 300, 1_100, 4_000]),
        (5_000, vec![Restarted])
    );
}

#[test]
fn a_false_zero_may_last_for_weeks() {
    let values = [&[5_000][..], &[0; 500], &[5_400]].concat();
    assert_eq!(count(Some(10_000), &values), (400, vec![Restarted, Returned]));
}

#[test]
fn a_register_that_stays_behind_counts_from_its_new_value() {
    let values: Vec<i128> = [100_000].into_iter().chain(95_000..=95_058).collect();
    for limit in [None, Some(10_000)] {
        assert_eq!(count(limit, &values), (58, vec![SteppedBack]));
    }
}

#[test]
fn a_step_back_that_is_soon_caught_up_is_a_glitch() {
    for limit in [None, Some(10_000)] {
        let (energy, events) = count(limit, &[5_000, 5_010, 5_020, 5_030, 5_005, 5_025, 5_035]);
        assert_eq!((energy, events.last()), (35, Some(&Returned)));
    }
}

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

#[test]
fn tenfold_values_beside_a_lasting_fault_add_no_energy() {
    let cases: [(&[i128], i128); 4] = [
        // They end with a restart, or begin with another meter.
        (&[5_000, 5_010, 50_200, 50_300, 50_400, 50_500, 0, 10], 20),
        (
            &[5_000, 5_010, 900_000, 900_100, 900_200, 900_300, 90_040, 90_050],
            20,
        ),
        // After a restart, they are within the power limit.
        (&[5_000, 5_010, 0, 10, 200, 300, 400, 500, 60, 70, 80], 90),
        // A tenth, and then a spike that hides the return.
        (&[500, 600, 61, 62, 63, 64, 65, 900_000, 670], 170),
    ];
    for (values, energy) in cases {
        assert_eq!(count(Some(2_000), values).0, energy, "{values:?}");
    }
}

#[test]
fn a_files_glitches_may_overlap_or_resemble_its_restarts() {
    let cases: [(&[i128], i128); 7] = [
        // A spike that ends in two falls, and a dip that begins with two.
        (
            &[0, 75, 150, 9_225, 3_300, 3_375, 3_450, 3_525, 600, 0, 1_750],
            2_350,
        ),
        (&[72, 434, 3_484, 100_550, 100_619, 3_710, 800, 894], 822),
        (
            &[90_000, 90_075, 87_150, 87_225, 87_300, 87_375, 10_450, 90_525],
            525,
        ),
        // The true readings between two dips are no spike.
        (
            &[21_000, 21_300, 2_160, 2_190, 22_200, 2_250, 2_280, 2_310, 23_400],
            2_400,
        ),
        // A false value just before a session's restart.
        (&[0, 90, 151, 228, 32, 0, 54, 145], 373),
        // Sessions that begin with the same value, and one with a spike.
        (&[6_000, 6_400, 42, 661, 713, 713, 42, 100], 1_129),
        (&[7_000, 0, 300, 600, 9_900, 1_200, 0, 2_000, 9_000], 10_200),
    ];
    for (values, energy) in cases {
        assert_eq!(count(None, values).0, energy, "{values:?}");
    }
}

#[test]
fn a_monthly_rise_is_no_glitch_because_a_lasting_fault_resembles_it() {
    let cases: [(&[i128], i128); 2] = [
        (
            &[4_100, 4_300, 4_900, 5_300, 5_900, 6_200, 5_600, 6_100, 6_600],
            3_100,
        ),
        (&[0, 5_320, 5_709, 1, 324, 5_227, 10_411], 16_119),
    ];
    for (values, expected) in cases {
        let mut counter = Counter::new(None);
        for (month, value) in (0..).zip(values) {
            counter.push(Reading::new(month * 720 * HOUR_MS, *value, ()));
        }
        assert_eq!(energy(counter.accepted()), expected, "{values:?}");
    }
}

#[test]
fn a_files_restart_is_no_glitch_because_of_a_load_or_a_glitch_near_it() {
    let cases: [(&[i128], i128); 5] = [
        // A later rise exceeds its neighbours by as much as the register fell.
        (&[900, 1_000, 50, 600, 1_200, 1_800, 3_400, 4_000], 4_050),
        (&[1_600, 1_700, 0, 7_900, 14_300, 19_100], 19_200),
        // A false 0 or a tenth ends shortly before the restart, or a slight dip ends with it.
        (&[59_500, 59_600, 0, 59_800, 160, 400], 540),
        (&[59_500, 59_600, 5_970, 59_800, 59_900, 19_000, 19_100], 500),
        (&[58_600, 59_400, 57_100, 57_900, 0, 300, 900], 1_700),
    ];
    for (values, energy) in cases {
        assert_eq!(count(None, values).0, energy, "{values:?}");
    }
}

#[test]
fn a_false_zero_may_interrupt_or_end_a_files_spike() {
    let interrupted = [5_000, 5_100, 95_200, 95_300, 0, 95_500, 95_600, 5_700];
    let ended = [900_000, 900_100, 950_200, 950_300, 0, 0, 900_600, 900_700];
    for values in [interrupted, ended] {
        assert_eq!(count(None, &values).0, 700, "{values:?}");
    }
}

/// A new meter that is 6,154 Wh ahead gives the same readings as 9.7 kW and an early refresh.
#[test]
fn only_the_power_limit_tells_a_slightly_higher_meter_from_a_load() {
    let runs = [(70_370, 60), (73_437, 38), (79_591, 22), (80_358, 60)];
    let values = runs
        .into_iter()
        .flat_map(|(value, minutes)| std::iter::repeat_n(value, minutes));
    let readings: Vec<_> = (0..)
        .zip(values)
        .map(|(minute, value)| Reading::new(minute * MINUTE_MS, value, ()))
        .collect();
    assert_eq!(Live::of(15_000, &readings).energy(), 9_988);
    assert_eq!(Live::of(5_000, &readings).energy(), 9_988 - 6_154);
}

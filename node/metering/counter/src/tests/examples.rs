//! Worked examples.

use super::*;
use crate::Event::{self, Jumped, RanAhead, Restarted, Returned, SteppedBack};
use crate::entry::HOUR_MS;

/// The energy and the events of hourly readings.
fn count(max_per_hour: Option<i128>, values: &[i128]) -> (i128, Vec<Event>) {
    let readings = series(HOUR_MS, values.iter().copied());
    count_readings(max_per_hour, &readings)
}

/// The energy of readings that arrive one by one, and the event of each reading at its arrival.
fn count_readings(max_per_hour: Option<i128>, readings: &[Reading]) -> (i128, Vec<Event>) {
    let mut history = History::new(max_per_hour);
    let mut accepted = Vec::new();
    let mut events = Vec::new();
    for reading in readings {
        assert_eq!(history.push(*reading), Ok(true));
        let explanation = history.explain();
        history.settle();

        let own = explanation
            .events
            .iter()
            .find(|(of, _)| of.time_ms == reading.time_ms);
        events.extend(own.map(|(_, event)| *event));
        accepted = explanation.accepted;
    }
    (energy(&accepted), events)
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
    let values = [0, 400, 1_000, 0, 50, 300, 1_100, 4_000];
    assert_eq!(file_energy(&series(HOUR_MS, values)), 5_000);
}

#[test]
fn a_counter_without_a_limit_accepts_any_rise_after_any_gap() {
    let readings = [(0, 1), (1, 1 << 98), (20_000 * HOUR_MS, 1 << 99)]
        .map(|(time_ms, value)| Reading::new(time_ms, value, ()));
    assert_eq!(count_readings(None, &readings), ((1 << 99) - 1, Vec::new()));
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
fn a_files_glitches_may_overlap_or_lie_next_to_a_restart() {
    let cases: [(&[i128], i128); 4] = [
        // A spike that ends in two falls, and one that a false 0 interrupts.
        (&[72, 434, 3_484, 100_550, 100_619, 3_710, 800, 894], 822),
        (&[5_000, 5_100, 95_200, 95_300, 0, 95_500, 95_600, 5_700], 700),
        // The true readings between two dips are no spike.
        (
            &[21_000, 21_300, 2_160, 2_190, 22_200, 2_250, 2_280, 2_310, 23_400],
            2_400,
        ),
        // A tenth ends shortly before the restart.
        (&[59_500, 59_600, 5_970, 59_800, 59_900, 19_000, 19_100], 500),
    ];
    for (values, energy) in cases {
        assert_eq!(
            file_energy(&series(HOUR_MS, values.to_vec())),
            energy,
            "{values:?}"
        );
    }
}

#[test]
fn a_monthly_rise_is_no_glitch_because_a_lasting_fault_resembles_it() {
    let values = [4_100, 4_300, 4_900, 5_300, 5_900, 6_200, 5_600, 6_100, 6_600];
    assert_eq!(file_energy(&series(720 * HOUR_MS, values)), 3_100);
}

#[test]
fn stated_restarts_are_no_glitches_whatever_rises_resemble_them() {
    let cases: [(&[i128], i128); 4] = [
        (&[900, 1_000, 50, 600, 1_200, 1_800, 3_400, 4_000], 4_050),
        (&[1_600, 1_700, 0, 7_900, 14_300, 19_100], 19_200),
        (&[0, 90, 151, 228, 32, 0, 54, 145], 373),
        (&[6_000, 6_400, 42, 661, 713, 713, 42, 100], 1_129),
    ];
    for (values, energy) in cases {
        let readings = series(HOUR_MS, values.to_vec());
        let restarts = file::possible_restarts(&readings, 10_000);
        assert_eq!(stated_energy(&readings, 10_000, &restarts), energy, "{values:?}");
    }
}

#[test]
fn a_stated_limit_shows_that_a_spike_which_ends_in_zeros_is_a_glitch() {
    let values = [900_000, 900_100, 950_200, 950_300, 0, 0, 900_600, 900_700];
    assert_eq!(stated_energy(&series(HOUR_MS, values), 10_000, &[]), 700);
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

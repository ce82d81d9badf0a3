//! Two faults close to each other, where a wrong explanation would book much of the register's count as
//! energy.

use std::ops::Range;

use super::*;

/// The positions of faulty readings, and the divisor of their values.
type Fault = (Range<i64>, i128);
const TO_ZERO: i128 = i128::MAX;

/// The energy in a file of 40 steps of 300 Wh. Where faults overlap, the first one is shown.
fn energy_with(faults: &[Fault]) -> i128 {
    let value = |place: i64| {
        let fault = faults.iter().find(|fault| fault.0.contains(&place));
        (21_000_000 + 300 * i128::from(place)) / fault.map_or(1, |fault| fault.1)
    };
    file_energy(&series(EPOCH_MS, (0..=40).map(value)))
}

#[test]
fn a_dip_returns_although_another_glitch_interrupts_it() {
    assert_eq!(energy_with(&[(16..18, TO_ZERO), (10..24, 10)]), 40 * 300);
}

#[test]
fn a_lasting_fall_does_not_continue_an_earlier_dip() {
    let faults = [(10..16, 10), (18..41, 3), (4..5, TO_ZERO)];
    assert_eq!(energy_with(&faults[..2]), 17 * 300 + 22 * 100);
    assert_eq!(energy_with(&faults), 17 * 300 + 22 * 100);
}

#[test]
fn a_plausible_spike_that_ends_in_a_zero_is_no_energy() {
    let shown = |minute: i64| match minute {
        178 => 15_000,
        179..182 => 0,
        _ => 500 * i128::from(1 + minute / 60),
    };
    let readings: Vec<_> = (0..=300)
        .map(|minute| Reading::new(minute * MINUTE_MS, shown(minute), ()))
        .collect();
    assert_eq!(Live::of(15_000, &readings).energy(), 2_500);
}

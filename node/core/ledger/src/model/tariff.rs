//! The fixed tariff that splits readings into day (06:00 to 22:00 UTC) and night. EAF fetches a tariff signal
//! instead.
//!
//! Energy is spread evenly between two readings. Its CO2 is 380 g/kWh, about the average of the European
//! grid.

use crate::base::units::round_div;

/// An hour, in milliseconds.
const HOUR: u64 = 3_600_000;
const DAY: u64 = 24 * HOUR;
/// The start and end of the day tariff, in milliseconds since midnight.
const BEGINS: u64 = 6 * HOUR;
const ENDS: u64 = 22 * HOUR;
/// The grid's CO2 intensity, in grams per kWh.
const INTENSITY: i128 = 380;

/// The milliseconds of day tariff between 1970 and `time`.
fn day_before(time: u64) -> u64 {
    time / DAY * (ENDS - BEGINS) + (time % DAY).clamp(BEGINS, ENDS) - BEGINS
}

/// The milliseconds of day and night tariff in a time span.
pub(crate) fn lasts(from: u64, to: u64) -> [u64; 2] {
    let day = day_before(to) - day_before(from);
    [day, to.saturating_sub(from) - day]
}

/// Splits a time span's energy into day and night parts that add up exactly.
pub fn split(energy: i128, from: u64, to: u64) -> [i128; 2] {
    let [day, night] = lasts(from, to).map(i128::from);
    // The odd watt-hour goes to the tariff with the larger remainder, and to the day tariff in a tie.
    let by_day = match day + night {
        0 => energy,
        all => round_div(energy * day, all).unwrap_or(energy),
    };
    [by_day, energy - by_day]
}

/// The tariff at `time` (0 for day, 1 for night) and the time at which it ends.
pub(crate) fn at(time: u64) -> (usize, u64) {
    let midnight = time - time % DAY;
    match time % DAY {
        ..BEGINS => (1, midnight + BEGINS),
        BEGINS..ENDS => (0, midnight + ENDS),
        _ => (1, midnight + DAY + BEGINS),
    }
}

/// The CO2 of `energy` watt-hours drawn from the grid, in grams.
pub fn co2(energy: i128) -> i128 {
    round_div(energy * INTENSITY, 1000).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn day_and_night_add_up() {
        for (from, to, day) in [
            (0, 24, 16),
            (0, 6, 0),
            (6, 22, 16),
            (22, 30, 0),
            (5, 7, 1),
            (21, 23, 1),
            (12, 60, 32),
        ] {
            assert_eq!(
                lasts(from * HOUR, to * HOUR),
                [day * HOUR, (to - from - day) * HOUR]
            );
            let mut hours = [0, 0];
            (from..to).for_each(|hour| hours[at(hour * HOUR).0] += HOUR);
            assert_eq!(hours, lasts(from * HOUR, to * HOUR), "{from}–{to}");
        }
    }

    #[test]
    fn the_day_and_night_parts_sum_to_the_total() {
        for energy in [-7, 0, 1, 2, 1000] {
            let parts = split(energy, 5 * HOUR, 7 * HOUR);
            assert_eq!(parts.iter().sum::<i128>(), energy);
        }
        assert_eq!(split(3, 5 * HOUR, 7 * HOUR), [2, 1]);
        assert_eq!(split(100, 0, 6 * HOUR), [0, 100]);
        assert_eq!(split(5, 7, 7), [5, 0]);
    }
}

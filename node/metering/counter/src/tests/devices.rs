//! Draws the readings of devices whose true energy is known, and their faults.

use std::ops::Range;

use super::MINUTE_MS;
use crate::Reading;

pub(super) const MAX_WATTS: i128 = 12_000;

/// SplitMix64.
pub(super) struct Draw(pub(super) u64);

impl Draw {
    pub(super) fn within(&mut self, range: Range<i64>) -> i64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        range.start + ((mixed ^ (mixed >> 31)) % range.end.abs_diff(range.start)).cast_signed()
    }

    pub(super) fn place(&mut self, range: Range<usize>) -> usize {
        self.within(range.start.cast_signed() as i64..range.end.cast_signed() as i64)
            .unsigned_abs() as usize
    }

    pub(super) fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.place(0..choices.len())]
    }
}

#[derive(Clone, Copy, Debug)]
enum Load {
    Steady,
    /// Appliances switch now and then.
    House,
    /// It is idle, except for a few minutes at a high power.
    Kettle,
    /// It rises and falls, and is idle for half of the time.
    Roof,
}

#[derive(Clone, Copy, Debug)]
enum Reporting {
    Regular,
    Jittered,
    /// Only when the value has changed.
    OnChange,
    /// Regularly, with outages of up to two hours.
    Patchy,
}

/// A healthy device's readings: 400 of them, or fewer if it reports only changes, over one hour to four days.
pub(super) fn healthy(draw: &mut Draw) -> Vec<Reading> {
    let load = draw.pick(&[Load::Steady, Load::House, Load::House, Load::Kettle, Load::Roof]);
    let reporting = draw.pick(&[
        Reporting::Regular,
        Reporting::Jittered,
        Reporting::OnChange,
        Reporting::Patchy,
    ]);
    let interval_ms = draw.pick(&[10_000, 20_000, MINUTE_MS, 5 * MINUTE_MS, 15 * MINUTE_MS]);
    let (resolution, refresh_ms) = match draw.within(0..4) {
        0 => (draw.pick(&[10, 100, 1_000]), 1),
        1 => (draw.pick(&[1, 10]), draw.pick(&[4, 5, 15, 60]) * MINUTE_MS),
        _ => (1, 1),
    };
    let (first, base_watts) = (draw.within(3_000_000..30_000_000), draw.within(20..5_000));
    let (mut time_ms, mut watts, mut watt_ms, mut shown) =
        (0, base_watts, 0, first / resolution * resolution);
    let mut readings = vec![Reading::new(0, shown.into(), ())];
    for number in 1..400 {
        let length_ms = match reporting {
            Reporting::Jittered => interval_ms + draw.within(-interval_ms / 5..interval_ms / 5),
            Reporting::Patchy if draw.within(0..100) == 0 => draw.within(interval_ms..120 * MINUTE_MS),
            _ => interval_ms,
        };
        watts = match load {
            Load::House if draw.within(0..15) == 0 => draw.pick(&[0, 80, 300, 2_000, 5_500]),
            Load::Kettle => draw.pick(&[2_200, watts, 0, 0, 0, 0, 0, 0]),
            Load::Roof => (base_watts * (50 - (number % 200 - 100_i64).abs()) / 50).max(0),
            _ => watts,
        };
        let refreshed_ms = (time_ms + length_ms) / refresh_ms * refresh_ms;
        if refreshed_ms > time_ms {
            shown =
                (first + (watt_ms + watts * (refreshed_ms - time_ms)) / 3_600_000) / resolution * resolution;
        }
        (time_ms, watt_ms) = (time_ms + length_ms, watt_ms + watts * length_ms);
        let is_repeated = readings[readings.len() - 1].value == shown.into();
        if !(is_repeated && matches!(reporting, Reporting::OnChange)) {
            readings.push(Reading::new(time_ms, shown.into(), ()));
        }
    }
    readings
}

/// Replaces some readings by a glitch that no plausible power explains. It lasts for up to six hours, and
/// spares the first and the last.
pub(super) fn add_glitch(draw: &mut Draw, readings: &mut [Reading], healthy: &[Reading]) {
    if readings.len() < 3 {
        return;
    }
    let start = draw.place(1..readings.len() - 1);
    let end = (start + draw.pick(&[1, 1, 2, 3, 8, 40])).min(readings.len() - 1);
    let kind = draw.within(0..7);
    for place in
        (start..end).take_while(|place| healthy[*place].time_ms - healthy[start].time_ms < 360 * MINUTE_MS)
    {
        let (value, noise) = (
            healthy[place].value,
            draw.within(400_000_000..4_000_000_000).into(),
        );
        readings[place].value = match kind {
            0 => 0,
            1 => 0xffff_ffff,
            2 => noise,
            3 => value * 10,
            4 => value / 10,
            5 => value + (1 << 27),
            _ => draw.pick(&[0, noise, value]),
        };
    }
}

/// Lets the register restart, step back to a saved value or be exchanged at a reading.
pub(super) fn add_lasting_fault(draw: &mut Draw, readings: &mut [Reading], at: usize) {
    let (saved, exchanged) = (readings[draw.place(0..at)].value, draw.within(50..90) * 1_000_000);
    let change = draw.pick(&[0, saved, exchanged.into()]) - readings[at].value;
    readings[at..]
        .iter_mut()
        .for_each(|reading| reading.value += change);
}

//! Meter readings (docs/reference/rules.md, section 4): the difference between two readings is booked per epoch and tariff.

use super::allocation::round_div;
use super::model::{Oracle, ROOT, Reading, Refused};

const HOUR_MS: u64 = 3_600_000;
const DAY_MS: u64 = 24 * HOUR_MS;
const MAX_EPOCHS_BETWEEN: u64 = 10_000;
const MAX_DIFFERENCE: i128 = 1 << 40;
const GRAMS_PER_KWH: i128 = 380;
/// The labels of the day tariff and the night tariff.
const LABELS: [&str; 2] = ["virtual_1", "virtual_2"];

/// Milliseconds of day tariff and of night tariff in `from..to`.
fn durations(from: u64, to: u64) -> [i128; 2] {
    let daytime = |day: u64| {
        let (begins, ends) = (day * DAY_MS + 6 * HOUR_MS, day * DAY_MS + 22 * HOUR_MS);
        ends.min(to).saturating_sub(begins.max(from))
    };
    let by_day: u64 = (from / DAY_MS..=to / DAY_MS).map(daytime).sum();
    [by_day, to - from - by_day].map(i128::from)
}

impl Oracle {
    /// Records a reading. Returns the meter's last reading afterwards, and whether this one was processed.
    pub(super) fn update_reading(
        &mut self,
        meter: &str,
        time: Option<u64>,
        value: i128,
        stage: bool,
    ) -> Result<(Reading, bool), Refused> {
        let (now, epoch_ms) = self.clock;
        let time = time.unwrap_or(now);
        if meter == ROOT {
            return Err("root_is_no_meter".into());
        }
        if time > now + DAY_MS || value < 0 {
            return Err("out_of_range".into());
        }
        let mut next = Reading {
            time,
            value,
            stage,
            ..Reading::default()
        };
        if let Some(mut last) = self.readings.get(meter).copied() {
            let difference = value - last.value;
            if time <= last.time || difference < 0 {
                (last.energy, last.co2) = (0, 0);
                return Ok((last, false));
            }
            if time / epoch_ms - last.time / epoch_ms > MAX_EPOCHS_BETWEEN || difference > MAX_DIFFERENCE {
                return Err("out_of_range".into());
            }
            let ([by_day, by_night], co2) = self.book_difference(meter, last.time, time, difference);
            next.totals = [last.totals[0] + by_day, last.totals[1] + by_night];
            next.energy = difference + if last.stage { last.energy } else { 0 };
            next.co2 = co2 + if last.stage { last.co2 } else { 0 };
        }
        self.name(meter);
        self.direction(meter, time / epoch_ms);
        self.readings.insert(meter.to_owned(), next);
        Ok((next, true))
    }

    /// Handles a meter exchange: the new device's reading becomes the baseline.
    pub(super) fn exchange(
        &mut self,
        meter: &str,
        time: Option<u64>,
        value: i128,
    ) -> Result<Reading, Refused> {
        let (last, now) = (self.readings.get_mut(meter).ok_or("no_reading")?, self.clock.0);
        let time = time.unwrap_or(now);
        if time < last.time || time > now + DAY_MS || value < 0 {
            return Err("out_of_range".into());
        }
        *last = Reading {
            time,
            value,
            totals: last.totals,
            ..Reading::default()
        };
        Ok(*last)
    }

    /// Spreads `energy` over `from..to`. Returns the energy of each tariff, and the CO2 booked.
    fn book_difference(&mut self, meter: &str, from: u64, to: u64, energy: i128) -> ([i128; 2], i128) {
        let epoch_ms = self.clock.1;
        let total_ms = durations(from, to);
        let by_day = round_div(energy * total_ms[0], total_ms[0] + total_ms[1]);
        let by_tariff = [by_day, energy - by_day];
        let co2_of = |drawn: i128| round_div(drawn * GRAMS_PER_KWH, 1000);
        let mut drawn = 0;
        for epoch in from / epoch_ms..to.div_ceil(epoch_ms) {
            let before = durations(from, from.max(epoch * epoch_ms));
            let after = durations(from, to.min((epoch + 1) * epoch_ms));
            let rule = self.direction(meter, epoch);
            for tariff in (0..2).filter(|tariff| after[*tariff] > before[*tariff]) {
                let until = |elapsed: [i128; 2]| by_tariff[tariff] * elapsed[tariff] / total_ms[tariff];
                let part = until(after) - until(before);
                if rule.to.is_some() && rule.from.is_none() {
                    self.settle(meter, epoch, part, 0, LABELS[tariff]);
                    continue;
                }
                // Under a rule with a `to`, it is the negative settlement that is drawn.
                let consumption = if rule.to.is_some() { -part } else { part };
                let co2 = co2_of(drawn + part) - co2_of(drawn);
                self.settle(meter, epoch, consumption, co2, LABELS[tariff]);
                drawn += part;
            }
        }
        (by_tariff, co2_of(drawn))
    }
}

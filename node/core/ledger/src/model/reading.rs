//! Cumulative meter readings. A meter's first reading is only recorded. Each later one books the difference,
//! spread evenly over the epochs in between, and the amounts add up to that difference exactly.

use crate::base::canonical::canonical_struct;
use crate::base::units::{Epoch, GramsCo2, Timestamp, Wh};
use crate::model::asset::AssetId;
use crate::model::settlement::{Settlement, beyond};
use crate::model::statement::{LABELS_OF_READINGS, MARKS_OF_READINGS};
use crate::model::tariff;
use std::collections::BTreeMap;

/// The maximum number of epochs between two readings, as each gets a statement. Longer gaps need intermediate
/// readings.
pub const MOST_EPOCHS: u64 = 10_000;
/// How far a reading may be ahead of ledger time, in milliseconds. Allows for clock and time zone errors.
pub const AHEAD_MS: u64 = 24 * 60 * 60 * 1000;
/// Energy that is spread over more than the length of this many epochs is an estimate.
const LONG_GAP_EPOCHS: u64 = 4;

/// The setting that determines which of a meter's values count as fed in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MeterDirection {
    readings: bool,
    positive_settlements: bool,
}

canonical_struct!(MeterDirection {
    readings,
    positive_settlements
});

impl MeterDirection {
    /// Creates a direction that is the same for readings and positive settlements.
    pub fn uniform(fed_in: bool) -> MeterDirection {
        MeterDirection::of_rule([false, fed_in])
    }

    /// The direction implied by a rule, given whether it has a `from` and a `to`.
    pub fn of_rule([from, to]: [bool; 2]) -> MeterDirection {
        MeterDirection {
            readings: to && !from,
            positive_settlements: to,
        }
    }

    /// Whether a rule with this direction has a `from` and a `to`.
    pub fn as_rule(self) -> [bool; 2] {
        [!self.readings, self.positive_settlements]
    }

    /// Whether readings count energy that is fed in.
    pub(crate) fn reads_feed_in(self) -> bool {
        self.readings
    }

    /// Whether an added settlement is fed in.
    pub fn feeds_in(self, consumption: i64) -> bool {
        self.positive_settlements == (consumption >= 0)
    }
}

/// The last reading of a meter and the totals derived from all its readings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reading {
    /// The time of the reading.
    pub time: Timestamp,
    /// The meter reading, in watt-hours.
    pub reading: Wh,
    /// The day-tariff energy since the first reading, in watt-hours.
    pub by_day: Wh,
    /// The night-tariff energy since the first reading, in watt-hours.
    pub by_night: Wh,
    /// The energy since the previous reading, in watt-hours.
    pub consumption: Wh,
    /// The CO2 of `consumption`, in grams.
    pub co2eq: GramsCo2,
    /// Whether this is an interpolated step towards a later reading.
    pub stage: bool,
}

canonical_struct!(Reading {
    time,
    reading,
    by_day,
    by_night,
    consumption,
    co2eq,
    stage
});

impl Reading {
    /// Creates a meter's first reading.
    pub(crate) fn first(time: Timestamp, reading: Wh) -> Reading {
        Reading {
            time,
            reading,
            by_day: Wh::ZERO,
            by_night: Wh::ZERO,
            consumption: Wh::ZERO,
            co2eq: GramsCo2::ZERO,
            stage: false,
        }
    }

    /// Whether the given reading may follow this one: it must be newer and not lower.
    pub fn precedes(&self, time: Timestamp, reading: Wh) -> bool {
        self.time < time && self.reading <= reading
    }

    /// Whether the epochs of the energy between this reading and the next are only estimated.
    pub fn is_long_before(&self, next: &Reading, epoch_ms: u64) -> bool {
        let gap = next.time.get().saturating_sub(self.time.get());
        let is_long = gap > LONG_GAP_EPOCHS.saturating_mul(epoch_ms) || self.stage || next.stage;
        is_long && self.reading < next.reading
    }

    /// The day and night energy between this reading and the given one.
    pub(crate) fn flowed(&self, time: Timestamp, reading: Wh) -> [i128; 2] {
        let flowed = reading.wide() - self.reading.wide();
        tariff::split(flowed, self.time.get(), time.get())
    }

    /// Converts the energy up to a new reading into settlements, spread evenly over the epochs in between and
    /// split by tariff. `rule_in` returns whether the meter's rule has a `from` and a `to` in an epoch.
    pub fn settlements(
        &self,
        meter: &AssetId,
        (time, reading): (Timestamp, Wh),
        epoch_ms: u64,
        rule_in: impl Fn(Epoch) -> [bool; 2],
    ) -> Vec<Settlement> {
        let flowed = self.flowed(time, reading);
        let mut drawn = 0;
        let mut co2 = 0;
        let parts = spread(flowed, self.time.get(), time.get(), epoch_ms);
        let settled = parts.into_iter().map(|((epoch, tariff), energy)| {
            let rule = rule_in(epoch);
            let feeds = rule == [false, true];
            let before = co2;
            if !feeds {
                drawn += energy;
                co2 = tariff::co2(drawn);
            }
            // A register counts drawn energy unless the rule has only `to`. With both upstreams a positive
            // amount is feed-in, so negate it.
            let consumption = if rule == [true, true] { -energy } else { energy };
            Settlement {
                meter: meter.clone(),
                epoch,
                // Energy and CO2 are within a settlement's limits, so the conversions succeed.
                consumption: Wh::new(consumption).unwrap_or_default(),
                label: LABELS_OF_READINGS[tariff].clone(),
                co2eq: GramsCo2::new(co2 - before).unwrap_or_default(),
                autoseal: None,
            }
        });
        settled.collect()
    }
}

/// The settlement that marks a part of a reading as an estimate.
pub fn estimate_mark(part: &Settlement) -> Settlement {
    Settlement {
        consumption: Wh::ZERO,
        co2eq: GramsCo2::ZERO,
        label: MARKS_OF_READINGS[usize::from(part.label != LABELS_OF_READINGS[0])].clone(),
        ..part.clone()
    }
}

/// Interpolates a register between the `last` reading and the `next`. `None` unless `time` is between them,
/// and a ledger would accept their difference at the time `now`.
pub fn interpolate(
    last: (Timestamp, Wh),
    next: (Timestamp, Wh),
    time: Timestamp,
    now: Timestamp,
) -> Option<Wh> {
    let advance = next.1.get() - last.1.get();
    if time <= last.0 || next.0 <= time || next.0 > now.plus(AHEAD_MS) || advance < 0 || beyond(advance) {
        return None;
    }
    let [part, whole] = [time, next.0].map(|end| i128::from(end.get() - last.0.get()));
    Wh::new(last.1.wide() + i128::from(advance) * part / whole).ok()
}

/// Distributes the day and night energy of a time span over its epochs, by tariff.
fn spread(flowed: [i128; 2], from: u64, to: u64, epoch_ms: u64) -> BTreeMap<(Epoch, usize), i128> {
    let lasts = tariff::lasts(from, to).map(i128::from);
    let mut parts = BTreeMap::new();
    let mut passed = [0; 2];
    let mut given = [0; 2];
    let mut time = from;
    while time < to {
        let (tariff, ends) = tariff::at(time);
        let next = ((time / epoch_ms + 1) * epoch_ms).min(ends).min(to);
        passed[tariff] += i128::from(next - time);
        // Take the cumulative share of the elapsed time minus the earlier parts, so that the parts add up
        // exactly.
        let part = flowed[tariff] * passed[tariff] / lasts[tariff] - given[tariff];
        given[tariff] += part;
        let epoch = Epoch::new(time / epoch_ms).unwrap_or_default();
        *parts.entry((epoch, tariff)).or_default() += part;
        time = next;
    }
    parts
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn a_spread_reading_adds_up_in_total_and_for_each_tariff(
            flowed in 0i128..1 << 40,
            from in 0u64..1 << 40,
            lasts in 1u64..40 * 86_400_000,
            epoch_ms in prop::sample::select(vec![900_000, 3_600_000, 86_400_000, 1_234_567]),
        ) {
            let to = from + lasts;
            let flowed_by = tariff::split(flowed, from, to);
            let parts = spread(flowed_by, from, to, epoch_ms);
            for (tariff, flowed) in flowed_by.into_iter().enumerate() {
                let own = parts.iter().filter(|((_, own), _)| *own == tariff);
                prop_assert_eq!(own.map(|(_, part)| *part).sum::<i128>(), flowed);
            }
            prop_assert!(parts.values().all(|part| *part >= 0));
            let epochs = parts.keys().map(|(epoch, _)| epoch.get());
            prop_assert_eq!(epochs.clone().min(), Some(from / epoch_ms));
            prop_assert_eq!(epochs.max(), Some((to - 1) / epoch_ms));
        }
    }
}

//! The course of one meter's energy: when it feeds in, in which directions it flows, and where it was spread
//! evenly over a day or into a night.

use std::ops::Range;

use ledger::model::estimate::Estimates;

use super::meter_history::{Booking, Days, net_energy};
use crate::base::epoch_set::EpochSet;

/// Rounding makes the parts of a total differ by a watt-hour for each label.
const MAX_ROUNDING_WH: i128 = 4;

/// What a meter fed in during one epoch. A year of a plant has many, so it is kept small.
#[derive(Clone, Copy, Debug)]
struct FeedIn {
    /// Epochs since the first feed-in.
    offset: u32,
    energy_wh: u32,
}

/// Consecutive epochs with the same estimated energy.
#[derive(Clone, Debug, Default)]
struct Plateau {
    epochs: Range<u64>,
    lowest_wh: i128,
    highest_wh: i128,
}

/// The energy that has flowed in one direction.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Flow {
    pub(crate) total_wh: i128,
    /// The most in one epoch.
    pub(crate) peak_wh: i128,
    /// Whether it exceeded the other direction in any epoch.
    pub(crate) has_prevailed: bool,
}

impl Flow {
    fn of_epoch(energy_wh: i128, opposite_wh: i128) -> Flow {
        Flow {
            total_wh: energy_wh,
            peak_wh: energy_wh,
            has_prevailed: energy_wh > opposite_wh,
        }
    }

    /// Adds the flow of other epochs, or of another meter.
    pub(crate) fn include(&mut self, other: Flow) {
        self.total_wh += other.total_wh;
        self.peak_wh = self.peak_wh.max(other.peak_wh);
        self.has_prevailed |= other.has_prevailed;
    }
}

#[derive(Debug)]
pub(crate) struct MeterShape {
    pub(crate) drawn: Flow,
    pub(crate) fed_in: Flow,
    first_feed_in: u64,
    feed_ins: Vec<FeedIn>,
    /// The runs of epochs whose feed-in is estimated.
    estimated_feed_ins: Vec<Range<u64>>,
    /// From its first value to its last.
    recorded: Range<u64>,
    day_epochs: u64,
    /// The length of the shortest day, on which the clocks go forward.
    min_day_epochs: u64,
    plateau: Plateau,
    /// The plateaus of a day or more, before the present one.
    spread: EpochSet,
}

impl nights::Plant for MeterShape {
    fn feed_ins(&self, epochs: Range<u64>) -> impl Iterator<Item = (u64, u64)> {
        MeterShape::feed_ins(self, epochs)
    }

    fn feed_in_span(&self) -> u64 {
        MeterShape::feed_in_span(self)
    }
}

impl MeterShape {
    pub(crate) fn new(days: Days) -> MeterShape {
        MeterShape {
            drawn: Flow::default(),
            fed_in: Flow::default(),
            first_feed_in: 0,
            feed_ins: Vec::new(),
            estimated_feed_ins: Vec::new(),
            recorded: 0..0,
            day_epochs: days.length(),
            min_day_epochs: (days.length() * 23).div_ceil(24),
            plateau: Plateau::default(),
            spread: EpochSet::default(),
        }
    }

    /// Adds the meter's statements of the next epoch, which are given in booking order.
    pub(crate) fn add(&mut self, epoch: u64, bookings: &[Booking]) {
        let mut estimates = Estimates::default();
        for booking in bookings {
            estimates.add(booking.label.as_str(), booking.drawn);
        }

        // A correction is booked as a difference, so only a label's total tells the direction.
        let mut by_label = bookings.to_vec();
        by_label.sort_by(|one, other| one.label.cmp(&other.label));
        let mut drawn_wh = 0;
        let mut fed_in_wh = 0;
        let mut estimated_wh = 0;
        let mut is_feed_in_estimated = false;
        for parts in by_label.chunk_by(|one, other| one.label == other.label) {
            let total_wh = net_energy(parts);
            drawn_wh += total_wh.max(0);
            fed_in_wh += (-total_wh).max(0);
            if estimates.has(parts[0].label.as_str()) {
                estimated_wh += total_wh.abs();
                is_feed_in_estimated |= total_wh < 0;
            }
        }

        self.drawn.include(Flow::of_epoch(drawn_wh, fed_in_wh));
        self.fed_in.include(Flow::of_epoch(fed_in_wh, drawn_wh));
        if fed_in_wh > 0 {
            self.add_feed_in(epoch, fed_in_wh);
        }
        if is_feed_in_estimated {
            let run = self.estimated_feed_ins.pop_if(|run| run.end == epoch);
            self.estimated_feed_ins
                .push(run.map_or(epoch, |run| run.start)..epoch + 1);
        }
        if self.recorded.is_empty() {
            self.recorded.start = epoch;
        }
        self.recorded.end = epoch + 1;
        if estimates.any() {
            self.add_estimate(epoch, estimated_wh);
        }
    }

    /// The number of epochs from its first feed-in to its last.
    pub(crate) fn feed_in_span(&self) -> u64 {
        self.feed_ins.last().map_or(0, |last| last.offset.into())
    }

    /// Those of these epochs in which it fed in, each with its watt-hours.
    pub(crate) fn feed_ins(&self, epochs: Range<u64>) -> impl Iterator<Item = (u64, u64)> {
        let epoch_of = |feed_in: &FeedIn| self.first_feed_in + u64::from(feed_in.offset);
        let first = self
            .feed_ins
            .partition_point(|feed_in| epoch_of(feed_in) < epochs.start);
        let end = self
            .feed_ins
            .partition_point(|feed_in| epoch_of(feed_in) < epochs.end);

        let found = self.feed_ins[first..end.max(first)].iter();
        found.map(move |feed_in| (epoch_of(feed_in), u64::from(feed_in.energy_wh)))
    }

    /// The epochs whose energy is an even part of the total of a day or more, or of a gap that reaches into
    /// a plant's night.
    pub(crate) fn spread(&self) -> EpochSet {
        let gaps =
            nights::spread_into_nights(self, &self.estimated_feed_ins, &self.recorded, self.day_epochs);
        let mut spread = EpochSet::union([&self.spread, &self.long_plateau()]);
        for gap in gaps {
            spread.include(&EpochSet::from(gap));
        }
        spread
    }

    fn add_feed_in(&mut self, epoch: u64, energy_wh: i128) {
        if self.feed_ins.is_empty() {
            self.first_feed_in = epoch;
        }
        self.feed_ins.push(FeedIn {
            offset: u32::try_from(epoch - self.first_feed_in).unwrap_or(u32::MAX),
            energy_wh: u32::try_from(energy_wh).unwrap_or(u32::MAX),
        });
    }

    fn add_estimate(&mut self, epoch: u64, energy_wh: i128) {
        let longer = Plateau {
            epochs: self.plateau.epochs.start..epoch + 1,
            lowest_wh: self.plateau.lowest_wh.min(energy_wh),
            highest_wh: self.plateau.highest_wh.max(energy_wh),
        };
        if self.plateau.epochs.end == epoch && longer.highest_wh - longer.lowest_wh <= MAX_ROUNDING_WH {
            self.plateau = longer;
            return;
        }

        let ended = self.long_plateau();
        if !ended.is_empty() {
            self.spread.include(&ended);
        }
        self.plateau = Plateau {
            epochs: epoch..epoch + 1,
            lowest_wh: energy_wh,
            highest_wh: energy_wh,
        };
    }

    /// The present plateau, if it lasts a day. A total of 0 is right in every epoch.
    fn long_plateau(&self) -> EpochSet {
        let Plateau {
            epochs, highest_wh, ..
        } = &self.plateau;
        if epochs.end - epochs.start < self.min_day_epochs || *highest_wh == 0 {
            return EpochSet::default();
        }
        EpochSet::from(epochs.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn booking(label: &str, drawn: i64) -> Booking {
        Booking {
            meter: 0,
            order: 0,
            label: label.parse().expect("a label"),
            drawn,
        }
    }

    /// The spread epochs of a meter with these hourly estimates.
    fn spread(estimates: impl IntoIterator<Item = i64>) -> EpochSet {
        let mut shape = MeterShape::new(Days::new(0, 24));
        for (epoch, drawn) in (0..).zip(estimates) {
            shape.add(epoch, &[booking("E1", drawn), booking("estimated#1 E1", 0)]);
        }
        shape.spread()
    }

    #[test]
    fn only_an_even_estimate_of_a_day_or_more_is_spread() {
        let rounded = (0..24).map(|hour| -583 - hour % 2);
        assert_eq!(
            spread([900; 3].into_iter().chain(rounded).chain([7])),
            EpochSet::from(3..27)
        );
        assert_eq!(
            spread([500; 23]),
            EpochSet::from(0..23),
            "the day on which the clocks go forward"
        );

        assert!(spread([500; 22]).is_empty());
        assert!(spread([0; 48]).is_empty());
        assert!(
            spread((0..48).map(|hour| 100 * (hour / 2 % 12))).is_empty(),
            "rows of two hours"
        );
    }

    #[test]
    fn a_shorter_gap_is_spread_if_it_reaches_into_a_plants_night() {
        let spread = |gap: Range<u64>| {
            let mut shape = MeterShape::new(Days::new(0, 24));
            for hour in 0..72 {
                if gap.contains(&hour) {
                    shape.add(hour, &[booking("B1", -400), booking("estimated#1 B1", 0)]);
                } else {
                    let is_sunny = (7..17).contains(&(hour % 24));
                    shape.add(hour, &[booking("B1", if is_sunny { -900 } else { 0 })]);
                }
            }
            shape.spread()
        };

        assert_eq!(spread(14..22), EpochSet::from(14..22));
        assert!(spread(8..16).is_empty());
    }
}

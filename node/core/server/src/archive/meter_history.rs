//! In which epochs one meter has values, by label, and which of them are estimated or cleared.

use std::collections::BTreeMap;
use std::ops::Range;

use ledger::Label;
use ledger::model::estimate::{Estimates, is_mark};

use crate::base::epoch_set::EpochSet;

/// How the label of the mark of `gridseal import --clear` ends.
const CLEAR_MARK: &str = " import --clear";
/// The estimated memory for a label, in bytes.
const LABEL_BYTES: usize = 256;

/// A metered statement.
#[derive(Clone)]
pub(crate) struct Booking {
    pub(crate) meter: u32,
    /// Its place in the epoch's booking order.
    pub(crate) order: usize,
    pub(crate) label: Label,
    pub(crate) drawn: i64,
}

/// Numbers the days so that one begins with a billing period, which usually is at a local midnight.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Days {
    length: u64,
    shift: u64,
}

impl Days {
    /// `length` is the number of epochs in a day, at least 1.
    pub(crate) fn new(start: u64, length: u64) -> Days {
        Days {
            length,
            shift: length - start % length,
        }
    }

    /// The number of epochs in a day.
    pub(crate) fn length(self) -> u64 {
        self.length
    }

    pub(crate) fn of(self, epoch: u64) -> u64 {
        (epoch + self.shift) / self.length
    }

    pub(crate) fn epochs(self, day: u64) -> Range<u64> {
        (day * self.length).saturating_sub(self.shift)..(day + 1) * self.length - self.shift
    }
}

/// The values under one label.
#[derive(Debug, Default)]
pub(crate) struct Series {
    pub(crate) epochs: EpochSet,
    pub(crate) draws: bool,
    pub(crate) feeds_in: bool,
    /// The numbers of the days on which it has energy. Single epochs would take too much memory for a load
    /// that is often off.
    pub(crate) days_with_energy: EpochSet,
    /// The epochs in which its energy adds to another label's of the same direction.
    pub(crate) adding: EpochSet,
    /// Whether another label has a value in any of its epochs.
    pub(crate) shares_epochs: bool,
    /// These epochs are also among the meter's estimated ones.
    pub(crate) cleared: EpochSet,
}

impl Series {
    fn ranges(&self) -> usize {
        self.epochs.ranges().len()
            + self.days_with_energy.ranges().len()
            + self.adding.ranges().len()
            + self.cleared.ranges().len()
    }
}

/// One label's value in an epoch.
struct Value<'a> {
    newest: &'a Booking,
    total: i128,
}

#[derive(Debug, Default)]
pub(crate) struct MeterHistory {
    pub(crate) labels: BTreeMap<Label, Series>,
    pub(crate) estimated: EpochSet,
    label_ranges: usize,
}

impl MeterHistory {
    /// Adds the meter's statements of the next epoch, which are given in booking order.
    pub(crate) fn add(&mut self, epoch: u64, days: Days, bookings: &mut [Booking]) {
        let is_value = |booking: &Booking| !is_mark(booking.label.as_str(), booking.drawn);
        let mut estimates = Estimates::default();
        let mut last_clearing = 0;
        for booking in &*bookings {
            estimates.add(booking.label.as_str(), booking.drawn);
            if !is_value(booking) && booking.label.as_str().ends_with(CLEAR_MARK) {
                last_clearing = booking.order;
            }
        }
        if estimates.any() {
            self.estimated.push(epoch);
        }

        // A correction is booked as a difference, so only the total tells the direction.
        bookings.sort_by(|one, other| one.label.cmp(&other.label));
        let mut values = Vec::new();
        let mut drawing = 0;
        let mut feeding_in = 0;
        for parts in bookings.chunk_by(|one, other| one.label == other.label) {
            if let Some(newest) = parts.iter().rfind(|part| is_value(part)) {
                let total = net_energy(parts);
                drawing += usize::from(total > 0);
                feeding_in += usize::from(total < 0);
                values.push(Value { newest, total });
            }
        }

        let is_shared = values.len() > 1;
        for Value { newest, total } in values {
            let series = self.labels.entry(newest.label.clone()).or_default();
            self.label_ranges -= series.ranges();

            series.epochs.push(epoch);
            series.shares_epochs |= is_shared;
            if total != 0 {
                series.draws |= total > 0;
                series.feeds_in |= total < 0;
                series.days_with_energy.push(days.of(epoch));

                let in_its_direction = if total > 0 { drawing } else { feeding_in };
                if in_its_direction > 1 {
                    series.adding.push(epoch);
                }
            } else if newest.order < last_clearing && estimates.has(newest.label.as_str()) {
                series.cleared.push(epoch);
            }

            self.label_ranges += series.ranges();
        }
    }

    /// Its estimated memory.
    pub(super) fn bytes(&self) -> usize {
        let ranges = self.label_ranges + self.estimated.ranges().len();
        self.labels.len() * LABEL_BYTES + ranges * size_of::<Range<u64>>()
    }
}

pub(super) fn net_energy(bookings: &[Booking]) -> i128 {
    bookings.iter().map(|booking| i128::from(booking.drawn)).sum()
}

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
pub(crate) struct Booking {
    pub(crate) meter: u32,
    /// Its place in the epoch's booking order.
    pub(crate) order: usize,
    pub(crate) label: Label,
    pub(crate) drawn: i64,
}

/// The values under one label.
#[derive(Debug, Default)]
pub(crate) struct Series {
    pub(crate) epochs: EpochSet,
    pub(crate) draws: bool,
    pub(crate) feeds_in: bool,
}

#[derive(Debug, Default)]
pub(crate) struct MeterHistory {
    pub(crate) labels: BTreeMap<Label, Series>,
    pub(crate) estimated: EpochSet,
    /// These epochs are also among the estimated ones.
    pub(crate) cleared: EpochSet,
    label_ranges: usize,
}

impl MeterHistory {
    /// Adds the meter's statements of the next epoch, which are given in booking order.
    pub(crate) fn add(&mut self, epoch: u64, bookings: &mut [Booking]) {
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

        bookings.sort_by(|one, other| one.label.cmp(&other.label));
        for parts in bookings.chunk_by(|one, other| one.label == other.label) {
            let Some(newest) = parts.iter().rfind(|part| is_value(part)) else {
                continue;
            };

            // A correction is booked as a difference, so only the total tells the direction.
            let total = net_energy(parts);
            let series = self.labels.entry(newest.label.clone()).or_default();
            series.draws |= total > 0;
            series.feeds_in |= total < 0;
            self.label_ranges -= series.epochs.ranges().len();
            series.epochs.push(epoch);
            self.label_ranges += series.epochs.ranges().len();

            if newest.order < last_clearing && total == 0 && estimates.has(newest.label.as_str()) {
                self.cleared.push(epoch);
            }
        }
    }

    /// Its estimated memory.
    pub(super) fn bytes(&self) -> usize {
        let ranges = self.label_ranges + self.estimated.ranges().len() + self.cleared.ranges().len();
        self.labels.len() * LABEL_BYTES + ranges * size_of::<Range<u64>>()
    }
}

pub(super) fn net_energy(bookings: &[Booking]) -> i128 {
    bookings.iter().map(|booking| i128::from(booking.drawn)).sum()
}

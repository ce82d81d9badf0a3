//! Sets a meter's totals to 0, to undo a wrong import.
//!
//! Each 0 is marked as an estimate, because a plain one would pass as measured and block later estimates.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::change::Change;
use crate::conflicts::Conflicts;
use crate::registers;
use crate::stored::{Stored, Total};
use crate::window::Entry;

/// Whether a total is cleared, or why it is kept.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Disposition {
    /// It is set to 0.
    Cleared,
    /// The user keeps its label.
    KeptByOption,
    /// Register readings book under its label.
    Reading,
    /// A forwarder has marked it.
    Forwarded,
    /// It has a forwarder's default label.
    PerhapsForwarded,
}

impl Disposition {
    fn of(total: &Total, conflicts: &Conflicts) -> Self {
        if conflicts.keep_label.contains(&total.label) {
            Self::KeptByOption
        } else if registers::is_their_label(&total.label) {
            Self::Reading
        } else if total.is_forwarded {
            Self::Forwarded
        } else if registers::is_forwarded(total) && !conflicts.replace_label.contains(&total.label) {
            Self::PerhapsForwarded
        } else {
            Self::Cleared
        }
    }
}

/// The totals of one label and disposition.
#[derive(Default)]
pub struct Sum {
    /// Their number.
    pub count: u64,
    /// Watt-hours in either direction.
    pub energy: i128,
}

/// What clearing a period does.
#[derive(Default)]
pub struct Plan<'w> {
    /// The totals and marks to send.
    pub changes: Vec<Change<'w>>,
    /// The epochs with cleared totals, including those that an interrupted run has cleared but not sealed.
    pub epochs: Vec<u64>,
    /// By label and disposition, without the totals that were cleared before.
    pub sums: BTreeMap<(String, Disposition), Sum>,
}

impl<'w> Plan<'w> {
    /// Adds the changes for one epoch. Epochs must come in order.
    pub fn add(&mut self, entry: &'w Entry, stored: &Stored, conflicts: &Conflicts) {
        let zero = |label: &str, old| Change {
            entry,
            clear: Some(Arc::from(label)),
            old,
            flow: None,
        };
        let start = self.changes.len();
        let mut estimates = stored.estimates.clone();
        for total in stored.totals.iter().filter(|total| !stored.is_cleared(total)) {
            let disposition = Disposition::of(total, conflicts);
            let sum = self.sums.entry((total.label.clone(), disposition)).or_default();
            sum.count += 1;
            sum.energy += i128::from(total.drawn).abs();

            if disposition == Disposition::Cleared {
                self.changes.push(zero(&total.label, total.drawn));
                estimates.add(&total.label, -total.drawn);
                self.changes
                    .extend(estimates.mark(&total.label, true).map(|mark| zero(&mark, 0)));
            }
        }

        let is_changed = self.changes.len() > start;
        if is_changed {
            self.changes.push(zero(&stored.next_clear_mark(), 0));
        }
        if is_changed || stored.has_cleared() {
            self.epochs.push(entry.epoch);
        }
    }

    /// The number of totals with a wanted disposition.
    pub fn count(&self, is_wanted: impl Fn(Disposition) -> bool) -> u64 {
        let sums = self
            .sums
            .iter()
            .filter(|((_, disposition), _)| is_wanted(*disposition));
        sums.map(|(_, sum)| sum.count).sum()
    }
}

/// Whether clearing would change any of these totals.
pub fn would_clear(stored: &Stored, conflicts: &Conflicts) -> bool {
    let mut totals = stored.totals.iter();
    totals.any(|total| !stored.is_cleared(total) && Disposition::of(total, conflicts) == Disposition::Cleared)
}

//! Notices that files would undo a correction, as a portal's next download does if it still has the wrong
//! value.

use std::collections::BTreeMap;
use std::sync::Arc;

use meters::overlap::{Amount, Channel};

use super::Change;
use crate::cause::Reversal;
use crate::conflicts::Conflicts;
use crate::stored::{Stored, Total};
use crate::window::Window;

/// The changes of one meter and epoch that bring back a value that had been replaced, under whichever label.
/// `channels` has those of the stored labels.
pub(super) fn reversals(
    window: &Window,
    changes: &[Change<'_>],
    stored: &Stored,
    channels: &BTreeMap<String, Channel>,
    conflicts: &Conflicts,
) -> Vec<Reversal> {
    let mut reversals = Vec::new();
    for change in changes.iter().filter(|change| change.clear.is_none()) {
        let new = window.amount(change.entry);
        let is_same_energy = |total: &&Total| new.overlaps(&last_amount(total, channels));
        let rivals = Vec::from_iter(stored.totals.iter().filter(is_same_energy));

        // A value that outranks the present one may happen to equal an earlier one.
        let replaces_estimate = rivals.iter().any(|total| stored.estimates.has(&total.label));
        let outranks = if change.entry.estimated {
            conflicts.replace_measured && !replaces_estimate
        } else {
            replaces_estimate
        };
        let is_new_start = rivals.iter().any(|total| stored.is_cleared(total));
        if outranks || is_new_start || !sets_back(window, &new, &rivals, changes) {
            continue;
        }

        reversals.push(Reversal {
            epoch: change.entry.epoch,
            label: Arc::clone(&new.channel.label),
            corrected_wh: rivals.iter().map(|total| total.drawn).sum(),
            former_wh: new.drawn,
        });
    }
    reversals
}

/// Whether one of the `rivals`, which describe the same energy, had this amount before.
fn sets_back(window: &Window, new: &Amount, rivals: &[&Total], changes: &[Change<'_>]) -> bool {
    if new.drawn != 0 {
        // A longer download may carry its rounding differently.
        let tolerance_wh = u64::from(new.channel.is_rounded);

        // A value that only moves to another label is no change.
        let is_current = rivals.iter().any(|total| total.drawn == new.drawn);
        return !is_current
            && rivals
                .iter()
                .any(|total| total.has_replaced(new.drawn, tolerance_wh));
    }

    // A 0 that was corrected under another label is still there.
    let removes =
        |total: &&Total| total.drawn != 0 && changes.iter().any(|other| other.label(window) == total.label);
    let was_zero = |total: &&Total| {
        total.has_replaced(0, 0) || total.last_energy() == 0 && total.label == *new.channel.label
    };
    rivals.iter().any(removes) && rivals.iter().any(was_zero)
}

/// A total with the energy that it had last, which tells its direction even after it was set to 0.
pub(super) fn last_amount<'a>(total: &Total, channels: &'a BTreeMap<String, Channel>) -> Amount<'a> {
    Amount {
        channel: &channels[&total.label],
        drawn: total.last_energy(),
    }
}

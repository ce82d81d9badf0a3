//! Tells plain corrections from doubtful ones: those that undo a correction, as a portal's next download does
//! if it still has the wrong value, and those from a file that may be another meter's.

use std::sync::Arc;

use meters::overlap::Amount;

use crate::cause::Reversal;
use crate::change::Change;
use crate::conflicts::Conflicts;
use crate::stored::{Excerpt, Stored, Total};
use crate::window::Window;

/// Whether a change replaces measured energy, and only an option or a layout says that it is this meter's.
pub(super) fn overwrites(
    window: &Window,
    change: &Change<'_>,
    stored: &Stored,
    conflicts: &Conflicts,
) -> bool {
    let label = change.label(window);
    let is_measured = change.old != 0 && !stored.estimates.has(label);
    let is_given_up = conflicts.replace_label.iter().any(|named| named == label);

    // The same energy with the other sign corrects a wrong `--flow`.
    let rounding_wh = u64::from(window.channel(change.entry).is_rounded);
    let is_other_energy = change.drawn().abs().abs_diff(change.old.abs()) > rounding_wh;

    window.is_assigned(change.entry) && is_measured && is_other_energy && !is_given_up
}

/// The correction that a change undoes by bringing back a value that had been replaced, under whichever
/// label. `changes` are all those of its meter and epoch.
pub(super) fn reversal(
    window: &Window,
    change: &Change<'_>,
    changes: &[Change<'_>],
    ledger: &Excerpt,
    conflicts: &Conflicts,
) -> Option<Reversal> {
    let stored = ledger.at(change.entry.epoch, change.entry.meter);
    let new = window.amount(change.entry);
    let is_same_energy = |total: &&Total| new.overlaps(&ledger.last_amount(total));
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
        return None;
    }

    Some(Reversal {
        epoch: change.entry.epoch,
        label: Arc::clone(&new.channel.label),
        corrected_wh: rivals.iter().map(|total| total.drawn).sum(),
        former_wh: new.drawn,
    })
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

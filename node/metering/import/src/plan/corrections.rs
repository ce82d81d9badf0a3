//! Notices that files would undo a correction, as a portal's next download does if it still has the wrong
//! value.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::sync::Arc;

use meters::Clock;
use meters::overlap::{Amount, Channel};
use protocol::id_text::quoted_id;

use super::{Change, NAMED, Question};
use crate::cli::import::lookup::{Stored, Total};
use crate::cli::import::window::{Entry, Window};

/// The number of a meter's stretches of epochs that a warning names.
const MAX_STRETCHES: usize = 10;

/// The epochs in which an import sets corrected values back, by meter.
#[derive(Clone, Default)]
pub(in crate::cli::import) struct SetBack(BTreeMap<Arc<str>, Vec<RangeInclusive<u64>>>);

impl SetBack {
    /// A meter's epochs must come in order.
    pub(super) fn add(&mut self, meter: &Arc<str>, epoch: u64) {
        let stretches = self.0.entry(Arc::clone(meter)).or_default();
        match stretches.last_mut() {
            Some(last) if last.end() + 1 == epoch => *last = *last.start()..=epoch,
            _ => stretches.push(epoch..=epoch),
        }
    }

    /// A warning for each meter. Starts counting anew.
    pub(in crate::cli::import) fn take_warnings(&mut self, clock: &Clock) -> Vec<String> {
        let meters = std::mem::take(&mut self.0);

        let mut warnings = Vec::new();
        for (meter, stretches) in meters.iter().take(NAMED) {
            warnings.push(format!(
                "warning: the files set corrected values of {} back to what they were before, {}. If the correction was right, \
                 repeat it, and correct the files too",
                quoted_id(meter),
                describe(stretches, clock)
            ));
        }
        if meters.len() > NAMED {
            warnings.push(format!(
                "warning: they do so for {} more meters",
                meters.len() - NAMED
            ));
        }
        warnings
    }
}

fn describe(stretches: &[RangeInclusive<u64>], clock: &Clock) -> String {
    let mut parts = Vec::new();
    for stretch in stretches.iter().take(MAX_STRETCHES) {
        let first = *stretch.start();
        let last = *stretch.end();
        parts.push(if first == last {
            format!("at {} (epoch {first})", clock.moment(first))
        } else {
            format!(
                "from {} to {} (epochs {first} to {last})",
                clock.moment(first),
                clock.moment(last + 1)
            )
        });
    }

    if stretches.len() > MAX_STRETCHES {
        parts.push(format!("and {} more times", stretches.len() - MAX_STRETCHES));
    }
    parts.join(", ")
}

/// Whether the changes of one meter and epoch bring back a value that had been replaced, under whichever
/// label. `channels` has those of the stored labels.
pub(super) fn sets_back(
    window: &Window,
    changes: &[Change<'_>],
    stored: &Stored,
    channels: &BTreeMap<String, Channel>,
) -> bool {
    let mut values = changes.iter().filter(|change| change.clear.is_none());
    values.any(|change| {
        let new = Amount {
            channel: window.channel(change.entry),
            drawn: change.entry.drawn,
        };
        let is_same_energy = |total: &&Total| new.overlaps(&last_amount(total, channels));
        let rivals = Vec::from_iter(stored.totals.iter().filter(is_same_energy));

        // A measured value may happen to equal an earlier estimate, and `--clear` is a deliberate new start.
        if !change.entry.estimated && rivals.iter().any(|total| stored.estimates.has(&total.label)) {
            return false;
        }

        if new.drawn != 0 {
            // A value that only moves to another label is no change.
            let is_current = rivals.iter().any(|total| total.drawn == new.drawn);
            return !is_current && rivals.iter().any(|total| total.has_replaced(new.drawn));
        }

        // A 0 that was corrected under another label is still there.
        let removes = |total: &&Total| {
            total.drawn != 0 && changes.iter().any(|other| other.label(window) == total.label)
        };
        let was_zero = |total: &&Total| {
            total.has_replaced(0) || total.last_energy() == 0 && total.label == *new.channel.label
        };
        rivals.iter().any(removes) && rivals.iter().any(was_zero)
    })
}

/// A total with the energy that it had last, which tells its direction even after it was set to 0.
pub(super) fn last_amount<'a>(total: &Total, channels: &'a BTreeMap<String, Channel>) -> Amount<'a> {
    Amount {
        channel: &channels[&total.label],
        drawn: total.last_energy(),
    }
}

/// Refuses changes of one meter and epoch that would bring back a value that has been corrected.
pub(in crate::cli::import) fn keep_corrections(
    window: &Window,
    changes: &[Change<'_>],
    stored: &Stored,
) -> Result<(), Question> {
    let values = changes.iter().filter(|change| change.clear.is_none());
    // A measured value may happen to equal an earlier estimate.
    let undoing = values
        .map(|change| change.entry)
        .filter(|entry| entry.estimated || !stored.estimates.any())
        .find(|entry| {
            let label = &*window.channel(entry).label;
            stored
                .totals
                .iter()
                .any(|total| total.label == label && total.has_replaced(entry.drawn))
        });
    match undoing {
        None => Ok(()),
        Some(entry) => Err(Question {
            what: format!(
                "a correction, which the community's `files` would set back to {} Wh",
                entry.drawn.abs()
            ),
            options: "Name the files to import, or make the file with the correction the last of `files`"
                .to_owned(),
        }),
    }
}

/// Refuses to drop a value that the ledger has never seen, only because another file's name sorts later.
pub(in crate::cli::import) fn keep_unseen(
    window: &Window,
    cell: &Entry,
    stored: &Stored,
    paths: &[PathBuf],
) -> Result<(), Question> {
    let unseen = window
        .lost_by_name(cell)
        .find(|(lost, _)| !stored.has_seen(&window.channel(lost).label, lost.drawn));
    let Some((lost, winner)) = unseen else {
        return Ok(());
    };
    let [loser, winner] = [window.file(lost), *winner].map(|file| paths[file].display());
    Err(Question {
        what: format!(
            "{} Wh in {loser}, but another value in {winner}",
            lost.drawn.abs()
        ),
        options:
            "Add the right file as the last entry of `files`, remove the other, or name the file to import"
                .to_owned(),
    })
}

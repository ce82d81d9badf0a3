//! Tells users how to make the next import faster.

use std::collections::BTreeSet;
use std::sync::Arc;

use causes::{Message, message};
use formatting::{abridged_list, thousands};
use session::seal_right;

use crate::EPOCH_MS;

/// The number of meters that a list names.
const MAX_NAMED: usize = 5;

/// The quarter-hours of a week. Correcting no more than these is too quick to deserve advice.
const WEEK: usize = 7 * 96;

/// The meters that an import adds to epochs that were sealed without them.
#[derive(Clone, Default)]
pub(crate) struct LateMeters {
    meters: BTreeSet<Arc<str>>,
    epochs: BTreeSet<u64>,
}

impl LateMeters {
    pub(crate) fn add(&mut self, epoch: u64, meter: &Arc<str>) {
        self.meters.insert(Arc::clone(meter));
        self.epochs.insert(epoch);
    }

    /// Says how to avoid sealing these epochs twice. `None` if they are few.
    pub(crate) fn advice(&self) -> Option<Message> {
        if self.epochs.len() <= WEEK {
            return None;
        }

        Some(message!(
            "note: {} quarter-hours had been sealed without {}, so they had to be corrected. It is faster, and takes less disk space, to \
             seal once: give all files to one import with --seal, or import them without it and then {seal}",
            thousands(self.epochs.len() as i128),
            abridged_list(self.meters.iter(), MAX_NAMED);
            seal = seal_right::how_to_seal(true, *self.epochs.first()?, *self.epochs.last()?, EPOCH_MS)
        ))
    }
}

//! Tells users what they need in order to correct an import, or to make the next one faster.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use causes::{Command, Message, message};
use formatting::{abridged_list, thousands};
use import::Window;
use session::seal_right;

use crate::EPOCH_MS;

/// The number of meters or labels that a list names.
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

/// Names the labels of a window's values, since only a value with the same label corrects one.
pub(crate) fn labels(window: &Window) -> String {
    let mut meters = BTreeMap::<&str, BTreeSet<Arc<str>>>::new();
    for channel in window.channels() {
        meters
            .entry(&channel.label)
            .or_default()
            .insert(Arc::clone(&channel.meter));
    }

    let labels = meters
        .iter()
        .map(|(label, meters)| format!("{label:?} ({})", abridged_list(meters.iter(), MAX_NAMED)));
    format!(
        "labels of the files' values: {}",
        abridged_list(labels, MAX_NAMED)
    )
}

/// Says that an import doesn't replace all that these meters had. `None` without any meter.
pub(crate) fn remaining_values(meters: &BTreeSet<Arc<str>>) -> Option<Message> {
    let first = meters.first()?;
    let clear = Command::new("import")
        .option("clear", if meters.len() == 1 { first } else { "METER" })
        .option("from", "DAY")
        .option("to", "DAY")
        .option("zone", "ZONE");
    Some(message!(
        "note: {} had other values, and those outside these files remain. If an earlier import was wrong, run `{clear}` \
         for its whole period, and then import all right files of that period",
        abridged_list(meters.iter(), MAX_NAMED);
        clear = clear
    ))
}

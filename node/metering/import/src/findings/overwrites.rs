//! Notices that a file would overwrite a meter wholesale, as a neighbour's or a second inverter's does if it
//! is imported under the meter's id.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;

use meters::Clock;

use crate::cause::{Cause, Extent, Sums};
use crate::change::Change;
use crate::stored::Stored;
use crate::window::Window;

/// Changing this many values of a day, which are two hours, passes even if the day has no others.
const FEW_VALUES: usize = 8;

/// The measured values of one label and day that the files change.
#[derive(Clone)]
pub(crate) struct ChangedDay {
    pub(super) epochs: Range<u64>,
    label: Arc<str>,
    changed: usize,
}

#[derive(Clone, Default)]
struct Meter {
    /// The place of the first file that changes a value.
    file: usize,
    extent: Extent,
    sums: Sums,
    /// The days that have yet to be judged, by their first epoch and label.
    days: BTreeMap<(u64, Arc<str>), ChangedDay>,
    is_overwritten: bool,
}

/// The changes of files that don't name their meters.
#[derive(Clone, Default)]
pub(crate) struct Overwrites(BTreeMap<Arc<str>, Meter>);

impl Overwrites {
    /// Records the change of a measured value other than 0. Epochs must come in order.
    pub(crate) fn add(&mut self, window: &Window, change: &Change<'_>, clock: &Clock) {
        let entry = change.entry;
        let meter = self.0.entry(Arc::clone(&window.meters[entry.meter])).or_default();
        if meter.extent.values == 0 {
            meter.file = window.file(entry);
        }
        meter.extent.add(entry.epoch, change.old);
        meter.sums.ledger_wh += change.old.unsigned_abs();
        meter.sums.files_wh += entry.drawn.unsigned_abs();

        let date = clock.at(entry.epoch).date();
        let epochs = clock.begins(date)..clock.begins(date.tomorrow().unwrap_or(date));
        let label = &window.channel(entry).label;
        let day = meter.days.entry((epochs.start, Arc::clone(label)));
        let day = day.or_insert(ChangedDay {
            epochs,
            label: Arc::clone(label),
            changed: 0,
        });
        day.changed += 1;
    }

    /// Each meter's next day with many changes. The ledger may have more values that day than the files.
    pub(super) fn take_suspects(&mut self) -> Vec<(Arc<str>, ChangedDay)> {
        let mut suspects = Vec::new();
        for (id, meter) in self.0.iter_mut().filter(|(_, meter)| !meter.is_overwritten) {
            while let Some((_, day)) = meter.days.pop_first() {
                if day.changed > FEW_VALUES {
                    suspects.push((Arc::clone(id), day));
                    break;
                }
            }
        }
        suspects
    }

    /// Compares a day's changes with all that the ledger has in its epochs.
    pub(super) fn judge<'a>(
        &mut self,
        meter: &str,
        day: &ChangedDay,
        cells: impl Iterator<Item = (u64, &'a Stored)>,
    ) {
        let is_measured = |(_, stored): &(u64, &Stored)| {
            let mut totals = stored.totals.iter();
            totals.any(|total| *total.label == *day.label && total.drawn != 0)
                && !stored.estimates.has(&day.label)
        };
        let measured = cells.filter(is_measured).count();

        if let Some(meter) = self.0.get_mut(meter) {
            meter.is_overwritten |= 2 * day.changed > measured;
        }
    }

    pub(super) fn into_causes(self, paths: &[PathBuf]) -> impl Iterator<Item = Cause> {
        let overwritten = self.0.into_iter().filter(|(_, meter)| meter.is_overwritten);
        overwritten.map(|(id, meter)| Cause::OverwrittenMeter {
            meter: id,
            file: paths[meter.file].display().to_string(),
            extent: meter.extent,
            sums: meter.sums,
        })
    }
}

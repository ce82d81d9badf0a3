//! Notices that a file would replace only some of the even shares of an hour or half-hour, as a finer download
//! does if it begins or ends within one. The other shares would remain, and the sum would be wrong.
//!
//! The ledger doesn't record the length of a reading, so the values around it must tell.

use std::collections::BTreeMap;
use std::mem::take;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;

use crate::cause::{Cause, Extent};
use crate::change::Change;
use crate::resolution::{HOUR, MAX_ROUNDING_WH};
use crate::stored::Stored;
use crate::window::Window;

/// The number of periods on each side in which a change of the level is looked for.
const MAX_NEIGHBOURS: u64 = 3;

/// A meter's hour or half-hour, of which a file has only a part.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Period {
    meter: Arc<str>,
    file: usize,
    label: Arc<str>,
    start: u64,
    length: u64,
}

/// What a file changes in such a period.
#[derive(Clone, Default)]
struct Changes {
    /// The new watt-hours, by epoch.
    values: BTreeMap<u64, i64>,
    difference_wh: i64,
}

/// A period whose sum would change.
pub(crate) struct Part {
    period: Period,
    changes: Changes,
}

/// What the ledger has measured in a period.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Shape {
    /// A value is missing or estimated.
    Unknown,
    Uneven,
    Even {
        lowest_wh: i64,
        is_corrected: bool,
    },
}

impl Shape {
    fn of(cells: &[&Stored], label: &str) -> Shape {
        let mut lowest_wh = i64::MAX;
        let mut highest_wh = i64::MIN;
        let mut is_corrected = false;
        for stored in cells {
            let Some(total) = stored.totals.iter().find(|total| total.label == label) else {
                return Shape::Unknown;
            };
            if stored.estimates.has(label) {
                return Shape::Unknown;
            }

            lowest_wh = lowest_wh.min(total.drawn);
            highest_wh = highest_wh.max(total.drawn);
            is_corrected |= total.corrections() > 0;
        }

        if highest_wh.abs_diff(lowest_wh) > MAX_ROUNDING_WH {
            return Shape::Uneven;
        }
        Shape::Even {
            lowest_wh,
            is_corrected,
        }
    }

    /// The watt-hours of each quarter-hour, if it is even.
    fn level_wh(self) -> Option<i64> {
        match self {
            Shape::Even { lowest_wh, .. } => Some(lowest_wh),
            Shape::Unknown | Shape::Uneven => None,
        }
    }
}

/// Whether the middle one of these periods of `length` epochs may have been booked as one reading.
fn is_reading(shapes: &[Shape], middle: usize, length: u64) -> bool {
    let Shape::Even {
        lowest_wh,
        is_corrected,
    } = shapes[middle]
    else {
        return false;
    };
    let is_level = |shape: &&Shape| {
        let level_wh = shape.level_wh();
        level_wh.is_some_and(|level_wh| level_wh.abs_diff(lowest_wh) <= MAX_ROUNDING_WH)
    };
    let before = shapes[..middle].iter().rev();
    let after = shapes[middle + 1..].iter();

    // Longer readings make steps from one even period to the next. Zeros are even at any length.
    let step_before = before.clone().find(|shape| !is_level(shape));
    let step_after = after.clone().find(|shape| !is_level(shape));
    let steps = [step_before, step_after].into_iter().flatten();
    if steps
        .filter_map(|shape| shape.level_wh())
        .any(|level_wh| level_wh != 0)
    {
        return true;
    }

    let adjacent = Vec::from_iter(before.take(1).chain(after.take(1)));
    let is_constant_load = adjacent.iter().any(is_level);
    let is_alone = adjacent.iter().all(|shape| **shape == Shape::Unknown);

    // Two quarter-hours are often equal by chance, but four rarely are.
    !is_constant_load && !is_alone && (length == HOUR || is_corrected)
}

/// The hours and half-hours that an import changes in part.
#[derive(Clone, Default)]
pub(crate) struct Splits {
    suspects: BTreeMap<Period, Changes>,
    /// The values that would split a reading, by meter and the place of the file, and then by epoch.
    found: BTreeMap<(Arc<str>, usize), BTreeMap<u64, i64>>,
}

impl Splits {
    /// Records the change of a measured value in these epochs, of which the files have only a part.
    pub(crate) fn add(&mut self, window: &Window, change: &Change<'_>, epochs: Range<u64>) {
        let entry = change.entry;
        let period = Period {
            meter: Arc::clone(&window.meters[entry.meter]),
            file: window.file(entry),
            label: Arc::clone(&window.channel(entry).label),
            start: epochs.start,
            length: epochs.end - epochs.start,
        };

        let changes = self.suspects.entry(period).or_default();
        changes.values.insert(entry.epoch, entry.drawn);
        changes.difference_wh += change.drawn() - change.old;
    }

    /// The periods whose sums would change, each with its meter and the epochs that must be read.
    pub(super) fn take_suspects(&mut self) -> Vec<(Arc<str>, Range<u64>, Part)> {
        let mut suspects = Vec::new();
        for (period, changes) in take(&mut self.suspects) {
            if changes.difference_wh.unsigned_abs() <= MAX_ROUNDING_WH {
                continue;
            }

            let reach = MAX_NEIGHBOURS * period.length;
            let epochs = period.start.saturating_sub(reach)..period.start + period.length + reach;
            suspects.push((Arc::clone(&period.meter), epochs, Part { period, changes }));
        }
        suspects
    }

    /// Decides a suspect by what the ledger has in the epochs that were asked for.
    pub(super) fn judge<'a>(&mut self, part: Part, cells: impl Iterator<Item = (u64, &'a Stored)>) {
        let Part { period, changes } = part;
        let (epochs, cells): (Vec<u64>, Vec<&Stored>) = cells.unzip();
        let length = period.length as usize;

        let shapes = Vec::from_iter(cells.chunks(length).map(|cells| Shape::of(cells, &period.label)));
        let middle = epochs.partition_point(|epoch| *epoch < period.start) / length;
        if is_reading(&shapes, middle, period.length) {
            let found = self.found.entry((period.meter, period.file)).or_default();
            found.extend(changes.values);
        }
    }

    pub(super) fn into_causes(self, paths: &[PathBuf]) -> impl Iterator<Item = Cause> {
        self.found.into_iter().map(|((meter, file), values)| {
            let mut extent = Extent::default();
            for (epoch, drawn) in values {
                extent.add(epoch, drawn);
            }

            let file = paths[file].display().to_string();
            Cause::SplitHour { meter, file, extent }
        })
    }
}

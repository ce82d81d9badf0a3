//! Sums up what a plan finds in single values to the causes of a whole import.

mod overwrites;
mod splits;
mod turns;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;

use meters::Spike;

use self::overwrites::{ChangedDay, Overwrites};
use self::splits::{Part, Splits};
use self::turns::{Turn, Turns};
use crate::cause::{Cause, Extent, Reversal, Sums};
use crate::conflicts::Conflicts;
use crate::stored::{Stored, Total};
use crate::window::{Displaced, Entry, Window};

/// The number of a meter's undone corrections that a cause lists.
const MAX_REVERSALS: usize = 10;

/// A question about what the ledger has outside the files' epochs.
pub struct Inquiry {
    /// The meter.
    pub meter: Arc<str>,
    /// The epochs to read.
    pub epochs: Range<u64>,
    suspicion: Suspicion,
}

enum Suspicion {
    Overwrite(ChangedDay),
    Split(Part),
    Turn(Turn),
}

/// The values that one file or label would lose.
#[derive(Clone, Default)]
struct Loss {
    meters: BTreeSet<Arc<str>>,
    labels: BTreeSet<Arc<str>>,
    extent: Extent,
}

/// Sums up single values to causes. Epochs must come in order.
#[derive(Clone, Default)]
pub struct Findings {
    /// By meter.
    reversals: BTreeMap<Arc<str>, (Extent, Vec<Reversal>)>,
    /// By the places of the loser and the winner.
    by_files: BTreeMap<[usize; 2], Loss>,
    by_label: BTreeMap<Arc<str>, Loss>,
    /// By the place of the file that lacks rows.
    partial: BTreeMap<usize, Loss>,
    /// By meter, with the sums of the first reading.
    coarser: BTreeMap<Arc<str>, (Extent, Sums)>,
    /// By meter and the place of the file, with the largest value.
    spikes: BTreeMap<(Arc<str>, usize), (Extent, Spike)>,
    pub(crate) overwrites: Overwrites,
    pub(crate) splits: Splits,
    pub(crate) turns: Turns,
}

impl Findings {
    /// Records the causes of a window's files in a ledger without values: where rows are missing or values
    /// are impossible, and where only the files' order has decided.
    pub fn add_files(&mut self, window: &Window, conflicts: &Conflicts) {
        for entry in &window.entries {
            self.add_booked(window, entry);
        }
        for displaced in &window.displaced {
            self.add_displaced(window, displaced, conflicts);
        }
    }

    /// Records a displaced value, unless it is outranked or the user has given up its label.
    pub(crate) fn add_displaced(&mut self, window: &Window, displaced: &Displaced, conflicts: &Conflicts) {
        let Displaced {
            entry,
            winner,
            is_outranked,
        } = displaced;
        let label = &window.channel(entry).label;
        let is_other_label = *label != window.channel(winner).label;
        let is_given_up = is_other_label && conflicts.replace_label.iter().any(|named| **named == **label);
        if *is_outranked || is_given_up {
            return;
        }

        let files = [window.file(entry), window.file(winner)];
        let loss = self.by_files.entry(files).or_default();
        loss.meters.insert(Arc::clone(&window.meters[entry.meter]));
        loss.extent.add(entry.epoch, entry.drawn);
        if is_other_label {
            loss.labels.insert(Arc::clone(label));
        }
    }

    pub(crate) fn add_reversal(&mut self, meter: &Arc<str>, reversal: Reversal) {
        let (extent, listed) = self.reversals.entry(Arc::clone(meter)).or_default();
        extent.add(reversal.epoch, reversal.corrected_wh);
        if listed.len() < MAX_REVERSALS {
            listed.push(reversal);
        }
    }

    pub(crate) fn add_erased(&mut self, window: &Window, cell: &Entry, total: &Total) {
        let loss = self.by_label.entry(total.label.as_str().into()).or_default();
        loss.meters.insert(Arc::clone(&window.meters[cell.meter]));
        loss.extent.add(cell.epoch, total.drawn);
    }

    /// Records a value that would be booked, if it lacks rows or is impossible.
    pub(crate) fn add_booked(&mut self, window: &Window, entry: &Entry) {
        let meter = &window.meters[entry.meter];
        if entry.is_partial {
            let loss = self.partial.entry(window.file(entry)).or_default();
            loss.meters.insert(Arc::clone(meter));
            loss.extent.add(entry.epoch, entry.drawn);
        }

        if let Some(spike) = window.spike(entry) {
            let key = (Arc::clone(meter), window.file(entry));
            let (extent, largest) = self.spikes.entry(key).or_insert((Extent::default(), spike));
            extent.add(entry.epoch, entry.drawn);
            if spike.drawn.abs() > largest.drawn.abs() {
                *largest = spike;
            }
        }
    }

    pub(crate) fn add_coarser(&mut self, window: &Window, entry: &Entry, sums: Sums) {
        let meter = Arc::clone(&window.meters[entry.meter]);
        let (extent, _) = self.coarser.entry(meter).or_insert((Extent::default(), sums));
        extent.add(entry.epoch, entry.drawn);
    }

    /// What must be read from the ledger before the causes are known. Call it once all values are planned,
    /// and again after [answering](Self::answer), until it returns nothing.
    pub fn take_inquiries(&mut self) -> Vec<Inquiry> {
        let mut inquiries = Vec::new();
        for (meter, day) in self.overwrites.take_suspects() {
            inquiries.push(Inquiry {
                meter,
                epochs: day.epochs.clone(),
                suspicion: Suspicion::Overwrite(day),
            });
        }
        for (meter, epochs, part) in self.splits.take_suspects() {
            inquiries.push(Inquiry {
                meter,
                epochs,
                suspicion: Suspicion::Split(part),
            });
        }
        for (meter, epochs, turn) in self.turns.take_suspects() {
            inquiries.push(Inquiry {
                meter,
                epochs,
                suspicion: Suspicion::Turn(turn),
            });
        }
        inquiries
    }

    /// `stored_at` gives what the inquiry's meter has in each of its epochs.
    pub fn answer<'a>(&mut self, inquiry: Inquiry, stored_at: impl Fn(u64) -> &'a Stored) {
        let cells = inquiry.epochs.map(|epoch| (epoch, stored_at(epoch)));
        match inquiry.suspicion {
            Suspicion::Overwrite(day) => self.overwrites.judge(&inquiry.meter, &day, cells),
            Suspicion::Split(part) => self.splits.judge(part, cells),
            Suspicion::Turn(turn) => self.turns.resume(inquiry.meter, turn, cells),
        }
    }

    /// The causes. `paths` are those of the files.
    pub fn into_causes(self, paths: &[PathBuf]) -> Vec<Cause> {
        let mut causes = Vec::new();
        for (
            places,
            Loss {
                meters,
                labels,
                extent,
            },
        ) in self.by_files
        {
            let files = places.map(|place| paths[place].display().to_string());
            causes.push(Cause::ConflictingFiles {
                files,
                meters,
                labels,
                extent,
            });
        }
        for (meter, (extent, reversals)) in self.reversals {
            causes.push(Cause::UndoneCorrection {
                meter,
                extent,
                reversals,
            });
        }
        for (label, Loss { meters, extent, .. }) in self.by_label {
            causes.push(Cause::ReplacedLabel {
                label,
                meters,
                extent,
            });
        }
        for (place, Loss { meters, extent, .. }) in self.partial {
            let file = paths[place].display().to_string();
            causes.push(Cause::MissingValues { file, meters, extent });
        }
        for (meter, (extent, first)) in self.coarser {
            causes.push(Cause::CoarserValues { meter, extent, first });
        }
        causes.extend(self.splits.into_causes(paths));
        causes.extend(self.overwrites.into_causes(paths));
        for ((meter, place), (extent, largest)) in self.spikes {
            causes.push(Cause::ImpossibleValue {
                meter,
                file: paths[place].display().to_string(),
                extent,
                largest,
            });
        }
        causes.extend(self.turns.into_causes(paths));
        causes
    }
}

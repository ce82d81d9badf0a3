//! The values that an import would book in part, or replace although nothing ranks them below the files'
//! values.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use serde::Serialize;

use crate::conflicts::Conflicts;
use crate::stored::Total;
use crate::window::{Displaced, Entry, Window};

/// The number of a meter's undone corrections that a cause lists.
const MAX_REVERSALS: usize = 10;

/// Why an import stops before it books anything.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged, rename_all_fields = "camelCase")]
pub enum Cause {
    /// The files bring back values that were corrected, as a portal's next download does.
    UndoneCorrection {
        /// The meter.
        meter: Arc<str>,
        /// The corrected values.
        #[serde(flatten)]
        extent: Extent,
        /// The first of them.
        reversals: Vec<Reversal>,
    },
    /// Two files differ, and only their order would decide.
    ConflictingFiles {
        /// The file that would lose, and the one that would win.
        files: [String; 2],
        /// The meters in whose values they differ.
        meters: BTreeSet<Arc<str>>,
        /// The first file's labels that the second doesn't use. They may stand for other energy.
        labels: BTreeSet<Arc<str>>,
        /// The values that would be dropped.
        #[serde(flatten)]
        extent: Extent,
    },
    /// The files' values would set those under another label to 0.
    ReplacedLabel {
        /// The label in the ledger.
        label: Arc<str>,
        /// The meters that have it.
        meters: BTreeSet<Arc<str>>,
        /// The values that would be erased.
        #[serde(flatten)]
        extent: Extent,
    },
    /// Rows are missing within quarter-hours. No bill could tell their values from complete ones.
    MissingValues {
        /// The file that lacks them.
        file: String,
        /// The meters whose rows they are.
        meters: BTreeSet<Arc<str>>,
        /// The values that may be too small.
        #[serde(flatten)]
        extent: Extent,
    },
}

impl causes::Cause for Cause {
    const NAMES: &'static [&'static str] = &[
        "undone-correction",
        "conflicting-files",
        "replaced-label",
        "missing-values",
    ];

    fn name(&self) -> &'static str {
        match self {
            Cause::UndoneCorrection { .. } => "undone-correction",
            Cause::ConflictingFiles { .. } => "conflicting-files",
            Cause::ReplacedLabel { .. } => "replaced-label",
            Cause::MissingValues { .. } => "missing-values",
        }
    }
}

/// How many values a cause concerns, and when they are.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Extent {
    /// Their number.
    pub values: u64,
    /// Their energy in either direction.
    pub watt_hours: u64,
    /// The epoch of the first.
    pub first_epoch: u64,
    /// The epoch of the last.
    pub last_epoch: u64,
}

impl Extent {
    /// Epochs must come in order.
    fn add(&mut self, epoch: u64, drawn: i64) {
        if self.values == 0 {
            self.first_epoch = epoch;
        }
        self.last_epoch = epoch;
        self.values += 1;
        self.watt_hours += drawn.unsigned_abs();
    }
}

/// A corrected value that the files would set back. Feed-in is negative.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Reversal {
    /// The quarter-hour.
    pub epoch: u64,
    /// The label of the files' value.
    pub label: Arc<str>,
    /// The watt-hours that the ledger has.
    pub corrected_wh: i64,
    /// The watt-hours that it had before, and that the files have.
    pub former_wh: i64,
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
}

impl Findings {
    /// Records the causes of a window's files in a ledger without values: where rows are missing, and where
    /// only the files' order has decided.
    pub fn add_files(&mut self, window: &Window, conflicts: &Conflicts) {
        for entry in window.entries.iter().filter(|entry| entry.is_partial) {
            self.add_partial(window, entry);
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

    pub(crate) fn add_partial(&mut self, window: &Window, entry: &Entry) {
        let loss = self.partial.entry(window.file(entry)).or_default();
        loss.meters.insert(Arc::clone(&window.meters[entry.meter]));
        loss.extent.add(entry.epoch, entry.drawn);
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
        causes
    }
}

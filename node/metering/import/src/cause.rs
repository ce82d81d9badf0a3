//! The values that an import would book in part or against all likelihood, or replace although nothing ranks
//! them below the files' values.

use std::collections::BTreeSet;
use std::sync::Arc;

use meters::{Flow, Spike};
use serde::Serialize;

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
    /// Hours would flatten the ledger's quarter-hours, and have other sums.
    CoarserValues {
        /// The meter.
        meter: Arc<str>,
        /// The files' values that would replace finer ones.
        #[serde(flatten)]
        extent: Extent,
        /// The sums of the first such hour or half-hour.
        first: Sums,
    },
    /// A finer file begins or ends within an hour or half-hour that the ledger seems to have as one reading.
    SplitHour {
        /// The meter.
        meter: Arc<str>,
        /// The file.
        file: String,
        /// The file's values that would replace a part of such a reading.
        #[serde(flatten)]
        extent: Extent,
    },
    /// A file that doesn't name its meter would change most of a day's measured values.
    OverwrittenMeter {
        /// The meter that an option or a layout names.
        meter: Arc<str>,
        /// The first such file.
        file: String,
        /// All measured values that would change.
        #[serde(flatten)]
        extent: Extent,
        /// Their sums.
        #[serde(flatten)]
        sums: Sums,
    },
    /// Values are above the fuse, and far above their meter's others.
    ImpossibleValue {
        /// The meter.
        meter: Arc<str>,
        /// The file that has them.
        file: String,
        /// The values.
        #[serde(flatten)]
        extent: Extent,
        /// The largest of them.
        largest: Spike,
    },
    /// A meter's energy would flow only in the direction that it didn't have in the week before.
    ReversedMeter {
        /// The meter.
        meter: Arc<str>,
        /// The file in which it turns round.
        file: String,
        /// The new direction.
        flow: Flow,
        /// The quarter-hours with energy in that direction.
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
        "coarser-values",
        "split-hour",
        "overwritten-meter",
        "impossible-value",
        "reversed-meter",
    ];

    fn name(&self) -> &'static str {
        match self {
            Cause::UndoneCorrection { .. } => "undone-correction",
            Cause::ConflictingFiles { .. } => "conflicting-files",
            Cause::ReplacedLabel { .. } => "replaced-label",
            Cause::MissingValues { .. } => "missing-values",
            Cause::CoarserValues { .. } => "coarser-values",
            Cause::SplitHour { .. } => "split-hour",
            Cause::OverwrittenMeter { .. } => "overwritten-meter",
            Cause::ImpossibleValue { .. } => "impossible-value",
            Cause::ReversedMeter { .. } => "reversed-meter",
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
    pub(crate) fn add(&mut self, epoch: u64, drawn: i64) {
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

/// The energy of the same quarter-hours on both sides, without its sign.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Sums {
    /// In the ledger.
    pub ledger_wh: u64,
    /// In the files.
    pub files_wh: u64,
}

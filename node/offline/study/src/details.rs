//! The results of a variant that [`crate::Outcome`] has no fields for.

use serde_json::{Map, Value};

use crate::table::Columns;

/// Variants with charts of their own; a sweep may have hundreds, which the table lists.
pub(crate) const CHARTED: usize = 12;

/// Further results of one variant. The tables and the report show whatever is added here; a column that only some variants have
/// is empty for the others.
#[derive(Debug, Default)]
pub(crate) struct Details {
    pub(crate) coverage: Coverage,
    /// By member, if there are batteries: the watt-hours that its cars charged, less what they fed back.
    pub(crate) car_use: Vec<i64>,
    /// By member, if there are batteries: the watt-hours in its cars at the end, less those at the start.
    pub(crate) car_charge: Vec<i64>,
    /// The checksum of what a mechanism sees.
    pub(crate) mechanism_inputs: u64,
    /// If own trades or orders leave imbalance: its watt-hours, and the first epoch and member with any.
    pub(crate) unbacked: Option<(i64, (u64, usize))>,
    /// Further columns of `variants`, with one row.
    pub(crate) variant: Columns,
    /// Further columns of `members`, with a row for each member.
    pub(crate) members: Columns,
    /// Further columns of `quarters`, with a row for each quarter-hour.
    pub(crate) quarters: Columns,
    /// What a reader must know. A note that several variants have is shown once.
    pub(crate) notes: Vec<String>,
    /// Why the variant's figures may not be what they seem.
    pub(crate) warnings: Vec<String>,
    /// The report's script finds this as `details` of the variant.
    pub(crate) report: Map<String, Value>,
}

/// Watt-hours that one member produced and another used, over a period.
#[derive(Clone, Debug, Default)]
pub(crate) struct Coverage {
    /// By member: use that other members' production covered.
    pub(crate) covered: Vec<i64>,
    /// By member: production that other members used.
    pub(crate) supplied: Vec<i64>,
    /// The sum of either, by quarter-hour.
    pub(crate) quarters: Vec<i64>,
    /// What members used of their own production and batteries, by quarter-hour.
    pub(crate) own_use: Vec<i64>,
    /// By member: the need that no member covered, and the surplus that no member used.
    pub(crate) remainders: Vec<[i64; 2]>,
    /// Their sums, by quarter-hour.
    pub(crate) quarter_remainders: Vec<[i64; 2]>,
}

impl Coverage {
    /// Frees what only charts need.
    pub(crate) fn forget_quarters(&mut self) {
        (self.quarters, self.own_use) = (Vec::new(), Vec::new());
        self.quarter_remainders = Vec::new();
    }
}

/// Returns `part / whole`, or `None` if there is no whole.
pub(crate) fn ratio(part: i64, whole: i64) -> Option<f64> {
    (whole > 0).then(|| part as f64 / whole as f64)
}

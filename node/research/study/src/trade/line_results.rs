//! What a variant's lines carried and cut, as the tables and the report show it.

use std::sync::Arc;

/// What a variant's lines carried and cut, in watt-hours. Each pair has the unserved energy, and then the
/// curtailed energy.
#[derive(Clone, Debug)]
pub(crate) struct LineResults {
    pub(crate) lines: Vec<LineLimits>,
    /// By quarter-hour and line: towards the members, or away from them if negative.
    pub(crate) flows: Arc<Vec<i64>>,
    pub(crate) members: Vec<[i64; 2]>,
    /// By member: the number of quarter-hours with unserved energy.
    pub(crate) short_quarters: Vec<u32>,
    pub(crate) quarters: Vec<[i64; 2]>,
    pub(crate) maps: [CutMap; 2],
}

impl LineResults {
    /// Returns a line's flow in each quarter-hour.
    pub(crate) fn flows_of(&self, line: usize) -> impl Iterator<Item = i64> {
        self.flows.iter().copied().skip(line).step_by(self.lines.len())
    }
}

/// A line's name, and the most watt-hours that it can import and export in a quarter-hour.
#[derive(Clone, Debug)]
pub(crate) struct LineLimits {
    pub(crate) name: String,
    pub(crate) import: Option<i64>,
    pub(crate) export: Option<i64>,
}

/// When the members who lost most were cut.
#[derive(Clone, Debug)]
pub(crate) struct CutMap {
    /// The quarter-hours in a period.
    pub(crate) period: usize,
    pub(crate) members: Vec<usize>,
    /// By each of these members, and by period.
    pub(crate) energy: Vec<Vec<i64>>,
}

//! The results of a variant that [`crate::Outcome`] has no fields for.

use std::sync::Arc;

use serde_json::{Map, Value};

use crate::table::Columns;

/// Variants with charts of their own; a sweep may have hundreds, which the table lists.
pub(crate) const CHARTED: usize = 12;

/// Further results of one variant. The tables and the report show whatever is added here; a column that only
/// some variants have is empty for the others.
#[derive(Debug, Default)]
pub(crate) struct Details {
    pub(crate) coverage: Coverage,
    /// By member, if there are batteries: the watt-hours that its cars charged, less what they fed back.
    pub(crate) car_use: Vec<i64>,
    /// By member, if there are batteries: the watt-hours that its flexible loads drew.
    pub(crate) flexible_use: Vec<i64>,
    /// By member, if there are batteries: the watt-hours in its cars and flexible loads at the end, less
    /// those at the start.
    pub(crate) car_charge: Vec<i64>,
    /// By member, if there are batteries: the watt-hours that its stationary ones delivered from their
    /// initial charge.
    pub(crate) initial_delivery: Vec<i64>,
    /// By member, if there are flexible loads: the metered watt-hours that they drew in another quarter-hour.
    pub(crate) shifted: Vec<i64>,
    pub(crate) lines: Option<LineResults>,
    pub(crate) net_flow: NetFlow,
    /// By member: the bill and the unserved energy without trading, if they were computed with the variant's
    /// own battery schedules.
    pub(crate) untraded: Option<Vec<(i64, i64)>>,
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

impl Details {
    /// Whether a member ever has more energy than it uses or stores, even if the lines curtail all of that.
    pub(crate) fn has_surplus(&self, member: usize) -> bool {
        let [_, unused] = self.coverage.remainders[member];
        let [_, curtailed] = self.cut(member);
        self.coverage.supplied[member] + unused + curtailed > 0
    }

    /// Returns the watt-hours that a member's flexible loads drew.
    pub(crate) fn flexible_use_of(&self, member: usize) -> i64 {
        self.flexible_use.get(member).copied().unwrap_or(0)
    }

    /// Returns a member's unserved and curtailed watt-hours.
    pub(crate) fn cut(&self, member: usize) -> [i64; 2] {
        self.lines.as_ref().map_or([0; 2], |lines| lines.members[member])
    }
}

/// What a variant's lines carried and cut, in watt-hours. Each pair has the unserved energy, and then the
/// curtailed energy.
#[derive(Debug)]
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

/// What the community as a whole exchanged with the grid, in watt-hours. With lines, it is what the root
/// carried.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct NetFlow {
    pub(crate) imported: i64,
    pub(crate) exported: i64,
    /// The largest import in a quarter-hour.
    pub(crate) peak: i64,
    /// Of the imports, in grams.
    pub(crate) co2: i64,
}

/// A line's name, and the most watt-hours that it can import and export in a quarter-hour.
#[derive(Debug)]
pub(crate) struct LineLimits {
    pub(crate) name: String,
    pub(crate) import: Option<i64>,
    pub(crate) export: Option<i64>,
}

/// When the members who lost most were cut.
#[derive(Debug)]
pub(crate) struct CutMap {
    /// The quarter-hours in a period.
    pub(crate) period: usize,
    pub(crate) members: Vec<usize>,
    /// By each of these members, and by period.
    pub(crate) energy: Vec<Vec<i64>>,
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
        self.quarters = Vec::new();
        self.own_use = Vec::new();
        self.quarter_remainders = Vec::new();
    }
}

/// Returns `part / whole`, or `None` if there is no whole.
pub(crate) fn ratio(part: i64, whole: i64) -> Option<f64> {
    (whole > 0).then(|| part as f64 / whole as f64)
}

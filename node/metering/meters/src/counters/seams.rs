//! Continues a counter from one file to the next.
//!
//! Each file is explained together with the nearest readings of its neighbours, and books the time up to a
//! *seam*. A seam lies between two quarter-hours, because two files' values for one quarter-hour would
//! replace each other instead of adding up.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{Count, CounterId};

/// Where a run of readings hands over to another.
#[derive(Debug)]
pub(crate) struct Seam {
    pub(crate) at: i64,
    /// The other runs' readings beyond its end, in order of time.
    pub(crate) context: Vec<Count>,
    /// Whether it is before its run, and the counter has readings before the context too.
    pub(crate) hides_start: bool,
}

/// Ignores the readings' lines, which count only in their own file.
impl PartialEq for Seam {
    fn eq(&self, other: &Self) -> bool {
        let reading = |count: &Count| (count.at, count.shown, count.estimated);
        self.at == other.at
            && self.hides_start == other.hides_start
            && self
                .context
                .iter()
                .map(reading)
                .eq(other.context.iter().map(reading))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Side {
    Before,
    After,
}

/// By the counter, the side of the run, and the time of its outermost reading on that side.
pub(super) type ByEnd = BTreeMap<(CounterId, Side, i64), Seam>;

/// The seams of one file.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Seams(pub(super) Arc<ByEnd>);

impl Seams {
    pub(crate) fn get(&self, id: &CounterId, side: Side, end: i64) -> Option<&Seam> {
        self.0.get(&(id.clone(), side, end))
    }
}

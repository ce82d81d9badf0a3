//! Finds the fault at whose end the nodes were furthest apart.

use std::cmp::Reverse;

use super::series::plotted;
use crate::report::agreement::{AroundFault, Newest, have_same_block};

/// The nodes that had one value.
pub(super) struct Group {
    pub(super) nodes: Vec<u64>,
    pub(super) value: u64,
    block: u64,
}

pub(super) struct Gap<'a> {
    pub(super) fault: &'a AroundFault,
    /// The nodes with the newest block when the fault ended.
    pub(super) ahead: Group,
    /// Those with the oldest.
    pub(super) behind: Group,
    /// What all nodes had once they had caught up, if they did.
    pub(super) closed: Option<&'a Newest>,
}

impl<'a> Gap<'a> {
    /// Returns `None` if no fault kept a node behind, apart from those that are `left_out`.
    pub(super) fn widest(faults: &'a [AroundFault], left_out: &[u64]) -> Option<Self> {
        let gaps = faults.iter().filter_map(|fault| Gap::of(fault, left_out));
        // Of the faults that cover the same gap, the shortest is its likeliest cause.
        gaps.max_by_key(|gap| (gap.growth(), Reverse(gap.fault.until_ms - gap.fault.from_ms)))
    }

    fn of(fault: &'a AroundFault, left_out: &[u64]) -> Option<Self> {
        let is_compared = |(node, _): &(&u64, &Newest)| !left_out.contains(node);
        let during = || fault.during.iter().filter(is_compared);
        let (_, newest) = during().max_by_key(|(_, newest)| newest.block)?;
        let (_, oldest) = during().min_by_key(|(_, newest)| newest.block)?;
        if newest.block == oldest.block {
            return None;
        }

        let group = |like: &Newest| Group {
            nodes: during()
                .filter(|(_, newest)| newest.block == like.block)
                .map(|(node, _)| *node)
                .collect(),
            value: plotted(like.delivered_wh, like.block),
            block: like.block.unwrap_or(0),
        };
        let after = fault.after.iter().filter(is_compared);
        let after: Vec<&Newest> = after.map(|(_, newest)| newest).collect();
        let closed = if have_same_block(&after) {
            after.first().copied()
        } else {
            None
        };
        Some(Gap {
            fault,
            ahead: group(newest),
            behind: group(oldest),
            closed,
        })
    }

    /// The part of the gap that opened during the fault, as plotted and in log entries. A brief fault is not
    /// to blame for what a longer one has caused by then.
    fn growth(&self) -> (u64, u64) {
        let before = self.fault.before.values().max_by_key(|newest| newest.block);
        let before = before.cloned().unwrap_or_default();
        let opened =
            |ahead: u64, behind: u64, before: u64| ahead.abs_diff(behind).min(ahead.abs_diff(before));
        (
            opened(
                self.ahead.value,
                self.behind.value,
                plotted(before.delivered_wh, before.block),
            ),
            opened(self.ahead.block, self.behind.block, before.block.unwrap_or(0)),
        )
    }
}

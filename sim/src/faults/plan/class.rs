//! What the generators of faults share: the bounds of a plan, and a random stream for each class of faults.
//!
//! A class's name selects its stream. Adding a class therefore leaves the draws of the others as they are,
//! but renaming one changes what every seed means.

use std::ops::RangeInclusive;

use super::Plan;
use crate::support::rng::{PerMillion, Rng};

/// Which nodes a plan's faults may affect, and when.
#[derive(Clone, Copy)]
pub(super) struct Bounds {
    /// The number of founders. Their ids count from 1.
    pub(super) nodes: u64,
    /// The earliest time that is drawn for a fault.
    pub(super) start_ms: u64,
    /// The latest time that is drawn for a fault.
    pub(super) last_ms: u64,
    /// The end of the fault phase.
    pub(super) end_ms: u64,
}

impl Bounds {
    pub(super) fn new(nodes: u64, end_ms: u64) -> Self {
        let start_ms = 3_000.min(end_ms / 4);
        Bounds {
            nodes,
            start_ms,
            last_ms: end_ms.saturating_sub(1).max(start_ms),
            end_ms,
        }
    }

    /// Draws the time of a fault.
    pub(super) fn draw_time(self, rng: &mut Rng) -> u64 {
        rng.within(self.start_ms..=self.last_ms)
    }

    /// Draws a time that is `delay_ms` after `at`, but no later than the end of the fault phase.
    pub(super) fn draw_after(self, rng: &mut Rng, at: u64, delay_ms: RangeInclusive<u64>) -> u64 {
        (at + rng.within(delay_ms)).min(self.end_ms)
    }

    /// Draws a founder.
    pub(super) fn draw_node(self, rng: &mut Rng) -> u64 {
        rng.within(1..=self.nodes)
    }
}

/// A class of faults that some of the seeds have.
pub(super) struct Class {
    name: &'static str,
    probability: PerMillion,
    add: fn(&mut Plan, &mut Rng, Bounds),
}

impl Class {
    /// A class that `percent` of the seeds have. `add` draws its steps.
    pub(super) const fn new(name: &'static str, percent: u32, add: fn(&mut Plan, &mut Rng, Bounds)) -> Self {
        Class {
            name,
            probability: PerMillion::percent(percent),
            add,
        }
    }

    /// Adds the steps of this class to a plan, if the seed has it. `group` is the first word of the stream's
    /// label.
    pub(super) fn add_to(&self, plan: &mut Plan, seed: u64, group: &str, bounds: Bounds) {
        let rng = &mut Rng::fork(seed, &format!("{group} of class {}", self.name));
        if rng.chance(self.probability) {
            (self.add)(plan, rng, bounds);
        }
    }
}

/// When and where a class with a single fault injects it.
pub(super) struct Injection {
    pub(super) at: u64,
    pub(super) node: u64,
    /// The class's stream, for drawing the details.
    pub(super) rng: Rng,
}

impl Injection {
    /// Draws a time in `span_ms` and a founder. Returns them for `percent` of the seeds.
    pub(super) fn draw(
        seed: u64,
        class: &str,
        percent: u32,
        span_ms: RangeInclusive<u64>,
        nodes: u64,
    ) -> Option<Self> {
        let mut rng = Rng::fork(seed, &format!("faults of class {class}"));
        let at = rng.within(span_ms);
        let node = rng.within(1..=nodes);
        let is_enabled = rng.chance(PerMillion::percent(percent));
        is_enabled.then_some(Injection { at, node, rng })
    }
}

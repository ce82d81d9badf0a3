//! Decides when a community's run may take coarse steps, which skip most heartbeats (docs/faults/outages.md).

use std::collections::BTreeSet;
use std::io;
use std::ops::Range;

use super::Scenario;
use crate::env::world::World;
use crate::faults::Fault;

/// The longest interval between coarse timers, and thus between heartbeats. It is well below a leader's lease of 350 ms.
const MAX_TIMER_INTERVAL_MS: u64 = 200;
/// The least number of such intervals in a quarter-hour.
const INTERVALS_PER_QUARTER: u64 = 20;
/// How long before a fault's start or end timers are exact.
const BEFORE_MS: u64 = 1_000;
/// How long afterwards they are. This covers an election and TCP's longest retransmission timeout.
const AFTER_MS: u64 = 6_000;
/// How long after a gate they are, so that its auction clears on time.
const AFTER_GATE_MS: u64 = 40;

pub(super) struct Pace {
    timer_interval_ms: u64,
    /// The virtual times at which timers are exact.
    exact: Vec<Range<u64>>,
    /// The virtual times of the market's gates.
    gates: BTreeSet<u64>,
}

impl Pace {
    pub(super) fn of(scenario: &Scenario) -> Self {
        let case = &scenario.case;
        // These settings cause faults at times that the file doesn't name.
        let is_always_exact = case.rough || case.drawn || !case.corrupt.is_empty();
        let start = 0..if is_always_exact { u64::MAX } else { AFTER_MS };
        let faults = case
            .steps
            .iter()
            .map(|(at_ms, fault)| exact_around(*at_ms, fault));
        // Faults without an end of their own last until the simulated hours end.
        let end = exact_around(case.duration_ms, &Fault::Heal);
        let (clock, mut gates) = (&scenario.clock, BTreeSet::new());
        if let Some(market) = &scenario.market {
            gates.extend(clock.epochs().map(|epoch| market.gate_ms(clock, epoch)));
        }
        Pace {
            gates,
            timer_interval_ms: MAX_TIMER_INTERVAL_MS.min(scenario.clock.quarter_ms / INTERVALS_PER_QUARTER),
            exact: faults.chain([start, end]).collect(),
        }
    }

    /// Advances the world by at least a millisecond, and at most to `until_ms`.
    pub(super) fn step(&self, world: &mut World, until_ms: u64) -> io::Result<()> {
        let recent = world.now_ms().saturating_sub(AFTER_GATE_MS)..=until_ms;
        let is_at_gate = self.gates.range(recent).next().is_some();
        match is_at_gate || self.exact.iter().any(|times| times.contains(&until_ms)) {
            true => world.step(),
            false => world.step_coarsely(self.timer_interval_ms, until_ms),
        }
    }
}

/// A cluster soon settles after a partition or a crash. Other faults may have effects at any later time.
fn exact_around(at_ms: u64, fault: &Fault) -> Range<u64> {
    let settles = matches!(
        fault,
        Fault::Partition(_) | Fault::Ends(_) | Fault::Heal | Fault::Crash { .. } | Fault::Start(_)
    );
    at_ms.saturating_sub(BEFORE_MS)..if settles { at_ms + AFTER_MS } else { u64::MAX }
}

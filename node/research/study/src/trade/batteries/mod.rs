//! The stage after metering: batteries, cars and flexible loads change their owners' need and surplus
//! (docs/reference/batteries.md).
//!
//! All schedules are planned before trading begins, so quarter-hours stay independent and can be traded in
//! parallel. With lines, `dispatch` then goes through the whole period once, and the plan also has what they
//! cut.

mod cache;
mod cuts;
pub(super) mod dispatch;
mod doubts;
mod kind;
mod loads;
pub(super) mod operated;
mod planning;
mod reach;
mod report;
mod trips;
mod turns;

use std::sync::Arc;

use super::quarter::Quarter;
use super::totals::Totals;
use crate::input::tariff::cost;
pub(super) use cache::LastPlan;
pub(super) use planning::idle;

/// One member's battery.
#[derive(Clone)]
struct Unit {
    /// The index of its `[[battery]]` block.
    block: usize,
    member: usize,
    /// For a flexible load, by step: the watt-hours that its meter has.
    demand: Option<Arc<[i32]>>,
    /// By step: watt-hours at the terminals, positive for charging.
    schedule: Vec<i32>,
    /// By step: the watt-hours stored at its end.
    states: Vec<i32>,
}

/// The schedules of all batteries of a variant.
#[derive(Clone, Default)]
pub(crate) struct Plan {
    /// The epoch of step 0.
    first: u64,
    /// In the order of the members.
    units: Vec<Unit>,
    /// The most that better schedules could save the members as one customer, in millionths of the currency.
    /// Variants share a plan although their bills differ, so [`doubts`] decides whether this bounds those.
    gap: Option<i64>,
    /// Whether any battery has the control `community` in a variant with trading.
    is_joint: bool,
    /// Whether all owners of such batteries were planned in turn, and none as one customer.
    is_in_turn: bool,
    /// If the joint schedules may not be optimal: those of `own-bill`, to be used if they do better.
    pub(super) fallback: Option<Arc<Plan>>,
    /// What the batteries with the control `community` do in place of the joint schedules.
    substitute: Option<Substitute>,
    /// Whether an optimising battery meets prices other than 0 ≤ sell ≤ buy.
    is_nonconvex: bool,
    /// The watt-hours by which rounding has changed schedules from files.
    adjusted: u64,
    /// Present if the schedules are within the limits of lines.
    limited: Option<dispatch::Limited>,
}

/// Simple schedules that a joint plan must not be worse than.
#[derive(Clone, Copy)]
enum Substitute {
    OwnBill,
    /// Stationary batteries rest, and cars and flexible loads run as in the baseline.
    Idle,
}

impl Unit {
    /// Returns the watt-hours that a flexible load was metered with in a step; 0 for any other battery.
    fn demand(&self, step: usize) -> i64 {
        self.demand.as_ref().map_or(0, |demand| demand[step].into())
    }
}

impl Plan {
    fn step(&self, epoch: u64) -> usize {
        usize::try_from(epoch - self.first).unwrap_or(usize::MAX)
    }

    /// Returns the watt-hours that all batteries charge and discharge, added up.
    pub(super) fn throughput(&self) -> i128 {
        let amounts = self.units.iter().map(|unit| {
            let steps = unit.schedule.iter().map(|energy| i64::from(*energy).abs());
            i128::from(steps.sum::<i64>())
        });
        amounts.sum()
    }

    /// Adds charging to the owners' need, and discharging to their surplus, and takes out what the lines cut.
    pub(super) fn apply(&self, quarter: &mut Quarter, totals: &mut Totals) {
        if self.units.is_empty() && !self.has_lines() {
            return;
        }

        let step = self.step(quarter.epoch);
        let grid_co2 = quarter.table.co2.at(quarter.epoch);
        for unit in &self.units {
            let member = &mut quarter.members[unit.member];
            let net = member.needs - member.offers + i64::from(unit.schedule[step]);
            member.needs = net.max(0);
            member.offers = (-net).max(0);
            member.co2 = cost(member.needs, grid_co2);
            if unit.demand.is_some() {
                let drawn = i64::from(unit.schedule[step]);
                member.flexible += drawn;
                if let Some(matching) = &mut totals.matching {
                    matching.add_flexible(unit.member, drawn);
                }
            }
        }
        self.apply_cuts(quarter);

        // Batteries and cuts have changed the needs, so the own use that metering recorded is replaced.
        if let Some(own_use) = totals.outcome.coverage.own_use.last_mut() {
            *own_use = quarter
                .members
                .iter()
                .map(|member| (member.consumed() - member.needs).max(0))
                .sum();
        }
    }
}

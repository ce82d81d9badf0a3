//! The stage after metering: batteries, cars and flexible loads change their owners' need and surplus (docs/reference/community-file.md).
//!
//! All schedules are planned before trading begins, so quarter-hours stay independent and can be traded in parallel. With lines,
//! `dispatch` then goes through the whole period once, and the plan also has what they cut.

mod cuts;
pub(super) mod dispatch;
mod loads;
pub(super) mod operated;
mod planning;
mod reach;
mod trips;
mod turns;

use std::ops::Range;
use std::sync::{Arc, Mutex, PoisonError};

use super::quarter::Quarter;
use super::totals::Totals;
use crate::CommunityError;
use crate::details::Details;
use crate::input::community::Model;
use crate::input::community::battery::Control;
use crate::input::community::lines::Tree;
use crate::input::meter_values::MeterValues;
use crate::input::tariff::{PriceTable, cost};
use crate::input::timeline::Timeline;
use crate::table::{Column, Columns};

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
    /// The most that better schedules for the community could save, in millionths of the currency.
    gap: Option<i64>,
    /// Whether any battery has the control `community` in a variant with trading.
    is_joint: bool,
    /// Whether all owners of such batteries were planned in turn, and none as one customer.
    is_in_turn: bool,
    /// Whether the terms keep the owner of such a battery from trading freely.
    is_restricted: bool,
    /// The owners' own schedules, to be used if they do better under those terms.
    pub(super) fallback: Option<Arc<Plan>>,
    /// Whether an optimising battery meets prices other than 0 ≤ sell ≤ buy.
    is_nonconvex: bool,
    /// The watt-hours by which rounding has changed schedules from files.
    adjusted: u64,
    /// Present if the schedules are within the limits of lines.
    limited: Option<dispatch::Limited>,
}

/// The latest plan, which the next variant uses if it differs only in how members trade.
#[derive(Default)]
pub(super) struct LastPlan {
    unlimited: Mutex<Option<(Model, Arc<Plan>)>>,
    limited: Mutex<Option<(Model, Arc<Plan>)>>,
}

impl LastPlan {
    pub(super) fn of(
        &self,
        community: &Model,
        values: &MeterValues,
        prices: &PriceTable,
    ) -> Result<Arc<Plan>, CommunityError> {
        if community.batteries.is_empty() {
            return Ok(Arc::default());
        }
        let mut last = self.unlimited.lock().unwrap_or_else(PoisonError::into_inner);
        let fits = |(other, _): &(Model, _)| {
            other.is_same_without_trading_and_lines(community)
                && other.member_terms().eq(community.member_terms())
                && planning::reach(other) == planning::reach(community)
        };
        // A plan that doesn't fit is freed before the next is made.
        let plan = match last.take().filter(fits) {
            Some((_, plan)) => plan,
            None => Arc::new(planning::plan(community, values, prices)?),
        };
        *last = Some((community.clone(), Arc::clone(&plan)));
        Ok(plan)
    }

    /// Returns what the community's lines make of a plan.
    pub(super) fn within(
        &self,
        tree: Tree,
        unlimited: Arc<Plan>,
        community: &Model,
        values: &MeterValues,
        timeline: &Timeline,
    ) -> Result<Arc<Plan>, CommunityError> {
        let mut last = self.limited.lock().unwrap_or_else(PoisonError::into_inner);
        let fits = |(other, plan): &(Model, Arc<Plan>)| {
            other.is_same_without_trading(community) && plan.is_made_of(&unlimited)
        };
        let plan = match last.take().filter(fits) {
            Some((_, plan)) => plan,
            None => Arc::new(Plan::within(tree, unlimited, community, values, timeline)?),
        };
        *last = Some((community.clone(), Arc::clone(&plan)));
        Ok(plan)
    }
}

/// Watt-hours in the rows of a table.
struct Sums {
    charged: Vec<i64>,
    discharged: Vec<i64>,
    stored: Vec<i64>,
}

impl Sums {
    fn new(rows: usize) -> Self {
        Self {
            charged: vec![0; rows],
            discharged: vec![0; rows],
            stored: vec![0; rows],
        }
    }

    fn add(&mut self, row: usize, [charged, discharged, stored]: [i64; 3]) {
        self.charged[row] += charged;
        self.discharged[row] += discharged;
        self.stored[row] += stored;
    }

    fn columns(self) -> Columns {
        vec![
            ("charged_wh", Column::Whole(self.charged)),
            ("discharged_wh", Column::Whole(self.discharged)),
            ("stored_wh", Column::Whole(self.stored)),
        ]
    }
}

impl Unit {
    /// Returns the watt-hours charged and discharged in a step, and stored after it.
    fn at(&self, step: usize) -> [i64; 3] {
        let energy = i64::from(self.schedule[step]);
        [energy.max(0), (-energy).max(0), self.states[step].into()]
    }

    /// Returns the watt-hours that a flexible load was metered with in a step; 0 for any other battery.
    fn demand(&self, step: usize) -> i64 {
        self.demand.as_ref().map_or(0, |demand| demand[step].into())
    }

    /// Returns the watt-hours that a flexible load put off and drew later. What it never makes up for is not shifted.
    fn shifted(&self) -> Option<i64> {
        let steps = self.demand.as_ref()?.iter().zip(&self.schedule);
        Some(
            steps
                .map(|(demand, drawn)| i64::from(drawn - demand).max(0))
                .sum(),
        )
    }
}

impl Plan {
    fn step(&self, epoch: u64) -> usize {
        usize::try_from(epoch - self.first).unwrap_or(usize::MAX)
    }

    /// Returns the watt-hours that all batteries charge and discharge, added up.
    pub(super) fn throughput(&self) -> i128 {
        let of = |unit: &Unit| {
            unit.schedule
                .iter()
                .map(|energy| i64::from(*energy).abs())
                .sum::<i64>()
        };
        self.units.iter().map(|unit| i128::from(of(unit))).sum()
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
        if let Some(own_use) = totals.coverage.own_use.last_mut() {
            *own_use = quarter
                .members
                .iter()
                .map(|member| (member.consumed() - member.needs).max(0))
                .sum();
        }
    }

    /// Returns the columns about batteries, with a row for each epoch and each of the `members`.
    pub(crate) fn member_quarters(&self, epochs: Range<u64>, members: usize) -> Columns {
        let mut sums = Sums::new(epochs.clone().count() * members);
        for unit in &self.units {
            for (row, epoch) in epochs.clone().enumerate() {
                sums.add(row * members + unit.member, unit.at(self.step(epoch)));
            }
        }
        sums.columns()
    }

    /// Adds the batteries' columns and notes to the results.
    pub(super) fn report(&self, community: &Model, details: &mut Details) {
        self.report_lines(details);
        let Some(steps) = self.units.first().map(|unit| unit.schedule.len()) else {
            return;
        };
        let blocks = &community.batteries;
        let count = community.member.len();
        let mut variant = Sums::new(1);
        let mut members = Sums::new(count);
        let mut quarters = Sums::new(steps);
        details.car_use = vec![0; count];
        details.flexible_use = vec![0; count];
        details.car_charge = vec![0; count];
        details.initial_delivery = vec![0; count];
        for unit in &self.units {
            let mut total = [0; 3];
            for step in 0..steps {
                let now = unit.at(step);
                quarters.add(step, now);
                total = [total[0] + now[0], total[1] + now[1], now[2]];
            }
            variant.add(0, total);
            members.add(unit.member, total);
            if let Some(shifted) = unit.shifted() {
                details.shifted.resize(count, 0);
                details.shifted[unit.member] += shifted;
            }
            if !blocks[unit.block].is_stationary() {
                let uses = match unit.demand {
                    Some(_) => &mut details.flexible_use,
                    None => &mut details.car_use,
                };
                uses[unit.member] += total[0] - total[1];
                details.car_charge[unit.member] += total[2] - blocks[unit.block].initial_charge();
            } else {
                details.initial_delivery[unit.member] +=
                    blocks[unit.block].initial_delivery(total[2]).min(total[1]);
            }
        }

        details.variant.extend(variant.columns());
        details.members.extend(members.columns());
        details.quarters.extend(quarters.columns());

        let mut note = |text: &str| details.notes.push(text.to_owned());
        note(
            "The baseline has no stationary batteries, and its cars charge on arrival; savings don't include the cost of batteries",
        );
        if !details.shifted.is_empty() {
            note(
                "Flexible loads run as metered in the baseline. Their stores lose no heat, so real ones save less; their energy counts \
                 as `charged_wh`, not as `used_wh`",
            );
        }
        if self
            .units
            .iter()
            .any(|unit| matches!(blocks[unit.block].control, Control::OwnBill | Control::Community))
        {
            note(
                "The battery controls `own-bill` and `community` know all future loads and prices, so a real controller saves less",
            );
        }
        if self
            .units
            .iter()
            .any(|unit| blocks[unit.block].is_stationary() && unit.states.last() > Some(&0))
        {
            note("What stationary batteries hold at the end (`stored_wh`) is no part of the savings");
        }
        let mut installed = self.units.iter().map(|unit| &blocks[unit.block]);
        if installed.any(|block| block.is_stationary() && block.initial_charge() > 0) {
            note(
                "Savings and CO2 include the energy that stationary batteries hold at the start (`initial`), which costs nothing and is nobody's production",
            );
        }
        if self.is_joint && !self.has_lines() {
            note(if self.is_in_turn {
                "Where owners trade only through agreements, the battery control `community` plans them in turn, each for what it can \
                 buy and sell; `battery_gap` is then empty"
            } else {
                "The battery control `community` treats the members as one customer, without fees on shared energy; `battery_gap` is the \
                  most that better schedules could save that customer, and is empty where the terms of trading allow no such bound"
            });
            let gap = self.gap.map(|gap| gap as f64 / 1e6);
            details.variant.push(("battery_gap", Column::Real(vec![gap])));
        }

        if blocks
            .iter()
            .any(|block| block.trips.as_ref().is_some_and(Vec::is_empty))
        {
            let warning = "`trips = []` makes a battery a car, which the baseline charges too; remove that from a home battery";
            details.warnings.push(warning.to_owned());
        }
        if !self.is_joint && blocks.iter().any(|block| block.serves_community()) && self.unserved() > 0 {
            let warning = "nobody trades, so batteries with the control `community` act as under `own-bill`, and don't plan for the lines; \
                           add [sharing] to let them";
            details.warnings.push(warning.to_owned());
        }
        if self.adjusted > 0 {
            details.warnings.push(format!(
                "schedules were adjusted by {} Wh in all, because batteries count whole watt-hours",
                self.adjusted
            ));
        }
        if self.is_nonconvex {
            details.warnings.push("`sell` is at times negative or above the price of buying, so the schedules of `own-bill` and `community` may not be optimal".to_owned());
        }
        if self.is_restricted {
            details.warnings.push("dates, `participation`, a fixed key or agreements limit what batteries with the control `community` can trade, so their schedules may not be optimal".to_owned());
        }
    }
}

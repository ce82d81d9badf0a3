//! Plans the schedules of a variant: each member's batteries in turn, and then those that the community
//! controls.
//!
//! The rules are in docs/reference/batteries.md.

mod joint;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use market::battery::{self, Battery, Error, Prices};
use meters::Clock;

use super::reach::Reach;
use super::trips::EndCharge;
use super::{Plan, Substitute, Unit, loads, trips};
use crate::CommunityError;
use crate::input::community::Community;
use crate::input::community::battery::{BatteryBlock, Control};
use crate::input::limits;
use crate::input::meter_values::MeterValues;
use crate::input::tariff::PriceTable;

/// A variant's inputs, with the models of its batteries.
struct Planner<'a> {
    community: &'a Community,
    values: &'a MeterValues,
    table: &'a PriceTable,
    clock: Clock,
    blocks: &'a [BatteryBlock],
    /// By block.
    batteries: Vec<Battery>,
    /// By block and member. They replace the block's battery, because each has a demand of its own.
    flexible: BTreeMap<(usize, usize), Flexible>,
}

/// One member's flexible load.
struct Flexible {
    demand: Arc<[i32]>,
    store: Battery,
}

/// The buy and sell prices of the tariff that was last asked for.
#[derive(Default)]
struct LastTariff {
    tariff: Option<usize>,
    buy: Vec<i64>,
    sell: Vec<i64>,
}

impl LastTariff {
    fn of(&mut self, member: usize, table: &PriceTable) -> Result<Prices<'_>, Error> {
        let tariff = table.tariff_of[member];
        if self.tariff != Some(tariff) {
            self.tariff = Some(tariff);
            let epochs = table.timeline.epochs.clone();
            let prices = epochs.map(|epoch| table.of_tariff(tariff, epoch));
            (self.buy, self.sell) = prices.map(|prices| (prices.buy, prices.sell)).unzip();
        }
        Prices::new(&self.buy, &self.sell)
    }
}

/// Returns `None` unless batteries are planned for the community. Without trading, they are planned for their
/// owners.
pub(super) fn reach(community: &Community) -> Option<Reach> {
    let mut blocks = community.batteries.iter();
    let is_joint = community.has_trades() && blocks.any(|block| block.control == Control::Community);
    is_joint.then(|| Reach::of(community))
}

/// Returns the schedules of all of a variant's batteries, before any lines act. `is_doubtful` says whether
/// the terms may keep joint schedules from being optimal.
pub(super) fn plan(
    community: &Community,
    values: &MeterValues,
    table: &PriceTable,
    is_doubtful: bool,
) -> Result<Plan, CommunityError> {
    let planner = Planner::new(community, values, table)?;
    let units = planner.for_members()?;
    let mut plan = Plan {
        first: values.first,
        adjusted: units.iter().filter_map(|unit| planner.adjustment(unit)).sum(),
        is_nonconvex: planner.is_nonconvex(&units),
        units,
        ..Plan::default()
    };

    if let Some(reach) = reach(community) {
        planner.for_community(&reach, is_doubtful, &mut plan)?;
    }
    Ok(plan)
}

/// Returns the plan in which the batteries that the community controls shift no energy. The others keep the
/// schedules that they have in `own_bill`.
pub(in crate::trade) fn idle(
    own_bill: &Plan,
    community: &Community,
    values: &MeterValues,
    table: &PriceTable,
) -> Result<Plan, CommunityError> {
    let planner = Planner::new(community, values, table)?;
    let mut plan = own_bill.clone();
    plan.substitute = Some(Substitute::Idle);

    for unit in &mut plan.units {
        let block = &planner.blocks[unit.block];
        if !block.serves_community() {
            continue;
        }

        let steps = unit.schedule.len();
        let schedule = if block.is_stationary() {
            vec![0; steps]
        } else {
            battery::charge_on_arrival(planner.battery(unit.block, unit.member), steps)
                .map_err(|error| planner.error(unit.block, unit.member, &error))?
        };
        *unit = planner.unit(unit.block, unit.member, schedule)?;
    }
    Ok(plan)
}

impl<'a> Planner<'a> {
    fn new(
        community: &'a Community,
        values: &'a MeterValues,
        table: &'a PriceTable,
    ) -> Result<Self, CommunityError> {
        let blocks = &community.batteries;
        let clock = Clock::of(community.time_zone.as_deref());
        let owners = |block: &BatteryBlock| {
            let members = community.member.iter();
            members.filter(|member| block.belongs_to(&member.name)).count()
        };
        // A block without members still takes memory for its trips.
        let count = blocks.iter().map(|block| owners(block).max(1)).sum();
        limits::check_batteries(count, &values.epochs())?;

        let mut batteries = Vec::new();
        let mut flexible = BTreeMap::new();
        for (index, block) in blocks.iter().enumerate() {
            let end_charge = match block.control {
                Control::Schedule(_) | Control::OnArrival => EndCharge::Any,
                Control::OwnUse | Control::OwnBill | Control::Community => EndCharge::AsInBaseline,
            };
            batteries.push(trips::battery(block, end_charge, &table.timeline, &clock)?);
            for (member, owner) in community.member.iter().enumerate() {
                if block.belongs_to(&owner.name)
                    && let Some(demand) = loads::demand(block, &owner.name, values, &clock)?
                {
                    let store = loads::store(block, &demand, end_charge)?;
                    flexible.insert((index, member), Flexible { demand, store });
                }
            }
        }

        Ok(Self {
            community,
            values,
            table,
            clock,
            blocks,
            batteries,
            flexible,
        })
    }

    /// Plans all members' batteries, in parallel.
    fn for_members(&self) -> Result<Vec<Unit>, CommunityError> {
        let has_battery = |member: &usize| self.blocks_of(*member).next().is_some();
        let owners: Vec<usize> = (0..self.community.member.len()).filter(has_battery).collect();

        let threads = std::thread::available_parallelism().map_or(1, usize::from);
        let plan_part = |part: &[usize]| {
            let mut units = Vec::new();
            let mut tariff = LastTariff::default();
            for member in part {
                self.for_member(*member, &mut tariff, &mut units)?;
            }
            Ok::<_, CommunityError>(units)
        };

        std::thread::scope(|scope| {
            let parts = owners.chunks(owners.len().div_ceil(threads).max(1));
            let parts: Vec<_> = parts.map(|part| scope.spawn(move || plan_part(part))).collect();
            let mut units = Vec::new();
            for part in parts {
                units.extend(part.join().expect("a planning thread panicked")?);
            }
            Ok(units)
        })
    }

    fn battery(&self, block: usize, member: usize) -> &Battery {
        let load = self.flexible.get(&(block, member));
        load.map_or(&self.batteries[block], |load| &load.store)
    }

    fn demand(&self, block: usize, member: usize) -> Option<&Arc<[i32]>> {
        self.flexible.get(&(block, member)).map(|load| &load.demand)
    }

    fn blocks_of(&self, member: usize) -> impl Iterator<Item = usize> {
        let name = &self.community.member[member].name;
        (0..self.blocks.len()).filter(move |block| self.blocks[*block].belongs_to(name))
    }

    /// Plans a member's batteries. Each sees the load with those before it, so the fixed schedules come
    /// first.
    fn for_member(
        &self,
        member: usize,
        tariff: &mut LastTariff,
        units: &mut Vec<Unit>,
    ) -> Result<(), CommunityError> {
        let mut blocks: Vec<usize> = self.blocks_of(member).collect();
        blocks.sort_by_key(|block| match self.blocks[*block].control {
            Control::OnArrival | Control::Schedule(_) => 0,
            Control::OwnUse | Control::OwnBill => 1,
            Control::Community => 2,
        });

        // A flexible load counts as metered until its turn, so that each plan can only improve on the
        // baseline.
        let mut net = self.net(member);
        for demand in blocks.iter().filter_map(|block| self.demand(*block, member)) {
            add(&mut net, demand);
        }

        for index in blocks {
            let block = &self.blocks[index];
            let battery = self.battery(index, member);
            if let Some(demand) = self.demand(index, member) {
                for (net, drawn) in net.iter_mut().zip(demand.iter()) {
                    *net -= i64::from(*drawn);
                }
            }

            let schedule = match &block.control {
                Control::OnArrival => battery::charge_on_arrival(battery, net.len()),
                Control::OwnUse => battery::own_use(battery, &net),
                Control::OwnBill | Control::Community => tariff
                    .of(member, self.table)
                    .and_then(|prices| battery::own_bill(battery, &net, prices)),
                Control::Schedule(path) => {
                    let name = &self.community.member[member].name;
                    let rows = self.values.schedules.of(path, name);
                    let rows = rows.map_err(|reason| block.error(reason))?;

                    // The power per step is rounded up here, so that a schedule which exceeds it only by
                    // rounding is adjusted and not refused.
                    battery.fit(&rows.energy, (block.power + 3) / 4)
                }
            };
            let schedule = schedule.map_err(|error| self.error(index, member, &error))?;
            add(&mut net, &schedule);
            units.push(self.unit(index, member, schedule)?);
        }
        Ok(())
    }

    /// Returns the watt-hours by which a unit departs from the schedule in its file, if it has one.
    fn adjustment(&self, unit: &Unit) -> Option<u64> {
        let Control::Schedule(path) = &self.blocks[unit.block].control else {
            return None;
        };
        let name = &self.community.member[unit.member].name;
        let wanted = &self.values.schedules.of(path, name).ok()?.energy;
        let steps = wanted.iter().zip(&unit.schedule);
        let differences = steps.map(|(wanted, taken)| u64::from(wanted.abs_diff(*taken)));
        Some(differences.sum())
    }

    /// Checks a schedule and computes its states.
    fn unit(&self, block: usize, member: usize, schedule: Vec<i32>) -> Result<Unit, CommunityError> {
        let states = self.battery(block, member).states(&schedule);
        let states = states.map_err(|error| self.error(block, member, &error))?;
        Ok(Unit {
            block,
            member,
            demand: self.demand(block, member).cloned(),
            // A capacity is at most 1000 MWh, which fits.
            states: states.iter().map(|state| *state as i32).collect(),
            schedule,
        })
    }

    /// Describes a battery's error with its owner and the local time, and with the row of its schedule file
    /// if there is one.
    fn error(&self, block: usize, member: usize, error: &Error) -> CommunityError {
        let block = &self.blocks[block];
        let name = &self.community.member[member].name;
        let reason = format!(
            "{name} {}",
            trips::describe(error, self.values.first, &self.clock)
        );

        if let (Control::Schedule(path), Some(step)) = (&block.control, error.step())
            && let Ok(rows) = self.values.schedules.of(path, name)
        {
            let place = rows.place(path, step);
            return block.error(format!(
                "{place}: {reason}. Correct `energy_wh` here or earlier, or change the battery"
            ));
        }
        block.error(reason)
    }

    /// Returns a member's use minus production, before batteries.
    fn net(&self, member: usize) -> Vec<i64> {
        let scale = self.community.member[member].terms.scale_production;
        let flows = self.values.of_member(member);
        flows
            .map(|(used, made)| i64::from(used) - scale.of(made.into()))
            .collect()
    }

    fn production(&self, member: usize, epoch: u64) -> i64 {
        let (_, made) = self.values.in_epoch(member, epoch);
        let scale = self.community.member[member].terms.scale_production;
        scale.of(made.into())
    }

    /// Whether an optimising battery meets prices at which its plan may not be the best.
    fn is_nonconvex(&self, units: &[Unit]) -> bool {
        let optimises = |unit: &&Unit| {
            let block = &self.blocks[unit.block];
            block.can_store() && matches!(block.control, Control::OwnBill | Control::Community)
        };
        let tariffs: BTreeSet<usize> = units
            .iter()
            .filter(optimises)
            .map(|unit| self.table.tariff_of[unit.member])
            .collect();

        tariffs.into_iter().any(|tariff| {
            let mut prices = self
                .values
                .epochs()
                .map(|epoch| self.table.of_tariff(tariff, epoch));
            prices.any(|prices| !(0..=prices.buy).contains(&prices.sell))
        })
    }
}

/// Adds a series to a load, step by step.
fn add<T: Copy + Into<i64>>(load: &mut [i64], more: &[T]) {
    for (load, more) in load.iter_mut().zip(more) {
        *load += (*more).into();
    }
}

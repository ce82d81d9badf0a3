//! Plans the schedules of a variant: each member's batteries in turn, and then those that the community controls together.

use std::collections::BTreeSet;

use market::battery::{self, Battery, Error, PooledPrices, Prices};
use meters::Clock;

use super::{Plan, Unit, trips};
use crate::CommunityError;
use crate::input::community::Community;
use crate::input::community::battery::{BatteryBlock, Control};
use crate::input::limits;
use crate::input::meter_values::MeterValues;
use crate::input::quantity::WHOLE;
use crate::input::tariff::PriceTable;

struct Planner<'a> {
    community: &'a Community,
    values: &'a MeterValues,
    table: &'a PriceTable,
    clock: Clock,
    blocks: &'a [BatteryBlock],
    /// By block.
    batteries: Vec<Battery>,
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
        if self.tariff.replace(tariff) != Some(tariff) {
            let prices = table
                .timeline
                .epochs
                .clone()
                .map(|epoch| table.of_tariff(tariff, epoch));
            (self.buy, self.sell) = prices.map(|prices| (prices.buy, prices.sell)).unzip();
        }
        Prices::new(&self.buy, &self.sell)
    }
}

/// Whether batteries are planned for the community. Without trading, they are planned for their owners.
pub(super) fn is_joint(community: &Community) -> bool {
    let mut blocks = community.terms.batteries.iter();
    community.has_trades() && blocks.any(|block| block.control == Control::Community)
}

pub(super) fn plan(
    community: &Community,
    values: &MeterValues,
    table: &PriceTable,
) -> Result<Plan, CommunityError> {
    let (blocks, clock) = (
        &community.terms.batteries,
        Clock::of(community.time_zone.as_deref()),
    );
    let owners = |block: &BatteryBlock| {
        community
            .member
            .iter()
            .filter(|member| block.belongs_to(&member.name))
            .count()
    };
    // A block without members still takes memory for its trips.
    limits::check_batteries(
        blocks.iter().map(|block| owners(block).max(1)).sum(),
        &values.epochs(),
    )?;
    let batteries = blocks
        .iter()
        .map(|block| trips::battery(block, &table.timeline, &clock));
    let planner = Planner {
        batteries: batteries.collect::<Result<_, _>>()?,
        community,
        values,
        table,
        clock,
        blocks,
    };
    let mut units = planner.for_members()?;
    let gap = is_joint(community)
        .then(|| planner.for_community(&mut units))
        .transpose()?;
    Ok(Plan {
        first: values.first,
        units,
        gap: gap.flatten(),
    })
}

impl Planner<'_> {
    /// Plans all members' batteries, in parallel.
    fn for_members(&self) -> Result<Vec<Unit>, CommunityError> {
        let has_battery = |member: &usize| self.blocks_of(*member).next().is_some();
        let owners: Vec<usize> = (0..self.community.member.len()).filter(has_battery).collect();
        let threads = std::thread::available_parallelism().map_or(1, usize::from);
        let plan_part = |part: &[usize]| {
            let (mut units, mut tariff) = (Vec::new(), LastTariff::default());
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

    fn blocks_of(&self, member: usize) -> impl Iterator<Item = usize> {
        let name = &self.community.member[member].name;
        (0..self.blocks.len()).filter(move |block| self.blocks[*block].belongs_to(name))
    }

    /// Plans a member's batteries. Each sees the load with those before it, so the fixed schedules come first.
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
        let mut net = self.net(member);
        for index in blocks {
            let (block, battery) = (&self.blocks[index], &self.batteries[index]);
            let schedule = match &block.control {
                Control::OnArrival => battery::charge_on_arrival(battery, net.len()),
                Control::OwnUse => battery::own_use(battery, &net),
                Control::OwnBill | Control::Community => tariff
                    .of(member, self.table)
                    .and_then(|prices| battery::own_bill(battery, &net, prices)),
                Control::Schedule(path) => {
                    let name = &self.community.member[member].name;
                    let rows = self
                        .values
                        .schedules
                        .of(path, name)
                        .map_err(|reason| block.error(reason))?;
                    Ok(rows.energy.clone())
                }
            };
            let schedule = schedule.map_err(|error| self.error(index, member, &error))?;
            add(&mut net, &schedule);
            units.push(self.unit(index, member, schedule)?);
        }
        Ok(())
    }

    /// Checks a schedule and computes its states.
    fn unit(&self, block: usize, member: usize, schedule: Vec<i32>) -> Result<Unit, CommunityError> {
        let states = self.batteries[block].states(&schedule);
        let states = states.map_err(|error| self.error(block, member, &error))?;
        Ok(Unit {
            block,
            member,
            // The largest capacity fits.
            states: states.iter().map(|state| *state as i32).collect(),
            schedule,
        })
    }

    fn error(&self, block: usize, member: usize, error: &Error) -> CommunityError {
        let (block, name) = (&self.blocks[block], &self.community.member[member].name);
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
        let scale = self.community.terms.members[member].scale_production;
        let flows = self.values.of_member(member);
        flows
            .map(|(used, made)| i64::from(used) - scale.of(made.into()))
            .collect()
    }

    /// Improves the schedules of the batteries that the community controls, and returns the gap in millionths of the currency.
    fn for_community(&self, units: &mut [Unit]) -> Result<Option<i64>, CommunityError> {
        let is_joint = |unit: &Unit| self.blocks[unit.block].control == Control::Community;
        let joint: Vec<usize> = (0..units.len()).filter(|unit| is_joint(&units[*unit])).collect();
        let Some(first) = joint.first().map(|unit| &self.blocks[units[*unit].block]) else {
            return Ok(None);
        };
        let invalid = |error: Error| first.error(trips::describe(&error, self.values.first, &self.clock));
        let batteries = || joint.iter().map(|unit| &self.batteries[units[*unit].block]);
        limits::check_battery_kinds(batteries().collect::<BTreeSet<_>>().len(), &self.values.epochs())?;
        let batteries: Vec<Battery> = batteries().cloned().collect();

        let timeline = &self.table.timeline;
        let mut total = vec![0; timeline.epochs.clone().count()];
        let (mut pool, mut tariff) = (
            PooledPrices::new(total.len()).map_err(invalid)?,
            LastTariff::default(),
        );
        let mut rest = &*units;
        for (member, terms) in self.community.terms.members.iter().enumerate() {
            let own;
            (own, rest) = rest.split_at(rest.partition_point(|unit| unit.member == member));
            let mut net = self.net(member);
            for unit in own.iter().filter(|unit| !is_joint(unit)) {
                add(&mut net, &unit.schedule);
            }
            // Of the other members, only the load that takes part in sharing can be served.
            if !own.iter().any(is_joint) {
                let share = terms.participation.map_or(WHOLE, |share| share.0.into());
                for (net, epoch) in net.iter_mut().zip(timeline.epochs.clone()) {
                    let is_member = terms.period.contains(timeline.day(epoch).date);
                    *net = if is_member {
                        net.signum() * super::up_to(net.abs(), share, WHOLE)
                    } else {
                        0
                    };
                }
            }
            tariff
                .of(member, self.table)
                .and_then(|prices| pool.add(&net, prices))
                .map_err(invalid)?;
            add(&mut total, &net);
        }
        let [buy, sell] = pool.buy_and_sell();
        let start = joint
            .iter()
            .map(|unit| std::mem::take(&mut units[*unit].schedule))
            .collect();
        let plan =
            Prices::new(&buy, &sell).and_then(|prices| battery::community(&batteries, start, &total, prices));
        let plan = plan.map_err(invalid)?;
        let gap = i64::try_from((plan.gap() + 999) / 1_000).unwrap_or(i64::MAX);
        for (unit, schedule) in joint.into_iter().zip(plan.schedules) {
            units[unit] = self.unit(units[unit].block, units[unit].member, schedule)?;
        }
        Ok(Some(gap))
    }
}

fn add<T: Copy + Into<i64>>(load: &mut [i64], more: &[T]) {
    for (load, more) in load.iter_mut().zip(more) {
        *load += (*more).into();
    }
}

//! Plans the schedules of a variant: each member's batteries in turn, and then those that the community controls.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use market::battery::{self, Battery, Error, PooledPrices, Prices};
use meters::Clock;

use super::reach::Reach;
use super::turns::{self, Claims, Store};
use super::{Plan, Unit, loads, trips};
use crate::CommunityError;
use crate::input::community::Model;
use crate::input::community::battery::{BatteryBlock, Control};
use crate::input::limits;
use crate::input::meter_values::MeterValues;

use crate::input::tariff::PriceTable;

struct Planner<'a> {
    community: &'a Model,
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

/// Returns `None` unless batteries are planned for the community. Without trading, they are planned for their owners.
pub(super) fn reach(community: &Model) -> Option<Reach> {
    let mut blocks = community.batteries.iter();
    (community.has_trades() && blocks.any(|block| block.control == Control::Community))
        .then(|| Reach::of(community))
}

pub(super) fn plan(
    community: &Model,
    values: &MeterValues,
    table: &PriceTable,
) -> Result<Plan, CommunityError> {
    let blocks = &community.batteries;
    let clock = Clock::of(community.time_zone.as_deref());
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

    let mut batteries = Vec::new();
    let mut flexible = BTreeMap::new();
    for (index, block) in blocks.iter().enumerate() {
        let ends_charged = !matches!(block.control, Control::Schedule(_) | Control::OnArrival);
        batteries.push(trips::battery(block, ends_charged, &table.timeline, &clock)?);
        for (member, owner) in community.member.iter().enumerate() {
            if block.belongs_to(&owner.name)
                && let Some(demand) = loads::demand(block, &owner.name, values, &clock)?
            {
                let store = loads::store(block, &demand, ends_charged)?;
                flexible.insert((index, member), Flexible { demand, store });
            }
        }
    }

    let planner = Planner {
        batteries,
        flexible,
        community,
        values,
        table,
        clock,
        blocks,
    };
    let units = planner.for_members()?;
    let mut plan = Plan {
        first: values.first,
        adjusted: units.iter().filter_map(|unit| planner.adjustment(unit)).sum(),
        is_nonconvex: planner.is_nonconvex(&units),
        units,
        ..Plan::default()
    };
    if let Some(reach) = reach(community) {
        planner.for_community(&reach, &mut plan)?;
    }
    Ok(plan)
}

/// Members as one customer, by step.
struct Customer {
    net: Vec<i64>,
    buy: Vec<i64>,
    sell: Vec<i64>,
}

impl Planner<'_> {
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

        // A flexible load counts as metered until its turn, so that each plan can only improve on the baseline.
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
                    let rows = self
                        .values
                        .schedules
                        .of(path, name)
                        .map_err(|reason| block.error(reason))?;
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
        Some(steps.map(|(a, b)| u64::from(a.abs_diff(*b))).sum())
    }

    /// Checks a schedule and computes its states.
    fn unit(&self, block: usize, member: usize, schedule: Vec<i32>) -> Result<Unit, CommunityError> {
        let states = self.battery(block, member).states(&schedule);
        let states = states.map_err(|error| self.error(block, member, &error))?;
        Ok(Unit {
            block,
            member,
            demand: self.demand(block, member).cloned(),
            // The largest capacity fits.
            states: states.iter().map(|state| *state as i32).collect(),
            schedule,
        })
    }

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
        self.community.member[member]
            .terms
            .scale_production
            .of(made.into())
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

    /// Returns a member's net load with its batteries, except those that the community controls.
    fn fixed_load(&self, member: usize, units: &[Unit]) -> Vec<i64> {
        self.load_with(member, units, |block| !block.serves_community())
    }

    /// Returns a member's net load with the batteries of some blocks.
    fn load_with(&self, member: usize, units: &[Unit], counts: fn(&BatteryBlock) -> bool) -> Vec<i64> {
        let mut net = self.net(member);
        let own = units[units.partition_point(|unit| unit.member < member)..].iter();
        for unit in own.take_while(|unit| unit.member == member) {
            if counts(&self.blocks[unit.block]) {
                add(&mut net, &unit.schedule);
            }
        }
        net
    }

    /// Returns what the rival agreements leave of their parties' net loads. A rival's need counts even if it has a lower priority
    /// than a battery's owner, because the members gain nothing if a battery takes what another of them would have used.
    fn left_by_rivals(&self, reach: &Reach, units: &[Unit]) -> BTreeMap<usize, Vec<i64>> {
        let timeline = &self.table.timeline;
        let mut loads = BTreeMap::new();
        for rival in &reach.rivals {
            let [mut seller, mut buyer] = [rival.seller, rival.buyer].map(|member| {
                loads
                    .remove(&member)
                    .unwrap_or_else(|| self.fixed_load(member, units))
            });
            for ((seller, buyer), epoch) in seller.iter_mut().zip(&mut buyer).zip(timeline.epochs.clone()) {
                let production = || self.production(rival.seller, epoch);
                let served = rival.delivery(
                    (-*seller).max(0),
                    (*buyer).max(0),
                    timeline.day(epoch).date,
                    production,
                );
                *seller += served.taken;
                *buyer -= served.covered;
            }
            loads.extend([(rival.seller, seller), (rival.buyer, buyer)]);
        }
        loads
    }

    /// Adds up members' loads without the batteries that the community controls. With `reach`, only what those can serve counts.
    fn customer(
        &self,
        members: impl Iterator<Item = usize>,
        units: &[Unit],
        reach: Option<&Reach>,
    ) -> Result<Customer, Error> {
        let timeline = &self.table.timeline;
        let mut total = vec![0; timeline.epochs.clone().count()];
        let mut pool = PooledPrices::new(total.len())?;
        let mut tariff = LastTariff::default();
        let mut left = reach
            .map(|reach| self.left_by_rivals(reach, units))
            .unwrap_or_default();
        for member in members {
            let mut net = left
                .remove(&member)
                .unwrap_or_else(|| self.fixed_load(member, units));
            if let Some(reach) = reach {
                for (net, epoch) in net.iter_mut().zip(timeline.epochs.clone()) {
                    let production = |seller| self.production(seller, epoch);
                    *net = reach.members[member].reachable(*net, timeline.day(epoch).date, production);
                }
            }
            pool.add(&net, tariff.of(member, self.table)?)?;
            add(&mut total, &net);
        }
        let [buy, sell] = pool.buy_and_sell();
        Ok(Customer {
            net: total,
            buy,
            sell,
        })
    }

    /// Improves the schedules of the batteries that the community controls. Those whose owners can trade on the same days are planned
    /// together, and those whose owners trade only through agreements then in turn. Those whose owners never can trade keep their schedules.
    fn for_community(&self, reach: &Reach, plan: &mut Plan) -> Result<(), CommunityError> {
        let timeline = &self.table.timeline;
        let days_of = |member: usize| -> Vec<bool> {
            timeline
                .days
                .iter()
                .map(|day| reach.members[member].is_connected(day.date))
                .collect()
        };
        let mut groups = BTreeMap::<Vec<bool>, Vec<usize>>::new();
        for (index, unit) in plan.units.iter().enumerate() {
            if self.blocks[unit.block].serves_community() {
                groups.entry(days_of(unit.member)).or_default().push(index);
            }
        }
        groups.retain(|days, _| days.contains(&true));
        plan.is_joint = true;
        let joint = || groups.values().flatten().map(|unit| &plan.units[*unit]);
        let Some(first) = joint().next().map(|unit| &self.blocks[unit.block]) else {
            plan.gap = Some(0);
            return Ok(());
        };
        let invalid = |error: Error| first.error(trips::describe(&error, self.values.first, &self.clock));
        let kinds: BTreeSet<_> = joint()
            .map(|unit| self.battery(unit.block, unit.member))
            .collect();
        limits::check_battery_kinds(kinds.len(), &self.values.epochs())?;
        let has_dates = groups.keys().any(|days| days.contains(&false));
        plan.is_restricted = has_dates || joint().any(|unit| !reach.is_unrestricted(unit.member));
        if plan.is_restricted && !reach.has_table {
            plan.fallback = Some(Arc::new(plan.clone()));
        }

        let takes_turns = |unit: &usize| reach.members[plan.units[*unit].member].takes_turns();
        let mut in_turn = Vec::from_iter(groups.values().flatten().copied().filter(takes_turns));
        if !limits::allows_turns(reach.contracts.len(), &self.values.epochs()) {
            in_turn.clear();
        }
        plan.is_in_turn = in_turn.len() == joint().count();

        if !plan.is_in_turn {
            self.as_one_customer(reach, &groups, plan, invalid)?;
        }
        if !in_turn.is_empty() {
            for store in self.in_turn(reach, &in_turn, &plan.units).map_err(invalid)? {
                let block = plan.units[store.unit].block;
                plan.units[store.unit] = self.unit(block, store.owner, store.schedule)?;
            }
        }
        Ok(())
    }

    /// Plans `groups` of units, which are keyed by the days on which their owners can trade, for the members' joint load.
    fn as_one_customer(
        &self,
        reach: &Reach,
        groups: &BTreeMap<Vec<bool>, Vec<usize>>,
        plan: &mut Plan,
        invalid: impl Fn(Error) -> CommunityError + Copy,
    ) -> Result<(), CommunityError> {
        let timeline = &self.table.timeline;
        let is_ever_connected = |member: &usize| {
            let mut days = timeline.days.iter();
            days.any(|day| reach.members[*member].is_connected(day.date))
        };
        let connected = (0..reach.members.len()).filter(is_ever_connected);
        let mut all = self
            .customer(connected, &plan.units, Some(reach))
            .map_err(invalid)?;
        for (days, group) in groups.iter().rev() {
            let connected: Vec<bool> = self
                .values
                .epochs()
                .map(|epoch| days[timeline.moment(epoch).0])
                .collect();
            let room = (reach.root_limits).map(|limits| self.room(limits, group, &plan.units));
            let (schedules, gap) = self
                .for_group(group, &connected, &all, room.as_deref(), &mut plan.units)
                .map_err(invalid)?;
            // The bound holds only if all batteries were planned at once, for a load that they can trade with freely.
            if !plan.is_restricted && !reach.is_estimate() {
                plan.gap = gap.map(|gap| i64::try_from((gap + 999) / 1_000).unwrap_or(i64::MAX));
            }
            for (unit, schedule) in group.iter().zip(schedules) {
                for ((net, energy), is_connected) in all.net.iter_mut().zip(&schedule).zip(&connected) {
                    *net += i64::from(*energy) * i64::from(*is_connected);
                }
                let unit = &mut plan.units[*unit];
                *unit = self.unit(unit.block, unit.member, schedule)?;
            }
        }
        Ok(())
    }

    /// Returns new schedules for the `chosen` units, whose owners trade only through agreements.
    fn in_turn(&self, reach: &Reach, chosen: &[usize], units: &[Unit]) -> Result<Vec<Store<'_>>, Error> {
        let timeline = &self.table.timeline;
        let members = reach.members.len();
        let load = |member: usize| self.load_with(member, units, |_| true);
        let production = |member: usize, epoch: u64| self.production(member, epoch);
        let mut claims = Claims::new(&reach.contracts, members, timeline, load, production);

        let pooled = Vec::from_iter((0..members).filter(|member| reach.members[*member].is_pooled()));
        claims.add_pool(&pooled, |member| {
            let steps = load(member).into_iter().zip(timeline.epochs.clone());
            let part = |(net, epoch)| reach.members[member].pooled_part(net, timeline.day(epoch).date);
            steps.map(part).collect()
        });

        let store = |&index: &usize| {
            let unit = &units[index];
            Store {
                unit: index,
                owner: unit.member,
                block: &self.blocks[unit.block],
                battery: self.battery(unit.block, unit.member),
                schedule: unit.schedule.clone(),
            }
        };
        let mut stores = Vec::from_iter(chosen.iter().map(store));
        let room = reach.root_limits.map(|limits| self.room(limits, &[], units));
        turns::plan(&mut stores, &reach.contracts, claims, self.table, room)?;
        Ok(stores)
    }

    /// Returns, by step, the least and the most that a `group` of units can charge within the root's limits. The root carries all
    /// loads and batteries, whether or not their owners can trade.
    fn room(&self, [import, export]: [i64; 2], group: &[usize], units: &[Unit]) -> Vec<[i64; 2]> {
        let mut flows = vec![0; self.values.epochs().count()];
        for member in 0..self.community.member.len() {
            add(&mut flows, &self.net(member));
        }
        for (index, unit) in units.iter().enumerate() {
            if group.binary_search(&index).is_err() {
                add(&mut flows, &unit.schedule);
            }
        }
        let room = |flow: i64| [-export, import].map(|limit| limit.saturating_sub(flow));
        flows.into_iter().map(room).collect()
    }

    /// Plans some units for `all` in the steps in which they are `connected`, and for their owners in the others. It takes their
    /// schedules as the start, and returns the new ones. Without a limited [room](Self::room), it also returns their gap.
    fn for_group(
        &self,
        group: &[usize],
        connected: &[bool],
        all: &Customer,
        room: Option<&[[i64; 2]]>,
        units: &mut [Unit],
    ) -> Result<(Vec<Vec<i32>>, Option<i128>), Error> {
        let batteries: Vec<Battery> = group
            .iter()
            .map(|unit| self.battery(units[*unit].block, units[*unit].member).clone())
            .collect();
        let start: Vec<Vec<i32>> = group
            .iter()
            .map(|unit| std::mem::take(&mut units[*unit].schedule))
            .collect();
        let plan_for = |customer: &Customer, start| {
            let net = &customer.net;
            let prices = Prices::new(&customer.buy, &customer.sell)?;
            let Some(room) = room else {
                let plan = battery::community(&batteries, start, net, prices)?;
                let gap = plan.gap();
                return Ok((plan.schedules, Some(gap)));
            };
            let limits =
                (room.iter().zip(net)).map(|(room, net)| room.map(|energy| energy.saturating_add(*net)));
            Ok((
                battery::community_within(&batteries, start, net, prices, &Vec::from_iter(limits))?,
                None,
            ))
        };
        if !connected.contains(&false) {
            return plan_for(all, start);
        }
        let owners: BTreeSet<usize> = group.iter().map(|unit| units[*unit].member).collect();
        let mut customer = self.customer(owners.iter().copied(), units, None)?;
        for step in (0..connected.len()).filter(|step| connected[*step]) {
            customer.net[step] = all.net[step];
            customer.buy[step] = all.buy[step];
            customer.sell[step] = all.sell[step];
        }
        let (mut schedules, gap) = plan_for(&customer, start.clone())?;
        if owners.len() > 1 {
            // Outside the community, the owners can't serve each other either.
            for ((battery, schedule), own) in batteries.iter().zip(&mut schedules).zip(start) {
                let mut operation = battery.start();
                for ((energy, own), is_connected) in schedule.iter_mut().zip(own).zip(connected) {
                    *energy = operation.apply(i64::from(if *is_connected { *energy } else { own }));
                }
            }
        }
        Ok((schedules, gap))
    }
}

fn add<T: Copy + Into<i64>>(load: &mut [i64], more: &[T]) {
    for (load, more) in load.iter_mut().zip(more) {
        *load += (*more).into();
    }
}

//! Improves the schedules of the batteries with the control `community`, starting from those of `own-bill`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use market::battery::{self, Battery, Error, PooledPrices, Prices};

use super::{LastTariff, Planner, add};
use crate::CommunityError;
use crate::input::community::battery::BatteryBlock;
use crate::input::limits;
use crate::trade::batteries::reach::Reach;
use crate::trade::batteries::turns::{self, Claims, Store};
use crate::trade::batteries::{Plan, Substitute, Unit, trips};
use crate::trade::lines::ChargeRange;

/// Indexes of units, keyed by whether their owners can trade on each day of the timeline.
type Groups = BTreeMap<Vec<bool>, Vec<usize>>;

/// Members as one customer, by step.
struct Customer {
    /// Use minus production, in watt-hours.
    net: Vec<i64>,
    /// The members' mean prices, weighted by need and by surplus.
    buy: Vec<i64>,
    sell: Vec<i64>,
}

/// New schedules for a group of units.
struct GroupPlan {
    schedules: Vec<Vec<i32>>,
    /// The most that better schedules could save, in billionths of the currency. Unknown behind a root line.
    gap: Option<i128>,
}

impl Planner<'_> {
    /// Improves the schedules of the batteries that the community controls. Those whose owners can trade on
    /// the same days are planned together, and those whose owners trade only through agreements then in turn.
    /// Those whose owners never can trade keep their schedules.
    pub(super) fn for_community(
        &self,
        reach: &Reach,
        is_doubtful: bool,
        plan: &mut Plan,
    ) -> Result<(), CommunityError> {
        let groups = self.groups(reach, &plan.units);
        plan.is_joint = true;
        let joint = || groups.values().flatten().map(|unit| &plan.units[*unit]);
        let Some(first_block) = joint().next().map(|unit| &self.blocks[unit.block]) else {
            plan.gap = Some(0);
            return Ok(());
        };

        let invalid =
            |error: Error| first_block.error(trips::describe(&error, self.values.first, &self.clock));
        let kinds: BTreeSet<_> = joint()
            .map(|unit| self.battery(unit.block, unit.member))
            .collect();
        limits::check_battery_kinds(kinds.len(), &self.values.epochs())?;

        // A table's trades are made for one set of schedules, so there is no choice with a table.
        let has_choice = (is_doubtful || plan.is_nonconvex) && !reach.has_table;
        let own_bill = has_choice.then(|| plan.clone());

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

        plan.fallback = own_bill.map(|own_bill| {
            Arc::new(Plan {
                // Schedules that replace these are cheaper, so the bound holds for them too.
                gap: plan.gap,
                is_in_turn: plan.is_in_turn,
                substitute: Some(Substitute::OwnBill),
                ..own_bill
            })
        });
        Ok(())
    }

    /// Groups the units that the community controls, without those whose owners can never trade.
    fn groups(&self, reach: &Reach, units: &[Unit]) -> Groups {
        let mut groups = Groups::new();
        for (index, unit) in units.iter().enumerate() {
            if self.blocks[unit.block].serves_community() {
                let access = &reach.members[unit.member];
                let days = self.table.timeline.days.iter();
                let connected = days.map(|day| access.is_connected(day.date));
                groups.entry(connected.collect()).or_default().push(index);
            }
        }
        groups.retain(|days, _| days.contains(&true));
        groups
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

    /// Returns what the rival agreements leave of their parties' net loads. A rival's need counts even if it
    /// has a lower priority than a battery's owner, because the members gain nothing if a battery takes what
    /// another of them would have used.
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

    /// Adds up members' loads without the batteries that the community controls. With `reach`, only what
    /// those can serve counts.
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
        let mut after_rivals = reach
            .map(|reach| self.left_by_rivals(reach, units))
            .unwrap_or_default();

        for member in members {
            let mut net = after_rivals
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

    /// Plans one group after another, for the members' joint load.
    fn as_one_customer(
        &self,
        reach: &Reach,
        groups: &Groups,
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
            let is_connected = |epoch: u64| {
                let (day, _) = timeline.moment(epoch);
                days[day]
            };
            let connected = Vec::from_iter(self.values.epochs().map(is_connected));
            let room = reach
                .root_limits
                .map(|limits| self.room(limits, group, &plan.units));
            let GroupPlan { schedules, gap } = self
                .for_group(group, &connected, &all, room.as_deref(), &mut plan.units)
                .map_err(invalid)?;

            // The bound holds only if all batteries were planned at once.
            if groups.len() == 1 {
                // It is rounded up to millionths, so that it stays a bound.
                plan.gap = gap.map(|gap| i64::try_from((gap + 999) / 1_000).unwrap_or(i64::MAX));
            }

            // Later groups see these schedules as load, but only while their owners can trade.
            for (unit, schedule) in group.iter().zip(schedules) {
                for ((net, energy), is_connected) in all.net.iter_mut().zip(&schedule).zip(&connected) {
                    if *is_connected {
                        *net += i64::from(*energy);
                    }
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

    /// Returns, by step, the least and the most that a `group` of units can charge within the root's limits.
    /// The root carries all loads and batteries, whether or not their owners can trade.
    fn room(&self, [import, export]: [i64; 2], group: &[usize], units: &[Unit]) -> Vec<ChargeRange> {
        let mut flows = vec![0; self.values.epochs().count()];
        for member in 0..self.community.member.len() {
            add(&mut flows, &self.net(member));
        }
        for (index, unit) in units.iter().enumerate() {
            if group.binary_search(&index).is_err() {
                add(&mut flows, &unit.schedule);
            }
        }

        let room = |flow: i64| ChargeRange {
            min_wh: (-export).saturating_sub(flow),
            max_wh: import.saturating_sub(flow),
        };
        flows.into_iter().map(room).collect()
    }

    /// Plans some units for `all` in the steps in which they are `connected`, and for their owners in the
    /// others. It takes their schedules as the start, and returns the new ones.
    fn for_group(
        &self,
        group: &[usize],
        connected: &[bool],
        all: &Customer,
        room: Option<&[ChargeRange]>,
        units: &mut [Unit],
    ) -> Result<GroupPlan, Error> {
        let batteries: Vec<Battery> = group
            .iter()
            .map(|unit| self.battery(units[*unit].block, units[*unit].member).clone())
            .collect();
        let start: Vec<Vec<i32>> = group
            .iter()
            .map(|unit| std::mem::take(&mut units[*unit].schedule))
            .collect();
        if !connected.contains(&false) {
            return plan_for_customer(&batteries, start, all, room);
        }

        let owners: BTreeSet<usize> = group.iter().map(|unit| units[*unit].member).collect();
        let mut customer = self.customer(owners.iter().copied(), units, None)?;
        for step in (0..connected.len()).filter(|step| connected[*step]) {
            customer.net[step] = all.net[step];
            customer.buy[step] = all.buy[step];
            customer.sell[step] = all.sell[step];
        }
        let mut plan = plan_for_customer(&batteries, start.clone(), &customer, room)?;

        // Outside the community, the owners can't serve each other either, so each follows its own schedule
        // there.
        if owners.len() > 1 {
            for ((battery, schedule), own) in batteries.iter().zip(&mut plan.schedules).zip(start) {
                let mut operation = battery.start();
                for ((energy, own), is_connected) in schedule.iter_mut().zip(own).zip(connected) {
                    let wanted = if *is_connected { *energy } else { own };
                    *energy = operation.apply(wanted.into());
                }
            }
        }
        Ok(plan)
    }
}

/// Improves the schedules in `start` for one customer, within the `room` that a root line leaves in each
/// step.
fn plan_for_customer(
    batteries: &[Battery],
    start: Vec<Vec<i32>>,
    customer: &Customer,
    room: Option<&[ChargeRange]>,
) -> Result<GroupPlan, Error> {
    let prices = Prices::new(&customer.buy, &customer.sell)?;
    let Some(room) = room else {
        let plan = battery::community(batteries, start, &customer.net, prices)?;
        return Ok(GroupPlan {
            gap: Some(plan.gap()),
            schedules: plan.schedules,
        });
    };

    // The planner limits the customer's net load, and not the batteries' charging.
    let net_limits = |(room, net): (&ChargeRange, &i64)| {
        [room.min_wh.saturating_add(*net), room.max_wh.saturating_add(*net)]
    };
    let limits = Vec::from_iter(room.iter().zip(&customer.net).map(net_limits));
    let schedules = battery::community_within(batteries, start, &customer.net, prices, &limits)?;
    Ok(GroupPlan { schedules, gap: None })
}

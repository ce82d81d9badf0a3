//! A market that agents drive one quarter-hour at a time, with their batteries and their orders.
//!
//! It calls [`Market::step`] as a study does, and treats the agents' actions like schedules and bids from
//! files. A study of the saved files therefore gives the same bills.

mod ranges;
mod save;
mod setup;
pub(crate) mod storage;

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use market::auction::{Order, Side};

use super::batteries::dispatch::Dispatcher;
use super::batteries::operated::Operated;
use super::magnitude::Bound;
use super::outcome::Account;
use super::totals::Totals;
use super::{Inputs, Market, price_units};
use crate::input::community::Community;
use crate::input::findings::Finding;
use crate::input::meter_values::MeterValues;
use crate::input::variant::AS_AGREED;
use crate::{CommunityError, Error};
pub use ranges::ObservationRanges;

/// The largest order in watt-hours, and its largest price: the limits of a bid file.
const MAX_ORDER_AMOUNT: u64 = 1_000_000_000_000;

/// A member who acts.
#[derive(Clone, Debug)]
pub struct Agent {
    /// The member's name.
    pub name: String,
    /// The name of each battery, and the most watt-hours at its terminals in a quarter-hour.
    pub batteries: Vec<(String, i64)>,
    /// The largest need or surplus in any quarter-hour, before batteries, in watt-hours.
    pub largest_net: i64,
    member: usize,
}

impl Agent {
    fn new(member: usize, batteries: &[Operated], community: &Community, values: &MeterValues) -> Self {
        let blocks = batteries
            .iter()
            .map(|battery| &community.batteries[battery.block]);
        let scale = community.member[member].terms.scale_production;
        let net = |(used, made): (u32, u32)| (i64::from(used) - scale.of(made.into())).abs();
        Self {
            name: community.member[member].name.clone(),
            batteries: blocks
                .map(|block| (block.name.clone(), block.power / 4))
                .collect(),
            largest_net: values.of_member(member).map(net).max().unwrap_or(0),
            member,
        }
    }
}

/// What an agent does in a quarter-hour.
#[derive(Clone, Debug, Default)]
pub struct Action {
    /// By battery: watt-hours at the terminals, positive for charging. Reduced to what is possible.
    pub batteries: Vec<i64>,
    /// Watt-hours to buy at auction, or to sell if negative.
    pub order: i64,
    /// The order's limit, in millionths of the currency per kWh.
    pub price: i64,
}

/// What an agent knows before a quarter-hour. Energy in watt-hours, prices in millionths of the currency per
/// kWh.
#[derive(Clone, Debug)]
pub struct Observation {
    /// On the local clock, from 0 to 95.
    pub quarter_of_day: usize,
    /// 0 is Monday.
    pub weekday: i8,
    /// In the coming quarter-hour.
    pub used: i64,
    /// In the coming quarter-hour, after any scaling.
    pub made: i64,
    /// The supplier's price, with grid fees and VAT.
    pub buy: i64,
    /// What the supplier pays.
    pub sell: i64,
    /// The volume of the previous auction.
    pub auction_volume: i64,
    /// Its price in the currency per kWh, if there was a trade.
    pub auction_price: Option<f64>,
    /// By battery: the state of charge, and whether it is plugged in.
    pub batteries: Vec<(i64, bool)>,
}

/// What a quarter-hour brought an agent.
#[derive(Clone, Debug)]
pub struct Settlement {
    /// The quarter-hour's account. The last one's bill includes payments that depend on the whole period.
    pub account: Account,
    /// By battery: the watt-hours actually charged, or discharged if negative.
    pub batteries: Vec<i64>,
}

/// The state of one pass through the period, or through a window of it.
#[derive(Clone)]
struct Run {
    market: Market,
    window: Range<u64>,
    /// The next epoch to trade.
    epoch: u64,
    /// By agent.
    batteries: Vec<Vec<Operated>>,
    totals: Totals,
    /// By member.
    bills: Vec<i64>,
    /// All members' orders so far, each with its epoch.
    orders: Vec<(u64, Order)>,
    /// Grows with every action, so that no sum can overflow.
    bound: Bound,
    dispatcher: Dispatcher,
}

impl Run {
    /// Takes the batteries through the next quarter-hour, and returns what each charged, by agent. `wanted`
    /// is given a member and the index of one of its batteries.
    fn operate_batteries(
        &mut self,
        row: &[(u32, u32)],
        wanted: impl Fn(usize, usize) -> Option<i64>,
    ) -> Vec<Vec<i64>> {
        let plan = Arc::make_mut(&mut self.market.batteries);
        plan.dispatch(&mut self.dispatcher, self.epoch, row, wanted);

        let mut charged = Vec::with_capacity(self.batteries.len());
        for batteries in &mut self.batteries {
            let mut own = Vec::with_capacity(batteries.len());
            for battery in batteries {
                own.push(plan.keep_to(battery));
            }
            charged.push(own);
        }
        charged
    }

    /// Trades the next quarter-hour with the agents' orders, and returns each member's account of it.
    fn trade(&mut self, row: &[(u32, u32)], orders: Vec<Order>) -> Vec<Account> {
        let epoch = self.epoch;
        if let Some(auction) = &mut self.market.auction {
            auction.submit(orders);
        }
        self.market.step(epoch, row);
        if let Some(auction) = &self.market.auction {
            self.orders
                .extend(auction.book().iter().map(|order| (epoch, *order)));
        }

        let totals = self.market.take();
        let mut accounts = totals.outcome.accounts.clone();
        self.totals.add(totals);
        self.epoch += 1;

        // The payments of `bill-sharing-period` depend on the whole period, so the last quarter-hour gets
        // them.
        if self.epoch == self.window.end {
            let outcome = self.totals.clone().finish(self.market.prices());
            for ((account, total), before) in accounts.iter_mut().zip(outcome.accounts).zip(&self.bills) {
                account.bill = total.bill - before;
            }
        }
        for (bill, account) in self.bills.iter_mut().zip(&accounts) {
            *bill += account.bill;
        }
        accounts
    }
}

/// A community's market under the control of agents. The other members act as the community file says.
pub struct SteppedMarket {
    community: Arc<Community>,
    values: MeterValues,
    agents: Vec<Agent>,
    /// By member: its index among the agents.
    agent_of: Vec<Option<usize>>,
    /// The run before its first step, to which a reset returns.
    start: Run,
    run: Run,
}

impl SteppedMarket {
    pub(crate) fn new(
        community: Community,
        mut values: MeterValues,
        names: Option<&[String]>,
    ) -> Result<Self, Error> {
        let members = setup::choose(&community, names)?;
        setup::check(&community, values.epochs().count())?;

        let inputs = Inputs::new(&community, &values)?;
        let mut market = inputs.market(&community)?;
        let mut agents = Vec::new();
        let mut batteries = Vec::new();
        for &member in &members {
            let own = market.batteries.operate(&community, &inputs.timeline, member)?;
            agents.push(Agent::new(member, &own, &community, &values));
            batteries.push(own);
        }
        if let Some(auction) = &mut market.auction {
            auction.admit_agents(&members);
        }

        let energy = inputs.metered_wh + market.batteries.throughput();
        let start = Run {
            bound: Bound::of(&community, &values, market.prices(), energy)?,
            dispatcher: Dispatcher::new(&market.batteries, &community, &inputs.timeline)?,
            totals: market.take(),
            market,
            window: values.epochs(),
            epoch: values.first,
            batteries,
            bills: vec![0; community.member.len()],
            orders: Vec::new(),
        };

        if let Some(price) = price_units::suspect(&community, &values, start.market.prices()) {
            let variant = AS_AGREED.to_owned();
            values.accept(
                &community,
                vec![Finding::SuspectPrice { variant, price }.report()],
            )?;
        }

        let mut agent_of = vec![None; community.member.len()];
        for (agent, member) in members.into_iter().enumerate() {
            agent_of[member] = Some(agent);
        }
        Ok(Self {
            agent_of,
            run: start.clone(),
            start,
            community: Arc::new(community),
            values,
            agents,
        })
    }

    /// Returns the community.
    pub fn community(&self) -> &Community {
        &self.community
    }

    /// Returns the meter values.
    pub fn values(&self) -> &MeterValues {
        &self.values
    }

    /// Returns the agents, in the order of all lists by agent.
    pub fn agents(&self) -> &[Agent] {
        &self.agents
    }

    /// Returns the lowest and the highest price of any supplier, if there is an auction.
    pub fn auction_prices(&self) -> Option<(i64, i64)> {
        self.community.market.as_ref()?;
        let table = self.run.market.prices();
        let tariffs: BTreeSet<usize> = table.tariff_of.iter().copied().collect();
        let all = tariffs.into_iter().flat_map(|tariff| {
            let prices = self
                .values
                .epochs()
                .map(move |epoch| table.of_tariff(tariff, epoch));
            prices.flat_map(|prices| [prices.buy, prices.sell])
        });
        Some(all.fold((i64::MAX, i64::MIN), |(low, high), price| {
            (low.min(price), high.max(price))
        }))
    }

    /// Starts a run over a part of the period. Batteries begin with the charge that their `control` gives
    /// them by then.
    pub fn reset_to(&mut self, window: Range<u64>) -> Result<(), Error> {
        if window.is_empty() || window.start < self.values.first || window.end > self.values.end {
            let clock = meters::Clock::of(self.community.time_zone.as_deref());
            let [from, until] = [self.values.first, self.values.end].map(|epoch| clock.moment(epoch));
            let message = format!("an episode must lie within the meter values, {from} to {until}");
            return Err(CommunityError::new(message).into());
        }

        self.run = self.start.clone();
        let skipped_steps = (window.start - self.values.first) as usize;
        for battery in self.run.batteries.iter_mut().flatten() {
            self.start.market.batteries.skip(battery, skipped_steps);
        }
        self.run.epoch = window.start;
        self.run.window = window;
        Ok(())
    }

    /// Returns the watt-hours that each agent would buy and sell under agreements in the coming quarter-hour,
    /// if all agents' batteries were idle. After the period, both are 0.
    pub fn preview_agreements(&mut self) -> Vec<[i64; 2]> {
        if self.run.epoch == self.values.end {
            return vec![[0; 2]; self.agents.len()];
        }

        let row = self.row(self.run.epoch);
        let run = &mut self.run;
        let plan = Arc::make_mut(&mut run.market.batteries);
        let idle = |member: usize, _| self.agent_of[member].map(|_| 0);
        // The step itself is still to come, so the dispatcher must not advance.
        plan.dispatch(&mut run.dispatcher.clone(), run.epoch, &row, idle);

        let members = run.market.preview(run.epoch, &row);
        self.agents
            .iter()
            .map(|agent| [members[agent.member].bought, members[agent.member].sold])
            .collect()
    }

    /// Returns each agent's unserved and curtailed watt-hours in the quarter-hour that was traded last, or
    /// zeros before the first.
    pub fn last_cuts(&self) -> Vec<[i64; 2]> {
        let cut = |agent: &Agent| {
            if self.run.epoch > self.run.window.start {
                self.run.market.batteries.cut(self.run.epoch - 1, agent.member)
            } else {
                [0; 2]
            }
        };
        self.agents.iter().map(cut).collect()
    }

    /// Whether the last quarter-hour has been traded.
    pub fn is_finished(&self) -> bool {
        self.run.epoch == self.run.window.end
    }

    /// Returns each member's bill so far, in millionths of the currency.
    pub fn bills(&self) -> &[i64] {
        &self.run.bills
    }

    fn row(&self, epoch: u64) -> Vec<(u32, u32)> {
        let mut row = Vec::new();
        self.values.block(epoch, 1, &mut row);
        row
    }

    /// Returns what each agent knows. After the last quarter-hour, time, loads and tariffs stay those of the
    /// last.
    pub fn observe(&self) -> Vec<Observation> {
        let epoch = self.run.epoch.min(self.values.end - 1);
        let table = self.run.market.prices();
        let row = self.row(epoch);
        let (_, quarter_of_day) = table.timeline.moment(epoch);
        let auctions = &self.run.totals.auction;

        let observe = |(agent, batteries): (&Agent, &Vec<Operated>)| {
            let (used, made) = row[agent.member];
            let prices = table.of_member(agent.member, epoch);
            let operations = batteries.iter().map(|battery| &battery.operation);
            Observation {
                quarter_of_day,
                weekday: table.timeline.day(epoch).date.weekday().to_monday_zero_offset(),
                used: used.into(),
                made: self.community.member[agent.member]
                    .terms
                    .scale_production
                    .of(made.into()),
                buy: prices.buy,
                sell: prices.sell,
                auction_volume: auctions.last_volume(),
                auction_price: auctions.last_price(),
                batteries: operations
                    .map(|battery| (battery.state(), battery.is_plugged()))
                    .collect(),
            }
        };
        self.agents.iter().zip(&self.run.batteries).map(observe).collect()
    }

    /// Trades the next quarter-hour with an action for each agent. After an error, nothing has changed.
    pub fn step(&mut self, actions: &[Action]) -> Result<Vec<Settlement>, Error> {
        self.run.bound = self.check_actions(actions)?;
        let orders = self.orders(actions);
        let row = self.row(self.run.epoch);

        let wanted = |member: usize, battery: usize| Some(actions[self.agent_of[member]?].batteries[battery]);
        let charged = self.run.operate_batteries(&row, wanted);
        let accounts = self.run.trade(&row, orders);

        let settle = |(agent, batteries): (&Agent, Vec<i64>)| Settlement {
            account: accounts[agent.member].clone(),
            batteries,
        };
        Ok(self.agents.iter().zip(charged).map(settle).collect())
    }

    /// Returns the bound on all sums with these actions.
    fn check_actions(&self, actions: &[Action]) -> Result<Bound, CommunityError> {
        if self.is_finished() {
            return Err(CommunityError::new(
                "the last quarter-hour has been traded; call `reset`",
            ));
        }
        if actions.len() != self.agents.len() {
            let message = format!("expected an action for each of the {} agents", self.agents.len());
            return Err(CommunityError::new(message));
        }

        let mut bound = self.run.bound;
        for (agent, action) in self.agents.iter().zip(actions) {
            let invalid =
                |reason: &str| CommunityError::new(format!("the action of {}: {reason}", agent.name));
            if action.batteries.len() != agent.batteries.len() {
                return Err(invalid("expected one amount for each battery"));
            }
            if action.order != 0 && self.run.market.auction.is_none() {
                return Err(invalid("an order needs a [market]"));
            }
            if action.order.unsigned_abs().max(action.price.unsigned_abs()) > MAX_ORDER_AMOUNT {
                return Err(invalid(
                    "an order takes at most 1 TWh, at a price of at most a million per kWh",
                ));
            }

            let power: i64 = agent.batteries.iter().map(|(_, power)| power).sum();
            bound = bound.with(power + action.order.abs(), action.price.abs());
            if !bound.fits() {
                return Err(invalid(
                    "the amounts are too large to add up; check the units of energy and price",
                ));
            }
        }
        Ok(bound)
    }

    /// Returns the orders of the agents who are members in the next quarter-hour.
    fn orders(&self, actions: &[Action]) -> Vec<Order> {
        let date = self.run.market.prices().timeline.day(self.run.epoch).date;
        let is_placed = |(agent, action): &(&Agent, &Action)| {
            action.order != 0 && self.community.member[agent.member].terms.period.contains(date)
        };
        let order = |(agent, action): (&Agent, &Action)| Order {
            member: agent.member as u32,
            side: if action.order > 0 { Side::Bid } else { Side::Offer },
            energy: action.order.abs(),
            price: action.price,
        };
        self.agents
            .iter()
            .zip(actions)
            .filter(is_placed)
            .map(order)
            .collect()
    }
}

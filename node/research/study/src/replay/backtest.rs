//! Steps a replay with the cluster's market, but without a cluster (docs/guides/agents.md).
//!
//! The batteries, the auction and the bills are those that a simulated run uses. Only the backing of fills is
//! restated here, for the replay's flat layout, in which no asset above a member has a contract.

use market::auction::{Auction, Order, Pricing, Side};
use serde_json::Value;

use super::sites::{Decisions, Sites};
use super::welfare::Welfare;
use super::{MemberBill, Replay};
use crate::input::tariff::cost;
use crate::trade::stepping::storage::{BatteryState, BatteryStep};
use crate::verify::bills::MarketFill;
use crate::{CommunityError, Error};

/// A member's results in one epoch. Energy that it sold and money that it receives are negative.
#[derive(Clone, Debug, Default)]
pub struct BacktestRow {
    /// Its orders: the watt-hours, which are negative in an offer, and the price.
    pub orders: Vec<(i64, i64)>,
    /// The watt-hours that it bought in the auction.
    pub fill: i64,
    /// What it pays for them.
    pub payment: i64,
    /// The part of the fill that its meter doesn't back.
    pub imbalance: i64,
    /// What it pays for that part.
    pub imbalance_payment: i64,
    /// What its batteries did.
    pub batteries: Vec<BatteryStep>,
    /// Its whole bill for the epoch.
    pub bill: MemberBill,
}

/// A period in which agents place some members' orders. Epochs are cleared in order, and delivered in order
/// some time later.
pub struct Backtest {
    replay: Replay,
    sites: Sites,
    agents: Vec<usize>,
    terms: Value,
    pricing: Pricing,
    /// `imbalance_sell` and `imbalance_buy`.
    imbalance_prices: (i64, i64),
    auction: Auction,
    /// The sum of the bills without a market and without decisions.
    owed_without_market: i64,
    /// By cleared epoch and member.
    rows: Vec<Vec<BacktestRow>>,
}

impl Backtest {
    /// `replay` has [the cluster's market](Replay::with_cluster_market), and `agents` are indexes of members.
    pub fn new(replay: Replay, agents: Vec<usize>) -> Result<Self, String> {
        if agents
            .iter()
            .any(|agent| *agent >= replay.community().member.len())
        {
            return Err("an agent is not a member".to_owned());
        }
        Ok(Self {
            terms: replay.market_terms()?,
            pricing: replay.pricing()?,
            imbalance_prices: replay.imbalance_prices().map_err(|error| error.to_string())?,
            sites: Sites::new(&replay).map_err(|error| error.to_string())?,
            auction: Auction::default(),
            owed_without_market: replay.bills_without_market()?.owed(),
            rows: Vec::new(),
            replay,
            agents,
        })
    }

    /// Returns [the agents' sites](Sites::describe), with the market's `terms` and every member's
    /// `battery_names`.
    pub fn describe(&self) -> Value {
        let mut description = self.sites.describe(&self.replay, &self.agents);
        description["terms"] = self.terms.clone();
        let names = |member: usize| self.replay.battery_names(member);
        description["battery_names"] = Value::from_iter((0..self.replay.community().member.len()).map(names));
        description
    }

    /// Returns the replay, with the meter values that the decisions so far have led to.
    pub fn replay(&self) -> &Replay {
        &self.replay
    }

    /// Returns the members that have agents.
    pub fn agents(&self) -> &[usize] {
        &self.agents
    }

    /// Returns a member's batteries before the next delivery.
    pub fn batteries(&self, member: usize) -> Vec<BatteryState> {
        self.sites.batteries(member)
    }

    /// Returns a member's unserved and curtailed watt-hours in an epoch that has been delivered.
    pub fn cut(&self, epoch: u64, member: usize) -> [i64; 2] {
        self.sites.cut(epoch, member)
    }

    /// Returns the results of a cleared epoch, by member.
    pub fn rows(&self, epoch: u64) -> &[BacktestRow] {
        &self.rows[self.replay.index(epoch)]
    }

    /// Returns the welfare. Fails unless every epoch has been delivered.
    pub fn welfare(&self) -> Result<Welfare, Error> {
        if self.sites.epoch() < self.replay.epochs.end {
            return Err(CommunityError::new("only a finished backtest has a welfare").into());
        }
        let owed: i64 = self.rows.iter().flatten().map(|row| row.bill.amount).sum();
        let auctions = self.rows.iter().map(|rows| {
            let surplus = rows.iter().map(|row| row.payment).sum();
            (surplus, rows.iter().map(|row| row.imbalance).collect())
        });
        Welfare::new(
            &self.replay,
            &self.sites,
            self.owed_without_market - owed,
            auctions,
        )
    }

    /// Clears the next epoch with each agent's orders, which must be within the market's terms. Returns that
    /// epoch and its price.
    pub fn clear(&mut self, orders: &[Vec<(i64, i64)>]) -> Result<(u64, Option<i64>), String> {
        let epoch = self.replay.epochs.start + self.rows.len() as u64;
        let mut book = self
            .replay
            .books
            .get(self.rows.len())
            .ok_or("every epoch has been cleared")?
            .clone();
        book.retain(|order| order.energy > 0 && !self.agents.contains(&(order.member as usize)));
        for (&member, own) in self.agents.iter().zip(orders) {
            book.extend(own.iter().map(|&(energy, price)| Order {
                member: member as u32,
                side: if energy > 0 { Side::Bid } else { Side::Offer },
                energy: energy.saturating_abs(),
                price,
            }));
        }
        // The order of the book decides ties, and a cluster's is that of the members' admission.
        book.sort_by_key(|order| order.member);
        let clearing = self.auction.clear(&book, self.pricing, epoch);
        let clearing = clearing.map_err(|error| error.to_string())?;
        let mut rows = vec![BacktestRow::default(); self.replay.community().member.len()];
        for ((order, fill), payment) in book.iter().zip(clearing.fills).zip(clearing.payments) {
            let sign: i64 = if order.side == Side::Bid { 1 } else { -1 };
            let row = &mut rows[order.member as usize];
            row.orders.push((sign * order.energy, order.price));
            row.fill += sign * fill;
            row.payment += payment;
        }
        self.rows.push(rows);
        Ok((epoch, clearing.price))
    }

    /// Operates the batteries in the next epoch, settles its fills against the meters, and bills it. Returns
    /// that epoch.
    pub fn deliver(&mut self, decisions: &Decisions) -> Result<u64, String> {
        let epoch = self.sites.epoch();
        let index = self.replay.index(epoch);
        let rows = self
            .rows
            .get_mut(index)
            .ok_or("the next epoch has not been cleared")?;
        let steps = self.sites.step(&mut self.replay, decisions);
        let energy = &self.replay.energy[index];
        let mut deficits: Vec<i64> = energy
            .members
            .iter()
            .map(|member| member.drawn - member.fed_in)
            .collect();
        for ((seller, buyer), delivered) in self.replay.agreements().into_iter().zip(&energy.agreements) {
            deficits[seller] += delivered;
            deficits[buyer] -= delivered;
        }
        let (sell, buy) = self.imbalance_prices;
        let mut fills = Vec::new();
        for ((row, deficit), batteries) in rows.iter_mut().zip(deficits).zip(steps) {
            let backed = row.fill.clamp(deficit.min(0), deficit.max(0));
            row.imbalance = row.fill - backed;
            row.imbalance_payment = cost(-row.imbalance, if row.fill < 0 { buy } else { sell });
            row.batteries = batteries;
            fills.push(MarketFill {
                energy_wh: row.fill,
                imbalance_wh: row.imbalance,
                amount: row.payment + row.imbalance_payment,
            });
        }
        let bills = self.replay.bills_from_meters(epoch..epoch + 1, &fills)?;
        for (row, bill) in rows.iter_mut().zip(bills.members) {
            row.bill = bill;
        }
        Ok(epoch)
    }
}

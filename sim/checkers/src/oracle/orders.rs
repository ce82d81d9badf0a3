//! The data of markets (docs/internals/rules.md, section 11). Energy is in Wh, prices in millionths per kWh,
//! and payments in millionths, positive if the member pays.

use std::collections::BTreeMap;
use std::fmt;

use serde_json::{Value, json};

use super::by_epoch::ByEpoch;
use crate::wording::{list, or_none};

/// The coverage state of a run in which a market traded.
pub const TRADED: &str = "a clearing with fills";

/// A market's terms.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the words of the specification")]
pub struct MarketTerms {
    pub kind: String,
    pub price_rule: String,
    pub k: u64,
    pub gate: u64,
    pub horizon: u64,
    pub max_energy: i128,
    pub min_price: i128,
    pub max_price: i128,
    pub imbalance_buy: i128,
    pub imbalance_sell: i128,
}

impl MarketTerms {
    /// The time of an epoch's gate, in milliseconds. `gate` is its lead in millionths of an epoch.
    pub(crate) fn gate_at(&self, epoch: u64, epoch_ms: u64) -> u64 {
        let lead = u128::from(self.gate) * u128::from(epoch_ms) / 1_000_000;
        let start = u128::from(epoch) * u128::from(epoch_ms);
        u64::try_from(start.saturating_sub(lead)).unwrap_or(u64::MAX)
    }
}

/// A limit order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the words of the specification")]
pub struct Order {
    pub is_bid: bool,
    pub energy: i128,
    pub price: i128,
}

impl Order {
    /// `bid` or `offer`.
    pub(crate) fn side(&self) -> &'static str {
        if self.is_bid { "bid" } else { "offer" }
    }

    /// The order as the API has it.
    pub fn to_json(&self) -> Value {
        json!({"side": self.side(), "energy": self.energy, "price": self.price})
    }

    /// 1 for a bid, and −1 for an offer.
    pub(crate) fn sign(&self) -> i128 {
        if self.is_bid { 1 } else { -1 }
    }
}

/// An asset's list of orders for one book.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the words of the specification")]
pub struct Placed {
    pub market: String,
    pub asset: String,
    pub epoch: u64,
    pub revision: u64,
    pub orders: Vec<Order>,
}

impl Placed {
    pub(crate) fn book(&self) -> BookId {
        (self.epoch, self.market.clone())
    }
}

impl fmt::Display for Placed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Placed {
            market,
            asset,
            epoch,
            revision,
            ..
        } = self;
        write!(
            f,
            "revision {revision} of the orders of {asset} in {market} for epoch {epoch}"
        )
    }
}

/// Checks each list of an action, given the earlier ones. If there are several, a refusal has its position.
pub(super) fn check_lists(
    lists: &[Placed],
    check: impl Fn(&Placed, &[Placed]) -> Result<(), String>,
) -> Result<(), String> {
    for (position, list) in lists.iter().enumerate() {
        match check(list, &lists[..position]) {
            Ok(()) => {}
            Err(code) if lists.len() == 1 => return Err(code),
            Err(code) => return Err(format!("{code} in item {position}")),
        }
    }
    Ok(())
}

/// A book's epoch and market.
pub(crate) type BookId = (u64, String);

/// An action of section 11.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MarketAction {
    /// Sets a market's terms, or closes it.
    SetTerms(String, Option<MarketTerms>),
    /// Admits assets to a market.
    Admit(String, Vec<String>),
    /// Suspends members of a market.
    Suspend(String, Vec<String>),
    /// Replaces lists of orders.
    SetOrders(Vec<Placed>),
}

/// The result of an order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[expect(missing_docs, reason = "the words of the specification")]
pub struct Filled {
    pub energy: i128,
    pub payment: i128,
}

/// A member's part of a clearing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Position {
    /// Its orders.
    pub placed: Placed,
    /// The result of each order.
    pub results: Vec<Filled>,
    /// The energy that it bought; negative if it sold.
    pub bought: i128,
    /// What it pays for that.
    pub payment: i128,
}

/// A cleared book.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the words of the specification")]
pub struct Clearing {
    pub market: String,
    pub epoch: u64,
    /// The index of the entry that cleared it.
    pub block: u64,
    pub terms: MarketTerms,
    pub gate_at: u64,
    pub cleared_at: u64,
    pub price: Option<i128>,
    pub volume: i128,
    pub surplus: i128,
    /// In order of admission.
    pub positions: Vec<Position>,
}

impl Clearing {
    pub(crate) fn book(&self) -> BookId {
        (self.epoch, self.market.clone())
    }

    /// Every order, with its member and its result.
    pub(crate) fn orders(&self) -> impl Iterator<Item = (&str, &Order, &Filled)> {
        self.positions.iter().flat_map(|position| {
            let orders = position.placed.orders.iter().zip(&position.results);
            orders.map(|(order, filled)| (position.placed.asset.as_str(), order, filled))
        })
    }

    /// The members that bought or sold.
    pub(crate) fn fills(&self) -> impl Iterator<Item = &Position> {
        self.positions.iter().filter(|position| position.bought != 0)
    }

    /// Its name, price and fills.
    pub(super) fn describe(&self) -> String {
        let fill = |p: &Position| format!("{} buys {} Wh for {}", p.placed.asset, p.bought, p.payment);
        let fills = list(self.positions.iter().map(fill));
        format!("{self} at the price {} ({fills})", or_none(self.price))
    }

    pub(crate) fn list_of(&self, asset: &str) -> Option<&Placed> {
        let mut lists = self.positions.iter().map(|position| &position.placed);
        lists.find(|placed| placed.asset == asset)
    }
}

impl fmt::Display for Clearing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the clearing of {} for epoch {}", self.market, self.epoch)
    }
}

/// A market's terms and members.
#[derive(Clone, Debug)]
pub(crate) struct Market {
    pub(crate) terms: ByEpoch<Option<MarketTerms>>,
    /// In order of admission.
    pub(crate) members: Vec<String>,
    pub(crate) suspended: Vec<String>,
}

impl Default for Market {
    fn default() -> Self {
        Market {
            terms: ByEpoch::always(None),
            members: Vec::new(),
            suspended: Vec::new(),
        }
    }
}

/// The lists of a book that hasn't cleared, by asset.
pub(super) type OpenBook = BTreeMap<String, SaltedList>;

#[derive(Clone)]
pub(super) struct SaltedList {
    pub(super) list: Placed,
    /// Keeps a Merkle path from revealing other members' fills.
    pub(super) salt: [u8; 32],
}

//! Markets (docs/internals/rules.md, section 11): terms, members and orders. `clearing` has the auction, and
//! `backing` the deliveries. [`results`] records what the ledger under test did, for [`crate::market`].

mod backing;
mod clearing;
pub mod results;

use std::collections::BTreeMap;

use super::answer::Answer;
use super::digest::{Bytes, digest};
use super::model::{Oracle, ROOT, Refused, Rules, refuse_if};
use super::orders::{Market, MarketAction, MarketTerms, Order, Placed, SaltedList, check_lists};
use super::parties::Parties;

const MAX_HORIZON_EPOCHS: u64 = 10_000;
/// The largest magnitude of a price, in millionths per kWh.
const MAX_PRICE: i128 = 10_i128.pow(15);
/// The largest `max_energy`.
const MAX_ENERGY_WH: i128 = 10_i128.pow(10);
/// The largest product of `max_energy` and the magnitude of a price.
const MAX_ENERGY_TIMES_PRICE: i128 = 10_i128.pow(16);
const MAX_MEMBERS: usize = 100_000;
const MAX_REVISION: u64 = (1 << 53) - 1;
const MAX_ORDERS_PER_LIST: usize = 1_000;
const MAX_ORDERS_PER_BOOK: usize = 1_000_000;

/// Checks the table in "Market terms and members". `k` and `gate` are in millionths.
fn are_valid(terms: &MarketTerms) -> bool {
    let prices = [
        terms.imbalance_sell,
        terms.min_price,
        terms.max_price,
        terms.imbalance_buy,
    ];
    let is_in_range =
        |price: &i128| price.abs() <= MAX_PRICE && price.abs() * terms.max_energy <= MAX_ENERGY_TIMES_PRICE;

    terms.k <= 1_000_000
        && (1..=MAX_HORIZON_EPOCHS).contains(&terms.horizon)
        && terms.gate < terms.horizon * 1_000_000
        && (1..=MAX_ENERGY_WH).contains(&terms.max_energy)
        && prices.is_sorted()
        && prices.iter().all(is_in_range)
}

/// The last epoch that is within a market's horizon, or the current one if there is none.
fn last_within_horizon(market: &Market, current: u64) -> u64 {
    let horizon = |terms: &Option<MarketTerms>| current + terms.as_ref().map_or(0, |terms| terms.horizon);
    let horizons = market.terms.values().map(|(_, terms)| horizon(terms));
    let farthest = horizons.fold(current, u64::max);
    let last = (current..=farthest).rfind(|epoch| *epoch <= horizon(market.terms.at(*epoch)));
    last.unwrap_or(current)
}

/// Whether a bid is priced at or above an offer.
fn is_self_crossing(orders: &[Order]) -> bool {
    let bids = orders.iter().filter(|order| order.is_bid);
    let offers = orders.iter().filter(|order| !order.is_bid);
    let best_bid = bids.map(|order| order.price).max();
    let best_offer = offers.map(|order| order.price).min();
    best_bid.zip(best_offer).is_some_and(|(bid, offer)| bid >= offer)
}

impl Oracle {
    /// Executes the action of an envelope with this signature.
    pub(super) fn execute_market(
        &mut self,
        action: &MarketAction,
        signature: &[u8],
        parties: &Parties,
    ) -> Result<Answer, Refused> {
        match action {
            MarketAction::SetTerms(market, terms) => self.set_terms(market, terms.as_ref()),
            MarketAction::Admit(market, assets) => self.admit(market, assets),
            MarketAction::Suspend(market, assets) => self.suspend(market, assets),
            MarketAction::SetOrders(lists) => self.set_orders(lists, signature, parties),
        }
    }

    fn set_terms(&mut self, id: &str, terms: Option<&MarketTerms>) -> Result<Answer, Refused> {
        if !self.markets.contains_key(id) {
            refuse_if(terms.is_none(), "unknown_market")?;
            refuse_if(self.known(id), "asset_exists")?;
        }
        refuse_if(!terms.is_none_or(are_valid), "invalid_terms")?;

        self.name(id);
        let current = self.current_epoch();
        let market = self.markets.entry(id.to_owned()).or_default();
        // An order's terms never change, so new terms begin beyond the horizon. Without members there are no
        // orders, and rules 5 don't wait.
        let valid_from = if self.in_force >= Rules::Five && market.members.is_empty() {
            current + 1
        } else {
            last_within_horizon(market, current) + 1
        };
        market.terms.set(valid_from, terms.cloned());
        Ok(Answer::From(valid_from))
    }

    fn admit(&mut self, id: &str, assets: &[String]) -> Result<Answer, Refused> {
        let mut market = self.markets.get(id).ok_or("unknown_market")?.clone();
        for asset in assets {
            refuse_if(asset == ROOT, "root_is_no_party")?;
            refuse_if(!self.known(asset), "unknown_asset")?;
            refuse_if(self.markets.contains_key(asset), "market_asset")?;
            if !market.members.contains(asset) {
                market.members.push(asset.clone());
            }
        }
        refuse_if(market.members.len() > MAX_MEMBERS, "market_full")?;

        market.suspended.retain(|member| !assets.contains(member));
        self.markets.insert(id.to_owned(), market);
        Ok(Answer::Done)
    }

    fn suspend(&mut self, id: &str, assets: &[String]) -> Result<Answer, Refused> {
        let market = self.markets.get_mut(id).ok_or("unknown_market")?;
        refuse_if(
            assets.iter().any(|asset| !market.members.contains(asset)),
            "not_admitted",
        )?;
        market.suspended.extend_from_slice(assets);
        Ok(Answer::Done)
    }

    fn set_orders(
        &mut self,
        lists: &[Placed],
        signature: &[u8],
        parties: &Parties,
    ) -> Result<Answer, Refused> {
        check_lists(lists, |list, earlier| {
            self.check_list(list, earlier)?;
            self.check_member(list, earlier, parties)
        })?;

        for list in lists {
            let mut salt = Bytes::default();
            salt.raw(signature).name(&list.asset).int(list.epoch.into());
            let salted = SaltedList {
                list: list.clone(),
                salt: digest("order-salt", salt.as_slice()),
            };
            self.books
                .entry(list.book())
                .or_default()
                .insert(list.asset.clone(), salted);
        }
        Ok(Answer::Done)
    }

    /// An asset's list in a book that hasn't cleared.
    pub(super) fn open_list(&self, market: &str, asset: &str, epoch: u64) -> Option<&Placed> {
        let book = self.books.get(&(epoch, market.to_owned()))?;
        Some(&book.get(asset)?.list)
    }

    /// The refusals of "Orders" that also apply to an empty list.
    fn check_list(&self, list: &Placed, earlier: &[Placed]) -> Result<(), Refused> {
        let epoch = list.epoch;
        let orders = &list.orders;
        let market = self.markets.get(&list.market).ok_or("unknown_market")?;
        refuse_if(!market.members.contains(&list.asset), "not_admitted")?;

        // An epoch that has begun is refused for its gate, even if it has no terms.
        refuse_if(epoch <= self.current_epoch(), "gate_closed")?;
        refuse_if(self.rules_of(epoch) < Rules::Three, "market_closed")?;
        let terms = market.terms.at(epoch).as_ref().ok_or("market_closed")?;
        refuse_if(
            self.now_ms() >= terms.gate_at(epoch, self.epoch_ms()),
            "gate_closed",
        )?;
        refuse_if(epoch > self.current_epoch() + terms.horizon, "beyond_horizon")?;

        let is_invalid = earlier
            .iter()
            .any(|other| other.epoch == epoch && other.asset == list.asset)
            || !(1..=MAX_REVISION).contains(&list.revision)
            || orders.len() > MAX_ORDERS_PER_LIST
            || orders.iter().any(|order| order.energy < 1);
        refuse_if(is_invalid, "invalid_orders")?;

        let allowed = terms.min_price..=terms.max_price;
        refuse_if(
            orders.iter().any(|order| !allowed.contains(&order.price)),
            "order_limit",
        )?;
        let energy: i128 = orders.iter().map(|order| order.energy).sum();
        refuse_if(energy > terms.max_energy, "order_limit")?;
        refuse_if(is_self_crossing(orders), "self_crossing")?;

        let old = self.open_list(&list.market, &list.asset, epoch);
        refuse_if(
            old.is_some_and(|old| old.revision >= list.revision && old != list),
            "stale_revision",
        )
    }

    /// The refusals that an empty list skips.
    fn check_member(&self, list: &Placed, earlier: &[Placed], parties: &Parties) -> Result<(), Refused> {
        if list.orders.is_empty() {
            return Ok(());
        }
        let asset = &list.asset;
        let epoch = list.epoch;
        refuse_if(
            self.markets[&list.market].suspended.contains(asset),
            "member_suspended",
        )?;

        let mut elsewhere = self
            .markets
            .keys()
            .filter(|id| **id != list.market)
            .filter_map(|id| {
                let cleared = || self.clearings.get(&(epoch, id.clone()))?.list_of(asset);
                self.open_list(id, asset, epoch).or_else(cleared)
            });
        refuse_if(elsewhere.any(|other| !other.orders.is_empty()), "other_market")?;

        let is_above = |other: &String| other != asset && other != ROOT && self.leads_to(asset, other, epoch);
        let is_billed = parties
            .records
            .assets()
            .any(|other| other == asset || is_above(other));
        refuse_if(is_billed, "community_billed")?;
        let valid = self.contracts.values().filter(|c| c.is_valid(epoch));
        let mut sides_by_need = valid.filter(|c| !c.terms.is_firm()).flat_map(|c| c.terms.sides());
        refuse_if(sides_by_need.any(is_above), "contract_above")?;

        refuse_if(
            self.orders_with(list, earlier) > MAX_ORDERS_PER_BOOK,
            "market_full",
        )
    }

    /// How many orders a list's book would have with it and the earlier lists of its action.
    fn orders_with(&self, list: &Placed, earlier: &[Placed]) -> usize {
        let book = self.books.get(&list.book());
        let old = book.into_iter().flatten().map(|(_, salted)| &salted.list);
        let new = earlier
            .iter()
            .filter(|other| other.epoch == list.epoch && other.market == list.market);

        // A later list replaces its asset's earlier one.
        let mut sizes = BTreeMap::new();
        for placed in old.chain(new).chain([list]) {
            sizes.insert(&placed.asset, placed.orders.len());
        }
        sizes.values().sum()
    }
}

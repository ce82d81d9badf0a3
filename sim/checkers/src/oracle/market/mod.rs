//! Markets (docs/reference/rules.md, section 11): terms, members and orders. `clearing` has the auction, and `backing` the deliveries.
//! [`results`] records what the ledger under test did, for [`crate::market`].

mod backing;
mod clearing;
pub mod results;

use std::collections::BTreeMap;

use super::answer::Answer;
use super::digest::{Bytes, digest};
use super::model::{Oracle, ROOT, Refused, Rules};
use super::orders::{MarketAction, MarketTerms, Placed, check_lists};
use super::parties::Parties;

fn refuse_if(condition: bool, code: &str) -> Result<(), Refused> {
    if condition { Err(code.to_owned()) } else { Ok(()) }
}

fn are_valid(terms: &MarketTerms) -> bool {
    let prices = [
        terms.imbalance_sell,
        terms.min_price,
        terms.max_price,
        terms.imbalance_buy,
    ];
    let is_in_range =
        |price: &i128| price.abs() <= 10_i128.pow(15) && price.abs() * terms.max_energy <= 10_i128.pow(16);
    terms.k <= 1_000_000
        && (1..=10_000).contains(&terms.horizon)
        && terms.gate < terms.horizon * 1_000_000
        && (1..=10_i128.pow(10)).contains(&terms.max_energy)
        && prices.is_sorted()
        && prices.iter().all(is_in_range)
}

impl Oracle {
    /// Executes the action of an envelope with this signature.
    pub(super) fn execute_market(
        &mut self,
        action: &MarketAction,
        signature: &[u8],
        parties: &Parties,
    ) -> Answer {
        let result = match action {
            MarketAction::SetTerms(market, terms) => self.set_terms(market, terms.as_ref()),
            MarketAction::Admit(market, assets) => self.admit(market, assets),
            MarketAction::Suspend(market, assets) => self.suspend(market, assets),
            MarketAction::SetOrders(lists) => self.set_orders(lists, signature, parties),
        };
        result.unwrap_or_else(Answer::Refused)
    }

    fn set_terms(&mut self, id: &str, terms: Option<&MarketTerms>) -> Result<Answer, Refused> {
        if !self.markets.contains_key(id) {
            refuse_if(terms.is_none(), "unknown_market")?;
            refuse_if(self.known(id), "asset_exists")?;
        }
        refuse_if(!terms.is_none_or(are_valid), "invalid_terms")?;
        self.name(id);
        let current = self.clock.0 / self.clock.1;
        let market = self.markets.entry(id.to_owned()).or_default();
        let waits = self.in_force < Rules::Five || !market.members.is_empty();
        let dated = &mut market.terms;
        let horizon = |terms: &Option<MarketTerms>| current + terms.as_ref().map_or(0, |terms| terms.horizon);
        let farthest = dated
            .values()
            .map(|(_, terms)| horizon(terms))
            .fold(current, u64::max);
        let last = (current..=farthest).rfind(|epoch| *epoch <= horizon(dated.at(*epoch)));
        let valid_from = last.filter(|_| waits).unwrap_or(current) + 1;
        dated.set(valid_from, terms.cloned());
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
        refuse_if(market.members.len() > 100_000, "market_full")?;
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
            let salted = (list.clone(), digest("order-salt", salt.as_slice()));
            self.books
                .entry(list.book())
                .or_default()
                .insert(list.asset.clone(), salted);
        }
        Ok(Answer::Done)
    }

    /// An asset's list in a book that hasn't cleared.
    pub(super) fn open_list(&self, market: &str, asset: &str, epoch: u64) -> Option<&Placed> {
        let (list, _) = self.books.get(&(epoch, market.to_owned()))?.get(asset)?;
        Some(list)
    }

    /// The refusals that also apply to an empty list.
    fn check_list(&self, list: &Placed, earlier: &[Placed]) -> Result<(), Refused> {
        let (now, epoch_ms) = self.clock;
        let epoch = list.epoch;
        let orders = &list.orders;
        let market = self.markets.get(&list.market).ok_or("unknown_market")?;
        refuse_if(!market.members.contains(&list.asset), "not_admitted")?;
        refuse_if(epoch <= now / epoch_ms, "gate_closed")?;
        refuse_if(self.rules_of(epoch) < Rules::Three, "market_closed")?;
        let terms = market.terms.at(epoch).as_ref().ok_or("market_closed")?;
        refuse_if(now >= terms.gate_at(epoch, epoch_ms), "gate_closed")?;
        refuse_if(epoch > now / epoch_ms + terms.horizon, "beyond_horizon")?;
        let is_invalid = earlier
            .iter()
            .any(|other| other.epoch == epoch && other.asset == list.asset)
            || !(1..1 << 53).contains(&list.revision)
            || orders.len() > 1_000
            || orders.iter().any(|order| order.energy < 1);
        refuse_if(is_invalid, "invalid_orders")?;
        let allowed = terms.min_price..=terms.max_price;
        refuse_if(
            orders.iter().any(|order| !allowed.contains(&order.price)),
            "order_limit",
        )?;
        let energy: i128 = orders.iter().map(|order| order.energy).sum();
        refuse_if(energy > terms.max_energy, "order_limit")?;
        let prices = |is_bid: bool| {
            orders
                .iter()
                .filter(move |order| order.is_bid == is_bid)
                .map(|order| order.price)
        };
        let best = prices(true).max().zip(prices(false).min());
        refuse_if(best.is_some_and(|(bid, offer)| bid >= offer), "self_crossing")?;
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
        let mut by_need = self
            .contracts
            .values()
            .filter(|c| c.is_valid(epoch) && c.terms.delivery != "firm");
        refuse_if(
            by_need.any(|c| is_above(&c.terms.asset) || is_above(&c.terms.partner)),
            "contract_above",
        )?;
        let old = self
            .books
            .get(&list.book())
            .into_iter()
            .flatten()
            .map(|(_, (old, _))| old);
        let new = earlier
            .iter()
            .filter(|other| other.epoch == epoch && other.market == list.market);
        let mut sizes = BTreeMap::new();
        sizes.extend(
            old.chain(new)
                .chain([list])
                .map(|list| (&list.asset, list.orders.len())),
        );
        refuse_if(sizes.values().sum::<usize>() > 1_000_000, "market_full")
    }
}

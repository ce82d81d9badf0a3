//! Puts lists of orders into their books, all or none (docs/internals/rules.md, "Orders").

use crate::apply::batch::accepted;
use crate::base::units::{Epoch, Timestamp};
use crate::crypto::key::Signature;
use crate::log::outcome::Outcome;
use crate::log::refusal::Refusal;
use crate::market::{MarketRefusal, MarketTerms, OrderList, Placed};
use crate::model::asset::{AssetId, Handle, ROOT_HANDLE};
use crate::state::ledger::{ApplyContext, Ledger};
use crate::state::markets::OpenBook;
use allocation::auction::MAX_ORDERS;
use std::collections::{BTreeMap, BTreeSet};

/// The effect of an action's earlier lists.
#[derive(Default)]
struct Earlier<'a> {
    assets: BTreeSet<(&'a AssetId, Epoch)>,
    /// The number of orders that each book would have.
    sizes: BTreeMap<(&'a AssetId, Epoch), u64>,
}

/// The terms and the gate of a book that takes orders.
struct Auction {
    terms: MarketTerms,
    gate_at: Timestamp,
}

impl Ledger {
    pub(crate) fn set_orders(
        &mut self,
        work: &ApplyContext,
        lists: &[OrderList],
        signature: &Signature,
    ) -> Result<Outcome, Refusal> {
        self.contract_sides.update(&self.contracts);

        let mut earlier = Earlier::default();
        let mut checked = Vec::with_capacity(lists.len());
        for (position, list) in (0..).zip(lists) {
            let result = self.check_list(list, &mut earlier);
            checked.push(result.map_err(|why| Refusal::from(why).of_list(position, lists.len()))?);
        }

        for (list, Auction { terms, gate_at }) in lists.iter().zip(checked) {
            let empty = OpenBook {
                terms,
                gate_at,
                since: work.index,
                orders: 0,
                lists: BTreeMap::new(),
            };
            let placed = Placed::new(list, signature);
            self.markets.place(&list.market, list.epoch, placed, empty);
        }
        Ok(accepted(work, lists.len()))
    }

    /// Checks a list against the state before the action, and against the action's earlier lists.
    fn check_list<'a>(
        &self,
        list: &'a OrderList,
        earlier: &mut Earlier<'a>,
    ) -> Result<Auction, MarketRefusal> {
        let market = &list.market;
        let asset = &list.asset;
        let epoch = list.epoch;
        self.markets.check_member(market, asset)?;
        let auction = self.check_open(market, epoch)?;
        if !earlier.assets.insert((asset, epoch)) {
            return Err(MarketRefusal::RepeatedList {
                asset: asset.clone(),
                epoch,
            });
        }
        auction.terms.check_orders(list)?;

        let old = self.markets.list(market, asset, epoch);
        let revision = old.map_or(0, |old| old.revision);
        let replaced = old.map_or(&[][..], |old| &old.orders);
        if list.revision < revision || (list.revision == revision && list.orders != replaced) {
            return Err(MarketRefusal::StaleRevision { revision });
        }

        // An empty list cancels, which a member may do even if it may not place orders.
        if !list.orders.is_empty() {
            if self.is_suspended(market, asset) {
                return Err(MarketRefusal::Suspended {
                    market: market.clone(),
                    asset: asset.clone(),
                });
            }
            self.check_other_markets(list)?;
            self.check_above(asset, epoch)?;
        }

        let stored = self.markets.book(market, epoch).map_or(0, |book| book.orders);
        let size = earlier.sizes.entry((market, epoch)).or_insert(stored);
        *size = *size + list.orders.len() as u64 - replaced.len() as u64;
        if *size > MAX_ORDERS as u64 {
            Err(MarketRefusal::BookFull { epoch })
        } else {
            Ok(auction)
        }
    }

    fn check_open(&self, market: &AssetId, epoch: Epoch) -> Result<Auction, MarketRefusal> {
        let known = self.markets.known(market)?;
        let now = self.now;
        let gate_at = if known.voided.contains(&epoch) {
            None
        } else {
            self.gate_at(market, epoch)
        };
        if epoch <= self.epoch_now() || gate_at.is_some_and(|gate| gate <= now) {
            return Err(MarketRefusal::GateClosed { epoch, now });
        }

        let Some((terms, gate_at)) = known.terms(epoch).zip(gate_at) else {
            return Err(MarketRefusal::MarketClosed {
                market: market.clone(),
                epoch,
            });
        };

        let last = self.epoch_now().get().saturating_add(terms.horizon);
        if epoch.get() > last {
            Err(MarketRefusal::BeyondHorizon { epoch, last })
        } else {
            Ok(Auction {
                terms: *terms,
                gate_at,
            })
        }
    }

    /// Refuses an asset that has orders for the epoch in another market, open or cleared.
    fn check_other_markets(&self, list: &OrderList) -> Result<(), MarketRefusal> {
        let epoch = list.epoch;
        let open = self
            .markets
            .books
            .get(&epoch)
            .into_iter()
            .flat_map(BTreeMap::keys);
        let cleared = self.clearings_in(epoch).map(|one| &one.cleared.clearing.market);
        for market in open.chain(cleared).filter(|market| **market != list.market) {
            let placed = self.orders(market, &list.asset, epoch);
            if placed.is_some_and(|placed| !placed.orders.is_empty()) {
                return Err(MarketRefusal::OtherMarket {
                    market: market.clone(),
                    epoch,
                });
            }
        }
        Ok(())
    }

    /// Refuses an asset whose energy a community bills or an upstream trades.
    fn check_above(&self, asset: &AssetId, epoch: Epoch) -> Result<(), MarketRefusal> {
        let mut above = BTreeSet::new();
        let mut stack = Vec::from_iter(self.assets.handle(asset.as_str()));
        while let Some(lower) = stack.pop() {
            for upstream in self.links_in(lower, epoch).upstreams() {
                if upstream != ROOT_HANDLE && above.insert(upstream) {
                    stack.push(upstream);
                }
            }
        }

        let mut ids = above.iter().map(|upper| self.assets.id(*upper)).chain([asset]);
        if ids.any(|id| self.records.contains_key(id)) {
            return Err(MarketRefusal::CommunityBilled { asset: asset.clone() });
        }

        let non_firm_contracts = |upper: &Handle| self.contract_sides.valid(&self.contracts, *upper, epoch);
        if above.iter().flat_map(non_firm_contracts).next().is_some() {
            return Err(MarketRefusal::ContractAbove {
                asset: asset.clone(),
                epoch,
            });
        }
        Ok(())
    }
}

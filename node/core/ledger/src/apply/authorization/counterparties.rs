//! Finds the parties whose deliveries a retroactive change can alter, from their contracts and without
//! reallocating old epochs (docs/internals/rules.md, "The past").

use crate::base::units::Epoch;
use crate::model::asset::{AssetId, Handle, ROOT_HANDLE};
use crate::state::ledger::Ledger;
use std::collections::BTreeSet;

/// An asset that a change concerns.
#[derive(Clone, Copy, Debug)]
pub(super) struct Changed<'a> {
    asset: &'a AssetId,
    /// Whether the change also affects the downstream assets.
    below: bool,
}

impl<'a> Changed<'a> {
    pub(super) fn only(asset: &'a AssetId) -> Self {
        Changed { asset, below: false }
    }

    pub(super) fn and_below(asset: &'a AssetId) -> Self {
        Changed { asset, below: true }
    }
}

/// An asset that the search has reached.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Visit {
    asset: Handle,
    /// Whether the search continues to the downstream assets.
    below: bool,
}

impl Ledger {
    /// The sides of the contracts that are served from an epoch on and that a change can reach.
    ///
    /// It reaches upstreams, because a roof that leaves its seller's group drains that seller's deliveries.
    /// It passes through contracts, because energy is resold. From a side of a contract it goes down, because
    /// what a group has traded its members can't trade again.
    ///
    /// A reached asset with a fill since then counts too, as does its market, because their imbalance may
    /// change.
    pub(super) fn counterparties<'a>(
        &self,
        changes: impl IntoIterator<Item = Changed<'a>>,
        since: Epoch,
    ) -> BTreeSet<AssetId> {
        let first_visit = |changed: Changed<'_>| {
            Some(Visit {
                asset: self.assets.handle(changed.asset.as_str())?,
                below: changed.below,
            })
        };
        let mut to_visit: Vec<Visit> = changes.into_iter().filter_map(first_visit).collect();
        to_visit.retain(|visit| visit.asset != ROOT_HANDLE);
        if to_visit.is_empty() {
            return BTreeSet::new();
        }

        let trades = self.trades_since(since);
        if trades.is_empty() && self.markets.all.is_empty() {
            return BTreeSet::new();
        }

        let mut parties = BTreeSet::new();
        let mut seen = BTreeSet::new();
        while let Some(Visit { asset, below }) = to_visit.pop() {
            let mut partners = trades.partners_of(asset).peekable();
            let has_contract = partners.peek().is_some();
            let below = below || has_contract;
            if asset == ROOT_HANDLE || !seen.insert(Visit { asset, below }) {
                continue;
            }

            let id = self.assets.id(asset);
            if has_contract {
                parties.insert(id.clone());
            }
            for (market_id, market) in self.markets() {
                if market
                    .traded
                    .get(id)
                    .is_some_and(|(_, last_fill)| *last_fill >= since)
                {
                    parties.extend([id.clone(), market_id.clone()]);
                }
            }

            let only = |asset| Visit { asset, below: false };
            let and_below = |asset| Visit { asset, below: true };
            to_visit.extend(partners.map(and_below));
            to_visit.extend(self.upstreams_since(asset, since).map(only));
            if below {
                to_visit.extend(self.downstream_since(asset, since).map(and_below));
            }
        }
        parties
    }
}

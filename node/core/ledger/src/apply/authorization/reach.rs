//! How far a change of future terms reaches (docs/internals/rules.md, "The future"). Unlike a change of the
//! past, it doesn't pass through contracts with other parties, or one contract would freeze a market.

use crate::base::units::Epoch;
use crate::crypto::key::PublicKey;
use crate::model::asset::{Handle, ROOT_HANDLE};
use crate::model::role::Role;
use crate::state::ledger::Ledger;
use std::collections::BTreeSet;

/// The direction in which the search continues from an asset.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Way {
    Up,
    Down,
}

/// The starting points for a search upstream and downstream of each asset.
pub(super) fn around(assets: impl IntoIterator<Item = Handle>) -> impl Iterator<Item = (Handle, Way)> {
    assets
        .into_iter()
        .flat_map(|asset| [(asset, Way::Up), (asset, Way::Down)])
}

impl Ledger {
    /// Whether one of the keys operates all of these assets.
    pub(super) fn one_operates<'a>(
        &self,
        keys: impl IntoIterator<Item = &'a PublicKey>,
        assets: &[Handle],
    ) -> bool {
        keys.into_iter().any(|key| {
            assets
                .iter()
                .all(|asset| self.access.holds(key, Role::Operator, self.assets.id(*asset)))
        })
    }

    /// The given assets and their upstream or downstream assets, under the terms from `since` on. At an asset
    /// that satisfies `is_own`, the search continues in both directions, and through contracts whose two
    /// parties satisfy it.
    pub(super) fn reach(
        &self,
        mut to_visit: Vec<(Handle, Way)>,
        since: Epoch,
        is_own: impl Fn(&[Handle]) -> bool,
    ) -> BTreeSet<Handle> {
        let trades = self.trades_since(since);
        let mut seen = BTreeSet::new();
        let mut reached = BTreeSet::new();
        while let Some((asset, way)) = to_visit.pop() {
            if asset == ROOT_HANDLE || !seen.insert((asset, way)) {
                continue;
            }

            if reached.insert(asset) && is_own(&[asset]) {
                let own_partners = trades
                    .partners_of(asset)
                    .filter(|partner| is_own(&[asset, *partner]));
                to_visit.extend(around(own_partners.chain([asset])));
            }

            let onward = |next| (next, way);
            match way {
                Way::Up => to_visit.extend(self.upstreams_since(asset, since).map(onward)),
                Way::Down => to_visit.extend(self.downstream_since(asset, since).map(onward)),
            }
        }
        reached
    }
}

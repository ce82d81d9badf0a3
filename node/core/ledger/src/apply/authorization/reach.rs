//! How far a change of future terms reaches. Unlike a change of the past, it doesn't pass through contracts with other parties, or
//! one contract would freeze a market.

use crate::base::units::{EPOCHS, Epoch};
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

    /// The given assets and their upstream or downstream assets, under the terms from `since` on. At an asset that satisfies `is_own`, the
    /// search continues in both directions, and through contracts whose two parties satisfy it.
    pub(super) fn reach(
        &self,
        mut open: Vec<(Handle, Way)>,
        since: Epoch,
        is_own: impl Fn(&[Handle]) -> bool,
    ) -> BTreeSet<Handle> {
        let trades = self.trading_pairs(since);
        let upstreams = |asset: Handle| {
            let links = self.assets.links_within(asset, (since.get(), EPOCHS));
            links.into_iter().flat_map(|(links, _)| links.upstreams())
        };
        let mut seen = BTreeSet::new();
        let mut reached = BTreeSet::new();
        while let Some((asset, way)) = open.pop() {
            if asset == ROOT_HANDLE || !seen.insert((asset, way)) {
                continue;
            }
            if reached.insert(asset) && is_own(&[asset]) {
                let pairs = trades[trades.partition_point(|(side, _)| *side < asset)..].iter();
                let partners = pairs
                    .take_while(|(side, _)| *side == asset)
                    .map(|(_, other)| *other);
                open.extend(around(
                    partners.filter(|other| is_own(&[asset, *other])).chain([asset]),
                ));
            }
            match way {
                Way::Up => open.extend(upstreams(asset).map(|upstream| (upstream, way))),
                Way::Down => {
                    let members = self.assets.get(asset).downstream.iter();
                    let members =
                        members.filter(|member| upstreams(**member).any(|upstream| upstream == asset));
                    open.extend(members.map(|member| (*member, way)));
                }
            }
        }
        reached
    }
}

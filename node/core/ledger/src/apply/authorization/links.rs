//! The links along which a change spreads: rules and contracts, as they apply in an epoch or any later one.

use crate::base::units::{EPOCHS, Epoch};
use crate::model::asset::Handle;
use crate::state::ledger::Ledger;

/// The contracts' sides, for looking up an asset's trading partners.
pub(super) struct Trades {
    /// The two sides of each contract, in both orders, sorted.
    pairs: Vec<(Handle, Handle)>,
}

impl Trades {
    pub(super) fn is_empty(&self) -> bool {
        self.pairs.is_empty()
    }

    /// The other side of each of an asset's contracts.
    pub(super) fn partners_of(&self, asset: Handle) -> impl Iterator<Item = Handle> {
        let first = self.pairs.partition_point(|(side, _)| *side < asset);
        self.pairs[first..]
            .iter()
            .take_while(move |(side, _)| *side == asset)
            .map(|(_, partner)| *partner)
    }
}

impl Ledger {
    /// The contracts that are served in this epoch or a later one.
    pub(super) fn trades_since(&self, since: Epoch) -> Trades {
        let records = self.contracts.ppas();
        let mut pairs: Vec<_> = records
            .filter(|record| record.served_since(since))
            .flat_map(|record| [(record.owner, record.partner), (record.partner, record.owner)])
            .collect();
        pairs.sort_unstable();
        Trades { pairs }
    }

    /// An asset's upstreams in this epoch or a later one, with repetitions.
    pub(super) fn upstreams_since(&self, asset: Handle, since: Epoch) -> impl Iterator<Item = Handle> {
        let rules = self.assets.links_within(asset, (since.get(), EPOCHS));
        rules.into_iter().flat_map(|(links, _)| links.upstreams())
    }

    /// The assets that are directly below this one in this epoch or a later one.
    pub(super) fn downstream_since(&self, asset: Handle, since: Epoch) -> impl Iterator<Item = Handle> {
        let in_any_epoch = self.assets.get(asset).downstream.iter().copied();
        in_any_epoch.filter(move |below| {
            self.upstreams_since(*below, since)
                .any(|upstream| upstream == asset)
        })
    }
}

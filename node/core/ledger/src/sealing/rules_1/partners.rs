//! The ledger's view of an asset's contract partners while it is sealed under rules 1.

use super::closing::Partners;
use crate::base::units::Epoch;
use crate::crypto::digest::Digest;
use crate::model::asset::Handle;
use crate::model::balance::Flow;
use crate::model::contract::Contract;
use crate::model::merit_order::PartnerView;
use crate::model::statement::Statement;
use crate::state::ledger::Ledger;
use smallvec::SmallVec;
use std::collections::BTreeMap;

/// The partners' positions in the ledger, plus what the seal in progress has moved.
pub(super) struct LedgerPartners<'a> {
    ledger: &'a Ledger,
    owner: Handle,
    epoch: Epoch,
    /// The number of contracts that haven't had their turn. At zero, movements no longer matter.
    turns_left: usize,
    /// The owner's two upstreams with their movements; kept apart because nearly every seal moves one.
    upstreams: [(Handle, Flow); 2],
    /// The movements of all other assets.
    others: BTreeMap<Handle, Flow>,
    leaves: SmallVec<Digest, 4>,
}

impl<'a> LedgerPartners<'a> {
    pub(super) fn new(ledger: &'a Ledger, owner: Handle, epoch: Epoch, turns: usize) -> Self {
        let upstreams = ledger.links_in(owner, epoch).upstreams();
        LedgerPartners {
            ledger,
            owner,
            epoch,
            turns_left: turns,
            upstreams: upstreams.map(|upstream| (upstream, Flow::default())),
            others: BTreeMap::new(),
            leaves: SmallVec::new(),
        }
    }

    /// The leaf hashes of the seal's statements, in booking order.
    pub(super) fn into_leaves(self) -> SmallVec<Digest, 4> {
        self.leaves
    }

    fn shift(&mut self, asset: Handle, energy: i128, co2: i128) {
        // An asset is never its own partner.
        if asset == self.owner {
            return;
        }
        let flow = match self.upstreams.iter_mut().find(|(upstream, _)| *upstream == asset) {
            Some((_, flow)) => flow,
            None => self.others.entry(asset).or_default(),
        };
        flow.energy += energy;
        flow.co2 += co2;
    }

    fn moved(&self, asset: Handle) -> Flow {
        let upstream = self.upstreams.iter().find(|(upstream, _)| *upstream == asset);
        let moved = upstream.map(|(_, flow)| flow).or_else(|| self.others.get(&asset));
        moved.copied().unwrap_or_default()
    }
}

impl Partners for LedgerPartners<'_> {
    fn booked(&mut self, statement: &Statement) {
        if self.turns_left > 0
            && let Some(stored) = self.ledger.stored(self.owner, statement)
        {
            let energy = statement.energy.wide();
            let co2 = statement.co2eq.wide();
            self.shift(stored.from, -energy, -co2);
            self.shift(stored.to, energy, co2);
        }
    }

    fn hashed(&mut self, leaf: Digest) {
        self.leaves.push(leaf);
    }

    fn view(&mut self, contract: &Contract) -> PartnerView {
        self.turns_left = self.turns_left.saturating_sub(1);
        let ledger = self.ledger;
        let Some(number) = ledger.own_contract(self.owner, &contract.terms.id) else {
            let position = Flow::default();
            return PartnerView::Open { position };
        };
        let partner = ledger.contracts.get(number).partner;
        let mut position = match ledger.journal_of(partner, self.epoch) {
            None => Flow::default(),
            Some((_, journal)) if journal.is_sealed() => return PartnerView::Sealed {},
            Some((book, journal)) => book.open_balance(partner, journal).position(),
        };
        let moved = self.moved(partner);
        position.energy += moved.energy;
        position.co2 += moved.co2;
        PartnerView::Open { position }
    }
}

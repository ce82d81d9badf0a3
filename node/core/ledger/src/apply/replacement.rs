//! Gives a PPA its next version. A replacement must name the newest version, so of two concurrent ones only
//! the first succeeds.

use crate::base::units::EPOCHS;
use crate::crypto::digest::Digest;
use crate::crypto::key::PublicKey;
use crate::log::action::Action;
use crate::log::envelope::Envelope;
use crate::log::event::Event;
use crate::log::outcome::Outcome;
use crate::log::refusal::Refusal;
use crate::model::contract::ppa::Replacement;
use crate::model::contract::{Contract, Record, Status, Terms};
use crate::model::role::Role;
use crate::state::ledger::{ApplyContext, Ledger};
use std::sync::Arc;

impl Ledger {
    /// The PPA that a replacement changes, and the terms that its new version would have now.
    pub(crate) fn check_replacement(&self, replacement: &Replacement) -> Result<(&Record, Terms), Refusal> {
        let contract = replacement.contract.clone();
        let record = self.contracts.get(self.contracts.known(&contract)?);
        let ppa = self.contracts.view(record);

        let newest = ppa.newest();
        if newest.id != contract {
            let newest = newest.id.clone();
            return Err(Refusal::ContractChanged { contract, newest });
        }
        if ppa.statuses().values().all(|status| *status == Status::Proposed) {
            let status = record.contract.status;
            return Err(Refusal::ContractStatus { contract, status });
        }

        let start = ppa.terms().valid_from.unwrap_or_default();
        let epoch = replacement.valid_from.unwrap_or(self.epoch_after(0)).max(start);
        if epoch.get() >= ppa.lifetime().end {
            return Err(Refusal::ContractEnded { contract, epoch });
        }
        // The newest version has dropped all that began after it.
        if let Some(later) = newest.valid_from
            && later > epoch
            && !replacement.drop_later
        {
            return Err(Refusal::LaterChange {
                contract,
                epoch: later,
            });
        }

        let terms = Terms {
            id: replacement.new_id.clone(),
            price: replacement.price,
            energy: replacement.energy,
            valid_from: Some(epoch),
            ..ppa.terms().clone()
        };
        self.check_contract(&terms, record.contract.priority)?;
        Ok((record, terms))
    }

    pub(crate) fn replace_contract(
        &mut self,
        work: &mut ApplyContext,
        replacement: &Replacement,
    ) -> Result<Outcome, Refusal> {
        let (record, terms) = self.check_replacement(replacement)?;
        let ppa = record.contract.terms.id.clone();
        let valid_from = terms.valid_from.unwrap_or_default();
        let sides = record.sides();

        let contract = Contract {
            terms: terms.clone(),
            ..record.as_of(valid_from)
        };
        let version = Contract {
            balanced: 0,
            ..contract.clone()
        };
        self.contracts.push_version(self.contracts.known(&ppa)?, version);

        self.seal_progress
            .terms_changed(work.index, terms.validity(), &sides);
        self.allocations.forget();
        work.event(Event::ContractReplaced { ppa, terms });
        Ok(Outcome::ContractFrom {
            index: work.index,
            contract,
            valid_from,
        })
    }

    /// Whether a new version can change what any contract delivers. A price does so only in resale.
    pub(crate) fn may_move_energy(&self, record: &Record, version: &Terms) -> bool {
        let from = version.valid_from.unwrap_or_default();
        let [seller, buyer] = record.roles();
        let mut replaced = self.contracts.view(record).terms_within(from.get()..EPOCHS);
        let resells = |other: &Record| {
            let [other_seller, other_buyer] = other.roles();
            (other_buyer == seller || other_seller == buyer) && other.served_since(from)
        };
        replaced.any(|(terms, _)| terms.energy != version.energy) || self.contracts.ppas().any(resells)
    }

    /// For the envelope that completes a replacement: an envelope of each side, unless one key acts for both.
    pub(super) fn signatures_of_sides(
        &self,
        last: &Envelope,
        digest: &Digest,
    ) -> Option<Arc<(Envelope, Envelope)>> {
        let Action::ReplaceContract { replacement } = &last.action else {
            return None;
        };
        let pending = self.access.pending(digest, self.now)?;
        let sides = self.contracts.named(&replacement.contract)?.sides();

        let [owner, partner] = sides.map(|side| {
            let operates = |key: &&PublicKey| self.access.holds(key, Role::Operator, self.assets.id(side));
            match pending.signers().find(operates) {
                Some(key) => pending.envelope(key),
                None => operates(&&last.signer).then(|| last.clone()),
            }
        });

        // The envelope that completed the replacement goes second.
        let (first, second) = match (owner?, partner?) {
            (owner, partner) if owner.signer == last.signer => (partner, owner),
            in_order => in_order,
        };
        (first.signer != second.signer).then(|| Arc::new((first, second)))
    }
}

//! Recomputes a seal under rules 1, by running the ledger crate's pure [`close`] on the shadow ledger.

use std::collections::BTreeMap;

use ledger::crypto::leaf_cache::LeafHashCache;
use ledger::log::event::Sealed;
use ledger::model::balance::Flow;
use ledger::model::contract::Contract;
use ledger::model::merit_order::PartnerView;
use ledger::model::seal::{Opening, Partners, close};
use ledger::{AssetId, Digest, Statement};

use super::asset_numbers::AssetNum;
use super::epoch_book::{EpochBook, SealedPart};
use super::rules_version::Rules;
use super::shadow_ledger::{EntryCursor, ShadowLedger};
use crate::actors::mismatch;

impl ShadowLedger {
    /// Recomputes a seal and returns its digest.
    pub(super) fn seal_v1(&mut self, cursor: &mut EntryCursor<'_>, claim: &Sealed) -> Result<Digest, String> {
        let (asset, epoch) = (&claim.seal.asset, claim.seal.epoch);
        let number = self.names.number(asset);
        let Some(book) = self.books.get(&epoch) else {
            return Err("the epoch has no statements".to_owned());
        };
        let links = self.terms.links_in(number, epoch);
        let [upstream_from, upstream_to] = Rules::One
            .upstreams(links)
            .map(|upstream| self.names.name(upstream).clone());
        let mut served = self.terms.served(number, epoch);
        served.sort_by_key(|age| {
            let owned = self.terms.contract(*age);
            (owned.priority_in(epoch), &owned.contract.terms.id)
        });
        let contracts = served.iter().map(|age| self.terms.contract(*age));
        let past = book.past(number);
        let newest = past.map(|past| past.newest);
        let opening = Opening {
            cluster: self.cluster,
            asset: asset.clone(),
            epoch,
            version: newest.map_or(0, |(version, _)| version + 1),
            previous: newest.map_or(Digest::ZERO, |(_, digest)| digest),
            upstream_from,
            upstream_to,
            sealed: past.map(|past| past.sealed).unwrap_or_default(),
            open: book.open(number),
            frontier: book.frontier(number, epoch, &self.names, &mut LeafHashCache::default()),
            contracts: contracts
                .map(|owned| (&owned.contract, owned.booked_in(epoch)))
                .collect(),
            approvals: self.terms.counting(number, &book.approvals(number))?,
            first: cursor.next(),
        };
        let number_of = |contract: &Contract| {
            let age = self.terms.age(&contract.terms.id);
            age.map(|age| self.terms.contract(age).partner)
        };
        let mut others = Others {
            book,
            number_of: &number_of,
            moved: BTreeMap::new(),
        };
        let closed = close(opening, &mut others).map_err(|error| error.to_string())?;
        if closed.digest != claim.digest {
            return Err(mismatch::between(&closed.seal, &*claim.seal));
        }
        if closed.residual != claim.residual || closed.turns != claim.turns {
            return Err(format!(
                "recomputed {}, but the ledger booked {}",
                mismatch::list(closed.statements()),
                mismatch::list(claim.statements())
            ));
        }
        for statement in closed.statements() {
            cursor.take_next();
            // On its own side it is sealed already.
            self.book(
                statement,
                [&statement.from, &statement.to].map(|side| side != asset),
            );
        }
        let past = SealedPart {
            newest: (closed.seal.version, closed.digest),
            sealed: closed.sealed,
            frontier: closed.frontier,
        };
        self.book_of(epoch).seal(number, past);
        Ok(closed.digest)
    }
}

/// The other parties as this memory knows them, and what the sealing has moved on them so far.
struct Others<'a> {
    book: &'a EpochBook,
    /// The number of a contract's partner.
    number_of: &'a dyn Fn(&Contract) -> Option<AssetNum>,
    moved: BTreeMap<AssetId, Flow>,
}

impl Partners for Others<'_> {
    fn booked(&mut self, statement: &Statement) {
        for (asset, sign) in [(&statement.from, -1), (&statement.to, 1)] {
            let flow = self.moved.entry(asset.clone()).or_default();
            flow.energy += sign * statement.energy.wide();
            flow.co2 += sign * statement.co2eq.wide();
        }
    }

    fn view(&mut self, contract: &Contract) -> PartnerView {
        let partner = (self.number_of)(contract);
        if partner.is_some_and(|partner| self.book.past(partner).is_some()) {
            return PartnerView::Sealed {};
        }
        let open = partner.map(|partner| self.book.open(partner));
        let mut position = open.unwrap_or_default().position();
        let moved = self
            .moved
            .get(&contract.terms.partner)
            .copied()
            .unwrap_or_default();
        position.energy += moved.energy;
        position.co2 += moved.co2;
        PartnerView::Open { position }
    }
}

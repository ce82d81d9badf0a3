//! Seals one asset under rules 1: checks the preconditions, calls [`close`] and books its result.
//!
//! That function is pure, so a refused seal changes nothing. The steps are those of
//! docs/internals/rules.md, "Sealing an asset".
//!
//! This code is frozen. An epoch keeps the rules of its first seal, so stored logs and late values of such
//! epochs must give the same bytes in every build.

mod closing;
mod correction;
mod epoch;
mod partners;
mod quantity;

pub use quantity::{Take, intensity, take};

use self::closing::{Closed, Opening, close};
use self::partners::LedgerPartners;
use crate::base::units::Epoch;
use crate::crypto::digest::Digest;
use crate::crypto::merkle::Frontier;
use crate::log::event::{Event, Sealed};
use crate::log::refusal::Refusal;
use crate::model::asset::Handle;
use crate::model::seal::SealRef;
use crate::model::statement::{Kind, StatementId};
use crate::state::journal::{Journal, SealRecord};
use crate::state::ledger::{ApplyContext, Ledger};
use crate::state::rules_version::Rules;
use std::sync::Arc;

impl Ledger {
    /// Creates seal version 0 of `(asset, epoch)` under rules 1.
    pub(crate) fn seal_under_rules_1(
        &mut self,
        work: &mut ApplyContext,
        handle: Handle,
        epoch: Epoch,
    ) -> Result<SealRef, Refusal> {
        match self.journal_of(handle, epoch) {
            None => Err(Refusal::NothingToSeal {
                asset: self.assets.id(handle).clone(),
                epoch,
            }),
            Some((_, journal)) => match journal.seals().last() {
                Some(newest) => Err(Refusal::AlreadySealed {
                    seal: newest.seal.id(),
                    digest: newest.digest,
                }),
                None => self.make_seal(work, handle, epoch),
            },
        }
    }

    /// Creates the next seal version over the unsealed part of the journal, which is not empty.
    pub(crate) fn make_seal(
        &mut self,
        work: &mut ApplyContext,
        asset: Handle,
        epoch: Epoch,
    ) -> Result<SealRef, Refusal> {
        self.check_downstream(asset, epoch)?;
        let approvals = self.check_approvals(asset, epoch)?;

        let first = StatementId {
            index: work.index,
            position: work.next_position(),
        };
        let frontier = self.frontier_of(asset, epoch);
        let Some(opening) = self.opening(asset, epoch, first, frontier, approvals) else {
            return Err(Refusal::NothingToSeal {
                asset: self.assets.id(asset).clone(),
                epoch,
            });
        };

        let mut partners = LedgerPartners::new(self, asset, epoch, opening.contracts.len());
        let closed = close(opening, &mut partners).map_err(|_| Refusal::OutOfRange {
            figure: "a figure of the seal".to_owned(),
        })?;
        let leaves = partners.into_leaves();
        Ok(self.commit(work, asset, epoch, first, closed, &leaves))
    }

    /// The input state of a sealing; `None` if nothing was ever booked.
    fn opening(
        &self,
        asset: Handle,
        epoch: Epoch,
        first: StatementId,
        frontier: Frontier,
        approvals: Vec<crate::PublicKey>,
    ) -> Option<Opening<'_>> {
        let (book, journal) = self.journal_of(asset, epoch)?;
        let record = &self.assets.get(asset).asset;
        let [upstream_from, upstream_to] = self
            .rules_of(epoch)
            .upstreams(self.links_in(asset, epoch))
            .map(|upstream| self.assets.id(upstream).clone());
        Some(Opening {
            cluster: self.cluster,
            asset: record.id.clone(),
            epoch,
            version: u32::try_from(journal.seals().len()).unwrap_or(u32::MAX),
            previous: journal
                .seals()
                .last()
                .map_or(Digest::ZERO, |newest| newest.digest),
            upstream_from,
            upstream_to,
            sealed: book.sealed_balance(asset, journal),
            open: book.open_balance(asset, journal),
            frontier,
            contracts: self.served(asset, epoch),
            approvals,
            first,
        })
    }

    /// Books a sealing's drafted statements, and returns their number.
    fn book_drafts(
        &mut self,
        work: &mut ApplyContext,
        asset: Handle,
        epoch: Epoch,
        first: StatementId,
        closed: &Closed,
        leaves: &[Digest],
    ) -> u32 {
        let mut booked = 0;
        for (statement, leaf) in closed.statements().zip(leaves) {
            debug_assert_eq!(
                statement.id,
                StatementId {
                    index: first.index,
                    position: first.position + booked
                }
            );
            work.next_id();
            booked += 1;

            // This can't fail: a draft names only existing assets and contracts.
            let Some(stored) = self.stored(asset, statement) else {
                continue;
            };
            self.append_hashed(epoch, stored, *leaf);

            if let Kind::Contract { contract, .. } = &statement.kind
                && let Some(number) = self.own_contract(asset, contract)
            {
                // The delivery uses up part of any `energy_total`, which outdates other epochs' cached
                // allocations.
                self.allocations.spent(epoch);
                self.contracts
                    .get_mut(number)
                    .book(epoch, statement.energy.wide());
            }
        }
        booked
    }

    /// Books a sealing's statements, records its seal and advances the watermark.
    fn commit(
        &mut self,
        work: &mut ApplyContext,
        asset: Handle,
        epoch: Epoch,
        first: StatementId,
        closed: Closed,
        leaves: &[Digest],
    ) -> SealRef {
        let booked = self.book_drafts(work, asset, epoch, first, &closed, leaves);

        let Closed {
            seal,
            digest,
            residual,
            turns,
            sealed,
            frontier,
        } = closed;
        let id = seal.id();
        let seal = Arc::new(seal);
        let leaf = u32::try_from(work.seals.len()).unwrap_or(u32::MAX);
        work.seals.push(digest);

        let book = self.book_mut(epoch);
        book.rules = Some(Rules::of_seal(&seal));
        book.sealed += 1;
        book.corrections += usize::from(seal.version > 0);
        book.newest_block = work.index;
        book.open.remove(asset);
        book.approvals.remove(&asset);

        let journal = book.journals.filled(asset, Journal::of);
        let record = SealRecord {
            seal: Arc::clone(&seal),
            digest,
            index: work.index,
            leaf,
            booked,
        };
        journal.seal(record, sealed, frontier);

        work.event(Event::Sealed(Arc::new(Sealed {
            seal,
            digest,
            first,
            residual,
            turns,
            lines: Vec::new(),
        })));
        id
    }
}

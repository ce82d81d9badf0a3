//! Recomputes a seal under rules 1: the residual, then the contracts in merit order. It follows the steps of the ledger's
//! [`ledger::model::seal::close`], but leaves all hashing to [`super::hashing`].

use std::collections::BTreeMap;
use std::sync::Arc;

use ledger::base::units::OutOfRange;
use ledger::log::event::Sealed;
use ledger::model::balance::{Balance, Flow};
use ledger::model::contract::Direction;
use ledger::model::merit_order::{PartnerView, intensity, take, value};
use ledger::model::seal::{Seal, Served, Turn};
use ledger::model::statement::{Kind, MeterSide};
use ledger::{Digest, Epoch, GramsCo2, MicroCurrency, PublicKey, Statement, StatementId, Wh};

use super::asset_numbers::{AssetNum, AssetNumbers};
use super::epoch_book::EpochBook;
use super::rules_version::Rules;
use super::shadow_ledger::{EntryCursor, ShadowLedger};
use super::terms::Ages;
use crate::actors::mismatch;

/// A seal's figures and statements, before anything is booked or hashed.
pub(super) struct Draft {
    /// The seal, without `watermark`, `previous` and `root`.
    seal: Seal,
    /// The balance that the seal covers.
    sealed: Balance,
    residual: Option<Statement>,
    turns: Vec<Turn>,
    /// The ages of the turns' contracts.
    ages: Ages,
    /// The sides of all its statements, in order.
    sides: Vec<[AssetNum; 2]>,
}

/// Makes the statements of one seal.
struct Drafting<'a> {
    names: &'a AssetNumbers,
    asset: AssetNum,
    epoch: Epoch,
    next: StatementId,
    sealed: Balance,
    sides: Vec<[AssetNum; 2]>,
    /// The changes to the positions of the partners whose contracts are served.
    moved: BTreeMap<AssetNum, Flow>,
}

impl Drafting<'_> {
    fn statement(
        &mut self,
        [from, to]: [AssetNum; 2],
        flow: Flow,
        kind: Kind,
    ) -> Result<Statement, OutOfRange> {
        let statement = Statement {
            id: self.next,
            from: self.names.name(from).clone(),
            to: self.names.name(to).clone(),
            epoch: self.epoch,
            energy: Wh::new(flow.energy)?,
            co2eq: GramsCo2::new(flow.co2)?,
            kind,
            back: false,
        };
        self.next.position = self.next.position.saturating_add(1);
        let (side, other, sign) = match from == self.asset {
            true => (MeterSide::From, to, 1),
            false => (MeterSide::To, from, -1),
        };
        self.sealed.add_side(side, false, flow.energy, flow.co2);
        if let Some(moved) = self.moved.get_mut(&other) {
            moved.energy += sign * flow.energy;
            moved.co2 += sign * flow.co2;
        }
        self.sides.push([from, to]);
        Ok(statement)
    }

    /// A partner as the seal sees it at this point.
    fn view(&self, book: &EpochBook, partner: AssetNum) -> PartnerView {
        if book.past(partner).is_some() {
            return PartnerView::Sealed {};
        }
        let mut position = book.open(partner).position();
        let moved = self.moved.get(&partner).copied().unwrap_or_default();
        position.energy += moved.energy;
        position.co2 += moved.co2;
        PartnerView::Open { position }
    }
}

impl Draft {
    fn statements(&self) -> impl Iterator<Item = &Statement> {
        let traded = self.turns.iter().filter_map(|turn| turn.booked.as_ref());
        let traded = traded.flat_map(|(contract, counter)| [contract, counter]);
        self.residual.iter().chain(traded)
    }
}

impl ShadowLedger {
    /// Recomputes a seal's statements and figures, and queues it for hashing.
    pub(super) fn seal_v1(
        &mut self,
        cursor: &mut EntryCursor<'_>,
        asset: AssetNum,
        claim: &Arc<Sealed>,
    ) -> Result<(), String> {
        let epoch = claim.seal.epoch;
        let draft = self.draft_v1(asset, epoch, cursor.next())?;
        if draft.residual != claim.residual || draft.turns != claim.turns {
            return Err(format!(
                "recomputed {}, but the ledger booked {}",
                mismatch::list(draft.statements()),
                mismatch::list(claim.statements())
            ));
        }
        let book = self.book_of(epoch);
        for (statement, sides) in draft.statements().zip(&draft.sides) {
            cursor.take_next();
            book.add(statement, *sides, [true; 2]);
        }
        for (turn, age) in draft.turns.iter().zip(draft.ages) {
            if let Some((trade, _)) = &turn.booked {
                self.terms.book(age, epoch, trade.energy.wide());
                self.allocations.forget_others(epoch);
            }
        }
        self.queue_seal(cursor, asset, (draft.seal, draft.sealed), claim, Rules::One);
        Ok(())
    }

    /// Drafts an asset's next seal, whose first statement has the id `first`.
    pub(super) fn draft_v1(
        &self,
        asset: AssetNum,
        epoch: Epoch,
        first: StatementId,
    ) -> Result<Draft, String> {
        let book = self.books.get(&epoch).filter(|book| book.has_open(asset));
        let book = book.ok_or("there was nothing to seal")?;
        let approvals = self.terms.counting(asset, &book.approvals(asset))?;
        let draft = self.close(book, asset, epoch, first, approvals);
        draft.map_err(|error| error.to_string())
    }

    fn close(
        &self,
        book: &EpochBook,
        asset: AssetNum,
        epoch: Epoch,
        first: StatementId,
        approvals: Vec<PublicKey>,
    ) -> Result<Draft, OutOfRange> {
        let [upstream_from, upstream_to] = Rules::One.upstreams(self.terms.links_in(asset, epoch));
        let mut ages = self.terms.served(asset, epoch);
        ages.sort_by_key(|age| {
            let owned = self.terms.contract(*age);
            (owned.priority_in(epoch), &owned.contract.terms.id)
        });
        let (past, open) = (book.past(asset), book.open(asset));
        let mut drafting = Drafting {
            names: &self.names,
            asset,
            epoch,
            next: first,
            sealed: past.map(|past| past.sealed).unwrap_or_default(),
            sides: Vec::new(),
            moved: BTreeMap::new(),
        };
        drafting.sealed.merge(&open);
        for age in &ages {
            drafting
                .moved
                .insert(self.terms.contract(*age).partner, Flow::default());
        }

        let passed = open.residual();
        let residual = if passed.energy < 0 {
            let deficit = Flow {
                energy: -passed.energy,
                co2: -passed.co2,
            };
            Some(drafting.statement([upstream_from, asset], deficit, Kind::Residual)?)
        } else if passed != Flow::default() {
            Some(drafting.statement([asset, upstream_to], passed, Kind::Residual)?)
        } else {
            None
        };

        let offered = open.position();
        let mut position = offered.energy;
        let mut turns = Vec::with_capacity(ages.len());
        for age in &ages {
            let owned = self.terms.contract(*age);
            let (terms, partner) = (&owned.contract.terms, drafting.view(book, owned.partner));
            let here = self.terms.booked_in(*age, epoch);
            let turn = take(terms, here, owned.contract.balanced, position, partner);
            let booked = match (turn.energy, partner) {
                (0, _) | (_, PartnerView::Sealed {}) => None,
                (energy, PartnerView::Open { position: theirs }) => {
                    let (sold, source, trade, counter) = match terms.direction {
                        Direction::To => (energy, offered, [asset, owned.partner], [upstream_to, asset]),
                        Direction::From => (-energy, theirs, [owned.partner, asset], [asset, upstream_from]),
                    };
                    position -= sold;
                    let flow = Flow {
                        energy,
                        co2: intensity(source, energy),
                    };
                    let kind = Kind::Contract {
                        contract: terms.id.clone(),
                        value: MicroCurrency::new(value(terms, energy))?,
                    };
                    let contract = terms.id.clone();
                    Some((
                        drafting.statement(trade, flow, kind)?,
                        drafting.statement(counter, flow, Kind::Counter { contract })?,
                    ))
                }
            };
            turns.push(Turn {
                contract: terms.id.clone(),
                partner,
                taken: Wh::new(turn.energy)?,
                reason: turn.reason,
                booked,
            });
        }

        let served = |turn: &Turn| Served {
            contract: turn.contract.clone(),
            energy: turn.taken,
            total: None,
            reason: turn.reason,
        };
        let Drafting { sealed, sides, .. } = drafting;
        let (all_in, all_out) = (sealed.total_in(), sealed.total_out());
        let seal = Seal {
            cluster: self.cluster,
            asset: self.names.name(asset).clone(),
            epoch,
            version: past.map_or(0, |past| past.version + 1),
            watermark: 0,
            previous: Digest::ZERO,
            root: Digest::ZERO,
            upstream_from: self.names.name(upstream_from).clone(),
            upstream_to: self.names.name(upstream_to).clone(),
            residual: Wh::new(passed.energy)?,
            position: Wh::new(offered.energy)?,
            standing: None,
            energy_in: Wh::new(all_in.energy)?,
            energy_out: Wh::new(all_out.energy)?,
            co2_in: GramsCo2::new(all_in.co2)?,
            co2_out: GramsCo2::new(all_out.co2)?,
            contracts: turns.iter().map(served).collect(),
            approvals,
        };
        Ok(Draft {
            seal,
            sealed,
            residual,
            turns,
            ages,
            sides,
        })
    }
}

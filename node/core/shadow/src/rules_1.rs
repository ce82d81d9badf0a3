//! Recomputes a seal under rules 1: the residual, then the contracts in merit order. It follows the steps of
//! the ledger's [`ledger::sealing::rules_1`], but leaves all hashing to [`super::hashing`].
//!
//! This code is frozen, like the ledger's. It serves the epochs that were first sealed under rules 1.

use std::collections::BTreeMap;
use std::sync::Arc;

use ledger::base::units::OutOfRange;
use ledger::log::event::Sealed;
use ledger::model::balance::{Balance, Flow};
use ledger::model::contract::Direction;
use ledger::model::merit_order::{PartnerView, value};
use ledger::model::seal::{Seal, Served, Turn};
use ledger::model::statement::{Kind, MeterSide};
use ledger::sealing::rules_1::{intensity, take};
use ledger::{Digest, Epoch, GramsCo2, MicroCurrency, PublicKey, Statement, StatementId, Wh};

use crate::account::OpenSides;
use crate::asset_numbers::{AssetNum, AssetNumbers};
use crate::epoch_book::EpochBook;
use crate::mismatch;
use crate::rules_version::{Rules, Upstreams};
use crate::shadow_ledger::{EntryCursor, ShadowLedger};
use crate::terms::{Ages, ContractState};

/// A seal's figures and statements, before anything is booked or hashed.
pub(crate) struct Draft {
    /// The seal, without `watermark`, `previous` and `root`.
    seal: Seal,
    /// The balance that the seal covers.
    balance: Balance,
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
    upstreams: Upstreams,
    /// The id of the next statement.
    next: StatementId,
    /// The balance of the journal, including the statements made so far.
    balance: Balance,
    /// The sides of those statements.
    sides: Vec<[AssetNum; 2]>,
    /// The changes to the positions of the partners whose contracts are served.
    moved: BTreeMap<AssetNum, Flow>,
}

impl Drafting<'_> {
    /// Makes the seal's next statement, which has the asset on one side.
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
        self.sides.push([from, to]);

        let delivers = from == self.asset;
        let side = if delivers { MeterSide::From } else { MeterSide::To };
        let is_own_meter = false;
        self.balance.add_side(side, is_own_meter, flow.energy, flow.co2);

        if delivers {
            self.move_partner(to, flow.energy, flow.co2);
        } else {
            self.move_partner(from, -flow.energy, -flow.co2);
        }
        Ok(statement)
    }

    /// Adds to another asset's position, if it is the partner of one of the contracts.
    fn move_partner(&mut self, other: AssetNum, energy: i128, co2: i128) {
        if let Some(moved) = self.moved.get_mut(&other) {
            moved.energy += energy;
            moved.co2 += co2;
        }
    }

    /// Makes the statement that draws a deficit from upstream, or delivers a surplus there.
    fn pass_residual_upstream(&mut self, residual: Flow) -> Result<Option<Statement>, OutOfRange> {
        if residual == Flow::default() {
            return Ok(None);
        }

        let statement = if residual.energy < 0 {
            let deficit = Flow {
                energy: -residual.energy,
                co2: -residual.co2,
            };
            self.statement([self.upstreams.from, self.asset], deficit, Kind::Residual)?
        } else {
            self.statement([self.asset, self.upstreams.to], residual, Kind::Residual)?
        };
        Ok(Some(statement))
    }

    /// Makes a contract's statement and its counter. The energy has the CO2 intensity of the seller's
    /// position.
    fn trade(
        &mut self,
        state: &ContractState,
        energy: i128,
        seller_position: Flow,
    ) -> Result<(Statement, Statement), OutOfRange> {
        let terms = &state.contract.terms;
        let (trade_sides, counter_sides) = match terms.direction {
            Direction::To => ([self.asset, state.partner], [self.upstreams.to, self.asset]),
            Direction::From => ([state.partner, self.asset], [self.asset, self.upstreams.from]),
        };
        let flow = Flow {
            energy,
            co2: intensity(seller_position, energy),
        };

        let kind = Kind::Contract {
            contract: terms.id.clone(),
            value: MicroCurrency::new(value(terms, energy))?,
        };
        let trade = self.statement(trade_sides, flow, kind)?;

        let contract = terms.id.clone();
        let counter = self.statement(counter_sides, flow, Kind::Counter { contract })?;
        Ok((trade, counter))
    }

    /// A partner as the seal sees it at this point.
    fn view(&self, book: &EpochBook, partner: AssetNum) -> PartnerView {
        if book.sealed_part(partner).is_some() {
            return PartnerView::Sealed {};
        }

        let mut position = book.open_balance(partner).position();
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
    pub(crate) fn seal_under_rules_1(
        &mut self,
        cursor: &mut EntryCursor<'_>,
        asset: AssetNum,
        claim: &Arc<Sealed>,
    ) -> Result<(), String> {
        let epoch = claim.seal.epoch;
        let draft = self.draft_under_rules_1(asset, epoch, cursor.next_id())?;
        if draft.residual != claim.residual || draft.turns != claim.turns {
            return Err(format!(
                "recomputed {}, but the ledger booked {}",
                mismatch::list(draft.statements()),
                mismatch::list(claim.statements())
            ));
        }

        // Book the statements first, because the seal covers them.
        let book = self.book_of(epoch);
        for (statement, sides) in draft.statements().zip(&draft.sides) {
            cursor.take_id();
            book.add(statement, *sides, OpenSides::BOTH);
        }
        for (turn, age) in draft.turns.iter().zip(draft.ages) {
            if let Some((trade, _)) = &turn.booked {
                self.terms.book(age, epoch, trade.energy.wide());
                self.allocations.forget_others(epoch);
            }
        }

        self.queue_seal(cursor, asset, draft.seal, draft.balance, claim, Rules::One);
        Ok(())
    }

    /// Drafts an asset's next seal, whose first statement has the id `first`.
    pub(crate) fn draft_under_rules_1(
        &self,
        asset: AssetNum,
        epoch: Epoch,
        first: StatementId,
    ) -> Result<Draft, String> {
        let book = self.books.get(&epoch).filter(|book| book.has_open(asset));
        let book = book.ok_or("there was nothing to seal")?;

        let approvals = self.terms.valid_approvals(asset, &book.approvals(asset))?;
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
        let upstreams = Rules::One.upstreams(self.terms.links_in(asset, epoch));
        let ages = self.merit_order_under_rules_1(asset, epoch);
        let sealed_part = book.sealed_part(asset);
        let open = book.open_balance(asset);

        let mut drafting = Drafting {
            names: &self.names,
            asset,
            epoch,
            upstreams,
            next: first,
            balance: sealed_part.map(|part| part.balance).unwrap_or_default(),
            sides: Vec::new(),
            moved: BTreeMap::new(),
        };
        drafting.balance.merge(&open);

        // Register the partners before the residual is passed on, because an upstream may be one of them.
        for age in &ages {
            let partner = self.terms.contract(*age).partner;
            drafting.moved.insert(partner, Flow::default());
        }

        let passed = open.residual();
        let residual = drafting.pass_residual_upstream(passed)?;
        let offered = open.position();
        let turns = self.serve_contracts(&mut drafting, book, &ages, offered)?;

        let served = |turn: &Turn| Served {
            contract: turn.contract.clone(),
            energy: turn.taken,
            total: None,
            reason: turn.reason,
        };
        let Drafting { balance, sides, .. } = drafting;
        let total_in = balance.total_in();
        let total_out = balance.total_out();
        let seal = Seal {
            cluster: self.cluster,
            asset: self.names.name(asset).clone(),
            epoch,
            version: sealed_part.map_or(0, |part| part.version + 1),
            watermark: 0,
            previous: Digest::ZERO,
            root: Digest::ZERO,
            upstream_from: self.names.name(upstreams.from).clone(),
            upstream_to: self.names.name(upstreams.to).clone(),
            residual: Wh::new(passed.energy)?,
            position: Wh::new(offered.energy)?,
            standing: None,
            energy_in: Wh::new(total_in.energy)?,
            energy_out: Wh::new(total_out.energy)?,
            co2_in: GramsCo2::new(total_in.co2)?,
            co2_out: GramsCo2::new(total_out.co2)?,
            contracts: turns.iter().map(served).collect(),
            approvals,
        };
        Ok(Draft {
            seal,
            balance,
            residual,
            turns,
            ages,
            sides,
        })
    }

    /// An asset's valid contracts under rules 1: by priority, then by id.
    fn merit_order_under_rules_1(&self, asset: AssetNum, epoch: Epoch) -> Ages {
        let mut ages = self.terms.served(asset, epoch);
        ages.sort_by_key(|age| {
            let state = self.terms.contract(*age);
            (state.priority_in(epoch), &state.contract.terms.id)
        });
        ages
    }

    /// Gives each contract its turn. `offered` is the asset's position before the first; each sees what the
    /// earlier ones left of it.
    fn serve_contracts(
        &self,
        drafting: &mut Drafting<'_>,
        book: &EpochBook,
        merit_order: &[u32],
        offered: Flow,
    ) -> Result<Vec<Turn>, OutOfRange> {
        let mut position = offered.energy;
        let mut turns = Vec::with_capacity(merit_order.len());
        for age in merit_order {
            let state = self.terms.contract(*age);
            let terms = &state.contract.terms;
            let partner = drafting.view(book, state.partner);
            let booked_in_epoch = self.terms.booked_in(*age, drafting.epoch);
            let taken = take(terms, booked_in_epoch, state.contract.balanced, position, partner);

            let mut booked = None;
            if taken.energy != 0
                && let PartnerView::Open {
                    position: partner_position,
                } = partner
            {
                let seller_position = match terms.direction {
                    Direction::To => {
                        position -= taken.energy;
                        offered
                    }
                    Direction::From => {
                        position += taken.energy;
                        partner_position
                    }
                };
                booked = Some(drafting.trade(state, taken.energy, seller_position)?);
            }

            turns.push(Turn {
                contract: terms.id.clone(),
                partner,
                taken: Wh::new(taken.energy)?,
                reason: taken.reason,
                booked,
            });
        }
        Ok(turns)
    }
}

//! The shadow ledger's state: booking statements, and restoring from a snapshot or the archive.

use std::collections::BTreeMap;
use std::iter::Peekable;
use std::sync::Arc;

use ledger::log::event::JournalImage;
use ledger::model::balancing_rule::Rule;
use ledger::model::reading::Reading;
use ledger::model::statement::{Kind, MeterSide, Metered};
use ledger::{AssetId, ClusterId, Epoch, Event, RosterBatch, RosterId, Settlement, Statement, StatementId};

use super::account::{Accounts, Change, Line, Subject};
use super::allocation_cache::AllocationCache;
use super::asset_numbers::{AssetNum, AssetNumbers};
use super::epoch_book::{EpochBook, Row, SealedPart};
use super::rules_version::{Links, Rules};
use super::terms::Terms;
use crate::actors::mismatch;

/// A second copy of the state that seals depend on, built from the log.
#[derive(Debug, Default)]
pub(crate) struct ShadowLedger {
    pub(super) cluster: ClusterId,
    pub(super) names: AssetNumbers,
    pub(super) terms: Terms,
    pub(super) books: BTreeMap<Epoch, EpochBook>,
    pub(super) allocations: AllocationCache,
    rosters: BTreeMap<RosterId, Arc<[AssetNum]>>,
    /// The last of each meter that was read since the start.
    pub(super) readings: BTreeMap<AssetNum, Reading>,
    /// The rules that epochs without a seal follow.
    in_force: Rules,
}

/// The position within the entry that is being recomputed.
pub(super) struct EntryCursor<'a> {
    pub(super) next: StatementId,
    /// The ledger's remaining events, without `AssetAdded`.
    pub(super) claimed: Peekable<std::vec::IntoIter<&'a Event>>,
}

impl EntryCursor<'_> {
    /// The id that the next statement will have.
    pub(super) fn next(&self) -> StatementId {
        self.next
    }

    /// The id of the next statement; each call takes one.
    pub(super) fn take_next(&mut self) -> StatementId {
        let id = self.next;
        self.next.position = id.position.saturating_add(1);
        id
    }
}

impl ShadowLedger {
    /// Remembers nothing yet.
    pub(crate) fn new(cluster: ClusterId) -> Self {
        ShadowLedger {
            cluster,
            ..ShadowLedger::default()
        }
    }

    /// Takes down what recreates the memory from a snapshot, or that of one epoch from the archive.
    ///
    /// # Errors
    /// It contradicts what is known.
    pub(crate) fn take(&mut self, event: Event) -> Result<(), String> {
        match event {
            Event::RuleSet { asset, rule } => self.link(&asset, &rule, None),
            Event::RuleSetFrom {
                asset,
                rule,
                valid_from,
            } => self.link(&asset, &rule, Some(valid_from)),
            Event::ContractSet { contract } => return self.terms.set(&contract, &mut self.names),
            Event::CourseRestored {
                contract,
                status,
                end,
                priority,
            } => self.terms.restore_course(&contract, status, end, priority),
            Event::ContractRestored { contract, booked } => self.terms.restore_booked(&contract, booked),
            Event::RulesAdopted { rules } => {
                self.in_force = Rules::of(rules).ok_or_else(|| format!("unknown rules version {rules}"))?;
                self.allocations.forget();
                self.follow();
            }
            Event::AuditRuleSet { asset, rule } => self.terms.audit(self.names.number(&asset), rule),
            Event::Approved {
                asset,
                epoch,
                auditor,
            } => {
                let asset = self.names.number(&asset);
                self.book_of(epoch).approve(asset, auditor);
            }
            Event::RosterAdded { roster, meters } => {
                let numbers = meters.iter().map(|meter| self.names.number(meter));
                self.rosters.insert(roster, numbers.collect());
            }
            Event::JournalRestored(image) => self.restore(*image),
            Event::OpenRestored { statement, open } => self.enter(&statement, open),
            // The first says nothing here, the others no export has, nor anybody agrees on.
            Event::AssetAdded { .. }
            | Event::ContractSetFrom { .. }
            | Event::Booked { .. }
            | Event::Read { .. }
            | Event::RosterBooked { .. }
            | Event::Sealed(_) => {}
        }
        Ok(())
    }

    /// Forgets an epoch, which went into the archive.
    pub(crate) fn forget(&mut self, epoch: Epoch) {
        self.books.remove(&epoch);
        self.terms.forget(epoch);
        self.allocations.forget_of(epoch);
    }

    fn link(&mut self, asset: &AssetId, rule: &Rule, valid_from: Option<Epoch>) {
        let asset = self.names.number(asset);
        let links = Links {
            from: rule.from.as_ref().map(|id| self.names.number(id)),
            to: rule.to.as_ref().map(|id| self.names.number(id)),
        };
        self.terms.link(asset, links, valid_from);
    }

    /// The rules that an epoch follows: those of its first seal.
    pub(super) fn rules_of(&self, epoch: Epoch) -> Rules {
        match self.books.get(&epoch) {
            None => self.in_force,
            Some(book) if book.accounts.is_some() => Rules::Two,
            Some(_) => Rules::One,
        }
    }

    /// Epochs without a seal follow the rules in force.
    fn follow(&mut self) {
        let unsealed = self.books.iter_mut().filter(|(_, book)| !book.is_sealed);
        for (epoch, book) in unsealed.filter(|_| self.in_force == Rules::Two) {
            let mut accounts = Accounts::default();
            let statements: Vec<Statement> = book.statements(*epoch, &self.names).collect();
            for statement in &statements {
                if let Some(change) = change(statement, book, &mut self.names, &self.terms) {
                    accounts.add(&change, [true; 2]);
                }
            }
            book.accounts = Some(accounts);
        }
    }

    pub(super) fn book_of(&mut self, epoch: Epoch) -> &mut EpochBook {
        let accounts = || (self.in_force == Rules::Two).then(Accounts::default);
        self.books
            .entry(epoch)
            .or_insert_with(|| EpochBook::new(accounts()))
    }

    /// Makes a settlement's statement from the log's settlement and the meter's rule.
    pub(super) fn settled(
        &mut self,
        cursor: &mut EntryCursor<'_>,
        settlement: &Settlement,
    ) -> Result<(), String> {
        let (epoch, rules) = (settlement.epoch, self.rules_of(settlement.epoch));
        let meter = self.names.number(&settlement.meter);
        let links = self.terms.links_in(meter, epoch);
        let (meter_side, other) = rules.side(links, settlement.consumption.get());
        let [from, to] = sides(meter_side, meter, other);
        let row = Row {
            id: cursor.take_next(),
            energy: settlement.consumption.get().abs(),
            co2: settlement.co2eq.get(),
            from,
            to,
            meter: meter_side,
            label: self.book_of(epoch).label(&settlement.label),
        };
        let made = Metered {
            id: row.id,
            from: self.names.name(from),
            to: self.names.name(to),
            epoch,
            energy: row.energy,
            co2eq: row.co2,
            meter: meter_side,
            label: &settlement.label,
        };
        expect_booked(cursor, &made.statement())?;
        self.settle(&row, epoch, [true; 2]);
        Ok(())
    }

    /// Makes the statements of a batch from the log's rows and the meters' rules.
    pub(super) fn batch(&mut self, cursor: &mut EntryCursor<'_>, batch: &RosterBatch) -> Result<(), String> {
        if batch.rows.is_empty() {
            return Ok(());
        }
        let meters = self.meters(batch)?;
        let wanted = (cursor.next().position, batch.rows.len(), sums_of(batch));
        match cursor.claimed.next() {
            // Before anything is signed: what stands in the journals shows only when they are sealed.
            Some(Event::RosterBooked {
                first, count, sums, ..
            }) if (*first, *count as usize, *sums) == wanted => {}
            other => {
                return Err(format!(
                    "the log has a batch of settlements {wanted:?}, but the ledger emitted {other:?}"
                ));
            }
        }
        let (epoch, rules) = (batch.epoch, self.rules_of(batch.epoch));
        let label = self.book_of(epoch).label(&batch.label);
        for row in batch.rows.iter() {
            let meter = *meters
                .get(row.place as usize)
                .ok_or_else(|| nowhere(batch, row.place))?;
            let links = self.terms.links_in(meter, epoch);
            let (meter_side, other) = rules.side(links, row.consumption);
            let [from, to] = sides(meter_side, meter, other);
            let row = Row {
                id: cursor.take_next(),
                energy: row.consumption.abs(),
                co2: row.co2eq,
                from,
                to,
                meter: meter_side,
                label,
            };
            self.settle(&row, epoch, [true; 2]);
        }
        Ok(())
    }

    fn meters(&self, batch: &RosterBatch) -> Result<Arc<[AssetNum]>, String> {
        let known = self.rosters.get(&batch.roster).cloned();
        known.ok_or_else(|| {
            format!(
                "the ledger booked a batch of roster {}, which was never registered",
                batch.roster
            )
        })
    }

    /// A batch as settlements.
    pub(super) fn expand_batch(&self, batch: &RosterBatch) -> Result<Vec<Settlement>, String> {
        let meters = self.meters(batch)?;
        let expand_batch = batch.rows.iter().map(|row| {
            let meter = *meters
                .get(row.place as usize)
                .ok_or_else(|| nowhere(batch, row.place))?;
            Ok(Settlement {
                meter: self.names.name(meter).clone(),
                epoch: batch.epoch,
                consumption: ledger::Wh::new(row.consumption).map_err(|error| error.to_string())?,
                label: batch.label.clone(),
                co2eq: ledger::GramsCo2::new(row.co2eq).map_err(|error| error.to_string())?,
                autoseal: None,
            })
        });
        expand_batch.collect()
    }

    /// Takes a settlement's statement into the journals, and into what is open of them.
    fn settle(&mut self, row: &Row, epoch: Epoch, open: [bool; 2]) {
        self.book_of(epoch);
        let Some(book) = self.books.get_mut(&epoch) else {
            return;
        };
        book.settle(row, open, epoch, &self.names);
        if let Some(accounts) = &mut book.accounts {
            let change = Change {
                line: Line {
                    from: row.from,
                    to: row.to,
                    subject: Subject::Metered(row.label),
                },
                by: if row.meter == MeterSide::From {
                    row.from
                } else {
                    row.to
                },
                mix: allocation::flows::EnergyCo2::new(row.energy, row.co2),
            };
            accounts.add(&change, open);
            self.allocations.changed(epoch, &change);
        }
    }

    /// Books a statement that is no settlement in these of its sides' journals.
    pub(super) fn book(&mut self, statement: &Statement, open: [bool; 2]) {
        self.enter(statement, open);
        if let Kind::Contract { contract, .. } = &statement.kind
            && let Some(age) = self.terms.age(contract)
        {
            let energy = statement.energy.wide();
            let energy = if statement.back { -energy } else { energy };
            self.terms.book(age, statement.epoch, energy);
            self.allocations.forget_others(statement.epoch);
        }
    }

    /// Takes a statement into the journals of those sides for which it is open, and into the accounts.
    fn enter(&mut self, statement: &Statement, open: [bool; 2]) {
        let epoch = statement.epoch;
        let label = match &statement.kind {
            Kind::Metered { label, .. } => Some(self.book_of(epoch).label(label)),
            _ => None,
        };
        let [from, to] = [&statement.from, &statement.to].map(|id| self.names.number(id));
        if let (Kind::Metered { meter, .. }, Some(label), false) = (&statement.kind, label, statement.back) {
            let row = Row {
                id: statement.id,
                energy: statement.energy.get(),
                co2: statement.co2eq.get(),
                from,
                to,
                meter: *meter,
                label,
            };
            self.settle(&row, epoch, open);
            return;
        }
        self.book_of(epoch);
        let Some(book) = self.books.get_mut(&epoch) else {
            return;
        };
        book.add(statement, [from, to], open, &self.names);
        if book.accounts.is_some()
            && let Some(change) = change(statement, book, &mut self.names, &self.terms)
            && let Some(accounts) = &mut book.accounts
        {
            // As the line runs.
            let open = if statement.back { [open[1], open[0]] } else { open };
            accounts.add(&change, open);
            self.allocations.changed(epoch, &change);
        }
    }

    fn restore(&mut self, image: JournalImage) {
        let asset = self.names.number(&image.asset);
        let (seal, digest) = image.newest;
        let past = SealedPart {
            newest: (seal.version, digest),
            sealed: image.sealed,
            frontier: image.frontier,
        };
        let book = self.book_of(image.epoch);
        // Sealed parts come first, so its accounts are empty yet.
        if !book.is_sealed {
            book.accounts = seal.standing.map(|_| Accounts::default());
        }
        book.restore(asset, past);
    }
}

/// Who delivers and who receives, where the meter stands on this side.
pub(super) fn sides(side: MeterSide, meter: AssetNum, other: AssetNum) -> [AssetNum; 2] {
    match side {
        MeterSide::From => [meter, other],
        MeterSide::To => [other, meter],
    }
}

/// Checks that the ledger's next event books this statement.
pub(super) fn expect_booked(cursor: &mut EntryCursor<'_>, made: &Statement) -> Result<(), String> {
    match cursor.claimed.next() {
        Some(Event::Booked { statement }) if statement == made => Ok(()),
        claimed => {
            let booked = claimed.and_then(|event| match event {
                Event::Booked { statement } => Some(statement),
                _ => None,
            });
            Err(format!(
                "recomputed {}, but the ledger booked {}",
                mismatch::list([made]),
                mismatch::list(booked)
            ))
        }
    }
}

fn nowhere(batch: &RosterBatch, place: u32) -> String {
    format!(
        "the ledger booked position {place} of roster {}, which is out of range",
        batch.roster
    )
}

/// What a statement changes in the accounts. Residuals of rules 1 change none.
fn change(
    statement: &Statement,
    book: &mut EpochBook,
    names: &mut AssetNumbers,
    terms: &Terms,
) -> Option<Change> {
    let [from, to] = [&statement.from, &statement.to].map(|id| names.number(id));
    let at = |side: MeterSide| if side == MeterSide::From { from } else { to };
    let owned = |id| Some((terms.age(id)?, terms.contract(terms.age(id)?).owner));
    let (by, subject) = match &statement.kind {
        Kind::Metered { meter, label } => (at(*meter), Subject::Metered(book.label(label))),
        Kind::Closing { by, net } => (at(*by), Subject::Residual { net: *net }),
        Kind::Contract { contract, .. } => {
            owned(contract).map(|(age, owner)| (owner, Subject::Contract(age)))?
        }
        Kind::Counter { contract } => owned(contract).map(|(age, owner)| (owner, Subject::Counter(age)))?,
        Kind::Residual => return None,
    };
    let mix = allocation::flows::EnergyCo2::new(statement.energy.get(), statement.co2eq.get());
    let (from, to, mix) = match statement.back {
        true => (to, from, -mix),
        false => (from, to, mix),
    };
    let line = Line { from, to, subject };
    Some(Change { line, by, mix })
}

/// What the settlements of a batch have together, in watt-hours, whichever way they flow, and in grams.
fn sums_of(batch: &RosterBatch) -> (i128, i128) {
    batch.rows.iter().fold((0, 0), |(energy, co2), row| {
        let (more, co2eq) = (row.consumption.unsigned_abs(), row.co2eq);
        (energy + i128::from(more), co2 + i128::from(co2eq))
    })
}

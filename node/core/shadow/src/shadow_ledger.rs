//! The shadow ledger's state: booking statements, and restoring from a snapshot or the archive.
//!
//! An epoch gets its accounts with its first total or seal, or when it is [prepared](super::preparation), and
//! is packed once it is completely sealed. An epoch that had seals in the snapshot is rebuilt when an entry
//! touches it.

use std::collections::BTreeMap;
use std::iter::Peekable;
use std::sync::Arc;

use allocation::flows::EnergyCo2;
use ledger::base::epoch_map::EpochMap;
use ledger::crypto::salt::Secret;
use ledger::log::event::{JournalImage, Sealed};
use ledger::market::Cleared;
use ledger::model::balance::Balance;
use ledger::model::balancing_rule::Rule;
use ledger::model::reading::{MeterDirection, Reading};
use ledger::model::seal::Seal;
use ledger::model::statement::{Kind, MeterSide};
use ledger::query::export::Export;
use ledger::{AssetId, ClusterId, Epoch, Event, RosterId, Statement, StatementId};

use crate::account::{Accounts, Change, OpenSides, Posting, Subject};
use crate::allocation_cache::AllocationCache;
use crate::asset_numbers::{AssetNum, AssetNumbers};
use crate::epoch_book::{EpochBook, Hashes, SealedPart};
use crate::hashing::{Batch, Job, PendingSeals};
use crate::markets::Markets;
use crate::mismatch;
use crate::rules_version::{Links, Rules};
use crate::statements::Row;
use crate::terms::Terms;

/// An entry packs a completely sealed epoch if it sealed at least one in this many of its assets. Small
/// corrections thus don't pay for packing the whole epoch again.
const PACK_FROM_ONE_IN: usize = 4;

/// A second copy of the state that seals depend on, built from the log.
#[derive(Debug)]
pub struct ShadowLedger {
    pub(crate) cluster: ClusterId,
    pub(crate) names: AssetNumbers,
    pub(crate) terms: Terms,
    pub(crate) markets: Markets,
    pub(crate) secret: Secret,
    pub(crate) books: EpochMap<Box<EpochBook>>,
    /// Epochs of the snapshot that no entry has touched yet.
    pub(crate) deferred: BTreeMap<Epoch, Export>,
    pub(crate) allocations: AllocationCache,
    /// The meters of each roster, by position.
    pub(crate) rosters: BTreeMap<RosterId, Arc<[AssetNum]>>,
    /// The last reading of each meter that was read since the start.
    pub(crate) readings: BTreeMap<AssetNum, Reading>,
    /// The directions of the meters whose direction doesn't follow their rule.
    pub(crate) directions: BTreeMap<AssetNum, MeterDirection>,
    /// The rules that epochs without a seal follow.
    pub(crate) in_force: Rules,
}

/// The position within the entry that is being recomputed.
pub(crate) struct EntryCursor<'a> {
    /// The id of the next statement.
    pub(crate) next: StatementId,
    /// The ledger's remaining events, without `AssetAdded`.
    pub(crate) claimed: Peekable<std::vec::IntoIter<&'a Event>>,
    /// The seals so far.
    pub(crate) seals: PendingSeals,
    /// The callback that dispatches a batch of seals for hashing.
    pub(crate) hand_out: &'a mut dyn FnMut(Batch),
}

impl EntryCursor<'_> {
    /// The id that the next statement will have.
    pub(crate) fn next_id(&self) -> StatementId {
        self.next
    }

    /// Allocates the id of the next statement.
    pub(crate) fn take_id(&mut self) -> StatementId {
        let id = self.next;
        self.next.position = id.position.saturating_add(1);
        id
    }
}

impl ShadowLedger {
    /// Creates an empty shadow ledger.
    pub fn new(cluster: ClusterId) -> Self {
        ShadowLedger {
            cluster,
            names: AssetNumbers::default(),
            terms: Terms::default(),
            markets: Markets::default(),
            secret: Secret::default(),
            books: EpochMap::default(),
            deferred: BTreeMap::new(),
            allocations: AllocationCache::default(),
            rosters: BTreeMap::new(),
            readings: BTreeMap::new(),
            directions: BTreeMap::new(),
            // A log or a snapshot that has no `RulesAdopted` follows rules 1.
            in_force: Rules::One,
        }
    }

    /// Applies an event that rebuilds the state from a snapshot, or one epoch from the archive.
    ///
    /// # Errors
    /// The event contradicts the shadow ledger's state.
    pub fn take(&mut self, event: Event) -> Result<(), String> {
        match event {
            Event::RuleSet { asset, rule } => self.link(&asset, &rule, None),
            Event::RuleSetFrom {
                asset,
                rule,
                valid_from,
            } => self.link(&asset, &rule, Some(valid_from)),

            Event::ContractSet { contract } => return self.terms.set(&contract, &mut self.names),
            Event::ContractReplaced { ppa, terms } => return self.terms.add_version(&ppa, terms),
            Event::CourseRestored {
                contract,
                status,
                end,
                priority,
            } => self.terms.restore_course(&contract, status, end, priority),
            Event::ContractRestored { contract, booked } => self.terms.restore_booked(&contract, booked),
            Event::CapUseRestored { contract, booked } => self.terms.cap_in_order_of_time(&contract, booked),

            Event::RulesAdopted { rules } => return self.adopt_rules(rules),
            Event::EpochRulesRestored { epoch, rules } => self.book_of(epoch).rules = Rules::of(rules),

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
            Event::DirectionSet { meter, direction, .. } => {
                self.directions.insert(self.names.number(&meter), direction);
            }
            Event::Exchanged { meter, reading } => {
                self.readings.insert(self.names.number(&meter), reading);
            }
            Event::LinkEnded {
                asset,
                upstream,
                valid_from,
            } => {
                let asset = self.names.number(&asset);
                let upstream = self.names.number(&upstream);
                self.terms.unlink(asset, upstream, valid_from);
            }

            Event::MarketSet {
                market,
                terms,
                valid_from,
                epoch_ms,
            } => self.markets.set(market, terms, valid_from, epoch_ms),
            Event::Admitted { market, assets } => return self.markets.admit(&market, &assets),
            Event::OrdersRestored {
                market,
                epoch,
                placed,
            } => return self.markets.place(&market, epoch, placed),
            Event::ClearingRestored(cleared) => self.keep_fills(&cleared),

            Event::JournalRestored(image) => self.restore(*image),
            Event::OpenRestored {
                statement,
                open: [from, to],
            } => self.add_statement(&statement, OpenSides { from, to }),

            // Assets are numbered on first use, and no export contains the other events.
            Event::AssetAdded { .. }
            | Event::ContractSetFrom { .. }
            | Event::Booked { .. }
            | Event::Read { .. }
            | Event::RosterBooked { .. }
            | Event::RosterChecksum(_)
            | Event::Cleared(_)
            | Event::Sealed(_) => {}
        }
        Ok(())
    }

    fn adopt_rules(&mut self, rules: u32) -> Result<(), String> {
        self.in_force = Rules::of(rules).ok_or_else(|| format!("unknown rules version {rules}"))?;
        self.allocations.forget();
        Ok(())
    }

    /// Adds a clearing's fills to its epoch.
    pub(crate) fn keep_fills(&mut self, cleared: &Cleared) {
        self.markets.keep(cleared, &mut self.names);
        self.allocations.forget_of(cleared.clearing.epoch);
    }

    /// Keeps the export of an epoch until an entry touches that epoch.
    pub fn defer(&mut self, epoch: Epoch, export: Export) {
        self.deferred.insert(epoch, export);
    }

    /// Rebuilds an epoch if it is deferred or packed, and returns the rules that it follows. Call it before
    /// using the epoch's book.
    pub(crate) fn load_epoch(&mut self, epoch: Epoch) -> Result<Rules, String> {
        if let Some(export) = self.deferred.remove(&epoch) {
            export.events().try_for_each(|event| self.take(event))?;
        }

        let Some(book) = self.books.get_mut(&epoch) else {
            return Ok(self.in_force);
        };
        book.unpack()
            .ok_or_else(|| format!("the shadow ledger's copy of epoch {epoch} is corrupt"))?;
        Ok(book.rules.unwrap_or(self.in_force))
    }

    /// Seals an asset's open statements, and queues the seal for hashing. `balance` is that of the whole
    /// journal.
    pub(crate) fn queue_seal(
        &mut self,
        cursor: &mut EntryCursor<'_>,
        asset: AssetNum,
        seal: Seal,
        balance: Balance,
        claim: &Arc<Sealed>,
        rules: Rules,
    ) {
        let sealed_part = SealedPart {
            version: seal.version,
            balance,
            hashes: None,
        };
        let book = self.books.entry(seal.epoch);
        let (open, previous_hashes) = book.seal(asset, sealed_part, rules);

        let job = Job {
            place: cursor.seals.push(seal.epoch),
            asset,
            seal,
            open,
            claim: Arc::clone(claim),
        };
        if let Some(batch) = cursor
            .seals
            .queue(job, previous_hashes, &book.statements, &self.names)
        {
            (cursor.hand_out)(batch);
        }
    }

    /// Frees what a finished entry's seals no longer need.
    pub fn release(&mut self, seals: PendingSeals) {
        for (epoch, count) in seals.into_counts() {
            let Some(book) = self.books.get_mut(&epoch) else {
                continue;
            };
            let Some(assets) = book.completely_sealed() else {
                continue;
            };

            book.statements.clear();
            if count * PACK_FROM_ONE_IN >= assets {
                book.pack();
            }
        }
    }

    /// Drops an epoch that was archived.
    pub fn forget(&mut self, epoch: Epoch) {
        self.books.remove(&epoch);
        self.deferred.remove(&epoch);
        self.terms.forget(epoch);
        self.markets.forget(epoch);
        self.allocations.forget_of(epoch);
    }

    /// Sets an asset's balancing rule, from an epoch on or for all epochs.
    fn link(&mut self, asset: &AssetId, rule: &Rule, valid_from: Option<Epoch>) {
        let asset = self.names.number(asset);
        let links = Links {
            from: rule.from.as_ref().map(|id| self.names.number(id)),
            to: rule.to.as_ref().map(|id| self.names.number(id)),
        };
        self.terms.link(asset, links, valid_from);
    }

    /// Gives an epoch under rules 2 its accounts, unless it has them. Nothing is sealed before that, so the
    /// book has all statements.
    pub(crate) fn open_accounts(&mut self, epoch: Epoch) {
        let book = self.books.entry(epoch);
        if book.accounts.is_some() {
            return;
        }

        let mut accounts = Accounts::default();
        for number in book.statements.numbers() {
            let change = match book.statements.row(number) {
                Some(row) => Some(change_of_row(&row)),
                None => {
                    let statement = book.statements.other(number, epoch, self.names.all());
                    change_of_statement(&statement, book, &mut self.names, &self.terms)
                }
            };
            if let Some(change) = change {
                accounts.add(&change, OpenSides::BOTH);
            }
        }
        book.accounts = Some(accounts);
    }

    /// An epoch's book, which is created if there is none.
    pub(crate) fn book_of(&mut self, epoch: Epoch) -> &mut EpochBook {
        self.books.entry(epoch)
    }

    /// Adds a metered statement to the accounts, and to the journals of the sides for which it is open.
    pub(crate) fn add_metered(&mut self, row: &Row, epoch: Epoch, open: OpenSides) {
        let book = self.books.entry(epoch);
        book.settle(row, open, epoch, &self.names);

        let change = change_of_row(row);
        if let Some(accounts) = &mut book.accounts {
            accounts.add(&change, open);
        }
        self.allocations.changed(epoch, &change);
    }

    /// Adds a statement of any kind to the accounts, and to the journals of the sides for which it is open.
    pub(crate) fn add_statement(&mut self, statement: &Statement, open: OpenSides) {
        let epoch = statement.epoch;
        let from = self.names.number(&statement.from);
        let to = self.names.number(&statement.to);

        if let Kind::Metered { meter, label } = &statement.kind {
            let label = self.book_of(epoch).label(label);
            // A row can't express a reversal, which is therefore stored like the other kinds.
            if !statement.back {
                let row = Row {
                    id: statement.id,
                    energy: statement.energy.get(),
                    co2: statement.co2eq.get(),
                    from,
                    to,
                    meter: *meter,
                    label,
                };
                self.add_metered(&row, epoch, open);
                return;
            }
        }

        let book = self.books.entry(epoch);
        book.add(statement, [from, to], open);

        if book.accounts.is_some()
            && let Some(change) = change_of_statement(statement, book, &mut self.names, &self.terms)
            && let Some(accounts) = &mut book.accounts
        {
            // A reversal runs against the direction of its posting.
            let open = if statement.back { open.swapped() } else { open };
            accounts.add(&change, open);
            self.allocations.changed(epoch, &change);
        }
    }

    /// Restores the sealed part of a journal from a snapshot or the archive.
    fn restore(&mut self, image: JournalImage) {
        let asset = self.names.number(&image.asset);
        let (seal, digest) = image.newest;
        let sealed_part = SealedPart {
            version: seal.version,
            balance: image.sealed,
            hashes: Some(Hashes {
                digest,
                frontier: image.frontier,
            }),
        };

        let book = self.book_of(image.epoch);
        // The first restored seal shows the epoch's rules, since only rules 2 give it a standing.
        if book.rules.is_none() {
            if seal.standing.is_some() {
                book.rules = Some(Rules::Two);
                // Seals are restored before statements, so the accounts start empty.
                book.accounts = Some(Accounts::default());
            } else {
                book.rules = Some(Rules::One);
                book.accounts = None;
            }
        }
        book.restore(asset, sealed_part);
    }
}

/// Checks that the ledger's next event books this statement.
pub(crate) fn expect_booked(cursor: &mut EntryCursor<'_>, recomputed: &Statement) -> Result<(), String> {
    let booked = match cursor.claimed.next() {
        Some(Event::Booked { statement }) => Some(statement),
        _ => None,
    };
    if booked == Some(recomputed) {
        return Ok(());
    }

    Err(format!(
        "recomputed {}, but the ledger booked {}",
        mismatch::list([recomputed]),
        mismatch::list(booked)
    ))
}

/// The effect of a settlement's statement on the accounts.
fn change_of_row(row: &Row) -> Change {
    Change {
        posting: Posting {
            from: row.from,
            to: row.to,
            subject: Subject::Metered(row.label),
        },
        owner: match row.meter {
            MeterSide::From => row.from,
            MeterSide::To => row.to,
        },
        amount: EnergyCo2::new(row.energy, row.co2),
    }
}

/// A statement's effect on the accounts. Residuals of rules 1 have none.
fn change_of_statement(
    statement: &Statement,
    book: &mut EpochBook,
    names: &mut AssetNumbers,
    terms: &Terms,
) -> Option<Change> {
    let from = names.number(&statement.from);
    let to = names.number(&statement.to);
    let asset_on = |side: MeterSide| if side == MeterSide::From { from } else { to };
    let owner_of = |version| terms.contract(terms.age_of(version)).owner;

    let (owner, subject) = match &statement.kind {
        Kind::Metered { meter, label } => (asset_on(*meter), Subject::Metered(book.label(label))),
        Kind::Closing { by, net } => (asset_on(*by), Subject::Residual { net: *net }),
        Kind::Contract { contract, .. } => {
            let version = terms.version(contract)?;
            (owner_of(version), Subject::Contract(version))
        }
        Kind::Counter { contract } => {
            let version = terms.version(contract)?;
            (owner_of(version), Subject::Counter(version))
        }
        Kind::Market { member } => (asset_on(*member), Subject::Market),
        Kind::Residual => return None,
    };

    let mut posting = Posting { from, to, subject };
    let mut amount = EnergyCo2::new(statement.energy.get(), statement.co2eq.get());
    if statement.back {
        // A reversal reduces the posting that runs the other way.
        std::mem::swap(&mut posting.from, &mut posting.to);
        amount = -amount;
    }
    Some(Change {
        posting,
        owner,
        amount,
    })
}

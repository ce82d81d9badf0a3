//! What an action costs, in bytes (docs/internals/rules.md, "Limits" and "Markets and limits"). The weights
//! approximate a node's memory, but they are part of the rules and don't follow its layout.

use crate::base::units::{Epoch, Timestamp, Wh};
use crate::crypto::key::PublicKey;
use crate::log::action::Action;
use crate::log::outcome::Outcome;
use crate::market::OrderList;
use crate::model::asset::{AssetId, ROOT_HANDLE};
use crate::model::balancing_rule::Rule;
use crate::model::contract::Terms;
use crate::model::flow::{Flow, marked};
use crate::model::reading::{AHEAD_MS, MOST_EPOCHS};
use crate::model::record::Record;
use crate::model::role::Role;
use crate::model::roster::{RosterBatch, roster_id};
use crate::model::seal::Seal;
use crate::model::settlement::Settlement;
use crate::model::statement::Label;
use crate::state::journal::Book;
use crate::state::ledger::Ledger;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

/// An asset, a contract, a proposal, a roster, a record or an allowance.
const OBJECT: u64 = 1024;
/// A metadata field, a label, or a change of terms.
const DETAIL: u64 = 256;
/// An id in a list, or a run of marked epochs.
const LISTED: u64 = 64;
const GRANT: u64 = 4096;
/// Each of a market's auctions leaves a little in memory, so a key must not open many.
const MARKET: u64 = 1 << 20;
const ORDER_LIST: u64 = 512;
/// A key's first share of an epoch.
const OPEN_EPOCH: u64 = 2560;
const STATEMENT: u64 = 128;
const SEAL: u64 = 512;
const OUTCOME: u64 = 512;
pub(super) const APPROVAL: u64 = 1024;
/// What remains of an old epoch after it is archived.
pub(super) const OLD_EPOCH: u64 = 512;
/// The note that an epoch without statements was sealed.
pub(super) const EMPTY_EPOCH: u64 = 32;
/// A seal in an outcome's list.
pub(super) const LISTED_SEAL: u64 = 32;

/// The cost of an action, as far as it is known before the execution.
#[derive(Debug, Default)]
pub(in crate::apply) struct Cost {
    /// What the action adds permanently.
    pub(super) stored: u64,
    /// What it removes or replaces of that kind.
    pub(super) freed: u64,
    /// The estimate of what is charged only after the execution.
    pub(super) expected: u64,
    /// The epochs that it names.
    pub(super) epochs: BTreeMap<Epoch, Before>,
    /// What orders add to the key's shares.
    pub(super) orders: BTreeMap<Epoch, u64>,
}

/// An epoch that an action names, before its execution.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Before {
    /// What the key pays for its first share of the epoch.
    pub(super) opening: u64,
    pub(super) statements: usize,
    labels: usize,
}

/// A weight plus the length of the text that is stored with it.
fn with_text(weight: u64, text: &str) -> u64 {
    weight + text.len() as u64
}

/// Whether a book is completely sealed, so that it can leave memory.
pub(super) fn is_closed(book: &Book) -> bool {
    book.sealed > 0 && book.open.len() == usize::from(book.open.contains(ROOT_HANDLE))
}

/// The cost of the statements and labels that a book has gained.
pub(super) fn of_growth(book: &Book, before: Before) -> u64 {
    let labels = book.labels.all().iter().skip(before.labels);
    STATEMENT * (book.statements.len() - before.statements) as u64
        + labels.map(|label| with_text(DETAIL, label.as_str())).sum::<u64>()
}

pub(super) fn of_seal(seal: &Seal) -> u64 {
    SEAL + LISTED * seal.contracts.len() as u64
}

fn of_book(book: &Book) -> u64 {
    let seals = book.journals.iter().flat_map(|(_, journal)| journal.seals());
    let lists = book
        .clearings
        .values()
        .flat_map(|record| &record.cleared.positions);
    of_growth(book, Before::default())
        + seals.map(|record| of_seal(&record.seal)).sum::<u64>()
        + lists
            .map(|list| ORDER_LIST + LISTED * list.results.len() as u64)
            .sum::<u64>()
}

/// The cost of keeping an outcome, without its list of seals.
pub(super) fn of_outcome(outcome: &Outcome) -> u64 {
    let items = match outcome {
        Outcome::MeritOrderFrom { contracts, .. } => contracts.len(),
        Outcome::Settled { autoseals, .. } => autoseals.len(),
        Outcome::EpochSealed { held, .. } => held.len(),
        Outcome::EpochsSealed { seals, held, .. } => seals.len() + held.len(),
        _ => 0,
    };
    OUTCOME + DETAIL * items as u64
}

/// What a pending action takes beyond its encoded size, where that can be many times as much.
pub(in crate::apply) fn pending_overhead(action: &Action) -> u64 {
    let details = match action {
        Action::UpsertAssets { assets } => assets.iter().map(|item| 1 + item.metadata.len()).sum(),
        Action::SetMeritOrder { contracts, .. } | Action::SetMeritOrderFrom { contracts, .. } => {
            contracts.len()
        }
        Action::UpsertAsset { metadata, .. } | Action::UpsertAssetFrom { metadata, .. } => 1 + metadata.len(),
        _ => 0,
    };
    DETAIL * details as u64
}

impl Ledger {
    /// The cost of an action for this key. The epochs that it names are in memory when it is applied, so
    /// eviction has no effect on the result then. Before that, an archived epoch counts as empty.
    pub(super) fn cost(&self, key: &PublicKey, action: &Action) -> Cost {
        let mut tally = Tally {
            ledger: self,
            key,
            cost: Cost::default(),
            assets: BTreeSet::new(),
            labels: BTreeSet::new(),
            fields: BTreeMap::new(),
        };
        tally.action(action);
        tally.cost
    }
}

/// Adds up a cost, counting once what a batch repeats.
struct Tally<'a> {
    ledger: &'a Ledger,
    key: &'a PublicKey,
    cost: Cost,
    assets: BTreeSet<&'a AssetId>,
    labels: BTreeSet<(Epoch, &'a Label)>,
    /// The fields that earlier items set. The type is the field without a name.
    fields: BTreeMap<(&'a AssetId, Option<&'a String>), &'a String>,
}

impl<'a> Tally<'a> {
    #[deny(clippy::wildcard_enum_match_arm)]
    fn action(&mut self, action: &'a Action) {
        let ledger = self.ledger;
        match action {
            Action::UpsertAsset {
                asset,
                kind,
                rule,
                metadata,
            }
            | Action::UpsertAssetFrom {
                asset,
                kind,
                rule,
                metadata,
                ..
            } => {
                self.upsert(asset, kind.as_ref(), rule.as_ref(), metadata);
            }
            Action::UpsertAssets { assets } => {
                for item in assets {
                    self.upsert(
                        &item.asset,
                        item.kind.as_ref(),
                        item.rule.as_ref(),
                        &item.metadata,
                    );
                }
            }
            Action::AddContract { terms, .. } => self.contract(terms, OBJECT),
            Action::AddContracts { contracts } => contracts
                .iter()
                .for_each(|item| self.contract(&item.terms, OBJECT)),
            Action::ProposeContract { terms, .. } => self.contract(terms, 2 * OBJECT),
            Action::ReplaceContract { replacement } => {
                if let Some(record) = ledger.contracts.named(&replacement.contract) {
                    self.cost.stored += with_text(2 * OBJECT, replacement.new_id.as_str());
                    for side in record.sides() {
                        self.cost.stored += ledger.assets.id(side).as_str().len() as u64;
                    }
                }
            }
            Action::ChangeContract { .. }
            | Action::ChangeContractFrom { .. }
            | Action::ConfirmContract { .. } => {
                self.cost.stored += DETAIL;
            }
            Action::SetMeritOrder { contracts, .. } | Action::SetMeritOrderFrom { contracts, .. } => {
                let moved = contracts.iter().zip(1..).filter(|(id, priority)| {
                    let record = ledger.contracts.named(id);
                    record.is_some_and(|record| record.contract.priority != *priority)
                });
                self.cost.stored += DETAIL * moved.count() as u64;
            }
            Action::Settle { settlements } => {
                self.settlements(settlements);
                settlements.iter().for_each(|value| self.autoseal(value));
            }
            Action::SetTotals { totals } => self.settlements(totals),
            Action::SetMarkedTotals { totals, flows } => {
                self.settlements(totals);
                self.marks(totals, flows);
            }
            Action::SettleRoster { batch } | Action::SetRosterTotals { batch } => self.rows(batch),
            Action::UpdateReading {
                meter, time, reading, ..
            } => self.reading(meter, time.unwrap_or(ledger.now), *reading),
            Action::AddRoster { meters } => {
                if ledger.roster(&roster_id(meters)).is_none() {
                    self.cost.stored += OBJECT
                        + meters
                            .iter()
                            .map(|id| with_text(LISTED, id.as_str()))
                            .sum::<u64>();
                }
            }
            Action::Seal { epoch, .. } | Action::Correct { epoch, .. } | Action::SealEpoch { epoch, .. } => {
                self.epoch(*epoch, 0)
            }
            Action::SealEpochs { range } => range.epochs().for_each(|epoch| self.epoch(epoch, 0)),
            Action::Approve { epoch, .. } => self.epoch(*epoch, APPROVAL),
            Action::Grant { grant } => {
                if !ledger.access.grants.contains(grant) {
                    self.cost.stored += GRANT;
                }
            }
            Action::Revoke { grant } => {
                if ledger.access.grants.contains(grant) {
                    self.cost.freed += GRANT;
                }
            }
            Action::Record { record, .. } => {
                let content = match record {
                    Record::Document { document } => &document.content,
                    Record::Run { run, .. } => &run.content,
                };
                // The content counts twice, because taking a snapshot copies it.
                self.cost.stored += OBJECT + 2 * content.len() as u64;
            }
            // Allowances expire, so they are counted here instead of being charged.
            Action::AllowValues { allowances } => {
                let own = ledger
                    .safeguards
                    .allowances
                    .values()
                    .filter(|(allowance, expires)| {
                        *expires >= ledger.now
                            && ledger.access.holds(self.key, Role::Metering, &allowance.meter)
                    });
                self.cost.expected += OBJECT * (own.count() + allowances.len()) as u64;
            }
            Action::OpenMarket { market, .. } => {
                self.asset(market);
                self.cost.stored += DETAIL;
                if ledger.market(market).is_none() {
                    self.cost.stored += MARKET;
                }
            }
            Action::AdmitMembers { market, assets } => {
                let market = ledger.market(market);
                let is_new = |asset: &&AssetId| market.is_none_or(|market| !market.is_member(asset));
                self.cost.stored += DETAIL * assets.iter().filter(is_new).count() as u64;
            }
            Action::SetOrders { lists } => lists.iter().for_each(|list| self.orders(list)),
            // These replace something of a fixed size, or are reserved for admins and nodes.
            Action::SetMeterDirection { .. }
            | Action::ExchangeMeter { .. }
            | Action::CloseMarket { .. }
            | Action::SuspendMembers { .. }
            | Action::Withdraw { .. }
            | Action::Cosign { .. }
            | Action::Endorse { .. }
            | Action::KnowRules { .. }
            | Action::AdoptRules { .. }
            | Action::SetAuditRule { .. }
            | Action::RegisterNode { .. }
            | Action::PromoteNode { .. }
            | Action::RevokeNode { .. }
            | Action::SetAdmins { .. }
            | Action::ReplaceKey { .. }
            | Action::SetSealPolicy { .. }
            | Action::SetLimits { .. } => {}
        }
    }

    /// A list costs only what it adds to its book.
    fn orders(&mut self, list: &OrderList) {
        let ledger = self.ledger;
        let epoch = list.epoch;
        let mut bytes = match ledger.markets.list(&list.market, &list.asset, epoch) {
            Some(old) if list.orders.len() <= old.orders.len() => return,
            Some(old) => LISTED * (list.orders.len() - old.orders.len()) as u64,
            None => ORDER_LIST + LISTED * list.orders.len() as u64,
        };

        let share = self.cost.orders.entry(epoch).or_default();
        if *share == 0 && !ledger.budgets.shares.contains_key(&(epoch, *self.key)) {
            bytes += OPEN_EPOCH;
        }
        *share += bytes;
        self.cost.expected += bytes;
    }

    /// Naming an unknown asset creates it.
    fn asset(&mut self, id: &'a AssetId) {
        if self.ledger.assets.handle(id.as_str()).is_none() && self.assets.insert(id) {
            self.cost.stored += with_text(OBJECT, id.as_str());
        }
    }

    fn upsert(
        &mut self,
        id: &'a AssetId,
        kind: Option<&'a String>,
        rule: Option<&'a Rule>,
        metadata: &'a BTreeMap<String, String>,
    ) {
        self.asset(id);
        let known = self.ledger.asset(id);
        if let Some(rule) = rule.filter(|rule| known.is_none_or(|asset| asset.rule != **rule)) {
            self.cost.stored += DETAIL;
            rule.from
                .iter()
                .chain(&rule.to)
                .for_each(|upstream| self.asset(upstream));
        }

        // A field is charged in full, and the value that it replaces is refunded.
        let named = metadata.iter().map(|(name, value)| (Some(name), value));
        for (name, value) in named.chain(kind.map(|kind| (None, kind))) {
            let stored =
                known.and_then(|asset| name.map_or(asset.kind.as_ref(), |name| asset.metadata.get(name)));
            let weight = DETAIL + name.map_or(0, String::len) as u64;
            let old = self.fields.insert((id, name), value).or(stored);
            self.cost.freed += old.map_or(0, |old| with_text(weight, old));
            self.cost.stored += with_text(weight, value);
        }
    }

    fn contract(&mut self, terms: &'a Terms, weight: u64) {
        if self.ledger.contracts.number(terms.id.as_str()).is_none() {
            self.cost.stored += with_text(weight, terms.id.as_str());
            for side in [&terms.asset, &terms.partner] {
                self.cost.stored += side.as_str().len() as u64;
                self.asset(side);
            }
        }
    }

    /// Names an epoch, and expects this many bytes to be added to it.
    fn epoch(&mut self, epoch: Epoch, expected_bytes: u64) {
        self.cost.expected += expected_bytes;
        let Entry::Vacant(unnamed) = self.cost.epochs.entry(epoch) else {
            return;
        };

        let book = self.ledger.epochs.get(&epoch);
        let mut opening = 0;
        if !self.ledger.budgets.shares.contains_key(&(epoch, *self.key)) {
            // One late value keeps a whole epoch in memory.
            let closed = book.filter(|book| is_closed(book));
            opening = OPEN_EPOCH + closed.map_or(0, |book| of_book(book));
        }

        self.cost.expected += opening;
        unnamed.insert(Before {
            opening,
            statements: book.map_or(0, |book| book.statements.len()),
            labels: book.map_or(0, |book| book.labels.all().len()),
        });
    }

    fn values(&mut self, epoch: Epoch, label: &'a Label, count: usize) {
        self.cost.expected += STATEMENT * count as u64;
        if self.labels.insert((epoch, label)) {
            let book = self.ledger.epochs.get(&epoch);
            let is_new = book.is_none_or(|book| book.labels.known(label).is_none());
            let label_bytes = if is_new {
                with_text(DETAIL, label.as_str())
            } else {
                0
            };
            self.epoch(epoch, label_bytes);
        }
    }

    fn settlements(&mut self, values: &'a [Settlement]) {
        for run in values.chunk_by(|one, next| one.epoch == next.epoch && one.label == next.label) {
            self.values(run[0].epoch, &run[0].label, run.len());
        }
        values.iter().for_each(|value| self.asset(&value.meter));
    }

    /// Marked epochs are stored as runs, so only the start of a new run costs anything.
    fn marks(&mut self, totals: &[Settlement], flows: &[Option<Flow>]) {
        let named: BTreeSet<_> = marked(totals, flows)
            .map(|(total, fed_in)| (&total.meter, fed_in, total.epoch))
            .collect();
        let mut previous = None;
        for (meter, fed_in, epoch) in named {
            let was_marked = |epoch| self.ledger.is_marked(meter, fed_in, epoch);
            let continues = |before| previous == Some((meter, fed_in, before)) || was_marked(before);
            if !epoch.earlier(1).is_some_and(continues) && !was_marked(epoch) {
                self.cost.stored += LISTED;
            }
            previous = Some((meter, fed_in, epoch));
        }
    }

    /// A batch can ask for thousands of seals, each of which books all contracts of its meter.
    fn autoseal(&mut self, value: &Settlement) {
        if let Some(epoch) = value.autoseal.and_then(|back| value.epoch.earlier(back)) {
            let assets = &self.ledger.assets;
            let meter = assets.handle(value.meter.as_str());
            let contracts = meter.map_or(0, |meter| assets.get(meter).contracts.len());
            self.epoch(epoch, SEAL + (LISTED + 2 * STATEMENT) * contracts as u64);
        }
    }

    fn rows(&mut self, batch: &'a RosterBatch) {
        self.values(batch.epoch, &batch.label, batch.rows.len());
        let roster = self.ledger.rosters.get(&batch.roster);
        if roster.is_some_and(|roster| roster.unnamed > 0) {
            self.ledger.meters_of(batch).for_each(|meter| self.asset(meter));
        }
    }

    fn reading(&mut self, meter: &'a AssetId, time: Timestamp, reading: Wh) {
        self.asset(meter);
        let ledger = self.ledger;
        let epoch_ms = self.ledger.epoch_ms().unwrap_or(1).max(1);
        let Some(last) = ledger
            .last_reading(meter)
            .filter(|last| last.precedes(time, reading))
        else {
            return;
        };

        // A reading that is too far ahead will be refused, so it names no epochs.
        let first = last.time.get() / epoch_ms;
        if time <= ledger.now.plus(AHEAD_MS) && time.get() / epoch_ms - first <= MOST_EPOCHS {
            for epoch in (first..time.get().div_ceil(epoch_ms)).flat_map(Epoch::new) {
                self.epoch(epoch, STATEMENT);
            }
        }
    }
}

//! One epoch of the shadow ledger: each asset's unsealed statements and a summary of its sealed ones.
//!
//! A statement is stored once and hashed when it is sealed, or on arrival in a very long journal. The sealed
//! part keeps only a balance, a Merkle frontier and, under rules 2, the accounts. A completely sealed book
//! can be [packed](packing).

mod packing;

use std::collections::{BTreeMap, BTreeSet};

use ledger::base::multimap::{List, MultiMap};
use ledger::base::small_list::SmallList;
use ledger::crypto::merkle::{self, Forest, Frontier};
use ledger::model::balance::Balance;
use ledger::model::statement::Label;
use ledger::{Digest, Epoch, PublicKey, Statement};

use crate::account::{Accounts, OpenSides};
use crate::asset_numbers::{AssetNum, AssetNumbers, ROOT_NUM};
use crate::rules_version::Rules;
use crate::statements::{Row, Statements};

/// The summary of an asset's sealed statements.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct SealedPart {
    /// The version of the newest seal.
    pub(crate) version: u32,
    /// The balance up to its watermark.
    pub(crate) balance: Balance,
    /// `None` while the newest seal is being hashed, which ends with the entry that made it.
    pub(crate) hashes: Option<Hashes>,
}

/// The hashes that the next seal of an asset builds on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Hashes {
    /// The digest of the newest seal; zeros if there is none.
    pub(crate) digest: Digest,
    /// The Merkle frontier up to its watermark.
    pub(crate) frontier: Frontier,
}

/// An asset's journal, once it holds more than a single open statement.
#[derive(Clone, Debug, Default)]
struct Journal {
    open: OpenPart,
    sealed_part: Option<Box<SealedPart>>,
}

/// The numbers of a journal's statements past the watermark.
#[derive(Clone, Debug, Default)]
pub(crate) struct OpenPart(SmallList<Tally>);

/// Running totals of a long open part, so that recomputing its seal only processes the newest statements.
#[derive(Clone, Debug, Default)]
struct Tally {
    balance: Balance,
    /// The Merkle frontier over the sealed part and the first `hashed` open statements, if `hashed` is not 0.
    ahead: Frontier,
    hashed: usize,
}

/// Open parts of at least this length are hashed as they grow. Shorter ones wait for the seal, which hashes a
/// statement once for both of its journals.
const HASH_AHEAD_FROM: usize = 1024;
/// The number of statements hashed for each new settlement, until hashing has caught up.
const HASHED_AT_ONCE: usize = 3;

impl OpenPart {
    /// The number of statements.
    pub(crate) fn len(&self) -> usize {
        self.0.as_slice().len()
    }

    /// The statements that were not hashed on arrival.
    pub(crate) fn unhashed(&self) -> &[u32] {
        &self.0.as_slice()[self.0.tally().map_or(0, |tally| tally.hashed)..]
    }

    /// Adds the journal's tree to a forest: the frontier of the sealed part, extended by these statements.
    pub(crate) fn add_to(&self, forest: &mut Forest, sealed: Frontier, leaf: impl FnMut(u32) -> Digest) {
        let frontier = match self.0.tally().filter(|tally| tally.hashed > 0) {
            Some(tally) => tally.ahead.clone(),
            None => sealed,
        };
        forest.add(frontier, self.unhashed().iter().copied().map(leaf));
    }
}

impl Journal {
    /// Creates a journal with one open statement, or an empty one.
    fn of(number: Option<u32>) -> Journal {
        let mut journal = Journal::default();
        if let Some(number) = number {
            // The callbacks are only used for long lists, so they can be empty for the first statement.
            journal.open.0.push(number, |_| {}, |_| Tally::default());
        }
        journal
    }

    /// Hashes a few more statements, if the open part is very long.
    fn hash_ahead(&mut self, mut leaf: impl FnMut(u32) -> Digest) {
        let long = self.open.0.tally_mut();
        let Some((numbers, tally)) = long.filter(|(numbers, _)| numbers.len() >= HASH_AHEAD_FROM) else {
            return;
        };

        // The tree continues that of the sealed part, so wait while that is being hashed.
        if tally.hashed == 0
            && let Some(sealed_part) = &self.sealed_part
        {
            let Some(hashes) = &sealed_part.hashes else { return };
            tally.ahead = hashes.frontier.clone();
        }

        for number in numbers[tally.hashed..].iter().take(HASHED_AT_ONCE) {
            tally.ahead.push_leaf(leaf(*number));
            tally.hashed += 1;
        }
    }
}

/// An unsealed epoch with at most this many statements keeps no accounts between actions.
const MAX_STATEMENTS_WITHOUT_ACCOUNTS: usize = 3;

/// The recomputed state of one epoch.
#[derive(Clone, Debug, Default)]
pub(crate) struct EpochBook {
    pub(crate) statements: Statements,
    /// The numbers of all labels but the first. Most epochs have only one, and then allocate no map.
    label_numbers: BTreeMap<Label, u32>,
    journals: MultiMap<Journal>,
    /// The number of journals with an open part.
    open: usize,
    /// The number of journals with a sealed part.
    sealed: usize,
    /// The rules version of the epoch's first seal.
    pub(crate) rules: Option<Rules>,
    /// The approvals for each asset's next seal.
    approvals: BTreeMap<AssetNum, BTreeSet<PublicKey>>,
    /// The accounts under rules 2, created by the first total, seal or preparation.
    pub(crate) accounts: Option<Accounts>,
    /// The sealed parts and accounts, while they are packed.
    pub(crate) packed: Option<Box<[u8]>>,
}

impl EpochBook {
    /// The number of a label, if the book has it.
    pub(crate) fn known_label(&self, label: &Label) -> Option<u32> {
        let count = self.statements.labels.len();
        if count > 0 && self.label_of(0) == label {
            return Some(0);
        }
        self.label_numbers.get(label).copied()
    }

    /// The number of a label, which is added if it is new.
    pub(crate) fn label(&mut self, label: &Label) -> u32 {
        if let Some(known) = self.known_label(label) {
            return known;
        }

        let count = self.statements.labels.len();
        // This can't overflow: an epoch has fewer than 2^30 statements, and no more labels than that.
        let number = u32::try_from(count).unwrap_or(u32::MAX);
        self.statements.labels.push(label.clone());
        if number > 0 {
            self.label_numbers.insert(label.clone(), number);
        }
        number
    }

    /// The label for a number that this book assigned.
    pub(crate) fn label_of(&self, number: u32) -> &Label {
        self.statements.labels.at(number as usize)
    }

    /// Adds a settlement's statement to the journals of the sides for which `open` is set.
    pub(crate) fn settle(&mut self, row: &Row, open: OpenSides, epoch: Epoch, names: &AssetNumbers) {
        // The statement is stored once, and only if a journal needs it.
        let mut number = None;
        for asset in open_sides([row.from, row.to], open) {
            let number = *number.get_or_insert_with(|| self.statements.push_row(row));
            if let Some((journal, statements)) = self.append(asset, number) {
                journal.hash_ahead(|one| merkle::leaf(&statements.digest(one, epoch, names.all())));
            }
        }
    }

    /// Adds any other statement to the journals of the sides for which `open` is set.
    pub(crate) fn add(&mut self, statement: &Statement, sides: [AssetNum; 2], open: OpenSides) {
        let mut number = None;
        for asset in open_sides(sides, open) {
            let number = *number.get_or_insert_with(|| self.statements.push_other(statement, sides));
            self.append(asset, number);
        }
    }

    /// Appends a statement to an asset's journal. Returns the journal, unless that is its only statement.
    fn append(&mut self, asset: AssetNum, number: u32) -> Option<(&mut Journal, &Statements)> {
        let Some(journal) = self.journals.first(asset, number, Journal::of) else {
            self.open += 1;
            return None;
        };

        let statements = &self.statements;
        self.open += usize::from(journal.open.len() == 0);

        // A long open part keeps a running balance. The first callback updates it, and the second creates it.
        journal.open.0.push(
            number,
            |tally| statements.add_to(&mut tally.balance, number, asset),
            |numbers| Tally {
                balance: statements.sum(numbers, asset),
                ..Tally::default()
            },
        );
        Some((journal, statements))
    }

    /// The summary of an asset's sealed part, if it has one.
    pub(crate) fn sealed_part(&self, asset: AssetNum) -> Option<&SealedPart> {
        match self.journals.get(asset)? {
            List::One(_) => None,
            List::Full(journal) => journal.sealed_part.as_deref(),
        }
    }

    /// The mutable summary of an asset's sealed part, if it has one.
    pub(crate) fn sealed_part_mut(&mut self, asset: AssetNum) -> Option<&mut SealedPart> {
        self.journals.full_mut(asset)?.sealed_part.as_deref_mut()
    }

    /// The balance of an asset's open part.
    pub(crate) fn open_balance(&self, asset: AssetNum) -> Balance {
        match self.journals.get(asset) {
            None => Balance::default(),
            Some(List::One(number)) => self.statements.sum(&[*number], asset),
            Some(List::Full(journal)) => match journal.open.0.tally() {
                Some(tally) => tally.balance,
                None => self.statements.sum(journal.open.0.as_slice(), asset),
            },
        }
    }

    /// Whether an asset has an open part.
    pub(crate) fn has_open(&self, asset: AssetNum) -> bool {
        self.journals.get(asset).is_some_and(|journal| match journal {
            List::One(_) => true,
            List::Full(journal) => journal.open.len() > 0,
        })
    }

    /// The assets that have a journal, ascending.
    pub(crate) fn assets(&self) -> impl Iterator<Item = AssetNum> {
        self.journals.iter().map(|(asset, _)| asset)
    }

    /// The number of assets with a seal, if none has an open part.
    pub(crate) fn completely_sealed(&self) -> Option<usize> {
        (self.open == 0).then_some(self.sealed)
    }

    /// Drops the accounts of a tiny unsealed epoch. They are larger than the rest of it, and quickly rebuilt
    /// from its statements.
    pub(crate) fn trim(&mut self) {
        if self.rules.is_none() && self.statements.numbers().len() <= MAX_STATEMENTS_WITHOUT_ACCOUNTS {
            self.accounts = None;
        }
    }

    /// Whether nothing was ever booked or approved.
    pub(crate) fn is_empty(&self) -> bool {
        self.open == 0 && self.rules.is_none() && self.approvals.is_empty()
    }

    /// Seals all of an asset's open part. Returns that part, and the previous seal's hashes unless they are
    /// still being computed.
    pub(crate) fn seal(
        &mut self,
        asset: AssetNum,
        sealed_part: SealedPart,
        rules: Rules,
    ) -> (OpenPart, Option<Hashes>) {
        let journal = self.journals.filled(asset, Journal::of);
        let open = std::mem::take(&mut journal.open);
        let before = journal.sealed_part.replace(Box::new(sealed_part));

        self.open -= usize::from(open.len() > 0);
        self.sealed += usize::from(before.is_none());
        self.rules = Some(rules);
        self.approvals.remove(&asset);
        if let Some(accounts) = &mut self.accounts {
            accounts.seal(asset);
        }

        let previous_hashes = match before {
            Some(before) => before.hashes,
            None => Some(Hashes::default()),
        };
        (open, previous_hashes)
    }

    /// Approvals for an asset's next seal.
    pub(crate) fn approvals(&self, asset: AssetNum) -> BTreeSet<PublicKey> {
        self.approvals.get(&asset).cloned().unwrap_or_default()
    }

    /// Records an approval.
    pub(crate) fn approve(&mut self, asset: AssetNum, auditor: PublicKey) {
        self.approvals.entry(asset).or_default().insert(auditor);
    }

    /// Restores the sealed part of an asset that is not in this book yet.
    pub(crate) fn restore(&mut self, asset: AssetNum, sealed_part: SealedPart) {
        self.journals.filled(asset, Journal::of).sealed_part = Some(Box::new(sealed_part));
        self.sealed += 1;
    }

    /// Replaces the journals and accounts of a completely sealed book by their packed form.
    pub(crate) fn replace_by(&mut self, packed: Box<[u8]>) {
        debug_assert_eq!(self.open, 0, "the packed form has no open parts");

        self.journals = MultiMap::default();
        self.sealed = 0;
        self.accounts = None;
        self.packed = Some(packed);
    }
}

/// The sides whose journals need a statement. The root's is not kept: it is never sealed.
fn open_sides(assets: [AssetNum; 2], open: OpenSides) -> impl Iterator<Item = AssetNum> {
    let sides = assets.into_iter().zip([open.from, open.to]);
    sides.filter_map(|(asset, open)| (open && asset != ROOT_NUM).then_some(asset))
}

#[cfg(test)]
mod tests {
    use ledger::model::statement::{Kind, MeterSide};
    use ledger::{AssetId, GramsCo2, StatementId, Wh};

    use super::*;

    fn number(n: u64) -> i64 {
        i64::try_from(n).expect("small")
    }

    /// The meter's settlement of the entry with this index: the meter draws from the street.
    fn statement(index: u64) -> Statement {
        let name = |name: &str| AssetId::try_from(name).expect("a name");
        Statement {
            id: StatementId { index, position: 0 },
            from: name("street"),
            to: name("meter"),
            epoch: Epoch::new(7).expect("an epoch"),
            energy: Wh::new(number(index) * 3 + 1).expect("in range"),
            co2eq: GramsCo2::new(-number(index)).expect("in range"),
            kind: Kind::Metered {
                meter: MeterSide::To,
                label: Label::try_from("virtual_1").expect("a label"),
            },
            back: false,
        }
    }

    /// Incremental hashing gives the same frontier and balance as hashing at once, for any journal length and
    /// whenever the hashes of the last seal arrive.
    #[test]
    fn incremental_hashing_of_a_journal_equals_hashing_it_at_once() {
        let mut names = AssetNumbers::default();
        let [street, meter] = ["street", "meter"].map(|name| names.number(&name.try_into().expect("a name")));
        let mut book = EpochBook::default();
        let (mut whole, mut sealed, mut open) = (Frontier::default(), Frontier::default(), 0);
        for index in 0..4000 {
            let one = statement(index);
            whole.push(one.digest());
            open += i128::from(one.energy.get());
            if index % 3 == 0 {
                book.add(
                    &one,
                    [street, meter],
                    OpenSides {
                        from: false,
                        to: true,
                    },
                );
            } else {
                let row = Row {
                    id: one.id,
                    energy: one.energy.get(),
                    co2: one.co2eq.get(),
                    from: street,
                    to: meter,
                    meter: MeterSide::To,
                    label: book.label(&one.label().try_into().expect("a label")),
                };
                book.settle(
                    &row,
                    OpenSides {
                        from: index % 2 == 0,
                        to: true,
                    },
                    one.epoch,
                    &names,
                );
            }
            if index < 40 || index % 100 == 0 {
                let (part, _) = book.clone().seal(meter, SealedPart::default(), Rules::Two);
                let digest = |number| book.statements.digest(number, one.epoch, names.all());
                let mut forest = Forest::default();
                part.add_to(&mut forest, sealed.clone(), |number| {
                    merkle::leaf(&digest(number))
                });
                assert_eq!(
                    forest.finish().next(),
                    Some((whole.clone(), whole.root())),
                    "at {index}"
                );
                assert_eq!(book.open_balance(meter).total_in().energy, open, "at {index}");
            }
            if [0, 14, 1300].contains(&index) {
                book.seal(meter, SealedPart::default(), Rules::Two);
                (sealed, open) = (whole.clone(), 0);
            }
            if [0, 14, 2500].contains(&index) {
                book.sealed_part_mut(meter).expect("it is sealed").hashes = Some(Hashes {
                    digest: Digest::ZERO,
                    frontier: sealed.clone(),
                });
            }
        }
    }
}

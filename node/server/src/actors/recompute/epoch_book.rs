//! One epoch of the shadow ledger: each asset's unsealed statements and a summary of its sealed ones.
//!
//! A statement is stored once (a settlement in 32 bytes) and hashed when it is sealed, or on arrival in a long journal. The
//! sealed part keeps only two balances, a Merkle frontier and, under rules 2, the accounts.

use std::collections::{BTreeMap, BTreeSet};

use ledger::base::chunks::Chunks;
use ledger::base::multimap::{List, MultiMap};
use ledger::base::small_list::SmallList;
use ledger::crypto::leaf_cache::LeafHashCache;
use ledger::crypto::merkle::Frontier;
use ledger::model::balance::Balance;
use ledger::model::statement::{Label, MeterSide, Metered};
use ledger::{Digest, Epoch, PublicKey, Statement, StatementId};

use super::account::Accounts;
use super::asset_numbers::{AssetNum, AssetNumbers, ROOT_NUM};

/// A settlement's statement, made from the log's settlement and the meter's rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Row {
    pub(crate) id: StatementId,
    pub(crate) energy: i64,
    pub(crate) co2: i64,
    pub(crate) from: AssetNum,
    pub(crate) to: AssetNum,
    /// On which side the meter stands.
    pub(crate) meter: MeterSide,
    /// The number of its label in the book.
    pub(crate) label: u32,
}

/// A statement in compact form.
#[derive(Clone, Copy, Debug)]
struct StoredStatement {
    energy: i64,
    co2: i64,
    position: u32,
    from: AssetNum,
    to: AssetNum,
    what: KindTag,
}

/// A statement's kind, with the number of its label or of the full statement.
#[derive(Clone, Copy, Debug)]
struct KindTag(u32);

impl KindTag {
    const BITS: u32 = 30;
    const NUMBERS: u32 = 1 << Self::BITS;

    fn new(kind: u32, number: usize) -> KindTag {
        // 2^30 statements of one epoch would take 40 GB.
        let number = u32::try_from(number)
            .ok()
            .filter(|number| *number < Self::NUMBERS);
        KindTag(kind << Self::BITS | number.expect("less than 2^30 statements in an epoch"))
    }

    fn metered(meter: MeterSide, label: u32) -> KindTag {
        KindTag::new(u32::from(meter == MeterSide::From), label as usize)
    }

    fn whole(number: usize) -> KindTag {
        KindTag::new(2, number)
    }

    fn number(self) -> usize {
        (self.0 % Self::NUMBERS) as usize
    }

    /// On which side the meter of a settlement stands.
    fn meter(self) -> Option<MeterSide> {
        match self.0 >> Self::BITS {
            0 => Some(MeterSide::To),
            1 => Some(MeterSide::From),
            _ => None,
        }
    }
}

/// The summary of an asset's sealed statements.
#[derive(Clone, Debug)]
pub(crate) struct SealedPart {
    /// Version and digest of the newest seal.
    pub(crate) newest: (u32, Digest),
    /// The balance up to its watermark.
    pub(crate) sealed: Balance,
    /// The frontier up to it.
    pub(crate) frontier: Frontier,
}

/// An asset's journal, once there is more to it than one open statement.
#[derive(Clone, Debug, Default)]
struct Journal {
    /// Past the watermark.
    open: SmallList<Tally>,
    past: Option<Box<SealedPart>>,
}

/// What is kept up to date of a long open part, so that recomputing its seal costs what came last.
#[derive(Clone, Debug, Default)]
struct Tally {
    balance: Balance,
    /// The Merkle frontier over the sealed part and the first `hashed` open statements.
    ahead: Frontier,
    hashed: usize,
}

/// Long open parts are hashed as they grow: with each statement that comes, so many, until all are. Short ones are hashed when they are sealed.
const HASHED_AT_ONCE: usize = 3;

impl Journal {
    /// The journal of one open statement, or of none yet.
    fn of(number: Option<u32>) -> Journal {
        let mut journal = Journal::default();
        if let Some(number) = number {
            // One number is no long list.
            journal.open.push(number, |_| {}, |_| Tally::default());
        }
        journal
    }

    /// Hashes of what isn't hashed yet a little, if the open part is long.
    fn hash_ahead(&mut self, leaf: impl FnMut(u32) -> Digest) {
        if let Some((numbers, tally)) = self.open.tally_mut() {
            let bite = numbers.len().min(tally.hashed + HASHED_AT_ONCE);
            extend(&mut tally.ahead, &numbers[tally.hashed..bite], leaf);
            tally.hashed = bite;
        }
    }
}

/// Takes these statements into a frontier.
fn extend(frontier: &mut Frontier, numbers: &[u32], mut leaf: impl FnMut(u32) -> Digest) {
    numbers
        .iter()
        .for_each(|number| frontier.push_leaf(leaf(*number)));
}

/// Statements by number.
#[derive(Clone, Debug, Default)]
struct Statements {
    kept: Chunks<StoredStatement>,
    /// From which number on statements are of the entry with this index.
    entries: Vec<(u32, u64)>,
    /// Those of them that are no settlements, or take one back.
    whole: Vec<Statement>,
}

/// Labels by number, and their numbers.
#[derive(Clone, Debug, Default)]
struct Labels {
    all: Vec<Label>,
    numbers: BTreeMap<Label, u32>,
}

/// One epoch.
#[derive(Clone, Debug, Default)]
pub(crate) struct EpochBook {
    statements: Statements,
    labels: Labels,
    journals: MultiMap<Journal>,
    /// How many of them have an open part.
    open: usize,
    /// Whether any has a sealed one.
    pub(crate) is_sealed: bool,
    /// For the next seals.
    approvals: BTreeMap<AssetNum, BTreeSet<PublicKey>>,
    /// Of an epoch that follows rules 2.
    pub(crate) accounts: Option<Accounts>,
    /// Hashes of statements, kept while the whole epoch is closed.
    pub(crate) leaves: LeafHashCache,
}

impl EpochBook {
    /// An empty one; with accounts where rules 2 are in force.
    pub(crate) fn new(accounts: Option<Accounts>) -> EpochBook {
        EpochBook {
            accounts,
            ..EpochBook::default()
        }
    }

    /// The number of a label.
    pub(crate) fn label(&mut self, label: &Label) -> u32 {
        if let Some(known) = self.labels.numbers.get(label) {
            return *known;
        }
        // Labels of 2^30 statements at most.
        let number = u32::try_from(self.labels.all.len()).unwrap_or(u32::MAX);
        self.labels.all.push(label.clone());
        self.labels.numbers.insert(label.clone(), number);
        number
    }

    /// The label of a number that was given here.
    pub(crate) fn label_of(&self, number: u32) -> &Label {
        &self.labels.all[number as usize]
    }

    /// Takes a settlement's statement into the journals of these of its sides.
    pub(crate) fn settle(&mut self, row: &Row, sides: [bool; 2], epoch: Epoch, names: &AssetNumbers) {
        if !is_needed([row.from, row.to], sides) {
            return;
        }
        let kept = StoredStatement {
            energy: row.energy,
            co2: row.co2,
            position: row.id.position,
            from: row.from,
            to: row.to,
            what: KindTag::metered(row.meter, row.label),
        };
        let number = self.statements.push(row.id.index, kept);
        self.enter(sides, number, epoch, names);
    }

    /// Takes any other statement into the journals of these of its sides.
    pub(crate) fn add(
        &mut self,
        statement: &Statement,
        [from, to]: [AssetNum; 2],
        sides: [bool; 2],
        names: &AssetNumbers,
    ) {
        if !is_needed([from, to], sides) {
            return;
        }
        let kept = StoredStatement {
            energy: statement.energy.get(),
            co2: statement.co2eq.get(),
            position: statement.id.position,
            from,
            to,
            what: self.statements.whole(statement),
        };
        let number = self.statements.push(statement.id.index, kept);
        self.enter(sides, number, statement.epoch, names);
    }

    /// Enters a statement in the journals of these of its sides.
    fn enter(&mut self, sides: [bool; 2], number: u32, epoch: Epoch, names: &AssetNumbers) {
        let kept = *self.statements.kept.at(number as usize);
        let (statements, labels, leaves) = (&self.statements, &self.labels, &mut self.leaves);
        let mut hash = |one| leaves.of(one, || statements.digest(one, epoch, labels, names));
        // Made for the first journal that needs it.
        let mut made = None;
        let sides = [kept.from, kept.to].into_iter().zip(sides);
        for (asset, _) in sides.filter(|(asset, enters)| *enters && *asset != ROOT_NUM) {
            let Some(journal) = self.journals.first(asset, number, Journal::of) else {
                self.open += 1;
                continue;
            };
            self.open += usize::from(journal.open.is_empty());
            let past = journal.past.as_deref();
            journal.open.push(
                number,
                |tally| statements.add_to(&mut tally.balance, number, asset),
                |numbers| Tally {
                    balance: statements.sum(numbers, asset),
                    ahead: past.map(|past| past.frontier.clone()).unwrap_or_default(),
                    hashed: 0,
                },
            );
            journal.hash_ahead(|one| match one == number {
                true => *made.get_or_insert_with(|| hash(one)),
                false => hash(one),
            });
        }
    }

    /// What is remembered of an asset's sealed part; nothing if it has none.
    pub(crate) fn past(&self, asset: AssetNum) -> Option<&SealedPart> {
        match self.journals.get(asset)? {
            List::One(_) => None,
            List::Full(journal) => journal.past.as_deref(),
        }
    }

    /// The numbers of an asset's open part, and its tally if it is long.
    fn open_part(&self, asset: AssetNum) -> (&[u32], Option<&Tally>) {
        match self.journals.get(asset) {
            None => (&[], None),
            Some(List::One(number)) => (std::slice::from_ref(number), None),
            Some(List::Full(journal)) => (journal.open.as_slice(), journal.open.tally()),
        }
    }

    /// The balance of an asset's open part.
    pub(crate) fn open(&self, asset: AssetNum) -> Balance {
        match self.open_part(asset) {
            (_, Some(tally)) => tally.balance,
            (numbers, None) => self.statements.sum(numbers, asset),
        }
    }

    /// The Merkle frontier over all of an asset's statements, the open ones included.
    pub(crate) fn frontier(
        &self,
        asset: AssetNum,
        epoch: Epoch,
        names: &AssetNumbers,
        leaves: &mut LeafHashCache,
    ) -> Frontier {
        let (numbers, tally) = self.open_part(asset);
        let (mut frontier, hashed) = match tally {
            Some(tally) => (tally.ahead.clone(), tally.hashed),
            None => {
                let past = self.past(asset);
                (past.map(|past| past.frontier.clone()).unwrap_or_default(), 0)
            }
        };
        extend(&mut frontier, &numbers[hashed..], |number| {
            leaves.of(number, || {
                self.statements.digest(number, epoch, &self.labels, names)
            })
        });
        frontier
    }

    /// Whether an asset has an open part.
    pub(crate) fn has_open(&self, asset: AssetNum) -> bool {
        !self.open_part(asset).0.is_empty()
    }

    /// All statements that are kept, in booking order: as long as nothing is sealed, all there are.
    pub(crate) fn statements<'a>(
        &'a self,
        epoch: Epoch,
        names: &'a AssetNumbers,
    ) -> impl Iterator<Item = Statement> + 'a {
        let numbers = (0..self.statements.kept.len()).filter_map(|number| u32::try_from(number).ok());
        numbers.map(move |number| {
            let metered = self.statements.metered(number, epoch, &self.labels, names);
            metered.map_or_else(
                || self.statements.other(number).clone(),
                |metered| metered.statement(),
            )
        })
    }

    /// All of the asset's open part is sealed now.
    pub(crate) fn seal(&mut self, asset: AssetNum, past: SealedPart) {
        let journal = self.journals.filled(asset, Journal::of);
        self.open -= usize::from(!journal.open.is_empty());
        journal.open = SmallList::default();
        journal.past = Some(Box::new(past));
        self.is_sealed = true;
        self.approvals.remove(&asset);
        if let Some(accounts) = &mut self.accounts {
            accounts.seal(asset);
        }
        // No journal needs them any more.
        if self.open == 0 {
            self.statements = Statements::default();
            self.leaves = LeafHashCache::default();
        }
    }

    /// Approvals for an asset's next seal.
    pub(crate) fn approvals(&self, asset: AssetNum) -> BTreeSet<PublicKey> {
        self.approvals.get(&asset).cloned().unwrap_or_default()
    }

    /// Takes down an approval.
    pub(crate) fn approve(&mut self, asset: AssetNum, auditor: PublicKey) {
        self.approvals.entry(asset).or_default().insert(auditor);
    }

    /// Takes over the sealed part of an asset of which nothing is known here.
    pub(crate) fn restore(&mut self, asset: AssetNum, past: SealedPart) {
        self.journals.filled(asset, Journal::of).past = Some(Box::new(past));
        self.is_sealed = true;
    }
}

/// Whether a journal needs a statement that is open for these of its sides. The root's is not kept: it is never sealed.
fn is_needed(assets: [AssetNum; 2], sides: [bool; 2]) -> bool {
    assets
        .into_iter()
        .zip(sides)
        .any(|(asset, open)| open && asset != ROOT_NUM)
}

impl Statements {
    /// Keeps a statement of the entry with this index; its number.
    fn push(&mut self, index: u64, kept: StoredStatement) -> u32 {
        // `KindTag` has seen to it that there are fewer.
        let number = u32::try_from(self.kept.len()).unwrap_or(u32::MAX);
        self.kept.push(kept);
        if self.entries.last().is_none_or(|(_, last)| *last != index) {
            self.entries.push((number, index));
        }
        number
    }

    fn id(&self, number: u32) -> StatementId {
        let entry = match self.entries.last() {
            // Mostly it is one of the last.
            Some(last) if last.0 <= number => last,
            _ => &self.entries[self.entries.partition_point(|(first, _)| *first <= number) - 1],
        };
        StatementId {
            index: entry.1,
            position: self.kept.at(number as usize).position,
        }
    }

    fn whole(&mut self, statement: &Statement) -> KindTag {
        self.whole.push(statement.clone());
        KindTag::whole(self.whole.len() - 1)
    }

    /// A settlement's statement, which is not kept as one.
    fn metered<'a>(
        &self,
        number: u32,
        epoch: Epoch,
        labels: &'a Labels,
        names: &'a AssetNumbers,
    ) -> Option<Metered<'a>> {
        let kept = self.kept.at(number as usize);
        Some(Metered {
            id: self.id(number),
            from: names.name(kept.from),
            to: names.name(kept.to),
            epoch,
            energy: kept.energy,
            co2eq: kept.co2,
            meter: kept.what.meter()?,
            label: &labels.all[kept.what.number()],
        })
    }

    /// One that is kept whole.
    fn other(&self, number: u32) -> &Statement {
        &self.whole[self.kept.at(number as usize).what.number()]
    }

    /// A statement's digest. A settlement is hashed without being made.
    fn digest(&self, number: u32, epoch: Epoch, labels: &Labels, names: &AssetNumbers) -> Digest {
        match self.metered(number, epoch, labels, names) {
            Some(metered) => metered.digest(),
            None => self.other(number).digest(),
        }
    }

    /// Adds a statement as `asset` sees it.
    fn add_to(&self, balance: &mut Balance, number: u32, asset: AssetNum) {
        let kept = self.kept.at(number as usize);
        let side = if kept.from == asset {
            MeterSide::From
        } else {
            MeterSide::To
        };
        let own = kept.what.meter() == Some(side);
        balance.add_side(side, own, kept.energy.into(), kept.co2.into());
    }

    fn sum(&self, numbers: &[u32], asset: AssetNum) -> Balance {
        let mut balance = Balance::default();
        numbers
            .iter()
            .for_each(|number| self.add_to(&mut balance, *number, asset));
        balance
    }
}

#[cfg(test)]
mod tests {
    use ledger::model::statement::Kind;
    use ledger::{AssetId, GramsCo2, Wh};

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

    /// Hashing as statements come changes nothing: however long the journal, sealed in between or not, kept whole or not, its frontier is
    /// that over the digests, its balance the sum.
    #[test]
    fn a_journal_is_hashed_as_it_grows_like_all_at_once() {
        let mut names = AssetNumbers::default();
        let [street, meter] = ["street", "meter"].map(|name| names.number(&name.try_into().expect("a name")));
        let mut book = EpochBook::default();
        let (mut whole, mut open) = (Frontier::default(), 0);
        for index in 0..200 {
            let one = statement(index);
            whole.push(one.digest());
            open += i128::from(one.energy.get());
            if index % 3 == 0 {
                book.add(&one, [street, meter], [false, true], &names);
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
                book.settle(&row, [index % 2 == 0, true], one.epoch, &names);
            }
            let frontier = book.frontier(meter, one.epoch, &names, &mut LeafHashCache::default());
            assert_eq!(frontier, whole, "at {index}");
            assert_eq!(book.open(meter).total_in().energy, open, "at {index}");
            if [0, 14, 90].contains(&index) {
                let past = SealedPart {
                    newest: (0, Digest::ZERO),
                    sealed: book.open(meter),
                    frontier: whole.clone(),
                };
                book.seal(meter, past);
                open = 0;
            }
        }
    }
}

//! The statements of one epoch that seals still need, in 32 bytes each. A clone shares its data, so that
//! other actors can hash them.

use std::ops::Range;

use ledger::base::canonical::Encoder;
use ledger::base::chunks::Chunks;
use ledger::crypto::digest::digest_one;
use ledger::model::balance::Balance;
use ledger::model::statement::{Kind, Label, MeterSide, Metered};
use ledger::{AssetId, Digest, Epoch, GramsCo2, Statement, StatementId, Wh};

use crate::asset_numbers::AssetNum;

/// A settlement's statement, made from the log's settlement and the meter's rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Row {
    pub(crate) id: StatementId,
    pub(crate) energy: i64,
    pub(crate) co2: i64,
    pub(crate) from: AssetNum,
    pub(crate) to: AssetNum,
    /// The side that the meter is on.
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

/// A settlement's meter side and label number, or the position of another statement's kind in
/// [`Statements::kinds`]. The top two bits say which, and the others hold the number.
#[derive(Clone, Copy, Debug)]
struct KindTag(u32);

impl KindTag {
    const BITS: u32 = 30;
    const NUMBERS: u32 = 1 << Self::BITS;

    // The values of the top two bits.
    const METER_RECEIVES: u32 = 0;
    const METER_DELIVERS: u32 = 1;
    const OTHER: u32 = 2;

    fn new(kind: u32, number: usize) -> KindTag {
        // The number fits into 30 bits: 2^30 statements in one epoch would take 40 GB.
        let number = u32::try_from(number)
            .ok()
            .filter(|number| *number < Self::NUMBERS);
        KindTag(kind << Self::BITS | number.expect("less than 2^30 statements in an epoch"))
    }

    fn metered(meter: MeterSide, label: u32) -> KindTag {
        let kind = match meter {
            MeterSide::To => Self::METER_RECEIVES,
            MeterSide::From => Self::METER_DELIVERS,
        };
        KindTag::new(kind, label as usize)
    }

    fn other(number: usize) -> KindTag {
        KindTag::new(Self::OTHER, number)
    }

    fn number(self) -> u32 {
        self.0 % Self::NUMBERS
    }

    /// The side that a settlement's meter is on.
    fn meter(self) -> Option<MeterSide> {
        match self.0 >> Self::BITS {
            Self::METER_RECEIVES => Some(MeterSide::To),
            Self::METER_DELIVERS => Some(MeterSide::From),
            _ => None,
        }
    }
}

/// Where the statements of one log entry begin.
#[derive(Clone, Copy, Debug)]
struct EntryStart {
    /// The number of its first statement.
    first: u32,
    /// The entry's index in the log.
    index: u64,
}

/// What a [`KindTag`] has no room for.
#[derive(Clone, Debug)]
struct OtherKind {
    kind: Kind,
    is_reversal: bool,
}

/// Statements by number, in booking order.
#[derive(Clone, Debug, Default)]
pub(crate) struct Statements {
    kept: Chunks<StoredStatement>,
    /// The log entries that booked them. A statement's id needs the entry's index, which is stored only once.
    entries: Chunks<EntryStart>,
    /// The details of each statement that is not a settlement's.
    kinds: Chunks<OtherKind>,
    /// The labels, by number.
    pub(crate) labels: Chunks<Label>,
}

impl Statements {
    /// Stores a settlement's statement and returns its number.
    pub(crate) fn push_row(&mut self, row: &Row) -> u32 {
        let kept = StoredStatement {
            energy: row.energy,
            co2: row.co2,
            position: row.id.position,
            from: row.from,
            to: row.to,
            what: KindTag::metered(row.meter, row.label),
        };
        self.push(row.id.index, kept)
    }

    /// Stores any other statement and returns its number.
    pub(crate) fn push_other(&mut self, statement: &Statement, [from, to]: [AssetNum; 2]) -> u32 {
        let kept = StoredStatement {
            energy: statement.energy.get(),
            co2: statement.co2eq.get(),
            position: statement.id.position,
            from,
            to,
            what: KindTag::other(self.kinds.len()),
        };
        self.kinds.push(OtherKind {
            kind: statement.kind.clone(),
            is_reversal: statement.back,
        });
        self.push(statement.id.index, kept)
    }

    fn push(&mut self, index: u64, kept: StoredStatement) -> u32 {
        let number = self.numbers().end;
        self.kept.push(kept);

        let last = self.entries.len().checked_sub(1);
        if last.is_none_or(|last| self.entries.at(last).index != index) {
            self.entries.push(EntryStart { first: number, index });
        }
        number
    }

    /// Drops the statements. The labels stay, because accounts refer to them.
    pub(crate) fn clear(&mut self) {
        *self = Statements {
            labels: std::mem::take(&mut self.labels),
            ..Statements::default()
        };
    }

    /// The numbers of all statements.
    pub(crate) fn numbers(&self) -> Range<u32> {
        0..u32::try_from(self.kept.len()).unwrap_or(u32::MAX)
    }

    fn id(&self, number: u32) -> StatementId {
        // Binary search for the last entry that begins at or before this statement.
        let mut low = 0;
        let mut high = self.entries.len();
        while high - low > 1 {
            let middle = low.midpoint(high);
            if self.entries.at(middle).first <= number {
                low = middle;
            } else {
                high = middle;
            }
        }

        StatementId {
            index: self.entries.at(low).index,
            position: self.kept.at(number as usize).position,
        }
    }

    /// The statement of this number, if it is a settlement's.
    pub(crate) fn row(&self, number: u32) -> Option<Row> {
        let kept = self.kept.at(number as usize);
        Some(Row {
            meter: kept.what.meter()?,
            id: self.id(number),
            energy: kept.energy,
            co2: kept.co2,
            from: kept.from,
            to: kept.to,
            label: kept.what.number(),
        })
    }

    /// The statement of this number, which must not be a settlement's.
    pub(crate) fn other(&self, number: u32, epoch: Epoch, names: &Chunks<AssetId>) -> Statement {
        let kept = self.kept.at(number as usize);
        debug_assert!(kept.what.meter().is_none(), "a settlement's statement is a row");

        let OtherKind { kind, is_reversal } = self.kinds.at(kept.what.number() as usize).clone();
        Statement {
            id: self.id(number),
            from: names.at(kept.from as usize).clone(),
            to: names.at(kept.to as usize).clone(),
            epoch,
            // Both came from a statement, so they are in range.
            energy: Wh::new(kept.energy).unwrap_or_default(),
            co2eq: GramsCo2::new(kept.co2).unwrap_or_default(),
            kind,
            back: is_reversal,
        }
    }

    /// A statement's digest.
    pub(crate) fn digest(&self, number: u32, epoch: Epoch, names: &Chunks<AssetId>) -> Digest {
        digest_one(|out| self.write_preimage(number, epoch, names, out))
    }

    /// Writes the bytes that a statement's digest hashes.
    pub(crate) fn write_preimage(
        &self,
        number: u32,
        epoch: Epoch,
        names: &Chunks<AssetId>,
        out: &mut Encoder,
    ) {
        let Some(row) = self.row(number) else {
            return self.other(number, epoch, names).write_preimage(out);
        };

        let metered = Metered {
            id: row.id,
            from: names.at(row.from as usize),
            to: names.at(row.to as usize),
            epoch,
            energy: row.energy,
            co2eq: row.co2,
            meter: row.meter,
            label: self.labels.at(row.label as usize),
        };
        metered.write_preimage(out);
    }

    /// Adds a statement from the perspective of `asset`.
    pub(crate) fn add_to(&self, balance: &mut Balance, number: u32, asset: AssetNum) {
        let kept = self.kept.at(number as usize);
        let side = if kept.from == asset {
            MeterSide::From
        } else {
            MeterSide::To
        };
        let is_own_meter = kept.what.meter() == Some(side);
        balance.add_side(side, is_own_meter, kept.energy.into(), kept.co2.into());
    }

    /// The balance of these statements from the perspective of `asset`.
    pub(crate) fn sum(&self, numbers: &[u32], asset: AssetNum) -> Balance {
        let mut balance = Balance::default();
        for number in numbers {
            self.add_to(&mut balance, *number, asset);
        }
        balance
    }
}

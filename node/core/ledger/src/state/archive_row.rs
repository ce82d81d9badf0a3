//! The rows of archive files: statements and seals.

use crate::base::units::MAX_FIGURE;
use crate::crypto::merkle::Frontier;
use crate::model::contract::Terms;
use crate::model::merit_order;
use crate::model::statement::{KindName, MeterSide, StatementId};
use crate::state::journal::SealRecord;
use crate::state::stored::{Stored, Tag};

/// A statement as stored in archive files, with the ledger's numbers instead of names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Row {
    /// The index of the entry that booked the statement.
    pub index: u64,
    /// The statement's position within the entry.
    pub position: u32,
    /// The delivering asset's number.
    pub from: u32,
    /// The receiving asset's number.
    pub to: u32,
    /// The energy, in watt-hours.
    pub energy: i64,
    /// The CO2, in grams.
    pub co2eq: i64,
    /// The kind code: 0 metered feed-in; 1 metered consumption; 2 residual; 3 contract; 4 counter. Rules 2
    /// add 5 to 8 for residuals (`.end`, then `.net`, with the closed asset delivering or receiving), and 9
    /// and 10 for contracts whose value is one more or one less than that of their energy. 11 and 12 are a
    /// member's deliveries to and from a market. A reversal adds 16.
    pub kind: u8,
    /// The number of the contract, or of the label: the epoch's labels are numbered in the order in which
    /// they were first booked.
    pub subject: u32,
}

/// The bit in a row's kind that marks a reversal.
const BACK: u8 = 16;

impl Row {
    pub(crate) fn of(stored: &Stored) -> Row {
        let (kind, subject) = stored.tag.numbers();
        Row {
            index: stored.id.index,
            position: stored.id.position,
            from: stored.from,
            to: stored.to,
            energy: stored.energy,
            co2eq: stored.co2,
            kind: if stored.back { kind | BACK } else { kind },
            subject,
        }
    }

    /// Whether the statement is metered, so that its subject is a label.
    pub fn is_metered(&self) -> bool {
        self.meter().is_some()
    }

    /// The meter's side, if the statement is metered.
    pub fn meter(&self) -> Option<MeterSide> {
        match self.kind & !BACK {
            0 => Some(MeterSide::From),
            1 => Some(MeterSide::To),
            _ => None,
        }
    }

    /// Converts a reversal to negative amounts in the original direction, so that rows can be summed. It is
    /// its own inverse.
    #[must_use]
    pub fn signed(self) -> Row {
        match self.kind & BACK {
            0 => self,
            _ => Row {
                from: self.to,
                to: self.from,
                energy: -self.energy,
                co2eq: -self.co2eq,
                ..self
            },
        }
    }

    /// The name of the statement's kind.
    pub fn kind_name(&self) -> KindName {
        match self.kind & !BACK {
            0 | 1 => KindName::Metered,
            3 | 9 | 10 => KindName::Contract,
            4 => KindName::Counter,
            11 | 12 => KindName::Market,
            _ => KindName::Residual,
        }
    }

    /// The number of the statement's contract, if any.
    pub fn contract(&self) -> Option<u32> {
        matches!(self.kind_name(), KindName::Contract | KindName::Counter).then_some(self.subject)
    }

    /// The statement's value under the given contract terms. A counter statement has no value.
    pub fn value(&self, terms: &Terms) -> Option<i64> {
        let odd = match self.kind & !BACK {
            3 => 0,
            9 => 1,
            10 => -1,
            _ => return None,
        };
        let energy = if self.kind & BACK != 0 {
            -self.energy
        } else {
            self.energy
        };
        i64::try_from(merit_order::value(terms, energy.into()) + odd).ok()
    }

    /// Converts the row to a stored statement, if it is valid for the ledger's bounds and the epoch's number
    /// of labels.
    pub(crate) fn stored(&self, bounds: Bounds, labels: usize) -> Option<Stored> {
        let kind = self.kind & !BACK;
        let back = self.kind & BACK != 0;
        let subjects = match kind {
            0 | 1 => u32::try_from(labels).ok()?,
            2 | 5..=8 | 11 | 12 => 1,
            _ => bounds.contracts,
        };
        let tag = Tag::of(kind, self.subject)?;
        let known = self.subject < subjects
            && self.from < bounds.assets
            && self.to < bounds.assets
            && self.from != self.to
            && (0..=MAX_FIGURE).contains(&self.energy)
            && (-MAX_FIGURE..=MAX_FIGURE).contains(&self.co2eq);
        known.then_some(Stored {
            id: StatementId {
                index: self.index,
                position: self.position,
            },
            energy: self.energy,
            co2: self.co2eq,
            from: self.from,
            to: self.to,
            tag,
            back,
        })
    }
}

/// The count of numbers of each kind that a ledger has assigned. Numbers are never released.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds {
    pub(crate) assets: u32,
    pub(crate) contracts: u32,
}

/// A seal as stored in archive files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SealRow {
    /// The number of the sealed asset.
    pub asset: u32,
    /// The seal and its location.
    pub record: SealRecord,
    /// The Merkle frontier up to the watermark, if this is the newest version.
    pub frontier: Option<Frontier>,
}

//! The compact form of statements, 32 bytes each. Names are numbers, and the epoch and a contract's value are
//! derived.
//!
//! The log index is stored once per run of statements from the same entry.

use crate::base::chunks::{Chunks, push_sparingly};
use crate::model::asset::Handle;
use crate::model::balance::Balance;
use crate::model::statement::{MeterSide, StatementId};

/// A statement as it is stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Stored {
    pub(crate) id: StatementId,
    pub(crate) energy: i64,
    pub(crate) co2: i64,
    pub(crate) from: Handle,
    pub(crate) to: Handle,
    pub(crate) tag: Tag,
    /// Whether the statement is a reversal.
    pub(crate) back: bool,
}

impl Stored {
    /// The meter, if the statement is metered.
    pub(crate) fn meter(&self) -> Option<Handle> {
        match self.tag {
            Tag::Metered {
                meter: MeterSide::From,
                ..
            } => Some(self.from),
            Tag::Metered {
                meter: MeterSide::To, ..
            } => Some(self.to),
            _ => None,
        }
    }

    /// The energy, negated for a reversal.
    pub(crate) fn signed(&self) -> i128 {
        i128::from(if self.back { -self.energy } else { self.energy })
    }
}

/// A statement's kind, with the number of its label or contract.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Tag {
    Metered {
        meter: MeterSide,
        label: u32,
    },
    Residual,
    /// A residual under rules 2, with the side of the asset whose closing booked it, and whether it offsets
    /// the asset's own metered flow.
    Closing {
        by: MeterSide,
        net: bool,
    },
    /// A trade. `odd` is the rounding adjustment that makes the rounded values add up to the value of the
    /// total energy.
    Contract {
        contract: u32,
        odd: i8,
    },
    Counter {
        contract: u32,
    },
    Market {
        member: MeterSide,
    },
}

impl Tag {
    /// The kind code and subject number: 0 metered feed-in; 1 metered consumption; 2 residual; 3 contract; 4
    /// counter. Rules 2 add 5 to 8 for residuals (`.end`, then `.net`, with the closed asset delivering or
    /// receiving), and 9 and 10 for contracts whose value is one more or one less than that of their energy.
    /// 11 and 12 are a member's deliveries to and from a market.
    pub(crate) fn numbers(self) -> (u8, u32) {
        match self {
            Tag::Metered {
                meter: MeterSide::From,
                label,
            } => (0, label),
            Tag::Metered {
                meter: MeterSide::To,
                label,
            } => (1, label),
            Tag::Residual => (2, 0),
            Tag::Closing { by, net } => (5 + u8::from(by == MeterSide::To) + 2 * u8::from(net), 0),
            Tag::Contract { contract, odd: 0 } => (3, contract),
            Tag::Contract { contract, odd } => (if odd > 0 { 9 } else { 10 }, contract),
            Tag::Counter { contract } => (4, contract),
            Tag::Market { member } => (11 + u8::from(member == MeterSide::To), 0),
        }
    }

    /// The tag for a kind code and subject number, if they are valid.
    pub(crate) fn of(kind: u8, subject: u32) -> Option<Tag> {
        Some(match kind {
            0 => Tag::Metered {
                meter: MeterSide::From,
                label: subject,
            },
            1 => Tag::Metered {
                meter: MeterSide::To,
                label: subject,
            },
            2 => Tag::Residual,
            3 | 9 | 10 => Tag::Contract {
                contract: subject,
                odd: match kind {
                    9 => 1,
                    10 => -1,
                    _ => 0,
                },
            },
            4 => Tag::Counter { contract: subject },
            5..=8 => Tag::Closing {
                by: if kind % 2 == 1 {
                    MeterSide::From
                } else {
                    MeterSide::To
                },
                net: kind > 6,
            },
            11 => Tag::Market {
                member: MeterSide::From,
            },
            12 => Tag::Market {
                member: MeterSide::To,
            },
            _ => return None,
        })
    }
}

/// A statement without its entry's index.
#[derive(Clone, Copy, Debug)]
struct Packed {
    energy: i64,
    co2: i64,
    position: u32,
    from: Handle,
    to: Handle,
    /// The subject's number in the low bits, then the kind. The highest bit marks a reversal.
    tag: u32,
}

/// The number of bits that the subject occupies in a packed tag.
const SUBJECT: u32 = 27;
const BACK: u32 = 1 << 31;

/// The statements of an epoch, in booking order, so in the order of their ids.
#[derive(Clone, Debug, Default)]
pub(crate) struct Statements {
    packed: Chunks<Packed>,
    /// The number of the first statement of each entry, and the entry's index.
    entries: Vec<(u32, u64)>,
}

impl Statements {
    pub(crate) fn len(&self) -> usize {
        self.packed.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.packed.is_empty()
    }

    /// Appends a statement and returns its number.
    #[inline(always)]
    pub(crate) fn push(&mut self, stored: &Stored) -> u32 {
        // Journals can index 2^31 statements, which would already take 64 GB for one epoch.
        let number = u32::try_from(self.packed.len()).expect("less than 2^31 statements in an epoch");
        let (kind, subject) = stored.tag.numbers();
        // Names of 2^27 labels or contracts would not fit into memory.
        assert!(subject >> SUBJECT == 0, "less than 2^27 labels and contracts");
        self.packed.push(Packed {
            energy: stored.energy,
            co2: stored.co2,
            position: stored.id.position,
            from: stored.from,
            to: stored.to,
            tag: if stored.back { BACK } else { 0 } | u32::from(kind) << SUBJECT | subject,
        });
        if self
            .entries
            .last()
            .is_none_or(|(_, index)| *index != stored.id.index)
        {
            push_sparingly(&mut self.entries, (number, stored.id.index));
        }
        number
    }

    /// The statement with this number.
    pub(crate) fn get(&self, number: u32) -> Stored {
        // Search from the end, because most lookups are for recent statements.
        self.get_near(number, &mut (self.entries.len() - 1))
    }

    /// Like [`Statements::get`], without a search if the statement belongs to `entry`. Sets `entry` to the
    /// statement's.
    #[inline(always)]
    fn get_near(&self, number: u32, entry: &mut usize) -> Stored {
        let packed = self.packed.at(number as usize);
        let has_begun = |(first, _): &(u32, u64)| *first <= number;
        if !has_begun(&self.entries[*entry]) || self.entries.get(*entry + 1).is_some_and(has_begun) {
            *entry = self.entries.partition_point(has_begun) - 1;
        }
        Stored {
            id: StatementId {
                index: self.entries[*entry].1,
                position: packed.position,
            },
            energy: packed.energy,
            co2: packed.co2,
            from: packed.from,
            to: packed.to,
            tag: Tag::of(kind(packed.tag), packed.tag & !(u32::MAX << SUBJECT)).unwrap_or(Tag::Residual),
            back: packed.tag & BACK != 0,
        }
    }

    /// The last statement.
    pub(crate) fn last(&self) -> Option<Stored> {
        self.iter().next_back()
    }

    /// All statements, in booking order.
    pub(crate) fn iter(&self) -> impl ExactSizeIterator<Item = Stored> + DoubleEndedIterator {
        self.from(0)
    }

    /// The statements starting at `number`.
    pub(crate) fn from(&self, number: usize) -> impl ExactSizeIterator<Item = Stored> + DoubleEndedIterator {
        let mut entry = self.entries.len().saturating_sub(1);
        // `push` guarantees that every statement number fits into 32 bits.
        (number..self.packed.len())
            .map(move |number| self.get_near(u32::try_from(number).unwrap_or(u32::MAX), &mut entry))
    }

    /// The number of statements that precede this id.
    pub(crate) fn before(&self, id: StatementId) -> usize {
        let mut low = 0;
        let mut high = self.packed.len();
        while low < high {
            let middle = usize::midpoint(low, high);
            match self.from(middle).next() {
                Some(stored) if stored.id < id => low = middle + 1,
                _ => high = middle,
            }
        }
        low
    }

    /// The statement with this id.
    pub(crate) fn find(&self, id: StatementId) -> Option<Stored> {
        self.from(self.before(id)).next().filter(|stored| stored.id == id)
    }

    /// Adds a statement to a balance from the perspective of `asset`.
    pub(crate) fn add_to(&self, balance: &mut Balance, number: u32, asset: Handle) {
        let packed = self.packed.at(number as usize);
        let (side, own) = if packed.from == asset {
            (MeterSide::From, 0)
        } else {
            (MeterSide::To, 1)
        };
        let owned = kind(packed.tag) == own;
        balance.add_side(side, owned, i128::from(packed.energy), i128::from(packed.co2));
    }

    /// The balance of these statements from the perspective of `asset`.
    pub(crate) fn sum(&self, numbers: &[u32], asset: Handle) -> Balance {
        let mut balance = Balance::default();
        numbers
            .iter()
            .for_each(|number| self.add_to(&mut balance, *number, asset));
        balance
    }
}

/// The kind in a packed tag.
fn kind(tag: u32) -> u8 {
    ((tag & !BACK) >> SUBJECT) as u8
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_statements_round_trip_and_are_found_by_id() {
        let stored = |index, position, kind, subject| Stored {
            id: StatementId { index, position },
            energy: 1 << 52,
            co2: -7,
            from: 3,
            to: u32::MAX - 1,
            tag: Tag::of(kind, subject).expect("a kind"),
            back: position == 7,
        };
        let all = [
            stored(2, 0, 0, 5),
            stored(2, 1, 1, (1 << SUBJECT) - 1),
            stored(2, 7, 2, 0),
            stored(9, 0, 3, 1),
            stored(u64::MAX, 4, 4, 0),
            stored(u64::MAX, 5, 5, 0),
            stored(u64::MAX, 6, 6, 0),
            stored(u64::MAX, 7, 7, 0),
            stored(u64::MAX, 8, 8, 0),
            stored(u64::MAX, 9, 9, 3),
            stored(u64::MAX, 10, 10, (1 << SUBJECT) - 1),
        ];
        let mut statements = Statements::default();
        for (one, number) in all.iter().zip(0..) {
            assert_eq!(statements.push(one), number);
            assert_eq!(Tag::of(one.tag.numbers().0, one.tag.numbers().1), Some(one.tag));
        }
        assert_eq!(statements.iter().collect::<Vec<_>>(), all);
        assert!(statements.iter().rev().eq(all.into_iter().rev()));
        assert_eq!(statements.last(), all.last().copied());
        for (one, number) in all.iter().zip(0..) {
            assert_eq!(statements.find(one.id), Some(*one));
            assert_eq!(statements.before(one.id), number);
        }
        let none = StatementId {
            index: 2,
            position: 2,
        };
        assert_eq!(statements.find(none), None);
        assert_eq!(statements.before(none), 2);
        assert_eq!(size_of::<Packed>(), 32);
    }
}

//! Why a game or its analysis was refused.

use std::fmt;

/// Why a game or its analysis was refused. Members are given by index, so that the caller can name them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Error {
    /// A game needs 1 to 1,000,000 members.
    Members,
    /// There is not one value for each member.
    Length {
        /// The number of members.
        expected: usize,
        /// The number of values.
        found: usize,
    },
    /// The member's net load or one of its prices is out of range.
    OutOfRange(usize),
    /// A shared kWh is worth different amounts to these two members, who are on the same side in the step.
    DifferentTariffs(usize, usize),
    /// Costs or bills might not fit in 64 bits.
    TooMuchMoney,
    /// The net loads would take more than 1 GiB.
    TooManySteps,
    /// Exact values would take too long.
    TooManyForExact {
        /// The game's members.
        members: usize,
        /// The most for a game with as many steps.
        most: usize,
    },
    /// Too few samples for a standard error, or too many for the limits of time and memory.
    Samples {
        /// The most for this game.
        most: u64,
    },
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Members => f.write_str("Shapley values need 1 to 1,000,000 members"),
            Self::Length { expected, found } => write!(f, "found {found} values; expected one for each of {expected} members"),
            Self::OutOfRange(_) => f.write_str("a net load above 2 GWh in one step, or a price above 10^9 per kWh; check the units"),
            Self::DifferentTariffs(..) => f.write_str(
                "Shapley values need the same prices for all who buy at one time, and for all who sell; give the members one tariff",
            ),
            Self::TooMuchMoney => f.write_str("the amounts add up to more than 10^12; check the units"),
            Self::TooManySteps => f.write_str("too many members and steps for Shapley values; use a shorter period"),
            Self::TooManyForExact { members, most } => write!(
                f,
                "exact Shapley values for {members} members would take too long; the limit for this period is {most} members, so use samples"
            ),
            Self::Samples { most } => write!(f, "the number of samples is out of range; expected 2 to {most} for these members and this period"),
        }
    }
}

impl std::error::Error for Error {}

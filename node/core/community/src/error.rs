//! Why something can't be billed or verified.

/// An error of this crate. Times are local, as in `2026-11-03 14:15`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The terms need a price that is not known.
    #[error(
        "{what} has no price for {time}; add it to the community's file or series, and apply the file again"
    )]
    MissingPrice {
        /// The series or term.
        what: String,
        /// The first quarter-hour without a price.
        time: String,
    },
    /// The terms contradict themselves or exceed a limit.
    #[error("the community's terms are invalid: {0}")]
    Terms(String),
    /// The quantities can't have been sealed under these terms.
    #[error("the quantities of {time} don't fit the terms: {reason}")]
    Quantities {
        /// The quarter-hour.
        time: String,
        /// What doesn't fit.
        reason: String,
    },
    /// The ledger's assets and contracts don't match the terms, or can't be made to.
    #[error("{0}")]
    Layout(String),
    /// The run doesn't follow the earlier ones, or lacks a part.
    #[error("{0}")]
    Run(String),
    /// An amount doesn't fit in 64 bits.
    #[error("the amounts are too large to add up; check the units of the prices and meter values")]
    TooLarge,
    /// Stored bytes can't be decoded.
    #[error("{0}")]
    Encoding(String),
    /// A proof is invalid.
    #[error("{0}")]
    Proof(String),
}

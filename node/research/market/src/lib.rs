//! The algorithms of a study: battery schedules, fair shares of a bill, and the auction, which the ledger
//! also runs.
//!
//! Energy is in watt-hours, prices in millionths of the currency per kWh, and fractions in millionths. All
//! arithmetic is in integers, so results are the same on every machine. The crate has no I/O and knows no
//! names.

pub mod battery;
pub mod fairness;

#[doc(inline)]
pub use allocation::auction;

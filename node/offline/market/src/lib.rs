//! The algorithms of a study that the ledger doesn't need: battery schedules, auctions and fair shares of a bill.
//!
//! Energy is in watt-hours, prices in millionths of the currency per kWh, and fractions in millionths. All arithmetic is in integers,
//! so results are the same on every machine. The crate has no I/O and knows no names.

pub mod auction;
pub mod battery;
pub mod fairness;

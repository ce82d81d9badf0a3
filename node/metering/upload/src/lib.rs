//! Brings the values of meter files into a cluster.
//!
//! A [`survey`] reads all files first. A [`run`] then takes one range of epochs after the other: [`lookup`]
//! reads what the ledger has, the crate `import` decides what to book, and [`sending`] books and seals it.
//! What the user must learn before values are replaced goes to the session's reporter.
//!
//! This crate is internal to GridSeal, and its interface may change in any release.

mod advice;
pub mod approval;
pub mod certification;
pub mod consent;
pub mod energy;
mod error;
mod inquiries;
pub mod lookup;
mod pace;
pub mod reading;
mod remedies;
pub mod review;
pub mod run;
pub mod sending;
pub mod sources;
pub mod survey;
#[cfg(test)]
mod tests;
pub mod wording;

pub use error::{Error, Undone};

/// Imports need a cluster whose epochs are quarter-hours.
pub const EPOCH_MS: u64 = meters::EPOCH_SECONDS.unsigned_abs() * 1_000;

//! The oracle: a second, deliberately naive implementation of docs/internals/rules.md that works from the
//! bytes of the log.
//!
//! It shares no code with the ledger. [`entry`] decodes log entries, and [`model`] holds assets, statements
//! and seals. Rules 1 are in `rules_1`; sections 3 to 6 in `current`, [`allocation`], [`quantities`] and
//! [`reading`]; section 8 in [`book`] and [`parties`]; section 7 in [`digest`] and [`proof`]; section 11 in
//! [`market`]. [`comparison`] applies one committed log to both the oracle and a ledger, and reports the
//! differences.

pub mod allocation;
pub mod answer;
pub mod book;
pub(crate) mod by_epoch;
pub mod comparison;
mod current;
pub mod digest;
pub mod entry;
pub mod grant;
pub mod invariants;
pub mod laws;
pub mod market;
pub mod model;
pub mod orders;
pub mod parties;
pub mod proof;
pub mod quantities;
pub(crate) mod reading;
mod rules_1;
pub mod subject;
pub(crate) mod versions;

//! Operates an energy community in a cluster. A [`deployment`] is the community's file with its ids in the ledger.
//! [`plan`] compares it with a session's cluster, [`apply`] makes the two match, [`import`] selects the community's
//! meter values, and [`bill`] runs a month's invoices.
//!
//! The amounts are computed by the crate `community`, on the nodes.
//!
//! This crate is internal to GridSeal, and its interface may change in any release.

pub mod apply;
pub mod bill;
pub mod changes;
pub mod deployment;
pub mod directions;
mod error;
pub mod import;
pub mod obstacle;
pub mod plan;
#[cfg(test)]
mod tests;
mod wording;

pub use error::{Error, WrongDirection};

//! Operates an energy community in a cluster. A [`deployment`] joins the community's file and a client. [`plan`]
//! compares the two, [`apply`] makes them match, [`import`] selects the community's meter values, and
//! [`bill`] runs a month's invoices.
//!
//! The amounts are computed by the crate `community`, on the nodes.
//!
//! This crate is internal to GridSeal, and its interface may change in any release.

pub mod apply;
pub mod bill;
mod changes;
pub mod deployment;
pub mod directions;
pub mod import;
pub mod plan;
mod wording;

//! Commands that make many runs, each in a [`child`] process.
//!
//! - [`explore`] runs many seeds, and `explore_scenario` one scenario with many seeds.
//! - `exhaust` runs every small topology, or a fault at every step of a seal.
//! - [`sweep`] runs a scenario with every combination of settings.
//! - [`shrink`] minimizes a failing case.
//! - [`mutants`] shows that the checkers detect planted bugs.

pub(crate) mod child;
pub(crate) mod exhaust;
pub(crate) mod explore;
pub(crate) mod explore_scenario;
pub(crate) mod mutants;
pub(crate) mod shrink;
pub(crate) mod sweep;

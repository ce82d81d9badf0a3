//! Authorization and consent among several parties (docs/internals/rules.md, section 8).
//!
//! `state` holds keys, grants, proposals and pending actions. `roles` decides which actions a key may sign,
//! `consent` who else must sign, and `decision` combines both. `past` compares allocations to check that the
//! consent rules are sufficient. `future`, `new_contracts`, `allowances` and `records` implement the
//! additions of rules 3, `budgets` and `usage` those of rules 4, and `exposure` that of rules 5.
//! `pools` keeps pools whole under rules 6.

mod allowances;
mod budgets;
mod consent;
mod decision;
mod exposure;
mod future;
mod new_contracts;
mod past;
mod pools;
mod records;
mod roles;
mod state;
mod usage;

pub(super) use budgets::AssetFields;
pub(super) use decision::{Allowed, Decision, Deferral};
pub(super) use past::Past;
pub(super) use roles::View;
pub use state::Parties;
pub(super) use state::has_values;

/// The coverage counter of the nodes' automatic seals.
pub(super) const SEALED_BY_NODE: &str = "an epoch sealed by a node's key";

//! Several parties (docs/reference/rules.md, section 8).
//!
//! `state` holds keys, grants, proposals and pending actions. `roles` says what a key may ask for, `consent` who else has to sign, and
//! `decision` combines both. `past` checks by allocation that the rules on consent are sufficient.
//! `future`, `new_contracts`, `allowances` and `records` are what rules 3 add.

mod allowances;
mod consent;
mod decision;
mod future;
mod new_contracts;
mod past;
mod records;
mod roles;
mod state;

pub(super) use decision::{Allowed, Decision};
pub(super) use past::Past;
pub(super) use roles::View;
pub use state::Parties;

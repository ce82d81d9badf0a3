//! Recomputes each log entry on a [`ShadowLedger`], without access to the ledger, and returns its block's
//! leaves or the first mismatch.
//!
//! - Statements of settlements, totals and readings are rebuilt from the log and the meters' balancing rules.
//! - Events about rules, contracts, rosters and approvals must match the logged actions ([`event_check`]).
//! - Seals are rebuilt by [`rules_1`] under rules 1 and by [`current`] under rules 2. Other actors can share
//!   their [`hashing`].
//! - Books are rebuilt from the log's orders, and must clear exactly when they are due ([`markets`]).
//! - No seal that was due may be missing ([`omission`]).
//!
//! Start reading in [`entry`], which goes through an entry's accepted actions. What the ledger has emitted
//! for them is a *claim*: the shadow ledger computes its own result, and compares the two. "Rules 2" includes
//! the later versions, which seal in the same way.
//!
//! The arithmetic is shared with the ledger, so this catches corrupted state, not a wrong formula. One input
//! is trusted: the epoch from which an undated change of terms applies, which may depend on archived epochs.
//!
//! This crate is internal to GridSeal, and its interface may change in any release.

mod account;
mod adjustments;
mod allocation_cache;
mod asset_numbers;
mod current;
mod entry;
mod epoch_book;
mod event_check;
mod hashing;
mod markets;
pub mod mismatch;
mod omission;
mod preparation;
mod readings;
mod rules_1;
mod rules_version;
mod secret;
mod settlements;
mod shadow_ledger;
mod statements;
mod terms;
#[cfg(test)]
mod testing;
#[cfg(test)]
mod tests;

pub use hashing::{Batch, Hashed, PendingSeals};
pub use shadow_ledger::ShadowLedger;

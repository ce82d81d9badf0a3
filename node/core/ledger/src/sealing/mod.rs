//! Sealing. [`current`] allocates an epoch as a whole, and serves rules 2 and all later ones. [`rules_1`]
//! serves contracts asset by asset, for the epochs that were first sealed under those rules.

pub(crate) mod current;
mod preconditions;
mod queue;
pub mod rules_1;

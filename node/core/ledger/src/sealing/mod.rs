//! Sealing, by version of the rules: [`rules_1`] serves contracts asset by asset, [`current`] allocates an epoch as a
//! whole.

pub(crate) mod current;
pub mod rules_1;

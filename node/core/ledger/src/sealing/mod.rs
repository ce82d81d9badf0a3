//! Sealing, by version of the rules: [`v1`] serves contracts asset by asset, [`v2`] allocates an epoch as a
//! whole.

pub mod v1;
pub(crate) mod v2;

//! The actions of `access` for clusters with several parties: who may do what, and what waits for whom.

pub(super) mod limits;
pub(super) mod pending;
mod pending_values;
pub(super) mod rights;

//! The service `community`: its records, and the billing runs that are computed from them.

pub(super) mod layout;
pub(super) mod records;
pub(super) mod runs;
mod scope;

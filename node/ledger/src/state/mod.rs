//! TODO

pub mod rules_version;
pub(crate) mod allocation_cache;
pub mod archive;
pub(crate) mod symbols;
pub(crate) mod archive_row;
pub(crate) mod stored;
pub mod snapshot;
pub mod nonce;
pub mod journal;
pub mod ledger;

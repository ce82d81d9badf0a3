//! The state of the ledger, in memory, in snapshots and in the archive.

pub mod access;
pub(crate) mod allocation_cache;
pub mod archive;
pub(crate) mod archive_row;
pub(crate) mod budgets;
pub(crate) mod cap_history;
pub(crate) mod contract_sides;
pub(crate) mod first_values;
pub mod journal;
pub mod ledger;
pub mod markets;
pub(crate) mod nonce;
pub mod records;
pub(crate) mod replacements;
pub(crate) mod resident;
pub mod rules_version;
pub(crate) mod safeguards;
pub mod salts;
pub(crate) mod seal_progress;
pub mod snapshot;
pub(crate) mod stored;
mod stored_outcome;
pub(crate) mod symbols;

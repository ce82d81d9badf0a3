//! Bounds what one key can cost outside the ledger. Nothing here is replicated or stored, and no result
//! depends on it.

pub(crate) mod rate;
pub(crate) mod reads;
pub(crate) mod refusal_counts;

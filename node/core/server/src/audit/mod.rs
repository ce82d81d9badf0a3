//! Audits: a cluster keeps its whole log, and anybody who has it recomputes every certified block from the
//! genesis.

pub mod kept_log;
pub mod record;
pub mod replay;
mod runs;
mod spill;

/// Why a cluster can't be audited.
pub const NOT_KEPT: &str = "this cluster doesn't keep its log; that is decided when a cluster is founded. A new one keeps it unless it is founded with --no-log";

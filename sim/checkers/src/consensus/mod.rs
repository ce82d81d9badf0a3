//! Checkers of replication: Raft's safety properties, identical state on all nodes, and liveness.

pub mod agreement;
pub mod isolation;
#[doc(hidden)]
pub mod lasting;
pub mod progress;
pub mod raft;
pub mod recovery;
pub mod replay;
#[doc(hidden)]
pub mod situation;
#[doc(hidden)]
pub mod star;

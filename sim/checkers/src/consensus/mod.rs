//! Checkers of replication: Raft's safety properties, identical state on all nodes, and liveness.

pub mod agreement;
pub mod isolation;
pub mod lasting;
pub mod progress;
pub mod raft;
pub mod recovery;
pub mod replay;
pub mod situation;
pub mod star;
pub mod succession;

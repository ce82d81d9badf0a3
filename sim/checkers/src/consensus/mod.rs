//! TODO

pub mod isolation;
pub mod progress;
pub mod recovery;
pub mod agreement;
pub mod replay;
pub mod states;
pub mod raft;

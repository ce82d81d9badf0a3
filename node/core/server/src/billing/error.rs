//! Why a node can't make or diagnose a bill.

use proofs::bill::TooLarge;
use raft::AttachmentError;

/// Why a node has no bill, or no diagnosis.
#[derive(Debug, thiserror::Error)]
pub enum BillError {
    /// The period is too long.
    #[error(transparent)]
    TooLarge(#[from] TooLarge),
    /// A file of the archive can't be read.
    #[error(transparent)]
    Damaged(#[from] AttachmentError),
    /// The node is working on too many bills.
    #[error("the node is working on too many bills")]
    Busy,
    /// The node hasn't applied the genesis yet.
    #[error("the node hasn't applied the genesis yet")]
    NoGenesis,
}

//! The nodes that `gridseal up` runs, which change as members come and go.

use ledger::NodeId;
use serde::{Deserialize, Serialize};

/// The nodes that `up` runs at present.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Roster {
    /// Their ids, in ascending order.
    pub ids: Vec<NodeId>,
    /// Those that came after the start of `up`, and so are missing in the cluster file of the others.
    pub added: Vec<AddedNode>,
}

/// A node that `up` has started later than the others.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AddedNode {
    /// Its id.
    pub id: NodeId,
    /// Where clients reach it.
    pub api: String,
    /// Where its peers reach it.
    pub peer: String,
}

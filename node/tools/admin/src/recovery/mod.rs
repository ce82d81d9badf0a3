//! The steps of a recovery, which starts a new generation of the cluster.

pub mod cluster_check;
mod error;
pub mod kept;
pub mod losses;
pub mod members;
pub mod plan;
pub mod repeat;
pub mod request;
pub mod revived;
pub mod rights;
pub mod swap;

use std::path::Path;

use ledger::{NodeId, PublicKey};

pub use self::error::Error;

/// What the admin has asked for.
#[derive(Clone, Copy, Debug)]
pub struct Options<'a> {
    /// The data directory.
    pub data: &'a Path,
    /// The source, unless it is the newest disk of the data directory.
    pub from: Option<&'a Path>,
    /// The new voters. If there are none, the old ones stay.
    pub nodes: &'a [NodeId],
    /// The new keys of nodes on other machines.
    pub keys: &'a [(NodeId, PublicKey)],
    /// The node that gets the ledger.
    pub id: Option<NodeId>,
}

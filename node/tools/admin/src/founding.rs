//! Finds nodes that would found a cluster although it may have run before.

use std::io;
use std::path::Path;
use std::sync::Arc;

use causes::Cause;
use config::identity;
use ledger::log::generation::Lineage;
use ledger::{Genesis, NodeId};
use raft::FileDisk;
use raft::offline::Image;
use serde::Serialize;
use server::cluster::recovery::{group_id, has_run};

use crate::error::{Error, at};

/// Founders that have only their keys. An empty ledger would reuse the id of a cluster that may have
/// certified seals.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub struct NewCluster {
    /// The founders.
    pub nodes: Vec<NodeId>,
}

impl NewCluster {
    /// The name by which it is accepted.
    pub const NAME: &str = "new-cluster";

    /// The cause, if none of these nodes has data or a permit. They would wait for each other for ever.
    pub async fn find(data: &Path, genesis: &Genesis, nodes: &[NodeId]) -> Result<Option<NewCluster>, Error> {
        if identity::load_lineage(data, genesis)?.number() > 0 {
            return Ok(None);
        }
        for &node in nodes {
            if !has_only_its_key(data, genesis, node).await? {
                return Ok(None);
            }
        }

        let nodes = nodes.to_vec();
        Ok(Some(NewCluster { nodes }))
    }
}

impl Cause for NewCluster {
    const NAMES: &'static [&'static str] = &[NewCluster::NAME];

    fn name(&self) -> &'static str {
        NewCluster::NAME
    }
}

async fn has_only_its_key(data: &Path, genesis: &Genesis, node: NodeId) -> Result<bool, Error> {
    let key_file = identity::node_key_path(data, node);
    if !key_file.exists() || identity::has_permit(&key_file, genesis)? {
        return Ok(false);
    }

    // A node that is known to have run reports the loss of its disk itself, and no option overrides that.
    let home = identity::node_dir(data, node);
    let group = group_id(genesis, &Lineage::default());
    let files = Arc::new(FileDisk::read_only(&home));
    if has_run(files, group).await.map_err(at(&home))? {
        return Ok(false);
    }

    let disk = Arc::new(FileDisk::read_only(home.join("disk")));
    Ok(match Image::open(disk).await {
        Ok(image) => image.last().is_none(),
        Err(error) => error.kind() == io::ErrorKind::NotFound,
    })
}

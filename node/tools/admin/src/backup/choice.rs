//! Chooses which node's disk a backup copies, and which cluster file it gets.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use config::{Cluster, SHIPPED};
use ledger::{Genesis, NodeId};
use protocol::response::node::certificate::named;
use protocol::response::node::status::Status;
use raft::FileDisk;
use raft::offline::{self, Image};
use reporter::Reporter;

use super::error::{Error, Unfit};
use crate::error::at;
use crate::{fixed_settings, local_nodes};

/// The text of the cluster file, unless it may be another cluster's, or a recovery with it would revoke some
/// of the `voters`. `is_confirmed` means that its nodes, or all their disks, were found.
pub fn cluster_text(
    (cluster, file): (&Cluster, Option<&Path>),
    genesis: &Genesis,
    voters: &[NodeId],
    is_confirmed: bool,
    reporter: &Reporter,
) -> Result<Option<Vec<u8>>, Error> {
    let mut unlisted = voters.to_vec();
    unlisted.retain(|node| cluster.node(*node).is_none());
    let lack = (!unlisted.is_empty()).then(|| format!("the file lacks {}", named(&unlisted)));
    let doubt = match (fixed_settings::contradiction(cluster, genesis).or(lack), file) {
        (Some(why), _) => format!("{} doesn't describe this cluster: {why}", cluster.source),
        (None, Some(file)) => return Ok(Some(fs::read(file).map_err(at(file))?)),
        (None, None) if is_confirmed => return Ok(Some(SHIPPED.into())),
        (None, None) => "there is no cluster.toml here, and nothing confirms the built-in one".to_owned(),
    };
    reporter.note(format!(
        "Warning: the backup gets no cluster file, because {doubt}. Name the right one with --cluster, or keep a copy of it."
    ));
    Ok(None)
}

/// The node to copy, and its disk. `only` is the node that the user has named.
pub async fn choose(
    data: &Path,
    only: Option<NodeId>,
    running: &BTreeMap<NodeId, Status>,
    group: [u8; 32],
) -> Result<(NodeId, PathBuf), Error> {
    let mut best = None;
    let mut unfit = Vec::new();
    let mut disks = local_nodes::disks(data);
    disks.retain(|node, _| only.is_none_or(|id| id == *node));
    for (node, disk) in disks {
        let files = Arc::new(FileDisk::read_only(&disk));
        let owner = offline::Owner::of(files.clone()).await.ok().flatten();
        let rank = match running.get(&node) {
            _ if owner.is_none_or(|owner| owner.group != group) => Err(Unfit::Foreign),
            Some(status) if !status.alarms.is_empty() => Err(Unfit::Alarms(status.alarms.clone())),
            Some(status) => Ok((status.is_ready(), None, Some(status.committed))),
            None => match Image::open(files).await {
                // Running nodes are ranked by their commit index, so the last entry counts only if all
                // nodes are stopped.
                Ok(image) => Ok((
                    false,
                    image.last().filter(|_| running.is_empty()),
                    image.committed(),
                )),
                Err(error) => Err(Unfit::Unreadable(error)),
            },
        };
        match rank {
            Ok(rank) => best = best.max(Some((rank, node, disk))),
            Err(why) => unfit.push((node, why)),
        }
    }

    let data = data.to_owned();
    match best {
        Some((_, node, disk)) => Ok((node, disk)),
        None if unfit.is_empty() => Err(Error::NoDisk { data, only }),
        None => Err(Error::NoFitDisk { data, nodes: unfit }),
    }
}

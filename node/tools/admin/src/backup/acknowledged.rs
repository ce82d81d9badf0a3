//! Determines how much of the log a backup needs in order to contain every acknowledged write.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use config::Cluster;
use futures::future::select_ok;
use gridseal_client::Connector;
use ledger::log::generation::Lineage;
use ledger::{Genesis, NodeId};
use protocol::request;
use protocol::response::node::status::Status;
use raft::FileDisk;
use raft::offline::{self, Image};
use tokio::time::timeout;

use super::error::Error;
use crate::{dial_out, local_nodes};
use server::cluster::recovery;

/// How long a majority may take to answer, which allows for an election.
const TIMEOUT: Duration = Duration::from_secs(15);

/// A log position at or after every write that was acknowledged before the backup began.
#[derive(Clone, Copy, Debug)]
pub enum Acknowledged {
    /// A commit index that a majority has confirmed.
    Committed(u64),
    /// The greatest term and index on all disks of a stopped cluster.
    Stored((u64, u64)),
}

impl Acknowledged {
    /// Asks the cluster, or reads its disks if it is stopped and wholly on this machine. The error says why
    /// neither worked.
    pub async fn find(
        cluster: &Cluster,
        data: &Path,
        genesis: &Genesis,
        lineage: &Lineage,
        running: &BTreeMap<NodeId, Status>,
        connector: &Connector,
    ) -> Result<Acknowledged, Error> {
        if running.is_empty() {
            let end = end_of_all_logs(cluster, data, genesis, lineage).await;
            return end.map(Acknowledged::Stored).ok_or_else(|| Error::NoNodeAnswers {
                cluster_file: cluster.source.clone(),
            });
        }
        let is_ours =
            |status: &Status| status.cluster.0 == genesis.cluster() && status.generation.id.0 == lineage.id();
        let apis = dial_out::callable_apis(cluster);
        let asked = apis
            .iter()
            .map(|api| Box::pin(async { status_after_read(api, connector).await.filter(is_ours).ok_or(()) }));
        let Ok(Ok((confirmed, _))) = timeout(TIMEOUT, select_ok(asked)).await else {
            return Err(Error::NoMajority {
                cluster_file: cluster.source.clone(),
                generation: lineage.number(),
            });
        };
        // Take the highest index of all ready nodes, so that one dishonest node can't understate it.
        let working = running
            .values()
            .filter(|status| is_ours(status) && status.is_ready());
        let index = working
            .map(|status| status.committed)
            .fold(confirmed.committed.max(confirmed.applied), u64::max);
        Ok(Acknowledged::Committed(index))
    }

    /// Describes what a copy lacks, if anything.
    pub fn missing_from(self, image: &Image) -> Option<String> {
        match self {
            Acknowledged::Committed(index) => (image.committed() < Some(index)).then(|| {
                format!(
                    "it has {} of the cluster's {index} log entries",
                    image.committed().unwrap_or(0)
                )
            }),
            Acknowledged::Stored(last) => {
                (image.last() < Some(last)).then(|| format!("it lacks log entry {}", last.1))
            }
        }
    }
}

/// A node's status after a linearizable read. A status alone proves nothing: a node that was just cut off
/// still looks healthy.
async fn status_after_read(api: &str, connector: &Connector) -> Option<Status> {
    let client = connector.client([api.to_owned()], TIMEOUT);
    client.fetch(0, &request::cluster::Voters::new()).await.ok()?;
    client.fetch(0, &request::cluster::Status::new()).await.ok()
}

/// The newest entry of any node, if all of them belong on this machine and have an intact disk in `data`.
async fn end_of_all_logs(
    cluster: &Cluster,
    data: &Path,
    genesis: &Genesis,
    lineage: &Lineage,
) -> Option<(u64, u64)> {
    // Unless all peer addresses are loopback, these disks may be old copies of nodes that run elsewhere.
    if cluster.nodes.len() > 1
        && !cluster
            .nodes
            .iter()
            .all(|node| local_nodes::is_loopback(&node.peer))
    {
        return None;
    }
    let disks = local_nodes::disks(data);
    let founders = genesis.nodes.iter().map(|(node, _)| node);
    if !cluster
        .nodes
        .iter()
        .map(|node| &node.id)
        .chain(founders)
        .all(|node| disks.contains_key(node))
    {
        return None;
    }
    let mut end = None;
    for disk in disks.values() {
        let files = Arc::new(FileDisk::read_only(disk));
        let image = Image::open(files.clone()).await.ok()?;
        if image.owner().group != recovery::group_id(genesis, lineage)
            || offline::data_loss(files).await.ok()?.is_some()
        {
            return None;
        }
        end = end.max(image.last());
    }
    end
}

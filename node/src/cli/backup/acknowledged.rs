//! Determines how much of the log a backup needs in order to contain every acknowledged write.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use futures::future::select_ok;
use ledger::log::generation::Lineage;
use ledger::{Genesis, NodeId};
use raft::FileDisk;
use raft::offline::{self, Image};
use serde_json::{Value, json};
use tokio::time::timeout;

use crate::cli::support::local_nodes;
use server::base::config::Cluster;
use server::client::{ApiRequest, Client};
use server::cluster::recovery;

/// How long a majority may take to answer, which allows for an election.
const PATIENCE: Duration = Duration::from_secs(15);

/// A log position at or after every write that was acknowledged before the backup began.
#[derive(Clone, Copy, Debug)]
pub(super) enum Acknowledged {
    /// A commit index that a majority has confirmed.
    Committed(u64),
    /// The greatest term and index on all disks of a stopped cluster.
    Stored((u64, u64)),
}

impl Acknowledged {
    /// Asks the cluster, or reads its disks if it is stopped and wholly on this machine. The error says why neither worked.
    pub(super) async fn find(
        cluster: &Cluster,
        data: &Path,
        genesis: &Genesis,
        lineage: &Lineage,
        running: &BTreeMap<NodeId, Value>,
    ) -> Result<Acknowledged, String> {
        if running.is_empty() {
            let end = end_of_all_logs(cluster, data, genesis, lineage).await;
            return end
                .map(Acknowledged::Stored)
                .ok_or_else(|| format!("no node of {} answers", cluster.source));
        }
        let is_ours = |status: &Value| {
            status["cluster"] == json!(genesis.cluster()) && status["generation"]["id"] == json!(lineage.id())
        };
        let asked = cluster
            .nodes
            .iter()
            .map(|node| Box::pin(async { status_after_read(&node.api).await.filter(is_ours).ok_or(()) }));
        let Ok(Ok((confirmed, _))) = timeout(PATIENCE, select_ok(asked)).await else {
            return Err(format!(
                "no majority of the nodes of {} answers for generation {}",
                cluster.source,
                lineage.number()
            ));
        };
        // One party's node can't lower the index below what the others reported.
        let working = running
            .values()
            .filter(|status| is_ours(status) && local_nodes::is_working(status));
        let indices = working
            .map(|status| &status["committed"])
            .chain([&confirmed["committed"], &confirmed["applied"]]);
        let index = indices.filter_map(Value::as_u64).max();
        index
            .map(Acknowledged::Committed)
            .ok_or_else(|| "the nodes report no commit index".to_owned())
    }

    /// Describes what a copy lacks, if anything.
    pub(super) fn missing_from(self, image: &Image) -> Option<String> {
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

/// A node's status after a linearizable read. A status alone proves nothing: a node that was just cut off still looks healthy.
async fn status_after_read(api: &str) -> Option<Value> {
    let client = Client::new([api.to_owned()], PATIENCE);
    let ask = async |action: &str| {
        let answer = client.call(0, &ApiRequest::new(action, &json!({}))).await;
        answer.ok()?.ok(action).ok()
    };
    ask("cluster.voters").await?;
    ask("cluster.status").await
}

/// The newest entry of any node, if all of them belong on this machine and have an intact disk in `data`.
async fn end_of_all_logs(
    cluster: &Cluster,
    data: &Path,
    genesis: &Genesis,
    lineage: &Lineage,
) -> Option<(u64, u64)> {
    // Otherwise these disks may be old copies of nodes that run elsewhere.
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

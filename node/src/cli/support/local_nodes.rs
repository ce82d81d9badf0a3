//! Finds the nodes that have data in a directory, and those that are running, for `backup` and `recover`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ledger::{Genesis, NodeId};
use serde_json::{Value, json};

use crate::cli::Failure;
use server::base::config::Cluster;
use server::client::{ApiRequest, Client};

/// The existing directories `DATA/node-<id>/disk`.
pub(in crate::cli) fn disks(data: &Path) -> BTreeMap<NodeId, PathBuf> {
    let entries = std::fs::read_dir(data).into_iter().flatten().flatten();
    let disk = |entry: std::fs::DirEntry| {
        let id = entry.file_name().to_str()?.strip_prefix("node-")?.parse().ok()?;
        Some((id, entry.path().join("disk"))).filter(|(_, disk)| disk.is_dir())
    };
    entries.filter_map(disk).collect()
}

/// The answers to `cluster.status` of those nodes of the cluster file that are running and belong to this genesis.
pub(in crate::cli) async fn running(
    cluster: &Cluster,
    genesis: &Genesis,
) -> Result<BTreeMap<NodeId, Value>, Failure> {
    let apis: Vec<String> = cluster.nodes.iter().map(|node| node.api.clone()).collect();
    let client = Client::new(apis, Duration::from_secs(2));
    let answers = client
        .request_all(&ApiRequest::new("cluster.status", &json!({})).local())
        .await?;
    let statuses = answers.into_iter().flatten().map(|answer| answer.body);
    let ours = statuses.filter(|status| status["cluster"] == json!(genesis.cluster()));
    Ok(ours
        .filter_map(|status| Some((status["node"].as_u64()?, status)))
        .collect())
}

/// Whether a node that gave this status is part of a working majority.
pub(in crate::cli) fn is_working(status: &Value) -> bool {
    // A node that has just started remembers its last leader, but is not ready.
    status["missing"] == json!([])
}

/// A failure that names the file or directory.
pub(in crate::cli) fn at<E: std::fmt::Display>(path: &Path) -> impl Fn(E) -> Failure {
    move |error| Failure::Usage(format!("{}: {error}", path.display()))
}

/// Whether only this machine can reach a `host:port` address.
pub(in crate::cli) fn is_loopback(address: &str) -> bool {
    let ip = address
        .parse::<std::net::SocketAddr>()
        .map(|address| address.ip());
    address.starts_with("localhost:") || ip.is_ok_and(|ip| ip.is_loopback())
}

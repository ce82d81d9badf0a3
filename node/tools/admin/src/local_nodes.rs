//! Finds the nodes that have data or keys in a directory.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use config::identity;
pub use gridseal_client::address::is_loopback;
use ledger::NodeId;

use crate::Failure;

/// The existing directories `DATA/node-<id>/disk`.
pub fn disks(data: &Path) -> BTreeMap<NodeId, PathBuf> {
    let entries = fs::read_dir(data).into_iter().flatten().flatten();
    let disk = |entry: fs::DirEntry| {
        let id = entry.file_name().to_str()?.strip_prefix("node-")?.parse().ok()?;
        Some((id, entry.path().join("disk"))).filter(|(_, disk)| disk.is_dir())
    };
    entries.filter_map(disk).collect()
}

/// The nodes whose keys are in a data directory, in ascending order.
pub fn ids(data: &Path) -> Vec<NodeId> {
    let entries = fs::read_dir(data).into_iter().flatten().flatten();
    let mut ids: Vec<NodeId> = entries
        .filter_map(|entry| entry.file_name().to_str()?.strip_prefix("node-")?.parse().ok())
        .filter(|id| identity::node_key_path(data, *id).is_file())
        .collect();
    ids.sort_unstable();
    ids
}

/// A failure that names the file or directory.
pub(crate) fn at<E: std::fmt::Display>(path: &Path) -> impl Fn(E) -> Failure {
    move |error| Failure::Usage(format!("{}: {error}", path.display()))
}

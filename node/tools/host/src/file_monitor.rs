//! Follows the files that commands update while the node runs: the cluster file, the certificates that it
//! trusts, and its own.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use admin::{cluster_file, member_files};
use causes::Explain as _;
use config::{Cluster, Member};
use gridseal_client::Connector;
use ledger::NodeId;
use server::node_backend::NodeBackend;

/// A file's inode, size and time of change; `None` if it is missing.
type Stamp = Option<(u64, u64, i64, i64)>;

/// Tells whether any of some files has changed.
#[derive(Clone, Default)]
pub struct Watched(Vec<(PathBuf, Stamp)>);

impl Watched {
    /// Notes the files as they are now.
    pub fn new(paths: impl IntoIterator<Item = PathBuf>) -> Self {
        Watched(
            paths
                .into_iter()
                .map(|path| (path.clone(), stamp(&path)))
                .collect(),
        )
    }

    /// Whether a file has changed since the last call.
    pub(crate) async fn has_changed(&mut self) -> bool {
        let paths = Vec::from_iter(self.0.iter().map(|(path, _)| path.clone()));
        match tokio::task::spawn_blocking(move || Watched::new(paths)).await {
            Ok(now) => std::mem::replace(self, now).0 != self.0,
            Err(_) => false,
        }
    }
}

fn stamp(path: &Path) -> Stamp {
    let file = std::fs::metadata(path).ok()?;
    Some((file.ino(), file.size(), file.ctime(), file.ctime_nsec()))
}

/// Keeps the node's view of the other members' addresses and certificates up to date.
pub struct MemberMonitor {
    file: Option<PathBuf>,
    /// The connector with which the node calls the others.
    connector: Connector,
    /// `None` until the first look, because the files may have changed since the node read them.
    watched: Option<Watched>,
    /// The nodes of the cluster file, as it was last read.
    listed: Vec<Member>,
    /// The API addresses that the node uses.
    known: BTreeMap<NodeId, String>,
    /// The peer addresses that it uses.
    peers: BTreeMap<NodeId, String>,
}

impl MemberMonitor {
    /// Follows the file from which `cluster` was read. `None` stands for the built-in one.
    pub fn new(file: Option<PathBuf>, cluster: &Cluster, connector: Connector) -> Self {
        MemberMonitor {
            file,
            connector,
            watched: None,
            listed: Vec::new(),
            known: cluster
                .nodes
                .iter()
                .map(|node| (node.id, node.api.clone()))
                .collect(),
            peers: BTreeMap::from_iter(cluster.nodes.iter().map(|node| (node.id, node.peer.clone()))),
        }
    }

    /// Reads the files again if they have changed. A node may be added to the file before or after it joins,
    /// so each call compares both.
    pub(crate) async fn update(&mut self, backend: &NodeBackend) {
        let has_changed = match &mut self.watched {
            Some(watched) => watched.has_changed().await,
            None => true,
        };
        if has_changed {
            self.read().await;
        }

        // These count for non-members too: a node that only dials out may not have heard of a new member
        // until it dials that member.
        for node in &self.listed {
            if self.peers.get(&node.id) != Some(&node.peer) {
                backend.report_peer_address(node.id, node.peer.clone());
                self.peers.insert(node.id, node.peer.clone());
            }
        }

        let status = backend.health().status();
        let members = [status.voters, status.learners].concat();
        for node in self.listed.iter().filter(|node| members.contains(&node.id)) {
            if self.known.get(&node.id) != Some(&node.api) {
                tracing::info!(
                    node = node.id,
                    api = node.api,
                    "found a member's new address in the cluster file"
                );
                backend.health().report_member_api(node.id, node.api.clone());
                self.known.insert(node.id, node.api.clone());
            }
        }
    }

    pub(crate) async fn read(&mut self) {
        let file = self.file.clone();
        let connector = self.connector.clone();
        let read = tokio::task::spawn_blocking(move || {
            let path = file.as_deref().unwrap_or(Path::new(cluster_file::HERE));
            // Note the files first, so that a change while they are read is noticed.
            let watched = Watched::new(member_files::paths(path));
            (watched, cluster_file::find(file.as_deref(), &connector))
        });
        let Ok((watched, found)) = read.await else { return };
        self.watched = Some(watched);
        match found {
            Ok(found) if found.file.is_some() => {
                self.connector.update_from(&found.connector);
                self.listed = found.cluster.nodes;
            }
            Ok(_) => {}
            Err(why) => {
                tracing::warn!(why = %why.message(), "can't reload the cluster file or its tls.ca; the previous ones stay in use")
            }
        }
    }
}

//! The files and addresses of a run: data directory, cluster file, ports.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::{fs, io};

use checkers::history::History;
use config::Cluster;
use config::identity::{Identity, node_dir};
use ed25519_dalek::SigningKey;
use local_cluster::{NodeAddresses, Proxy, cluster_file};

use super::cleanup::Cleanup;
use super::command;
use super::netns::Namespaces;

/// The API port and the peer port of a node that has its own network namespace.
const NAMESPACE_PORTS: (u16, u16) = (3_000, 4_000);

/// The directories and the binaries.
#[derive(Clone, Debug)]
pub(super) struct Layout {
    /// The directory with the keys, ledgers and logs.
    pub(super) data: PathBuf,
    /// Each node's `gridseal`.
    pub(super) binaries: BTreeMap<u64, PathBuf>,
}

impl Layout {
    /// Creates the data directory.
    pub(super) fn make(
        data: Option<&Path>,
        binaries: BTreeMap<u64, PathBuf>,
        cleanup: &mut Cleanup,
    ) -> io::Result<Self> {
        let data = match data {
            Some(data) => {
                fs::create_dir_all(data)?;
                if fs::read_dir(data)?.next().is_some() {
                    return Err(io::Error::other(format!(
                        "--data {}: the directory must be empty or new",
                        data.display()
                    )));
                }
                data.to_owned()
            }
            None => {
                let data = std::env::temp_dir().join(format!("gridseal-chaos-{}", std::process::id()));
                fs::create_dir_all(&data)?;
                cleanup.remove(data.clone());
                data
            }
        };
        Ok(Layout {
            data: data.canonicalize()?,
            binaries,
        })
    }

    pub(super) fn ids(&self) -> Vec<u64> {
        self.binaries.keys().copied().collect()
    }

    /// The cluster file that every node is started with.
    pub(super) fn cluster_file(&self) -> PathBuf {
        self.data.join("cluster.toml")
    }

    /// The path of a node's log output.
    pub(super) fn log(&self, id: u64) -> PathBuf {
        self.data.join(format!("node-{id}.log"))
    }

    /// The directory that holds a node's durable state.
    pub(super) fn disk(&self, id: u64) -> PathBuf {
        node_dir(&self.data, id).join("disk")
    }

    /// Chooses addresses, and starts the proxy in front of the `proxied` nodes.
    pub(super) async fn addresses(
        &self,
        proxy: &Proxy,
        proxied: &[u64],
        namespaces: Option<&Namespaces>,
    ) -> io::Result<Vec<NodeAddresses>> {
        let mut addresses = Vec::new();
        for id in self.ids() {
            let (mut node, outside) = match namespaces {
                Some(namespaces) => {
                    let at = |port| format!("{}:{port}", namespaces.ip(id));
                    (
                        NodeAddresses::new(id, at(NAMESPACE_PORTS.0), at(NAMESPACE_PORTS.1)),
                        namespaces.outside(),
                    )
                }
                None => (NodeAddresses::free(id)?, Ipv4Addr::LOCALHOST.into()),
            };

            if proxied.contains(&id) {
                node.peer = proxy.serve(id, outside, node.bind_peer.clone()).await?;
            }
            addresses.push(node);
        }
        Ok(addresses)
    }

    /// Writes the cluster file with these addresses.
    pub(super) fn write_cluster(&self, settings: &Cluster, addresses: &[NodeAddresses]) -> io::Result<()> {
        let text = cluster_text(settings, addresses);
        Cluster::parse("the cluster file of this run", &text).map_err(io::Error::other)?;
        fs::write(self.cluster_file(), text)
    }

    /// Creates the cluster's keys and genesis with `gridseal keys init`.
    pub(super) async fn init_keys(&self, rules: u32) -> io::Result<()> {
        let mut words = [
            self.binaries[&1].as_os_str(),
            "keys".as_ref(),
            "init".as_ref(),
            "--cluster".as_ref(),
            self.cluster_file().as_os_str(),
            "--data".as_ref(),
            self.data.as_os_str(),
            // Like a simulated cluster, it is in UTC on every machine.
            "--zone=UTC".as_ref(),
        ]
        .map(std::ffi::OsStr::to_owned)
        .to_vec();

        // By default an earlier release founds the cluster under the newest rules that it knows.
        if rules != ledger::state::rules_version::NEWEST {
            words.push(format!("--rules={rules}").into());
        }
        command::run(&words).await?;
        Ok(())
    }

    /// Returns the gateways' signing key. One of the clients uses a copy of it to act as a misbehaving
    /// gateway.
    pub(super) fn gateway_key(&self) -> io::Result<SigningKey> {
        let cluster = Cluster::read(&self.cluster_file()).map_err(io::Error::other)?;
        let first = cluster.nodes.first().map_or(1, |node| node.id);
        let identity = Identity::load(&self.data, first, &cluster).map_err(io::Error::other)?;
        identity
            .gateway_key
            .ok_or_else(|| io::Error::other("the gateways have no key"))
    }

    /// Writes the client history to `history.txt`, for debugging a failure.
    pub(super) fn write_history(&self, history: &History) -> io::Result<()> {
        let mut text = String::new();
        // Writing to a string can't fail.
        for operation in &history.operations {
            let _ = writeln!(text, "{operation:?}");
        }
        for read in &history.reads {
            let _ = writeln!(text, "{read:?}");
        }
        for (node, shown) in &history.shown {
            let _ = writeln!(text, "n{node} shows {shown:#?}");
        }
        fs::write(self.data.join("history.txt"), text)
    }
}

fn cluster_text(settings: &Cluster, addresses: &[NodeAddresses]) -> String {
    let Cluster {
        timing,
        log,
        limits,
        seal,
        archive,
        ..
    } = settings;

    // Only nodes in network namespaces need these protections lifted.
    let mut text = String::new();
    if addresses.iter().any(|node| !node.api.starts_with("127.")) {
        // The clients here speak plain HTTP. The nodes still use TLS with each other, as on real hosts.
        text += "accept = [\"open-development\", \"plain-text\"]\n";
    }

    // In development mode the gateways sign instead of the clients. Writing to a string can't fail.
    text += &cluster_file(settings.epoch_ms, true, addresses);
    let _ = writeln!(
        text,
        "\n[timing]\nheartbeat_ms = {}\nelection_min_ms = {}\nelection_max_ms = {}\nrequest_ms = {}",
        timing.heartbeat_ms, timing.election_min_ms, timing.election_max_ms, timing.request_ms
    );
    let _ = writeln!(
        text,
        "\n[log]\nsnapshot_after_entries = {}\nkeep_entries = {}\nsegment_bytes = {}\nbatch_bytes = {}",
        log.snapshot_after_entries, log.keep_entries, log.segment_bytes, log.batch_bytes
    );
    let _ = writeln!(
        text,
        "\n[archive]\nafter_epochs = {}\nkeep_seals = {}\nkeep_statements = {}\nmost_seals = {}\nmost_statements = {}\n\
         cache_statements = {}",
        archive.after_epochs,
        archive.keep_seals,
        archive.keep_statements,
        archive.most_seals,
        archive.most_statements,
        archive.cache_statements
    );
    let _ = writeln!(
        text,
        "\n[limits]\nbody_bytes = {}\nbatch = {}\npending = {}",
        limits.body_bytes, limits.batch, limits.pending
    );
    let _ = writeln!(
        text,
        "\n[seal]\nauto = {}\ngrace_epochs = {}",
        seal.auto, seal.grace_epochs
    );
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_generated_cluster_file_is_valid_and_keeps_the_given_settings() {
        let node = |id: u64| NodeAddresses {
            id,
            api: format!("127.0.0.1:{}", 3_000 + id),
            peer: format!("127.0.0.1:{}", 4_000 + id),
            bind_peer: format!("127.0.0.1:{}", 5_000 + id),
            genesis: true,
        };
        let addresses = [node(1), node(2), node(3)];
        let shipped = Cluster::shipped();
        let kept = Cluster::parse("made", &cluster_text(&shipped, &addresses)).expect("the file is valid");
        assert_eq!(kept.nodes.len(), 3);
        assert_eq!(
            (kept.nodes[1].peer.as_str(), kept.nodes[1].bind_peer.as_str()),
            ("127.0.0.1:4002", "127.0.0.1:5002")
        );
        assert_eq!(
            (kept.timing, kept.log, kept.limits, kept.seal),
            (shipped.timing, shipped.log, shipped.limits, shipped.seal)
        );
        assert!(kept.development, "the clients don't sign");
    }
}

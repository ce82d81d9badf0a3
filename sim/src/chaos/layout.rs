//! The files and addresses of a run: data directory, cluster file, ports.

use std::fmt::Write as _;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::{fs, io};

use checkers::history::History;
use ed25519_dalek::SigningKey;
use local_cluster::{NodeAddresses, Proxy, cluster_file};
use server::base::config::{Archiving, Cluster, Limits, Log, Sealing, Timing};
use server::keys::identity::{Identity, node_dir};

use super::cleanup::Cleanup;
use super::command;
use super::netns::Namespaces;
use crate::support::cargo;
use crate::support::rng::Rng;

/// The API port and the peer port of a node that has its own network namespace.
const NAMESPACE_PORTS: (u16, u16) = (3_000, 4_000);

/// The directories and the binary.
#[derive(Clone, Debug)]
pub(super) struct Layout {
    /// The directory with the keys, ledgers and logs.
    pub(super) data: PathBuf,
    /// The `gridseal` binary under test.
    pub(super) gridseal: PathBuf,
}

/// Returns the path of the `gridseal` next to this executable. `cargo run -p sim` builds only the simulator, so under cargo this first
/// builds `gridseal` in the same profile; otherwise a stale binary would be tested.
fn default_binary() -> io::Result<PathBuf> {
    let executable = std::env::current_exe()?;
    if std::env::var_os("CARGO_MANIFEST_DIR").is_some_and(|package| package == env!("CARGO_MANIFEST_DIR"))
        && let Some(profile) = executable.parent()
        // Cargo's variables also reach an installed copy that a build tool or a test starts.
        && profile.join("deps").is_dir()
        && let Some(target) = profile.parent()
    {
        let selection = ["--package", "gridseal", "--bin", "gridseal", "--release"];
        let is_release = profile.ends_with("release");
        cargo::build(&selection[..selection.len() - usize::from(!is_release)], target)?;
    }
    Ok(executable.with_file_name("gridseal"))
}

impl Layout {
    /// Finds the binary and creates the data directory.
    pub(super) fn make(
        data: Option<&Path>,
        gridseal: Option<&Path>,
        cleanup: &mut Cleanup,
    ) -> io::Result<Self> {
        let gridseal = match gridseal {
            Some(path) => path.to_owned(),
            None => default_binary()?,
        };
        if !gridseal.is_file() {
            let what = format!(
                "no gridseal at {}: install or build it there, or pass --gridseal PATH",
                gridseal.display()
            );
            return Err(io::Error::new(io::ErrorKind::NotFound, what));
        }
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
            gridseal: gridseal.canonicalize()?,
        })
    }

    /// Cancels the removal of the data directory, and returns its path.
    pub(super) fn keep(&self, cleanup: &mut Cleanup) -> PathBuf {
        cleanup.keep();
        self.data.clone()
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

    /// Chooses addresses, and starts proxies.
    pub(super) async fn addresses(
        &self,
        ids: &[u64],
        seed: u64,
        proxy: Option<&Proxy>,
        namespaces: Option<&Namespaces>,
    ) -> io::Result<Vec<NodeAddresses>> {
        let rng = &mut Rng::fork(seed, "places");
        let mut addresses = Vec::new();
        for &id in ids {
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
            // With both a proxy and namespaces, about half of the nodes are reached through the proxy and the others directly.
            // The proxy's faults need at least one.
            let is_needed = ids.last() == Some(&id) && proxied(&addresses).is_empty();
            if let Some(proxy) = proxy
                && (namespaces.is_none() || rng.below(2) == 0 || is_needed)
            {
                node.peer = proxy.serve(id, outside, node.bind_peer.clone()).await?;
            }
            addresses.push(node);
        }
        Ok(addresses)
    }

    /// Writes the cluster file with these addresses. The other settings come from `given`, or else from the seed.
    pub(super) fn write_cluster(
        &self,
        given: Option<&Cluster>,
        addresses: &[NodeAddresses],
        seed: u64,
    ) -> io::Result<()> {
        let text = cluster_text(given, addresses, seed);
        Cluster::parse("the cluster file of this run", &text).map_err(io::Error::other)?;
        fs::write(self.cluster_file(), text)
    }

    /// Creates the cluster's keys and genesis with `gridseal keys init`.
    pub(super) async fn init_keys(&self) -> io::Result<()> {
        let words = [
            self.gridseal.as_os_str(),
            "keys".as_ref(),
            "init".as_ref(),
            "--cluster".as_ref(),
            self.cluster_file().as_os_str(),
            "--data".as_ref(),
            self.data.as_os_str(),
        ]
        .map(std::ffi::OsStr::to_owned);
        command::run(&words).await.map(drop)
    }

    /// Returns the gateways' signing key. One of the clients uses a copy of it to act as a misbehaving gateway.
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

/// The nodes that their peers reach through the proxy.
pub(super) fn proxied(addresses: &[NodeAddresses]) -> Vec<u64> {
    let behind_proxy = addresses.iter().filter(|node| node.peer != node.bind_peer);
    behind_proxy.map(|node| node.id).collect()
}

fn cluster_text(given: Option<&Cluster>, addresses: &[NodeAddresses], seed: u64) -> String {
    let rng = &mut Rng::fork(seed, "config");
    let drawn = Log {
        snapshot_after_entries: *rng.pick(&[100, 500, 10_000]),
        keep_entries: *rng.pick(&[20, 200]),
        segment_bytes: 1 << 20,
        ..Log::default()
    };
    let (epoch_ms, timing, log, limits, seal, archive) = match given {
        Some(given) => (
            given.epoch_ms,
            given.timing,
            given.log,
            given.limits,
            given.seal,
            given.archive,
        ),
        None => (
            900_000,
            Timing::default(),
            drawn,
            Limits::default(),
            Sealing::default(),
            Archiving {
                after_epochs: *rng.pick(&[1, 4]),
                ..Archiving::default()
            },
        ),
    };
    // In development mode the gateways sign instead of the clients. Writing to a string can't fail.
    let mut text = cluster_file(epoch_ms, true, addresses);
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
        let read =
            |given| Cluster::parse("made", &cluster_text(given, &addresses, 7)).expect("the file is valid");
        let drawn = read(None);
        assert_eq!(drawn.nodes.len(), 3);
        assert_eq!(
            (drawn.nodes[1].peer.as_str(), drawn.nodes[1].bind_peer.as_str()),
            ("127.0.0.1:4002", "127.0.0.1:5002")
        );
        let shipped = Cluster::shipped();
        let kept = read(Some(&shipped));
        assert_eq!(
            (kept.timing, kept.log, kept.limits, kept.seal),
            (shipped.timing, shipped.log, shipped.limits, shipped.seal)
        );
        assert!(kept.development, "the clients don't sign");
    }
}

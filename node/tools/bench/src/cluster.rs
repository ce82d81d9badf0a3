//! A fresh three-node cluster in a temporary directory, for one workload or experiment.
//!
//! The nodes run as under `gridseal up`, with default options. None outlives this process; dropping the
//! cluster kills them and removes the directory.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use causes::Failure;
use config::Cluster as File;
use config::identity::host_certificate::{HostCertificate, https_files};
use config::identity::{self, os_entropy};
use futures::future::join_all;
use gridseal_client::{ApiRequest, Connector};
use local_cluster::readiness::ready;
use local_cluster::{NodeAddresses, NodeProcess, NodeSpec, cluster_file, recipes, rotate_log};
use protocol::request::cluster;
use protocol::response::node::status::Status;
use raft::DiskWork;
use serde_json::json;
use server::base::seams::{Clock as _, SystemClock};
use session::Session;
use session::idempotency::random_key;
use session::poll::Poll;
use tokio::time::Instant;

/// Nodes of the cluster.
const NODES: u64 = 3;
/// How long nodes may take to agree, after a restart too.
const TIMEOUT: Duration = Duration::from_secs(120);
/// The polling interval.
const PAUSE: Duration = Duration::from_millis(20);

/// How a cluster differs from the usual one.
pub(super) struct Layout {
    pub(super) nodes: u64,
    /// The rules that its genesis names.
    pub(super) rules: u32,
    /// Tables to append to the cluster file.
    pub(super) options: String,
    /// Whether it keeps its whole log, as a jointly founded cluster does.
    pub(super) keeps_log: bool,
}

/// Where clusters run, and which build.
pub(super) struct Setup {
    pub(super) dir: PathBuf,
    pub(super) program: PathBuf,
    /// The rules of new clusters.
    pub(super) rules: u32,
    /// Whether they encrypt as between hosts: with TLS between the nodes, and HTTPS.
    pub(super) tls: bool,
}

impl Setup {
    /// `program` defaults to the running executable.
    pub(super) fn new(dir: &Path, program: Option<&Path>, rules: u32, tls: bool) -> Result<Self, Failure> {
        let program = match program {
            Some(program) => program.canonicalize().map_err(|error| {
                Failure::usage(format!(
                    "--program {}: {error}; expected the path of a gridseal executable",
                    program.display()
                ))
            })?,
            None => std::env::current_exe().map_err(|error| {
                Failure::broken(format!("can't determine the path of this program: {error}"))
            })?,
        };
        let dir = dir.to_owned();
        Ok(Self {
            dir,
            program,
            rules,
            tls,
        })
    }
}

/// A running cluster.
pub(super) struct Cluster {
    /// A client of all nodes.
    pub(super) client: Arc<Session>,
    specs: Vec<NodeSpec>,
    running: Vec<Option<NodeProcess>>,
    /// Dropped last, after the nodes are killed.
    temp: TempDir,
}

/// A directory that is removed on drop.
pub(super) struct TempDir(pub(super) PathBuf);

impl Drop for TempDir {
    fn drop(&mut self) {
        if let Err(error) = std::fs::remove_dir_all(&self.0) {
            eprintln!("gridseal: {}: {error}", self.0.display());
        }
    }
}

/// A cluster file with TLS and HTTPS. The nodes share one certificate, which is stored in `dir` and named in
/// the file, because the build of `--program` may not look for a generated one.
fn encrypted(cluster_file: &str, dir: &Path) -> Result<String, Failure> {
    let certificate = HostCertificate::generate("https://127.0.0.1:443", SystemClock.now());
    certificate.map_err(Failure::broken)?.store(dir)?;

    let https = "\nhttps_cert = \"https.key\"\nhttps_key = \"https.key\"\napi = \"https://";
    Ok(cluster_file.replace("\napi = \"", https) + "[tls]\npeers = \"required\"\nca = \"https.key\"\n")
}

impl Cluster {
    /// Starts a cluster and waits until every node is ready.
    pub(super) async fn start(setup: &Setup) -> Result<Self, Failure> {
        let layout = Layout {
            keeps_log: false,
            nodes: NODES,
            rules: setup.rules,
            options: String::new(),
        };
        Self::start_as(setup, &layout).await
    }

    /// Like [`Cluster::start`], with another layout.
    pub(super) async fn start_as(setup: &Setup, layout: &Layout) -> Result<Self, Failure> {
        Self::start_with_epochs(setup, layout, 900_000).await
    }

    /// Like [`Cluster::start_as`], with another epoch length.
    pub(super) async fn start_with_epochs(
        setup: &Setup,
        layout: &Layout,
        epoch_ms: u64,
    ) -> Result<Self, Failure> {
        let name = format!("cluster-{}", random_key()?);
        let temp = TempDir(setup.dir.join(name));
        let broken = |error: std::io::Error| Failure::broken(format!("{}: {error}", temp.0.display()));
        std::fs::create_dir_all(&temp.0).map_err(broken)?;
        let file = temp.0.join("cluster.toml");
        let nodes = (1..=layout.nodes)
            .map(NodeAddresses::free)
            .collect::<Result<Vec<_>, _>>();
        let nodes = nodes.map_err(|error| Failure::broken(error.to_string()))?;
        let mut text = cluster_file(epoch_ms, true, &nodes);
        let mut connector = Connector::default();
        if setup.tls {
            text = encrypted(&text, &temp.0)?;
            connector = connector
                .with_ca_file(&https_files(&temp.0).cert)
                .map_err(Failure::broken)?;
        }
        std::fs::write(&file, text + &layout.options).map_err(broken)?;
        let cluster = File::read(&file)?;
        let data = temp.0.join("data");
        identity::init(
            &data,
            &cluster,
            SystemClock.now(),
            layout.rules,
            layout.keeps_log,
            &mut os_entropy,
        )?;
        let apis: Vec<String> = cluster.nodes.iter().map(|node| node.api.clone()).collect();
        let mut specs = recipes(&cluster, Some(&file), &data)?;
        for spec in &mut specs {
            spec.program.clone_from(&setup.program);
            rotate_log(&spec.log).map_err(broken)?;
        }
        let mut cluster = Self {
            temp,
            client: Arc::new(Session::new(
                connector.client(apis, TIMEOUT),
                terminal::events::printer(ToString::to_string),
            )),
            running: specs.iter().map(|_| None).collect(),
            specs,
        };
        for node in 0..cluster.specs.len() {
            cluster.spawn(node)?;
        }
        ready(&cluster.client).await?;
        Ok(cluster)
    }

    /// Starts a node's process again.
    pub(super) fn spawn(&mut self, node: usize) -> Result<(), Failure> {
        let spec = &self.specs[node];
        let running = spec
            .spawn(&[])
            .map_err(|error| Failure::broken(format!("node {} can't be started: {error}", spec.id)))?;
        self.running[node] = Some(running);
        Ok(())
    }

    /// Kills these nodes with -9, all before waiting for any.
    pub(super) async fn kill(&mut self, nodes: impl IntoIterator<Item = usize>) {
        let mut dying: Vec<NodeProcess> = nodes
            .into_iter()
            .filter_map(|node| self.running[node].take())
            .collect();
        join_all(dying.iter_mut().map(NodeProcess::kill)).await;
    }

    /// Kills all with -9, starts them again, and waits until they are ready.
    ///
    /// # Errors
    /// If they don't come back.
    pub(super) async fn crash(&mut self) -> Result<Duration, Failure> {
        let nodes = 0..self.specs.len();
        self.kill(nodes.clone()).await;
        let begun = Instant::now();
        for node in nodes {
            self.spawn(node)?;
        }
        ready(&self.client).await?;
        Ok(begun.elapsed())
    }

    /// Waits until every node says that it is ready.
    pub(super) async fn ready(&self) -> Result<(), Failure> {
        ready(&self.client).await
    }

    /// The process of a node.
    pub(super) fn pid(&self, node: usize) -> Result<u32, Failure> {
        self.running[node]
            .as_ref()
            .map(|running| running.pid().as_raw_pid().cast_unsigned())
            .ok_or_else(|| Failure::broken(format!("node {} is not running; see its log", node + 1)))
    }

    /// Seconds that each node's process has been on a CPU.
    pub(super) fn cpu_s(&self) -> Result<Vec<f64>, Failure> {
        (0..self.running.len())
            .map(|node| platform::cpu_seconds(self.pid(node)?).map_err(unreadable))
            .collect()
    }

    /// The highest peak resident memory of any node, in bytes.
    pub(super) fn peak_rss(&self) -> Result<u64, Failure> {
        Ok(self.peak_rss_by_node()?.into_iter().max().unwrap_or(0))
    }

    pub(super) fn peak_rss_by_node(&self) -> Result<Vec<u64>, Failure> {
        (0..self.running.len())
            .map(|node| platform::peak_rss(self.pid(node)?).map_err(unreadable))
            .collect()
    }

    /// Makes [`Cluster::peak_rss`] count from now on. Where the kernel can't, it stays an upper bound.
    pub(super) fn reset_peak_rss(&self) -> Result<(), Failure> {
        for node in 0..self.running.len() {
            if let Err(error) = platform::reset_peak_rss(self.pid(node)?) {
                eprintln!(
                    "  the peak memory of node {} includes its earlier work: {error}",
                    node + 1
                );
            }
        }
        Ok(())
    }

    /// The memory that the largest node has now.
    pub(super) fn rss(&self) -> Result<u64, Failure> {
        (0..self.running.len())
            .map(|node| platform::rss(self.pid(node)?).map_err(unreadable))
            .try_fold(0, |largest, one| Ok(largest.max(one?)))
    }

    /// Bytes that the largest node's directory takes on the disk.
    pub(super) fn stored(&self) -> Result<u64, Failure> {
        Ok(self.stored_by_node()?.into_iter().max().unwrap_or(0))
    }

    pub(super) fn stored_by_node(&self) -> Result<Vec<u64>, Failure> {
        let data = self.temp.0.join("data");
        let nodes = self.specs.iter().map(|spec| identity::node_dir(&data, spec.id));
        nodes
            .map(|node| size(&node).map_err(|error| Failure::broken(format!("{}: {error}", node.display()))))
            .collect()
    }

    /// The path of a file that is removed with the cluster.
    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.temp.0.join(name)
    }

    /// The number of archive files of the node that has the most.
    pub(super) fn archive_files(&self) -> Result<u64, Failure> {
        let data = self.path("data");
        self.specs.iter().try_fold(0, |largest, spec| {
            let archive = identity::node_dir(&data, spec.id).join("disk").join("archive");
            match std::fs::read_dir(&archive) {
                Ok(files) => Ok(largest.max(files.count() as u64)),
                Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(largest),
                Err(error) => Err(Failure::broken(format!("{}: {error}", archive.display()))),
            }
        })
    }

    /// The syncs and written bytes of all nodes since they started.
    pub(super) async fn disk_work(&self) -> Result<DiskWork, Failure> {
        let mut all = DiskWork::default();
        for node in 0..self.client.len() {
            let metrics = self.client.send(node, &ApiRequest::get("/metrics")).await?;
            let metrics = metrics.map_err(Failure::unavailable)?.body;
            let text = String::from_utf8_lossy(&metrics);
            let metric = |name: &str| {
                metric_value(&text, name).ok_or_else(|| Failure::broken(format!("/metrics has no {name}")))
            };
            all.syncs += metric("gridseal_disk_fsyncs_total ")?;
            all.bytes += metric("gridseal_disk_write_bytes_total ")?;
        }
        Ok(all)
    }

    /// Reads one node's local status.
    pub(super) async fn status(&self, node: usize) -> Result<Status, Failure> {
        Ok(self
            .client
            .fetch_local_from(node, &cluster::Status::new())
            .await?)
    }

    /// The position of the leader, once there is one.
    pub(super) async fn leader(&self) -> Result<usize, Failure> {
        let poll = Poll::new(PAUSE, TIMEOUT);
        loop {
            if let Some(leader) = self.client.leader().await {
                return Ok(leader);
            }
            if !poll.again().await {
                return Err(Failure::unavailable("no leader was elected".to_owned()));
            }
        }
    }

    /// Waits until all nodes have applied the same entries, and returns the digest that they agree on.
    ///
    /// # Errors
    /// `Broken` if their digests differ, or if a node raised an alarm.
    pub(super) async fn agreed(&self) -> Result<String, Failure> {
        let poll = Poll::new(PAUSE, TIMEOUT);
        loop {
            let mut all = Vec::new();
            for node in 0..self.client.len() {
                all.push(self.status(node).await?);
            }
            if let Some(alarmed) = all.iter().find(|status| !status.alarms.is_empty()) {
                return Err(Failure::broken(format!(
                    "a node raised an alarm: {}",
                    json!(alarmed)
                )));
            }
            let first = &all[0];
            if all.iter().all(|status| status.applied == first.applied) {
                // A private cluster hides its running digest, but the newest header has that of its entry.
                let head = |status: &Status| status.newest_block.as_ref().map(|block| block.digest);
                if all
                    .iter()
                    .any(|status| status.state != first.state || head(status) != head(first))
                {
                    return Err(Failure::broken(format!("the nodes' states differ: {all:?}")));
                }
                return Ok(first.state.to_string());
            }
            if !poll.again().await {
                return Err(Failure::broken(format!(
                    "the nodes haven't applied the same entries after {} s: {all:?}",
                    TIMEOUT.as_secs()
                )));
            }
        }
    }
}

/// The value on the line of Prometheus text that begins with `name`.
pub(super) fn metric_value(text: &str, name: &str) -> Option<u64> {
    let rest = text.lines().find_map(|line| line.strip_prefix(name))?;
    rest.split_ascii_whitespace().next()?.parse().ok()
}

fn unreadable(error: std::io::Error) -> Failure {
    Failure::broken(format!("can't read a node's CPU time or memory: {error}"))
}

/// Bytes that a directory and all below it take on the disk.
fn size(path: &Path) -> std::io::Result<u64> {
    use std::os::unix::fs::MetadataExt as _;
    let mut all = 0;
    for entry in std::fs::read_dir(path)? {
        let entry = entry?;
        match entry.metadata() {
            Ok(metadata) if metadata.is_dir() => all += size(&entry.path())?,
            // `blocks` counts units of 512 bytes, regardless of the file system's block size.
            Ok(metadata) => all += metadata.blocks() * 512,
            // The node has removed it meanwhile.
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
    }
    Ok(all)
}

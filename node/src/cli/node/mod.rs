//! `gridseal node`: one node in this process.

mod encryption_flags;
mod join_options;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use admin::cluster_file::{Found, openness};
use admin::{cards, local_nodes, ownership};
use causes::Failure;
use clap::Args;
use config::identity::{
    Identity, gateway_key_path, has_permit, host_certificate, load_lineage, load_time_zone, node_dir,
    node_key_path,
};
use config::{Cluster, HttpsFiles, Member};
use gridseal_client::Connector;
use host::fd_reserve::{ReservingNetwork, raise_descriptors};
use host::file_monitor::{MemberMonitor, Watched};
use host::host_monitor::HostMonitor;
use host::log_format::{JsonLine, TextFields};
use host::log_queue::LogQueue;
use host::owners::Owners;
use host::startup::{is_unused, start};
use host::{disk_location, listen, log_filter};
use raft::{BoxFuture, FileDisk};
use server::base::seams::{Seams, SystemClock, SystemEntropy};
use server::byzantine::{ByzantineConfig, Misbehaviour};
use server::fault_injection::{CutNetwork, ParentChannel, SlowDisk};
use server::start::{Home, NodeConfig, NodeOptions};
use tokio::io::AsyncReadExt as _;
use tokio::signal::unix::{Signal, SignalKind, signal};

use self::encryption_flags::EncryptionFlags;
use self::join_options::Join;
use super::ClusterPaths;
use super::exit_code;
use super::support::cluster_paths;
use super::support::founding_permit::Founding;
use crate::cli::printed_commands::{Printed as _, printed};

/// In a development cluster, this variable corrupts the node's ledger from the given log index on, which must
/// raise its alarm.
const CORRUPT: &str = "GRIDSEAL_TEST_CORRUPT";

/// How long an exiting node waits for a blocked standard error.
const LAST_LINES: Duration = Duration::from_secs(2);

/// Run one node. On SIGINT or SIGTERM it transfers leadership, flushes its data and exits. On SIGHUP it
/// reloads its HTTPS certificate.
///
/// The node logs to standard error. The environment variable GRIDSEAL_LOG sets the filter, for example
/// info,gridseal=debug,openraft=error. Keep openraft=error in any filter, or every failed attempt to reach
/// another node is logged.
#[derive(Debug, Args)]
pub(super) struct Node {
    #[command(flatten)]
    place: ClusterPaths,
    /// This node's id in the cluster file; by default that of the only node whose key is in the data
    /// directory.
    #[arg(long = "id", value_name = "ID")]
    named_id: Option<u64>,
    /// The id, once it has been found.
    #[arg(skip)]
    id: u64,
    #[command(flatten)]
    join: Join,
    #[command(flatten)]
    encryption: EncryptionFlags,
    #[command(flatten)]
    founding: Founding,
    /// Log as JSON, one object per line.
    #[arg(long)]
    log_json: bool,
    /// Also stop when standard input closes, so that the node shuts down cleanly if its parent dies.
    #[arg(long, hide = true)]
    until_stdin_ends: bool,
    /// Let the parent process inject faults through standard input.
    #[arg(long, hide = true)]
    breakable: bool,
    /// Compute seals wrongly; only in a development cluster.
    #[arg(long, hide = true)]
    wrong: bool,
}

impl Node {
    /// The only directory that the running node writes to.
    fn directory(&self) -> PathBuf {
        node_dir(&self.place.data, self.id)
    }

    fn disk_directory(&self) -> PathBuf {
        self.directory().join("disk")
    }

    /// The paths that the command may write.
    pub(super) fn written_paths(&self) -> Vec<PathBuf> {
        let mut paths = self.join.written_paths(&self.place);
        paths.extend(self.find_id().map(|id| node_dir(&self.place.data, id)));
        paths
    }

    fn find_id(&self) -> Result<u64, Failure> {
        let data = &self.place.data;
        let why = match (self.named_id, &local_nodes::ids(data)[..]) {
            (Some(id), _) | (None, &[id]) => return Ok(id),
            (None, []) if cards::node_key(data).is_some() => {
                format!(
                    "its node has no id yet; found a cluster with `{}`, or join one with --join",
                    printed("keys genesis")
                )
            }
            (None, []) => "has no node's key; check the working directory and --data".to_owned(),
            (None, ids) => format!("has the keys of the nodes {ids:?}; choose one with --id"),
        };
        Err(Failure::usage(format!("{}: {why}", data.display())))
    }

    pub(super) async fn run(mut self, connector: &Connector) -> Result<(), Failure> {
        self.join.run(&self.place, connector).await?;
        self.id = self.find_id()?;
        let log = LogQueue::start(std::io::stderr())
            .map_err(|error| Failure::broken(format!("can't set up logging: {error}")))?;
        self.log(Arc::clone(&log))?;
        // Actors without an arbiter of their own share the node's thread.
        let ended = tokio::task::LocalSet::new()
            .run_until(self.serve(Arc::clone(&log), connector))
            .await;
        log.drain(LAST_LINES);
        ended.inspect_err(|failure| exit_soon(exit_code::of(failure)))
    }

    fn log(&self, queue: Arc<LogQueue>) -> Result<(), Failure> {
        let directives = std::env::var("GRIDSEAL_LOG").unwrap_or_default();
        let filter = log_filter::parse(&directives)
            .map_err(|error| Failure::usage(format!("GRIDSEAL_LOG={directives:?}: {error}")))?;
        let lines = tracing_subscriber::fmt()
            .with_env_filter(filter)
            .with_writer(queue)
            .log_internal_errors(false)
            .with_ansi(false);
        let installed = if self.log_json {
            lines.json().map_event_format(JsonLine).try_init()
        } else {
            lines.fmt_fields(TextFields).try_init()
        };
        installed.map_err(|error| Failure::broken(format!("can't set up logging: {error}")))
    }

    /// Starts the node, and runs it until it is told to stop or fails.
    async fn serve(self, log: Arc<LogQueue>, connector: &Connector) -> Result<(), Failure> {
        let settings = self.load_settings(connector).await?;
        ownership::warn_if_root(&self.directory());
        if cfg!(debug_assertions) {
            tracing::info!("{}", terminal::output::UNOPTIMISED);
        }
        raise_descriptors();
        let (seams, parent) = self.connect_to_host(&settings)?;

        // Install the signal handlers first, so that a signal during startup is not lost.
        let mut interrupt = install_handler(SignalKind::interrupt())?;
        let mut terminate = install_handler(SignalKind::terminate())?;
        let hangup = install_handler(SignalKind::hangup())?;
        let monitor = self.host_monitor(&settings, log, hangup);

        let disk = self.disk_directory();
        let node = start(settings.options, settings.config, seams, &disk).await?;
        if let Some(channel) = parent.channel {
            node.backend().enable_fault_injection(channel);
        }

        let stopped = tokio::select! {
            _ = interrupt.recv() => None,
            _ = terminate.recv() => None,
            () = parent.ended => None,
            never = monitor.run(node.backend()) => match never {},
            why = node.stopped() => Some(why),
            why = disk_location::lost(&disk) => Some(why.into()),
        };
        let closed = node.shutdown().await;

        match stopped.or(closed.err()) {
            Some(why) => Err(Failure::broken(why.printed())),
            None => Ok(()),
        }
    }

    /// Reads and checks the cluster file, the keys and the certificates.
    async fn load_settings(&self, connector: &Connector) -> Result<Settings, Failure> {
        let data = &self.place.data;
        let Found {
            cluster,
            file: cluster_file,
            connector,
        } = cluster_paths::of(&self.place, connector)?;
        let file = cluster_file.as_deref();
        let member = self.find_member(&cluster)?.clone();

        let identity = Identity::load(data, self.id, &cluster)?;
        openness::check_reads(&cluster, &identity.genesis)?;
        cluster_paths::check_finished(&self.place, &identity.genesis)?;
        warn_of_unspecified_addresses(&cluster);

        // Note the generated key's state before it is loaded, so that a renewal in between is not missed.
        let generated_files = host_certificate::generated_files(data, self.id);
        let mut generated_key = Watched::new([generated_files.key.clone()]);
        let (encryption, https_files) =
            self.encryption
                .overrides()
                .load((&cluster, file), data, &identity)?;
        if https_files != Some(generated_files) {
            generated_key = Watched::default();
        }
        listen::warn_of_loopback(&member).await;

        let falsify = self.falsification(&identity)?;
        self.check_gateway_key(&cluster, &identity)?;
        self.founding
            .check(data, &cluster, &identity.genesis, &[self.id])
            .await?;
        let has_permit = has_permit(&node_key_path(data, self.id), &identity.genesis)?;
        let home = Home {
            lineage: load_lineage(data, &identity.genesis)?,
            directory: Some(Arc::new(FileDisk::new(self.directory()))),
            lacks_permit: !has_permit && !self.founding.is_accepted(),
            time_zone: load_time_zone(data)?,
        };

        Ok(Settings {
            config: NodeConfig {
                id: self.id,
                cluster,
                genesis: identity.genesis,
                node_key: identity.node_key,
                gateway_key: identity.gateway_key,
                peers_secret: identity.peers_secret,
                falsify,
            },
            options: NodeOptions {
                home,
                encryption,
                local_users: Some(Arc::new(Owners::of(data))),
                connector,
                ..NodeOptions::default()
            },
            member,
            cluster_file,
            https_files,
            generated_key,
        })
    }

    fn find_member<'a>(&self, cluster: &'a Cluster) -> Result<&'a Member, Failure> {
        if let Some(member) = cluster.node(self.id) {
            return Ok(member);
        }

        let ids: Vec<String> = cluster.nodes.iter().map(|node| node.id.to_string()).collect();
        Err(Failure::usage(format!(
            "no node {} in {}; it has {}",
            self.id,
            cluster.source,
            ids.join(", ")
        )))
    }

    /// How [`CORRUPT`] or `--wrong` tells the node to misbehave.
    fn falsification(&self, identity: &Identity) -> Result<Option<ByzantineConfig>, Failure> {
        let falsify = match std::env::var(CORRUPT) {
            Ok(index) => ByzantineConfig {
                from: index
                    .parse()
                    .map_err(|_| Failure::usage(format!("{CORRUPT}={index:?}: expected a log index")))?,
                what: Misbehaviour::Books,
            },
            Err(_) if self.wrong => ByzantineConfig {
                from: 0,
                what: Misbehaviour::Seals,
            },
            Err(_) => return Ok(None),
        };

        if !identity.genesis.development {
            let switch = if self.wrong { "--wrong" } else { CORRUPT };
            return Err(Failure::usage(format!(
                "{switch} falsifies this node's ledger, which only a development cluster allows; start the node without it"
            )));
        }
        Ok(Some(falsify))
    }

    /// Refuses the first start of a node that should seal automatically, and has no key to do so.
    fn check_gateway_key(&self, cluster: &Cluster, identity: &Identity) -> Result<(), Failure> {
        let lacks_key = cluster.seal.auto && identity.gateway_key.is_none() && !identity.genesis.is_joint();

        // A node that has run before still starts: the majority may need it, and its log may have a policy
        // that overrides `[seal]`.
        if lacks_key && is_unused(&self.disk_directory()) {
            return Err(Failure::usage(format!(
                "{} is missing, so nothing would be sealed while this node leads. Copy the gateway key from another node. If the cluster has \
                 a sealing policy (access.setSealPolicy), delete `auto = true` under [seal] in {} instead",
                gateway_key_path(&self.place.data).display(),
                cluster.source
            )));
        }
        Ok(())
    }

    /// Gives the node this host's disk and network. With `--breakable`, the parent process can inject faults
    /// into both.
    fn connect_to_host(&self, settings: &Settings) -> Result<(Seams, Parent), Failure> {
        let clients = &settings.member.bind_api;
        let network = listen::HostNetwork::of_node(self.id, settings.cluster_file.as_deref());
        let mut seams = Seams {
            disk: Arc::new(FileDisk::new(self.disk_directory())),
            network: Arc::new(network),
            clock: Arc::new(SystemClock),
            entropy: Arc::new(SystemEntropy),
        };
        let mut parent = Parent {
            channel: None,
            ended: Box::pin(std::future::pending()),
        };

        if self.breakable && settings.config.genesis.development {
            let (channel, faults, ends) = ParentChannel::at_standard_input(self.id).map_err(|error| {
                Failure::usage(format!("--breakable: standard input is not a socket: {error}"))
            })?;
            let members = &settings.config.cluster.nodes;
            seams.disk = Arc::new(SlowDisk {
                inner: FileDisk::new(self.disk_directory()),
                suffered: faults.clone(),
            });
            seams.network = Arc::new(CutNetwork {
                inner: network,
                suffered: faults,
                clients: clients.clone(),
                peers: members.iter().map(|node| (node.peer.clone(), node.id)).collect(),
            });

            let listening = tokio::spawn(ends);
            parent.channel = Some(channel);
            parent.ended = Box::pin(async move { drop(listening.await) });
        } else if self.until_stdin_ends {
            parent.ended = Box::pin(stdin_ended());
        }

        seams.network = Arc::new(ReservingNetwork {
            inner: seams.network,
            clients: clients.clone(),
        });
        Ok((seams, parent))
    }

    fn host_monitor(&self, settings: &Settings, log: Arc<LogQueue>, hangup: Signal) -> HostMonitor {
        let https = settings.options.encryption.https.clone();
        HostMonitor {
            directory: self.disk_directory(),
            members: MemberMonitor::new(
                settings.cluster_file.clone(),
                &settings.config.cluster,
                settings.options.connector.clone(),
            ),
            generated: settings.generated_key.clone(),
            https: https.zip(settings.https_files.clone()),
            api: Some(settings.member.api.clone()),
            log,
            hangup,
        }
    }
}

/// What a node's flags and files say.
struct Settings {
    config: NodeConfig,
    options: NodeOptions,
    /// This node's section of the cluster file.
    member: Member,
    /// `None` for the built-in one.
    cluster_file: Option<PathBuf>,
    https_files: Option<HttpsFiles>,
    /// The key of the node's generated certificate. It watches nothing unless the node serves that one.
    generated_key: Watched,
}

/// The node's link to the process that started it.
struct Parent {
    /// The channel through which it injects faults, if it may.
    channel: Option<ParentChannel>,
    /// Completes when the node must stop because its parent is gone.
    ended: BoxFuture<'static, ()>,
}

fn warn_of_unspecified_addresses(cluster: &Cluster) {
    for node in &cluster.nodes {
        for warning in cards::unspecified(&format!("node {}", node.id), &node.api, &node.peer) {
            tracing::warn!("{warning}");
        }
    }
}

fn install_handler(kind: SignalKind) -> Result<Signal, Failure> {
    signal(kind).map_err(|error| Failure::broken(format!("can't install a signal handler: {error}")))
}

/// Ends the process even if printing the reason blocks, so that its supervisor restarts it.
#[expect(clippy::disallowed_methods, reason = "the runtime ends first")]
fn exit_soon(code: u8) {
    std::thread::spawn(move || {
        std::thread::sleep(LAST_LINES);
        std::process::exit(code.into())
    });
}

/// Discards standard input until it is closed.
async fn stdin_ended() {
    let mut input = tokio::io::stdin();
    let mut ignored = [0; 64];
    while input.read(&mut ignored).await.is_ok_and(|read| read > 0) {}
}

//! Prepares this machine for a run's faults, and starts the cluster on it.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use checkers::wording;
use config::Cluster;
use local_cluster::Proxy;

use super::cleanup::Cleanup;
use super::client_network::ClientNetwork;
use super::clocks::Clocks;
use super::fault_class::FaultClass;
use super::layout::Layout;
use super::netns::Namespaces;
use super::nodes::Nodes;
use super::options::{Options, invalid};
use super::{binaries, command, disks, fsync_faults, monitor};
use crate::scenario::RunSpec;
use crate::support::rng::Rng;

/// How long the nodes may take to become ready at the start. It is generous because the machine may be busy.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(60);

/// The directory, mounts and namespaces of a run. Dropping it removes them, so it must outlive the nodes.
pub(super) struct Testbed {
    pub(super) layout: Layout,
    /// The classes of faults that are prepared.
    pub(super) classes: Vec<FaultClass>,
    /// Those that `--faults all` left out, each with the reason.
    pub(super) unavailable: Vec<(FaultClass, String)>,
    /// Sentences for the report.
    pub(super) notes: Vec<String>,
    pub(super) proxy: Proxy,
    /// The nodes that their peers reach through the proxy.
    pub(super) proxied: Vec<u64>,
    pub(super) namespaces: Option<Namespaces>,
    clocks: Option<Clocks>,
    rules: u32,
    cleanup: Cleanup,
}

impl Testbed {
    /// Prepares the classes of `--faults`, and those that the scenario's steps need.
    pub(super) async fn new(options: &Options, case: &RunSpec) -> io::Result<Self> {
        let mut cleanup = Cleanup::default();
        let binaries = binaries::by_node(&options.gridseal, case.nodes)?;
        let notes = describe_binaries(&binaries).await?;
        let mut testbed = Testbed {
            layout: Layout::make(options.data.as_deref(), binaries, &mut cleanup)?,
            classes: Vec::new(),
            unavailable: Vec::new(),
            notes,
            proxy: Proxy::default(),
            proxied: Vec::new(),
            namespaces: None,
            clocks: None,
            rules: case.rules,
            cleanup,
        };

        testbed.prepare_classes(&options.faults).await?;
        testbed.proxied = proxied(&testbed.classes, case);
        let direct = Vec::from_iter((1..=case.nodes).filter(|node| !testbed.proxied.contains(node)));
        if !direct.is_empty() {
            testbed.notes.push(format!(
                "Because of --faults, the connections to {} bypass the proxy, so they aren't delayed, limited, reset or refused.",
                wording::nodes(&direct)
            ));
        }

        testbed.prepare_steps(case).await?;
        Ok(testbed)
    }

    async fn prepare_classes(&mut self, names: &[String]) -> io::Result<()> {
        let (wanted, skips_unavailable) = FaultClass::parse(names).map_err(invalid)?;
        for class in wanted {
            let Err(why) = self.prepare(class).await else {
                continue;
            };
            let note = format!(
                "{class} faults are unavailable: {why}. They need {}.",
                class.needs()
            );
            if !skips_unavailable {
                return Err(io::Error::other(note));
            }

            self.notes.push(note);
            self.unavailable.push((class, why.to_string()));
        }
        Ok(())
    }

    /// Fails with all that is missing, so that the user can install it at once.
    async fn prepare_steps(&mut self, case: &RunSpec) -> io::Result<()> {
        let mut tried = BTreeSet::from_iter(self.classes.clone());
        let mut missing = Vec::new();
        for (_, fault) in &case.steps {
            if let Some(class) = FaultClass::needed_by(fault)
                && tried.insert(class)
                && let Err(why) = self.prepare(class).await
            {
                missing.push(format!("\n  `{}` needs {}: {why}", fault.name(), class.needs()));
            }
        }

        if missing.is_empty() {
            return Ok(());
        }
        Err(io::Error::other(format!(
            "no node was started, because some faults can't be injected here:{}",
            missing.concat()
        )))
    }

    async fn prepare(&mut self, class: FaultClass) -> io::Result<()> {
        match class {
            FaultClass::Kill | FaultClass::Stop | FaultClass::Proxy => {}
            FaultClass::Netns => {
                self.namespaces = Some(Namespaces::make(&self.layout.ids(), &mut self.cleanup).await?)
            }
            FaultClass::Powercut | FaultClass::Fulldisk => disks::check_support(&self.layout).await?,
            FaultClass::Fsync => fsync_faults::check_support(&self.layout).await?,
            FaultClass::Clock => self.clocks = Some(Clocks::make(&self.layout).await?),
        }

        self.classes.push(class);
        Ok(())
    }

    /// Founds the cluster, and waits until it has a leader. Returns the nodes and the clients' network.
    pub(super) async fn start(&mut self, settings: &Cluster) -> io::Result<(Nodes, Arc<dyn raft::Network>)> {
        let layout = &self.layout;
        let addresses = layout
            .addresses(&self.proxy, &self.proxied, self.namespaces.as_ref())
            .await?;
        layout.write_cluster(settings, &addresses)?;
        layout.init_keys(self.rules).await?;

        if self.classes.contains(&FaultClass::Powercut) || self.classes.contains(&FaultClass::Fulldisk) {
            for id in layout.ids() {
                disks::mount_new(layout, id, &mut self.cleanup).await?;
            }
        }

        let mut nodes = Nodes::new(layout.clone(), self.namespaces.clone(), self.clocks.clone());
        for id in layout.ids() {
            nodes.start(id)?;
        }

        let network: Arc<dyn raft::Network> = Arc::new(ClientNetwork::new(&addresses));
        monitor::await_leader(&network, &mut nodes, STARTUP_TIMEOUT).await?;
        Ok((nodes, network))
    }

    /// Cancels the removal of the data directory, and returns its path.
    pub(super) fn keep(&mut self) -> PathBuf {
        self.cleanup.keep();
        self.layout.data.clone()
    }
}

/// Only direct links can lose packets in a partition, so with `netns` only about half of the nodes are behind
/// the proxy.
fn proxied(classes: &[FaultClass], case: &RunSpec) -> Vec<u64> {
    if !classes.contains(&FaultClass::Proxy) {
        return Vec::new();
    }

    let mut nodes = Vec::from_iter(1..=case.nodes);
    if classes.contains(&FaultClass::Netns) {
        Rng::fork(case.seed, "places").shuffle(&mut nodes);
        nodes.truncate(nodes.len().div_ceil(2));
    }
    nodes
}

/// Says which nodes run which release, unless all have the same binary.
async fn describe_binaries(binaries: &BTreeMap<u64, PathBuf>) -> io::Result<Vec<String>> {
    let mut users: BTreeMap<&Path, Vec<u64>> = BTreeMap::new();
    for (node, binary) in binaries {
        users.entry(binary).or_default().push(*node);
    }

    let mut notes = Vec::new();
    if users.len() > 1 {
        for (binary, nodes) in users {
            let version = command::run(&[binary.as_os_str(), "--version".as_ref()]).await?;
            notes.push(format!(
                "The program of {} is {} ({}).",
                wording::nodes(&nodes),
                version.trim(),
                binary.display()
            ));
        }
    }
    notes.sort();
    Ok(notes)
}

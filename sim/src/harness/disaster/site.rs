//! State shared by the operator and the nodes of a disaster run.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use causes::Message;
use checkers::Checker;
use ledger::log::generation::Lineage;
use ledger::query::certificate;
use ledger::{AssetId, Epoch, NodeId, Revision};
use server::backend::{Archives as _, Monitoring as _, NodeStatus, Reads as _};
use server::base::seams::Seams;
use server::node_backend::NodeBackend;
use server::start::{Home, NodeOptions, start};

use super::certificates::{Certificates, Certified};
use super::market::Market;
use crate::env::disk::SimDisk;
use crate::env::host::Machine;
use crate::faults::Step;
use crate::harness::cluster::{ClusterSetup, LastRecorded};
use crate::harness::dishonest::REFUSED;
use crate::support::rng::Rng;

/// The meter whose certificates are compared.
pub(super) const METER: &str = "roof";
/// How often a node's certificates are collected.
const COLLECT_INTERVAL: Duration = Duration::from_millis(50);

pub(super) type SharedSite = Rc<RefCell<Site>>;

pub(super) struct Site {
    pub(super) seed: u64,
    pub(super) nodes: u64,
    pub(super) setup: ClusterSetup,
    pub(super) disks: BTreeMap<NodeId, SimDisk>,
    /// The directories of the nodes' keys.
    pub(super) directories: BTreeMap<NodeId, SimDisk>,
    /// The nodes that have lost those directories, and got only their keys back.
    pub(super) restored_keys: BTreeSet<NodeId>,
    /// Each machine's `generation.json`.
    pub(super) lineages: BTreeMap<NodeId, Lineage>,
    /// The node that forges its snapshots.
    pub(super) forger: Option<NodeId>,
    /// The first node of the newest generation. It doesn't forge, because no other node could supply the
    /// first state.
    pub(super) recovered_on: Option<NodeId>,
    /// Nodes that the operator keeps down.
    pub(super) kept_down: BTreeSet<NodeId>,
    /// The backend of each node's latest process.
    pub(super) backends: BTreeMap<NodeId, NodeBackend>,
    /// Faults that the operator has requested and that are not scheduled yet.
    pub(super) requested: Vec<Step>,
    pub(super) certificates: Certificates,
    pub(super) market: Market,
    /// The number of processes that stopped because a peer was in a later generation.
    pub(super) superseded: u64,
    /// The coverage states that the run has reached.
    pub(super) reached: Vec<&'static str>,
    /// The violations, each with its checker.
    pub(super) violations: Vec<(Checker, String)>,
}

impl Site {
    pub(super) fn new(seed: u64, nodes: u64, setup: ClusterSetup) -> Site {
        let home = |node| (node, SimDisk::new(Rng::fork(seed, &format!("home of {node}"))));
        Site {
            seed,
            nodes,
            forger: (1..=nodes).find(|node| setup.config(*node).falsify.is_some()),
            recovered_on: None,
            setup,
            disks: BTreeMap::new(),
            directories: (1..=nodes).map(home).collect(),
            restored_keys: BTreeSet::new(),
            lineages: (1..=nodes).map(|node| (node, Lineage::default())).collect(),
            kept_down: BTreeSet::new(),
            backends: BTreeMap::new(),
            requested: Vec::new(),
            certificates: Certificates::default(),
            market: Market::default(),
            superseded: 0,
            reached: Vec::new(),
            violations: Vec::new(),
        }
    }

    /// The leader of the newest term that any node knows.
    pub(super) fn leader(&self) -> Option<NodeId> {
        let statuses = self.backends.values().map(|backend| backend.status());
        statuses.max_by_key(|status| status.term)?.leader
    }

    /// Checks that a node refuses only the forger's snapshots and raises no alarm. Only the run's first
    /// violation is recorded.
    fn check_complaints(&mut self, backend: &NodeBackend, status: &NodeStatus) {
        let node = status.node;
        // After a rollback, honest nodes have different histories and rightly complain.
        let is_rolled_back = self.certificates.rolled_back.contains(&backend.lineage());

        for (sender, notice) in backend.health().refused_snapshots() {
            if self.forger == Some(sender) {
                if !self.reached.contains(&REFUSED) {
                    self.reached.push(REFUSED);
                }
            } else if !is_rolled_back && self.violations.is_empty() {
                let what = format!("n{sender} is honest, but n{node} {notice}");
                self.violations.push((Checker::Forgery, what));
            }
        }

        if !status.alarms.is_empty() && !is_rolled_back && self.violations.is_empty() {
            let what = format!("n{node} raised an alarm: {}", status.alarms.join("; "));
            self.violations.push((Checker::Alarm, what));
        }
    }
}

/// A node's process.
pub(super) async fn node(site: SharedSite, machine: Machine) -> Result<(), Message> {
    let id = machine.id;
    site.borrow_mut().backends.remove(&id);
    if site.borrow().kept_down.contains(&id) {
        return std::future::pending().await;
    }

    let (options, config) = {
        let site = site.borrow();
        let home = Home {
            lineage: site.lineages[&id].clone(),
            directory: Some(Arc::new(site.directories[&id].mount())),
            lacks_permit: site.restored_keys.contains(&id),
            time_zone: None,
        };
        let mut config = site.setup.config(id);
        if site.recovered_on == Some(id) {
            config.falsify = None;
        }
        (
            NodeOptions {
                home,
                ..NodeOptions::default()
            },
            config,
        )
    };
    let seams = Seams {
        disk: Arc::new(machine.disk),
        network: Arc::new(machine.network),
        clock: Arc::new(machine.clock),
        entropy: machine.entropy,
    };
    let node = start(options, config, seams)
        .await
        .map_err(|error| error.message())?;
    site.borrow_mut().backends.insert(id, node.backend().clone());

    tokio::select! {
        biased;
        why = node.stopped() => {
            site.borrow_mut().superseded += u64::from(node.backend().health().is_superseded());
            Err(why)
        }
        never = collect(&site, node.backend()) => never.map_err(Message::from),
    }
}

/// Passes every certificate and clearing of a node to the checkers, and reports unexpected alarms.
async fn collect(site: &SharedSite, backend: &NodeBackend) -> Result<(), String> {
    let mut collector = Collector {
        site,
        backend,
        collected: BTreeSet::new(),
        revisions: BTreeMap::new(),
    };
    let mut recorded = LastRecorded::default();
    loop {
        tokio::time::sleep(COLLECT_INTERVAL).await;

        // Clearings come first, so that the market's epochs are not searched for certificates.
        collector.collect_clearings().await;
        collector.collect_certificates().await;

        let status = backend.status();
        recorded.record_changes(status.node, &status, None);
        site.borrow_mut().check_complaints(backend, &status);
    }
}

/// Passes what one process has to the checkers.
struct Collector<'a> {
    site: &'a SharedSite,
    backend: &'a NodeBackend,
    /// The epochs whose certificate was collected, and those of the market.
    collected: BTreeSet<Epoch>,
    /// The revision at which each epoch of the market was last collected.
    revisions: BTreeMap<Epoch, Revision>,
}

impl Collector<'_> {
    /// Collects the epochs of the market that are new or have changed.
    async fn collect_clearings(&mut self) {
        let backend = self.backend;
        let mut traded: Vec<Epoch> = Vec::new();
        for (_, market) in backend.ledger().read().markets() {
            traded.extend(market.clearings().keys());
        }

        for epoch in traded {
            let revision = backend.ledger().read().revision(epoch);
            if self.revisions.get(&epoch) != Some(&revision) && backend.readable(epoch).await.is_ok() {
                self.site
                    .borrow_mut()
                    .market
                    .collect(&backend.ledger().read(), epoch);
                self.revisions.insert(epoch, revision);
                self.collected.insert(epoch);
            }
        }
    }

    /// Collects the certificates that are new.
    async fn collect_certificates(&mut self) {
        let backend = self.backend;
        let epochs: Vec<Epoch> = backend.ledger().read().epochs().collect();
        for epoch in epochs {
            if !self.collected.contains(&epoch)
                && backend.readable(epoch).await.is_ok()
                && certified(self.site, backend, epoch).is_some()
            {
                self.collected.insert(epoch);
            }
        }
    }
}

/// The newest epoch with a value of [`METER`]. Those count from 1, while the market's are in the present.
pub(super) fn newest_epoch(backend: &NodeBackend) -> Option<Epoch> {
    backend
        .ledger()
        .read()
        .epochs()
        .rfind(|epoch| epoch.get() < 1_000_000)
}

/// The first seal of a readable epoch, if it has a valid certificate. Also passes it to the checker.
pub(super) fn certified(site: &SharedSite, backend: &NodeBackend, epoch: Epoch) -> Option<Certified> {
    let ledger = backend.ledger().read();
    let meter = AssetId::try_from(METER).ok()?;
    let block = ledger.seal_record(&meter, epoch, Some(0))?.index;
    if Some(block) > ledger.certified() {
        return None;
    }

    let proof = ledger.proof(&meter, epoch, Some(0))?;
    let verdict = certificate::verify(&proof, &ledger.genesis()?.nodes).ok()?;
    let generation = ledger
        .generation_proof(block)
        .filter(|generation| generation.opens(&proof.header));
    let lineage = generation
        .map(|generation| generation.lineage)
        .unwrap_or_default();

    let seal = Certified::new(&proof, lineage);
    site.borrow_mut().certificates.add(seal.clone(), &proof, &verdict);
    Some(seal)
}

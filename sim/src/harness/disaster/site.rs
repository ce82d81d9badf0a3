//! State shared by the operator and the nodes of a disaster run.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ledger::log::generation::Lineage;
use ledger::query::certificate;
use ledger::{AssetId, Epoch, NodeId};
use server::base::seams::Seams;
use server::gateway::{Backend as _, Gateway};
use server::start::{Home, start_at};

use super::certificates::{Certificates, Certified};
use super::market::Market;
use crate::env::disk::SimDisk;
use crate::env::host::Machine;
use crate::faults::Fault;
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
    /// Each machine's `generation.json`.
    pub(super) lineages: BTreeMap<NodeId, Lineage>,
    /// The node that forges its snapshots.
    pub(super) forger: Option<NodeId>,
    /// The first node of the newest generation. It doesn't forge, because no other node could supply the first state.
    pub(super) recovered_on: Option<NodeId>,
    /// Nodes that the operator keeps down.
    pub(super) kept_down: BTreeSet<NodeId>,
    /// The gateway of each node's latest process.
    pub(super) gateways: BTreeMap<NodeId, Gateway>,
    /// Faults that the operator has requested and that are not scheduled yet.
    pub(super) requested: Vec<Fault>,
    pub(super) certificates: Certificates,
    pub(super) market: Market,
    /// The number of processes that stopped because a peer was in a later generation.
    pub(super) superseded: u64,
    pub(super) reached: Vec<&'static str>,
    /// The violations, each with its checker.
    pub(super) violations: Vec<(&'static str, String)>,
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
            lineages: (1..=nodes).map(|node| (node, Lineage::default())).collect(),
            kept_down: BTreeSet::new(),
            gateways: BTreeMap::new(),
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
        let statuses = self.gateways.values().map(|gateway| gateway.status());
        statuses.max_by_key(|status| status.term)?.leader
    }
}

/// A node's process.
pub(super) async fn node(site: SharedSite, machine: Machine) -> Result<(), String> {
    let id = machine.id;
    site.borrow_mut().gateways.remove(&id);
    if site.borrow().kept_down.contains(&id) {
        return std::future::pending().await;
    }
    let (home, config) = {
        let site = site.borrow();
        let home = Home {
            lineage: site.lineages[&id].clone(),
            directory: Some(Arc::new(site.directories[&id].mount())),
        };
        let mut config = site.setup.config(id);
        config.falsify.take_if(|_| site.recovered_on == Some(id));
        (home, config)
    };
    let seams = Seams {
        disk: Arc::new(machine.disk),
        network: Arc::new(machine.network),
        clock: Arc::new(machine.clock),
        entropy: machine.entropy,
    };
    let node = start_at(home, config, seams)
        .await
        .map_err(|error| error.to_string())?;
    site.borrow_mut().gateways.insert(id, node.gateway().clone());
    tokio::select! {
        biased;
        why = node.stopped() => {
            site.borrow_mut().superseded += u64::from(node.gateway().is_superseded());
            Err(why)
        }
        never = collect(&site, node.gateway()) => never,
    }
}

/// Passes every certificate and clearing of a node to the checkers, and reports unexpected alarms.
async fn collect(site: &SharedSite, gateway: &Gateway) -> Result<(), String> {
    let (mut collected, mut revisions) = (BTreeSet::new(), BTreeMap::new());
    let mut recorded = LastRecorded::default();
    loop {
        tokio::time::sleep(COLLECT_INTERVAL).await;
        let mut traded: Vec<Epoch> = Vec::new();
        for (_, market) in gateway.ledger().read().markets() {
            traded.extend(market.clearings().keys());
        }
        for epoch in traded {
            let revision = gateway.ledger().read().revision(epoch);
            if revisions.get(&epoch) != Some(&revision) && gateway.readable(epoch).await.is_ok() {
                site.borrow_mut().market.collect(&gateway.ledger().read(), epoch);
                revisions.insert(epoch, revision);
                collected.insert(epoch);
            }
        }
        let epochs: Vec<Epoch> = gateway.ledger().read().epochs().collect();
        for epoch in epochs {
            if !collected.contains(&epoch)
                && gateway.readable(epoch).await.is_ok()
                && certified(site, gateway, epoch).is_some()
            {
                collected.insert(epoch);
            }
        }
        let (status, mut site) = (gateway.status(), site.borrow_mut());
        recorded.record_changes(status.node, &status, None);
        let expected = site.certificates.rolled_back.contains(&gateway.lineage());
        for (sender, notice) in gateway.refused_snapshots() {
            if site.forger == Some(sender) && !site.reached.contains(&REFUSED) {
                site.reached.push(REFUSED);
            } else if site.forger != Some(sender) && !expected && site.violations.is_empty() {
                site.violations.push((
                    "forgery",
                    format!("n{sender} is honest, but n{} {notice}", status.node),
                ));
            }
        }
        if !status.alarms.is_empty() && !expected && site.violations.is_empty() {
            site.violations.push((
                "alarm",
                format!("n{} raised an alarm: {}", status.node, status.alarms.join("; ")),
            ));
        }
    }
}

/// The newest epoch with a value of [`METER`]. Those count from 1, while the market's are in the present.
pub(super) fn newest_epoch(gateway: &Gateway) -> Option<Epoch> {
    gateway
        .ledger()
        .read()
        .epochs()
        .rfind(|epoch| epoch.get() < 1_000_000)
}

/// The first seal of a readable epoch, if it has a valid certificate. Also passes it to the checker.
pub(super) fn certified(site: &SharedSite, gateway: &Gateway, epoch: Epoch) -> Option<Certified> {
    let ledger = gateway.ledger().read();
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
    let seal = Certified::new(
        &proof,
        generation
            .map(|generation| generation.lineage)
            .unwrap_or_default(),
    );
    site.borrow_mut().certificates.add(seal.clone(), &proof, &verdict);
    Some(seal)
}

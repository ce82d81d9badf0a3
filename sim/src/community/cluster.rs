//! Tracks a community's nodes through admin commands and permanent faults: which are healthy, and which one a
//! client uses.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use checkers::history::History;
use checkers::history::services::Services;
use parking_lot::Mutex;

use crate::clients::workload::Options;
use crate::clients::workload::admin::Admin;
use crate::clients::workload::genesis::key;
use crate::clients::workload::http::Http;
use crate::clients::workload::roster::{self, Roster};
use crate::env::clock::Time;
use crate::env::world::World;
use crate::faults::timeline;
use crate::scenario::RunSpec;
use crate::support::rng::Rng;

pub(super) struct Cluster {
    pub(super) roster: roster::Shared,
    /// The admin's counters and the wrong responses that it got.
    pub(super) history: Arc<Mutex<History>>,
    /// The members' orders and the programs' writes.
    pub(super) services: Arc<Mutex<Services>>,
    /// The nodes with a damaged disk or a corrupt ledger, which may never serve again.
    faulty: RefCell<BTreeSet<u64>>,
    /// The nodes that clients no longer use, each with the virtual time at which they stopped.
    abandoned: RefCell<BTreeMap<u64, u64>>,
}

impl Cluster {
    pub(super) fn new(case: &RunSpec) -> Self {
        Cluster {
            roster: Roster::new(case.nodes, case.plan().orders().len()),
            history: Arc::default(),
            services: Arc::default(),
            faulty: RefCell::new(case.corrupt_ledgers()),
            abandoned: RefCell::default(),
        }
    }

    /// Clients abandon a removed node at once, and a faulty one when the simulated hours end.
    pub(super) fn update(&self, world: &World) {
        let now = world.now_ms();
        let mut faulty = self.faulty.borrow_mut();
        faulty.extend(world.damaged_nodes());
        faulty.extend(timeline::wrong_nodes());

        let mut unused = self.roster.lock().left.clone();
        if now >= world.quiet_from_ms() {
            unused.extend(faulty.iter());
        }
        for node in unused {
            self.abandoned.borrow_mut().entry(node).or_insert(now);
        }
    }

    /// Returns the members that must end with the same certified ledger.
    pub(super) fn healthy(&self) -> BTreeSet<u64> {
        &self.roster.lock().members - &self.faulty.borrow()
    }

    /// Whether a node is faulty or removed, so that its refusals say nothing about a request.
    pub(super) fn is_unreliable(&self, node: u64) -> bool {
        self.faulty.borrow().contains(&node) || self.abandoned.borrow().contains_key(&node)
    }

    /// If a node was abandoned, returns the next healthy one, which its clients use instead, and the time at
    /// which they moved.
    pub(super) fn replacement(&self, node: u64) -> Option<(u64, u64)> {
        let since_ms = *self.abandoned.borrow().get(&node)?;
        let healthy = self.healthy();
        let next = healthy.range(node..).next().or(healthy.first())?;
        Some((*next, since_ms))
    }

    /// Carries out the case's admin commands, if it has any.
    pub(super) async fn administer(&self, case: &RunSpec, id: ledger::Digest, http: Http, time: &Time) {
        let orders = case.plan().orders();
        if orders.is_empty() {
            return;
        }

        let options = Options {
            seed: case.seed,
            cluster: id,
            nodes: case.nodes,
            until_ms: case.duration_ms,
            roster: Arc::clone(&self.roster),
            ..Options::default()
        };
        let mut admin = Admin {
            rng: Rng::fork(case.seed, "admin"),
            http,
            time: time.clone(),
            key: key(case.seed, "gateway", 0),
            cosigner: None,
            orders,
            load: Arc::new(options),
            history: Arc::clone(&self.history),
        };
        admin.work().await;
    }
}

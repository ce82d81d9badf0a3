//! An operator who loses disks, makes mistakes, and then recovers the cluster as the manual says.
//!
//! Each disaster gets the nodes in a random order, and picks its victims from the front. It ends with all
//! nodes started.

mod compaction;

use std::sync::Arc;
use std::time::Duration;

use checkers::Checker;
use checkers::wal::DiskView;
use ledger::base::canonical::Canonical as _;
use ledger::crypto::jws::base64url;
use ledger::log::generation::{Lineage, Member};
use ledger::query::certificate::Proof;
use ledger::{Action, Digest, Epoch, NodeId};
use raft::offline::{self, Image};
use serde_json::json;
use server::backend::Reads as _;
use server::cluster::recovery::Source;
use server::cluster::restored;
use server::gateway::sign_envelope;
use server::node_backend::NodeBackend;
use tokio::time::{Instant, sleep};

use super::site::{self, SharedSite};
use crate::clients::workload::genesis::{key, node_key, peer, public};
use crate::clients::workload::http::Http;
use crate::env::disk::SimDisk;
use crate::faults::{Ending, Fault, Partition, Step};
use crate::support::rng::{PerMillion, Rng};
use crate::support::trace;

/// How long the cluster may take to certify again. Partitions may last for part of it.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(90);

pub(super) struct Operator {
    pub(super) site: SharedSite,
    pub(super) rng: Rng,
    pub(super) http: Http,
    /// Whether partitions and crashes go on meanwhile.
    pub(super) rough: bool,
}

impl Operator {
    /// Causes one or two disasters. After each, all nodes must certify again and have every seal that should
    /// have survived.
    pub(super) async fn run(mut self) -> Result<(), String> {
        self.wait_until_certifying().await?;
        for _ in 0..self.rng.within(1..=2) {
            self.pause(500..=3_000).await;

            let mut nodes = self.all();
            self.rng.shuffle(&mut nodes);
            match self.rng.below(5) {
                0 => self.lose_majority(&nodes).await?,
                1 => self.restore_minority(&nodes).await?,
                2 => self.restore_majority(&nodes).await?,
                3 => self.remove_wrong_node(&nodes).await?,
                _ => self.restore_backup(&nodes).await?,
            }

            self.wait_until_certifying().await?;
            self.check_kept().await;
            self.compact_without_one_node().await?;
        }
        Ok(())
    }

    /// A majority starts again with empty disks.
    async fn lose_majority(&mut self, nodes: &[NodeId]) -> Result<(), String> {
        let (lost, survivors) = nodes.split_at(nodes.len() / 2 + 1);
        let with_directories = self.rng.chance(PerMillion::percent(50));
        self.record_coverage(if with_directories {
            "a majority lost its disks and its record of earlier runs"
        } else {
            "a majority lost its disks"
        });

        let stopped = if self.rng.chance(PerMillion::percent(50)) {
            nodes
        } else {
            lost
        };
        self.stop(stopped).await;
        for node in lost {
            self.site.borrow().disks[node].wipe();
            if with_directories {
                self.site.borrow().directories[node].wipe();
                self.site.borrow_mut().restored_keys.insert(*node);
            }
        }

        // After a recovery, empty nodes must vote, and may elect a lagging survivor that has never met them.
        if with_directories && self.rough && self.lineage().number() > 0 {
            self.record_rollback();
        }
        self.start(nodes).await;
        self.pause(4_000..=8_000).await;

        self.record_coverage("a recovery from a survivor");
        self.recover_from(survivors[0], nodes).await
    }

    /// The worst case: a restored minority and the nodes that lag form a majority, while all nodes that have
    /// the newest entries are down.
    async fn restore_minority(&mut self, nodes: &[NodeId]) -> Result<(), String> {
        self.record_coverage("a minority was restored from copies");
        let majority = nodes.len() / 2 + 1;
        let count = self.rng.within(1..=(nodes.len() as u64 - 1) / 2);
        let (restored, lagging) = nodes[..majority].split_at(usize::try_from(count).unwrap_or(1));

        // Copy first, so that the entries which are committed during the partition are missing from the
        // copies too.
        let copies = self.copies(restored);
        let cut = Partition::Split {
            side: lagging.iter().copied().collect(),
        };
        self.site.borrow_mut().requested.push(cut.clone().into());
        self.pause(2_000..=4_000).await;

        let newest: Vec<NodeId> = nodes
            .iter()
            .copied()
            .filter(|node| !lagging.contains(node))
            .collect();
        self.stop(&newest).await;
        self.restore(copies).await?;

        self.site.borrow_mut().requested.push(Fault::from(cut).ends());
        self.start(restored).await;
        self.pause(4_000..=9_000).await;
        self.start(nodes).await;
        Ok(())
    }

    /// A majority starts from plain copies, with or without the other nodes.
    async fn restore_majority(&mut self, nodes: &[NodeId]) -> Result<(), String> {
        self.record_coverage("a majority was restored from copies");
        let count = self.rng.within(nodes.len() as u64 / 2 + 1..=nodes.len() as u64);
        let restored = &nodes[..usize::try_from(count).unwrap_or(0)];
        let copies = self.copies(restored);
        self.pause(1_000..=4_000).await;

        self.stop(nodes).await;
        self.restore(copies).await?;

        // Only the copies of a development cluster elect a leader.
        let is_development = self.site.borrow().setup.config(1).genesis.development;
        if is_development {
            self.record_rollback();
        }

        self.start(restored).await;
        self.pause(0..=10_000).await;
        self.start(nodes).await;
        self.pause(3_000..=6_000).await;
        self.recover_from(nodes[nodes.len() - 1], nodes).await
    }

    /// With as many nodes down as the cluster tolerates, the admin tries to remove a running node.
    async fn remove_wrong_node(&mut self, nodes: &[NodeId]) -> Result<(), String> {
        let (dead, alive) = nodes.split_at((nodes.len() - 1) / 2);
        self.stop(dead).await;
        self.pause(1_000..=3_000).await;
        let contacted = *self.rng.pick(alive);
        let wrong = *self.rng.pick(alive);

        // With an even number of voters, the removal would leave a quorum and be valid.
        if nodes.len() % 2 == 1
            && let Some(backend) = self.backend(contacted)
        {
            let body = self.removal_request(wrong, &backend);
            let timeout = Duration::from_secs(12);
            match self
                .http
                .call(contacted, "envelope.submit", None, &body, timeout)
                .await
            {
                Ok(answer) if answer.status == 200 => {
                    return Err(format!(
                        "n{wrong} was removed while {} were dead",
                        checkers::wording::nodes(dead.iter())
                    ));
                }
                Ok(answer) if answer.status < 500 => self.record_coverage("the wrong node was not removed"),
                // The request may still arrive, and would be valid once the stopped nodes are back.
                _ => return self.recover_from(contacted, nodes).await,
            }
        }

        self.start(nodes).await;
        Ok(())
    }

    /// The body of a request in which the admin removes a node. It expires ten seconds after the time at
    /// `backend`.
    fn removal_request(&mut self, node: NodeId, backend: &NodeBackend) -> serde_json::Value {
        let admin = key(self.site.borrow().seed, "admin", 0);
        let cluster = self.site.borrow().setup.id();
        let not_after = backend.glance().now.plus(10_000);
        let nonce = u128::from(self.rng.next()).to_be_bytes();

        let envelope = sign_envelope(&admin, cluster, nonce, not_after, Action::RevokeNode { node });
        json!({"envelope": base64url(&envelope.to_bytes())})
    }

    /// The cluster is recovered from a backup.
    async fn restore_backup(&mut self, nodes: &[NodeId]) -> Result<(), String> {
        self.record_coverage("a recovery from a backup");
        let running = self.copy_disk(nodes[0]);
        let backup = self.new_disk();
        let image = offline::copy(Arc::new(running.mount()), Arc::new(backup.mount())).await;
        let image = image.map_err(|error| format!("no backup of n{}: {error}", nodes[0]))?;

        self.pause(0..=4_000).await;
        self.recover(image, nodes).await
    }

    /// Recovers the cluster from the data of one of its nodes.
    async fn recover_from(&mut self, survivor: NodeId, nodes: &[NodeId]) -> Result<(), String> {
        self.stop(&[survivor]).await;
        let disk = self.copy_disk(survivor);
        let image = Image::open(Arc::new(disk.mount())).await;
        self.recover(image.map_err(|error| format!("n{survivor}: {error}"))?, nodes)
            .await
    }

    /// Starts a new generation on `nodes[0]`. Some of the other machines stay in the old generation for a
    /// while.
    async fn recover(&mut self, image: Image, nodes: &[NodeId]) -> Result<(), String> {
        let seed = self.site.borrow().seed;
        let genesis = self.site.borrow().setup.config(1).genesis;
        let member = |node| Member {
            node,
            key: public(&node_key(seed, node, 0)),
            peer: peer(node),
        };
        let members = self.all().into_iter().map(member).collect();

        let first = nodes[0];
        let disk = self.new_disk();
        let mut salt = Digest::ZERO;
        self.rng.fill(&mut salt.0);

        let failed = |error| format!("recovery failed: {error}");
        let source = Source::load(image, &genesis).await.map_err(failed)?;
        trace::record(format_args!(
            "the operator recovers, with the cut at {}",
            source.cut()
        ));
        let recovered = source
            .recover(
                members,
                (&key(seed, "admin", 0), salt),
                (first, Arc::new(disk.mount())),
            )
            .await;
        let (_, lineage) = recovered.map_err(failed)?;

        self.move_to_generation(&lineage, &disk, nodes).await;
        Ok(())
    }

    /// Restarts the machines in a new generation, in two batches. `nodes[0]` gets the `recovered` disk, and
    /// the others an empty one.
    async fn move_to_generation(&mut self, lineage: &Lineage, recovered: &SimDisk, nodes: &[NodeId]) {
        let first = nodes[0];
        self.site.borrow_mut().recovered_on = Some(first);

        let first_batch_len = usize::try_from(self.rng.within(1..=nodes.len() as u64)).unwrap_or(1);
        for batch in [&nodes[..first_batch_len], &nodes[first_batch_len..]] {
            self.stop(batch).await;
            for node in batch {
                let mut site = self.site.borrow_mut();
                site.lineages.insert(*node, lineage.clone());
                if *node == first {
                    site.disks[node].copy_of(recovered);
                } else {
                    site.disks[node].wipe();
                }
            }

            self.start(nodes).await;
            self.pause(1_000..=4_000).await;
        }
    }

    /// Waits until every node has a certificate for an epoch that no node has yet.
    async fn wait_until_certifying(&self) -> Result<(), String> {
        let before = self
            .site
            .borrow()
            .backends
            .values()
            .filter_map(site::newest_epoch)
            .max();
        let deadline = Instant::now() + RECOVERY_TIMEOUT;

        for node in self.all() {
            while !self.has_certificate_after(node, before) {
                if Instant::now() > deadline {
                    return Err(format!(
                        "n{node} has no new certificate after {} s",
                        RECOVERY_TIMEOUT.as_secs()
                    ));
                }
                sleep(Duration::from_millis(20)).await;
            }
        }
        Ok(())
    }

    /// Whether a node is out of quarantine and has a certificate for an epoch after `before`.
    fn has_certificate_after(&self, node: NodeId, before: Option<Epoch>) -> bool {
        let Some(backend) = self.backend(node) else {
            return false;
        };

        // A copy that is still in quarantine would count towards a majority of copies.
        let marks = DiskView::list(&self.site.borrow().disks[&node], "copy");
        if backend.health().is_quarantined() || marks.iter().any(|name| name == "quarantined") {
            return false;
        }

        // Collect them first, because `certified` takes the ledger's lock again.
        let epochs: Vec<Epoch> = backend
            .ledger()
            .read()
            .epochs()
            .filter(|epoch| Some(*epoch) > before)
            .collect();
        epochs
            .into_iter()
            .any(|epoch| site::certified(&self.site, &backend, epoch).is_some())
    }

    /// Checks that the current ledger has every seal that was certified before a cut.
    async fn check_kept(&mut self) {
        let kept = self.site.borrow().certificates.kept_in(&self.lineage());
        for seal in kept {
            let served = self.fetch_proof(seal.epoch).await;
            if served.is_none_or(|proof| proof.seal.digest() != seal.digest) {
                let what = format!(
                    "the certified seal of epoch {} is missing or has changed",
                    seal.epoch
                );
                let mut site = self.site.borrow_mut();
                site.violations.push((Checker::Durability, what));
                return;
            }
        }
    }

    /// Asks random nodes for the proof of an epoch's first seal, until one gives a definite answer or the
    /// time is up.
    async fn fetch_proof(&mut self, epoch: Epoch) -> Option<Proof> {
        let deadline = Instant::now() + RECOVERY_TIMEOUT;
        let body = json!({"assetId": site::METER, "epoch": epoch, "version": 0});
        loop {
            let node = self.rng.within(1..=self.site.borrow().nodes);
            let timeout = Duration::from_secs(2);
            match self
                .http
                .call(node, "balancing.proof", None, &body, timeout)
                .await
            {
                Ok(answer) if answer.status < 500 => return serde_json::from_value(answer.body).ok(),
                _ if Instant::now() > deadline => return None,
                _ => sleep(Duration::from_millis(100)).await,
            }
        }
    }

    /// Kills these nodes, and keeps them down.
    async fn stop(&self, nodes: &[NodeId]) {
        for node in nodes {
            let mut site = self.site.borrow_mut();
            site.kept_down.insert(*node);
            site.backends.remove(node);
            site.requested.push(Step::Inject(Fault::crash(*node, None)));
        }
        sleep(Duration::from_millis(5)).await;
    }

    /// Starts those of these nodes that were stopped.
    async fn start(&self, nodes: &[NodeId]) {
        for node in nodes {
            let mut site = self.site.borrow_mut();
            if site.kept_down.remove(node) {
                site.requested.extend([
                    Step::Inject(Fault::crash(*node, None)),
                    Step::End(Ending::Start { node: *node }),
                ]);
            }
        }
        sleep(Duration::from_millis(5)).await;
    }

    /// Copies a node's disk as it is now.
    fn copy_disk(&mut self, node: NodeId) -> SimDisk {
        let copy = self.new_disk();
        copy.copy_of(&self.site.borrow().disks[&node]);
        copy
    }

    fn copies(&mut self, nodes: &[NodeId]) -> Vec<(NodeId, SimDisk)> {
        let mut copies = Vec::new();
        for &node in nodes {
            copies.push((node, self.copy_disk(node)));
        }
        copies
    }

    /// Replaces the disks of stopped nodes with copies, marked as `gridseal node` marks a disk that it
    /// recognises as a copy.
    async fn restore(&mut self, copies: Vec<(NodeId, SimDisk)>) -> Result<(), String> {
        // Wait until no vote can still be in flight.
        self.pause(2_000..=3_000).await;
        for (node, copy) in copies {
            let marked = restored::mark(Arc::new(copy.mount()), restored::State::Quarantined).await;
            marked.map_err(|error| format!("n{node}: {error}"))?;
            self.site.borrow().disks[&node].copy_of(&copy);
        }
        Ok(())
    }

    /// Tells the checker that the current generation may now have certificates that contradict each other.
    fn record_rollback(&self) {
        let lineage = self.lineage();
        self.site.borrow_mut().certificates.rolled_back.insert(lineage);
    }

    fn record_coverage(&self, state: &'static str) {
        trace::record(format_args!("operator: {state}"));
        self.site.borrow_mut().reached.push(state);
    }

    fn new_disk(&mut self) -> SimDisk {
        SimDisk::new(Rng::fork(self.rng.next(), "spare disk"))
    }

    async fn pause(&mut self, ms: std::ops::RangeInclusive<u64>) {
        sleep(Duration::from_millis(self.rng.within(ms))).await;
    }

    fn all(&self) -> Vec<NodeId> {
        (1..=self.site.borrow().nodes).collect()
    }

    fn backend(&self, node: NodeId) -> Option<NodeBackend> {
        self.site.borrow().backends.get(&node).cloned()
    }

    fn lineage(&self) -> Lineage {
        self.site.borrow().lineages[&1].clone()
    }
}

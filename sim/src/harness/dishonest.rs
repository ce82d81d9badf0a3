//! Observes what a node achieves that forges the snapshots or the log entries that it sends.
//!
//! Its own ledger is correct, so the others' are compared with it. A forged log breaks the assumptions of all
//! other checkers, and a run with one has only these and the honest nodes' agreement.

use std::collections::BTreeSet;

use checkers::Checker;
use checkers::Violation;
use checkers::consensus::agreement::{self, Chains};
use checkers::consensus::raft::Finding;
use checkers::wal;
use ledger::Ledger;
use server::backend::{Monitoring as _, Reads as _};
use server::node_backend::NodeBackend;

use crate::env::world::World;
use crate::faults::timeline::{self, EventKind};
use crate::harness::cluster::ClusterView;
use crate::outcome::Report;
use crate::scenario::RunSpec;
use crate::support::warnings::without_advice;

/// The counter of refusals, by receiver and sender.
pub(super) const REFUSED: &str = "a forgery refused";
const INTERVAL_MS: u64 = 50;
const HOUR_MS: u64 = 3_600_000;

/// The checks of a run with forgers.
#[derive(Default)]
pub(super) struct Dishonest {
    /// The nodes that forge snapshots or log entries.
    forgers: BTreeSet<u64>,
    /// The forgers, and the nodes with a corrupt ledger.
    faulty: BTreeSet<u64>,
    pub(super) forges_log: bool,
    /// The receiver and the sender of each refused snapshot.
    refused: BTreeSet<(u64, u64)>,
    /// The blocks that were compared.
    compared: BTreeSet<u64>,
    chains: Chains,
    /// The lowest number of uncertified blocks on an honest node, at the last sample of a forged log.
    uncertified: usize,
    /// The checkers that have reported a violation.
    reported: BTreeSet<Checker>,
    /// When the next sample is due.
    next_ms: u64,
}

impl Dishonest {
    pub(super) fn new(case: &RunSpec) -> Dishonest {
        let mut all = Dishonest::default();
        for (node, how) in &case.corrupt {
            let forges = how.what.forges_snapshots() || how.what.forges_log();
            if forges {
                all.forgers.insert(*node);
            }
            if forges || how.is_of_ledger() {
                all.faulty.insert(*node);
            }
            all.forges_log |= how.what.forges_log();
        }
        all
    }

    /// Samples the nodes, and returns the first violation of each checker.
    pub(super) fn look(&mut self, world: &World, view: &ClusterView) -> Vec<Violation> {
        let at_ms = world.now_ms();
        if at_ms < self.next_ms {
            return Vec::new();
        }
        self.next_ms = at_ms + INTERVAL_MS;

        let honest = world
            .nodes()
            .iter()
            .filter(|host| host.is_running() && !self.faulty.contains(&host.id()));
        let honest: Vec<_> = honest
            .filter_map(|host| Some((host.id(), view.backend(host.id())?)))
            .collect();

        let mut found = Vec::new();
        for (node, backend) in &honest {
            self.check_refusals(*node, backend, &mut found);
            let forged = self.check_certified(backend, view);
            found.extend(forged.map(|what| (Checker::Forgery, what)));
        }
        if self.forges_log {
            self.check_forged_log(world, &honest, &mut found);
        }

        let mut violations = Vec::new();
        for (checker, what) in found {
            let is_first = self.reported.insert(checker);
            if is_first {
                violations.push(Violation { at_ms, checker, what });
            }
        }
        violations
    }

    /// Records whose snapshots an honest node has newly refused, and checks that the senders deserved it.
    fn check_refusals(&mut self, node: u64, backend: &NodeBackend, found: &mut Vec<Finding>) {
        for (sender, notice) in backend.health().refused_snapshots() {
            let is_new = self.refused.insert((node, sender));
            if !is_new {
                continue;
            }

            // With a forged log, honest nodes can have different histories, and rightly refuse each other's
            // snapshots.
            if !self.faulty.contains(&sender) && !self.forges_log {
                found.push((
                    Checker::Forgery,
                    format!("n{sender} is honest, but n{node} {notice}"),
                ));
            }
            timeline::note_of(node, EventKind::Refuses { sender, notice });
        }
    }

    /// Compares an honest node's newest certified block with the forger's true one.
    fn check_certified(&mut self, honest: &NodeBackend, view: &ClusterView) -> Option<String> {
        let forger = *self.forgers.first()?;
        let truth = view.backend(forger)?.ledger().read();
        let ledger = honest.ledger().read();

        // There is nothing to compare with until the forger has applied that entry too.
        let index = ledger.certified()?;
        if Some(index) > truth.applied() {
            return None;
        }

        let block = ledger.block(index)?;
        self.compared.insert(index);
        let true_digest = truth.block(index).map(|true_block| true_block.digest);
        agreement::forged_block(index, block.digest, block.signatures.keys(), forger, true_digest)
    }

    /// Checks what must hold for the honest nodes even though the leader forges the log.
    fn check_forged_log(&mut self, world: &World, honest: &[(u64, &NodeBackend)], found: &mut Vec<Finding>) {
        let clocks = world.nodes().iter().map(|host| host.clock().now_ms());
        let latest_clock_ms = clocks.max().unwrap_or(0);

        let mut uncertified = Vec::new();
        for &(node, backend) in honest {
            if let Some(alarm) = backend.status().alarms.first() {
                found.push((
                    Checker::Alarm,
                    format!("n{node} is honest, but raised an alarm: {alarm}"),
                ));
            }
            if let Some(why) = backend.health().checkpoint_problem() {
                found.push((
                    Checker::Upkeep,
                    format!(
                        "node {node}: the log can't be compacted: {}",
                        without_advice(&why)
                    ),
                ));
            }

            let ledger = backend.ledger().read();
            if ledger.now().get() > latest_clock_ms + HOUR_MS {
                found.push((
                    Checker::Time,
                    format!("the ledger time of n{node} is over an hour ahead of every clock"),
                ));
            }

            let blocks = ledger.blocks(0, usize::MAX);
            uncertified.push(blocks.filter(|block| !block.certified).count());
            self.check_blocks(&ledger, honest, found);
        }
        self.uncertified = uncertified.into_iter().min().unwrap_or(0);

        // The disks show what the honest nodes have signed, even if no log has the signature.
        for host in world
            .nodes()
            .iter()
            .filter(|host| !self.faulty.contains(&host.id()))
        {
            if let Some((_, block)) = wal::signed(host.disk()) {
                found.extend(self.chains.signed(host.id(), block));
            }
        }
    }

    /// Checks the newest of a node's blocks for which a forger could present a certificate.
    fn check_blocks(&mut self, ledger: &Ledger, honest: &[(u64, &NodeBackend)], found: &mut Vec<Finding>) {
        let mut certifiable = None;
        for block in ledger.blocks(0, usize::MAX) {
            let index = block.header.index;
            self.compared.insert(index);
            self.chains.add(index, block.digest.0, block.header.previous.0);

            // A forger can add its own signature to any header, and those that it received but never logged.
            let mut signers: BTreeSet<u64> = honest.iter().map(|(node, _)| *node).collect();
            signers.retain(|node| self.chains.has_signed(*node, block.digest.0));
            signers.extend(block.signatures.keys().chain(&self.forgers));
            if block.voters.certified_by(&signers) {
                certifiable = Some(block.digest.0);
            }
        }

        if let Some(block) = certifiable {
            found.extend(self.chains.certified(block));
        }
    }

    /// Adds the counters and the evidence.
    pub(super) fn add_to(&self, report: &mut Report) {
        let refused = self
            .refused
            .iter()
            .filter(|(_, sender)| self.forgers.contains(sender));
        report.count(REFUSED, refused.count() as u64);

        let checkers: &[Checker] = if self.forges_log {
            &[Checker::Forgery, Checker::OneHistory]
        } else if self.forgers.is_empty() {
            &[]
        } else {
            &[Checker::Forgery]
        };
        for checker in checkers {
            report.checked(*checker, self.compared.len() as u64, "block(s) compared");
        }
        if self.forges_log {
            report.checked(
                Checker::OneChain,
                self.chains.signatures(),
                "signature(s) compared",
            );
            report.count("uncertified blocks", self.uncertified as u64);
        }
    }
}

//! Observes what a node achieves that forges the snapshots or the log entries that it sends.
//!
//! Its own ledger is correct, so the others' are compared with it. A forged log breaks the assumptions of all other checkers, and
//! a run with one has only these.

use std::collections::{BTreeMap, BTreeSet};

use checkers::Violation;
use checkers::signatures::chains::Chains;
use checkers::{wal, wording};
use server::gateway::{Backend as _, Gateway};

use crate::case::RunSpec;
use crate::case::report::Report;
use crate::env::world::World;
use crate::faults::timeline::{self, EventKind};
use crate::harness::cluster::ClusterView;

/// The counter of refusals, by receiver and sender.
pub(super) const REFUSED: &str = "a forgery refused";
const INTERVAL_MS: u64 = 50;
const HOUR_MS: u64 = 3_600_000;

#[derive(Default)]
pub(super) struct Dishonest {
    forgers: BTreeSet<u64>,
    /// The forgers, and the nodes with a corrupt ledger.
    faulty: BTreeSet<u64>,
    pub(super) forges_log: bool,
    /// Receivers and senders.
    refused: BTreeSet<(u64, u64)>,
    /// The blocks that were compared.
    compared: BTreeSet<u64>,
    chains: Chains,
    /// The lowest number of uncertified blocks on an honest node, at the last sample of a forged log.
    uncertified: usize,
    reported: BTreeSet<&'static str>,
    next_ms: u64,
}

impl Dishonest {
    pub(super) fn new(case: &RunSpec) -> Dishonest {
        let mut all = Dishonest::default();
        for (node, how) in &case.corrupt {
            let forges = how.what.forges_snapshots() || how.what.forges_log();
            all.forgers.extend(forges.then_some(*node));
            all.faulty.extend((forges || how.is_of_ledger()).then_some(*node));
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
            .filter_map(|host| Some((host.id(), view.gateway(host.id())?)))
            .collect();
        let mut found = Vec::new();
        for (node, gateway) in &honest {
            for (sender, notice) in gateway
                .refused_snapshots()
                .into_iter()
                .filter(|(sender, _)| self.refused.insert((*node, *sender)))
            {
                // With a forged log, honest nodes can have different histories, and rightly refuse each other's snapshots.
                if !self.faulty.contains(&sender) && !self.forges_log {
                    found.push(("forgery", format!("n{sender} is honest, but n{node} {notice}")));
                }
                timeline::note_of(*node, EventKind::Refuses { sender, notice });
            }
            found.extend(self.check_certified(gateway, view).map(|what| ("forgery", what)));
        }
        if self.forges_log {
            self.check_forged_log(world, &honest, &mut found);
        }
        found.retain(|(checker, _)| self.reported.insert(checker));
        found
            .into_iter()
            .map(|(checker, what)| Violation { at_ms, checker, what })
            .collect()
    }

    /// Compares an honest node's newest certified block with the forger's true one.
    fn check_certified(&mut self, honest: &Gateway, view: &ClusterView) -> Option<String> {
        let forger = *self.forgers.first()?;
        let (truth, ledger) = (view.gateway(forger)?.ledger().read(), honest.ledger().read());
        let index = ledger
            .certified()
            .filter(|index| Some(*index) <= truth.applied())?;
        let block = ledger.block(index)?;
        self.compared.insert(index);
        truth
            .block(index)
            .is_none_or(|true_block| true_block.digest != block.digest)
            .then(|| {
                let signers = wording::nodes(block.signatures.keys());
                format!("{signers} certified block {index}, which they computed from what n{forger} forged")
            })
    }

    fn check_forged_log(
        &mut self,
        world: &World,
        honest: &[(u64, &Gateway)],
        found: &mut Vec<(&'static str, String)>,
    ) {
        let clock_ms = world
            .nodes()
            .iter()
            .map(|host| host.clock().now_ms())
            .max()
            .unwrap_or(0);
        let (mut computed, mut uncertified) = (BTreeMap::new(), Vec::new());
        for (node, gateway) in honest {
            if let Some(alarm) = gateway.status().alarms.first() {
                found.push((
                    "alarm",
                    format!("n{node} is honest, but raised an alarm: {alarm}"),
                ));
            }
            if let Some(why) = gateway.checkpoint_problem() {
                found.push((
                    "upkeep",
                    format!("node {node}: the log can't be compacted: {why}"),
                ));
            }
            let ledger = gateway.ledger().read();
            if ledger.now().get() > clock_ms + HOUR_MS {
                found.push((
                    "time",
                    format!("the ledger time of n{node} is over an hour ahead of every clock"),
                ));
            }
            uncertified.push(
                ledger
                    .blocks(0, usize::MAX)
                    .filter(|block| !block.certified)
                    .count(),
            );
            let mut certifiable = None;
            for block in ledger.blocks(0, usize::MAX) {
                let (index, own) = (block.header.index, (*node, block.digest));
                self.compared.insert(index);
                self.chains.add(index, block.digest.0, block.header.previous.0);
                let (other, digest) = *computed.entry(index).or_insert(own);
                if digest != block.digest {
                    found.push((
                        "agreement",
                        format!("block {index} differs between n{other} and n{node}"),
                    ));
                }
                // A forger can add its own signature to any header, and those that it received but never logged.
                let mut signers: BTreeSet<u64> = honest.iter().map(|(node, _)| *node).collect();
                signers.retain(|node| self.chains.has_signed(*node, block.digest.0));
                signers.extend(block.signatures.keys().chain(&self.forgers));
                if block.voters.certified_by(&signers) {
                    certifiable = Some(block.digest.0);
                }
            }
            found.extend(certifiable.and_then(|block| self.chains.certified(block)));
        }
        for host in world
            .nodes()
            .iter()
            .filter(|host| !self.faulty.contains(&host.id()))
        {
            let signed = wal::signed(host.disk());
            found.extend(signed.and_then(|(_, block)| self.chains.signed(host.id(), block)));
        }
        self.uncertified = uncertified.into_iter().min().unwrap_or(0);
    }

    /// Adds the counters and the evidence.
    pub(super) fn add_to(&self, report: &mut Report) {
        let refused = self
            .refused
            .iter()
            .filter(|(_, sender)| self.forgers.contains(sender));
        report.count(REFUSED, refused.count() as u64);
        let checkers: &[&'static str] = match self.forges_log {
            true => &["forgery", "agreement", "one history"],
            false if self.forgers.is_empty() => &[],
            false => &["forgery"],
        };
        for checker in checkers {
            report.checked(checker, self.compared.len() as u64, "block(s) compared");
        }
        if self.forges_log {
            report.checked("one chain", self.chains.signatures(), "signature(s) compared");
            report.count("uncertified blocks", self.uncertified as u64);
        }
    }
}

//! The checker of a disaster run: compares all certificates that any node ever held.

use std::collections::{BTreeMap, BTreeSet};

use checkers::Checker;
use checkers::consensus::agreement;
use ledger::log::generation::Lineage;
use ledger::query::certificate::{Proof, Verdict};
use ledger::query::consistency::{Conflict, History};
use ledger::{Digest, Epoch};

use crate::outcome::Report;

/// A certified seal: version 0 for the one meter.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Certified {
    pub(super) lineage: Lineage,
    pub(super) epoch: Epoch,
    pub(super) digest: Digest,
    block: u64,
}

impl Certified {
    pub(super) fn new(proof: &Proof, lineage: Lineage) -> Self {
        Certified {
            lineage,
            epoch: proof.seal.epoch,
            digest: proof.seal.digest(),
            block: proof.header.index,
        }
    }

    /// What may have only one certified seal.
    fn key(&self) -> (&Lineage, Epoch) {
        (&self.lineage, self.epoch)
    }

    /// Whether a recovery in the lineage `later` cut the history before this seal.
    fn is_abandoned_by(&self, later: &Lineage) -> bool {
        let recovery = later
            .0
            .strip_prefix(&self.lineage.0[..])
            .and_then(|after| after.first());
        recovery.is_some_and(|recovery| self.block > recovery.block)
    }
}

#[derive(Default)]
pub(super) struct Certificates {
    /// Every certified seal seen so far, with its index in `verifier`.
    seen: BTreeMap<Certified, usize>,
    /// The consistency check of `gridseal verify`, fed with all those certificates.
    verifier: History,
    /// The generations in which a majority was rolled back.
    pub(super) rolled_back: BTreeSet<Lineage>,
}

impl Certificates {
    pub(super) fn add(&mut self, certified: Certified, proof: &Proof, verdict: &Verdict) {
        if !self.seen.contains_key(&certified) {
            self.verifier.add(proof, verdict, &certified.lineage);
            self.seen.insert(certified, self.seen.len());
        }
    }

    /// The seals that the ledger of this generation must have.
    pub(super) fn kept_in(&self, lineage: &Lineage) -> Vec<Certified> {
        let is_kept =
            |seal: &&Certified| !seal.is_abandoned_by(lineage) && !self.rolled_back.contains(&seal.lineage);
        self.seen.keys().filter(is_kept).cloned().collect()
    }

    /// Returns the violations, each with its checker.
    pub(super) fn check(&self, report: &mut Report) -> Vec<(Checker, String)> {
        let mut contradicted = BTreeSet::new();
        let mut abandoned = BTreeSet::new();
        for conflict in self.verifier.conflicts() {
            match conflict {
                Conflict::Contradiction { proofs, .. } => contradicted.extend(proofs),
                Conflict::Abandoned { proof, .. } => {
                    abandoned.insert(proof);
                }
            }
        }

        report.count("certificates", self.seen.len() as u64);
        report.checked(
            Checker::OneHistory,
            self.seen.len() as u64,
            "certificate(s) compared",
        );
        report.count("a contradiction was reported", contradicted.len() as u64);
        report.count("an abandoned certificate was reported", abandoned.len() as u64);

        let contested = agreement::contested(self.seen.keys().map(|seal| (seal.key(), seal.digest)));
        let mut violations = Vec::new();
        for (seal, number) in &self.seen {
            let has_conflict = contested.contains(&seal.key());
            let is_reported = contradicted.contains(number);
            let problem = self
                .contradiction_problem(seal, has_conflict, is_reported)
                .or_else(|| {
                    let is_abandoned = self.seen.keys().any(|other| seal.is_abandoned_by(&other.lineage));
                    let is_misclassified = is_abandoned != abandoned.contains(number);
                    is_misclassified
                        .then_some("is misclassified by the verifier as abandoned or not abandoned")
                });

            if let Some(problem) = problem {
                let epoch = seal.epoch;
                let generation = seal.lineage.number();
                let what = format!("the certificate for epoch {epoch} of generation {generation} {problem}");
                violations.push((Checker::OneHistory, what));
            }
        }
        violations
    }

    /// Checks that a seal is contradicted only after a rollback, and that the verifier then reports it.
    /// `has_conflict` is our own finding, and `is_reported` the verifier's.
    fn contradiction_problem(
        &self,
        seal: &Certified,
        has_conflict: bool,
        is_reported: bool,
    ) -> Option<&'static str> {
        let is_rolled_back = self.rolled_back.contains(&seal.lineage);

        // A later generation's proofs name the last block of the branch that it continues.
        let follows_rollback = self
            .rolled_back
            .iter()
            .any(|earlier| seal.lineage.0.starts_with(&earlier.0));

        if (has_conflict && !is_rolled_back) || (is_reported && !follows_rollback) {
            Some("is contradicted, although no majority was rolled back")
        } else if has_conflict && !is_reported {
            Some("is contradicted, and the verifier doesn't report it")
        } else {
            None
        }
    }
}

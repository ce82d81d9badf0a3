//! Replays a kept log through a new ledger, and compares the result with what the nodes signed.
//!
//! The ledger checks every envelope's signature and rights again, and accepts a node's signature only under
//! the header that it has computed itself. So a block is certified here only if a quorum signed exactly the
//! replayed result. The genesis is all that is trusted.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;

use causes::{Explain, Failure, Message, message};
use ledger::state::archive::EvictionPolicy;
use ledger::{Applied, Digest, Entry, Genesis, Ledger, NodeId, Outcome, Refusal};
use raft::Payload;
use serde::Serialize;

use super::record::Record;
use super::spill::Spill;
use crate::community::RunError;

/// Why an audit fails.
#[derive(Debug, thiserror::Error)]
pub enum AuditError {
    /// The log is not the one that led to the certificates.
    #[error("{0}")]
    Mismatch(Message),
    /// The log can't be audited by this build, or the scratch file failed.
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// The summary of an audit.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Report {
    /// The number of log entries.
    pub entries: u64,
    /// The last log index.
    pub index: u64,
    /// The number of signed actions that were accepted, excluding retries.
    pub actions: u64,
    /// The number of signed actions that were refused.
    pub refused: u64,
    /// The number of seals.
    pub seals: u64,
    /// The number of seal blocks.
    pub blocks: u64,
    /// The number of blocks that a quorum signed, directly or through a later block.
    pub certified: u64,
    /// The index and digest of the newest certified block.
    pub newest: Option<(u64, Digest)>,
    /// The voters at the end of the log.
    pub voters: BTreeSet<NodeId>,
    /// The number of recoveries.
    pub recoveries: u32,
    /// The nodes whose signatures in the log are for other headers, each with the first such block.
    pub dissenters: BTreeMap<NodeId, u64>,
}

/// An audit in progress.
pub struct Replay {
    genesis: Genesis,
    ledger: Ledger,
    spill: Spill,
    /// The nodes that must vote until the admins remove them.
    established: BTreeSet<NodeId>,
    /// The nodes that signed a different header, by block index.
    contradicted: BTreeMap<u64, BTreeSet<NodeId>>,
    report: Report,
}

impl Replay {
    /// Starts an audit at the genesis. Epochs that `policy` selects are evicted to `scratch`, which must be
    /// an empty file.
    pub fn new(genesis: Genesis, scratch: File, policy: EvictionPolicy) -> Replay {
        Replay {
            established: genesis.nodes.iter().map(|(node, _)| *node).collect(),
            genesis,
            ledger: Ledger::new(),
            spill: Spill::new(scratch, policy),
            contradicted: BTreeMap::new(),
            report: Report::default(),
        }
    }

    /// Applies the next record.
    ///
    /// # Errors
    /// See [`AuditError`].
    pub fn apply(&mut self, index: u64, record: Record) -> Result<(), AuditError> {
        self.step(index, &record).map(drop)
    }

    /// The ledger after the records so far.
    pub fn ledger(&self) -> &Ledger {
        &self.ledger
    }

    /// The number of recoveries so far.
    pub fn recoveries(&self) -> u32 {
        self.report.recoveries
    }

    /// Like [`Replay::apply`]. If the record is a valid entry of the ledger, returns it with its results.
    pub fn step(&mut self, index: u64, record: &Record) -> Result<Option<(Entry, Applied)>, AuditError> {
        if self.ledger.applied().is_some_and(|applied| index <= applied) {
            return Err(mismatch(index, "is out of order"));
        }
        let mut executed = None;
        match record {
            Record::Entry(Payload::Blank) => self.ledger.apply_blank(index),
            Record::Entry(Payload::Membership(configs)) => {
                self.check_voters(index, configs)?;
                self.ledger.apply_membership(index, configs.clone());
            }
            Record::Entry(Payload::App(bytes)) => executed = self.entry(index, bytes)?,
            Record::Recovery(recovery, cosignatures) => {
                let recovered = self.ledger.recover_jointly(recovery, cosignatures);
                recovered.map_err(|why| {
                    mismatch(
                        index,
                        format!("is a recovery that the replayed ledger refuses: {why}"),
                    )
                })?;
                self.established.clone_from(&self.ledger.members().voters);
                self.report.recoveries += 1;
            }
        }
        self.report.entries += 1;
        self.report.index = index;
        Ok(executed)
    }

    /// The number of billing runs recorded so far. [`Replay::finish`] computes them again.
    pub fn billing_runs(&self) -> usize {
        self.ledger
            .all_records()
            .map(|(_, records)| records.runs().count())
            .sum()
    }

    /// Whether a market has been opened so far.
    pub fn has_markets(&self) -> bool {
        self.ledger.markets().next().is_some()
    }

    /// The number of order books cleared so far.
    pub fn clearings(&self) -> usize {
        self.ledger
            .markets()
            .map(|(_, market)| market.clearings().len())
            .sum()
    }

    /// The index of the newest block that is certified so far.
    pub fn certified(&self) -> Option<u64> {
        self.ledger.certified()
    }

    /// Ends the audit. `claimed` are certified blocks according to the log's source or to proofs, which the
    /// replay must have certified.
    ///
    /// # Errors
    /// A claimed block was not certified, or a billing run differs from its record.
    pub fn finish(self, claimed: &[(u64, Digest)]) -> Result<Report, AuditError> {
        self.check_claims(claimed)?;
        super::runs::check(&self.ledger, &self.spill).map_err(|error| match error {
            RunError::CannotBill(what) => AuditError::Mismatch(what),
            other => io::Error::other(other).into(),
        })?;
        Ok(Report {
            voters: self.established,
            ..self.report
        })
    }

    /// Checks that the replay has certified these blocks.
    pub fn check_claims(&self, claimed: &[(u64, Digest)]) -> Result<(), AuditError> {
        if self.ledger.genesis().is_none() {
            return Err(AuditError::Mismatch("the log has no genesis".into()));
        }
        for (index, digest) in claimed {
            match self.ledger.block(*index) {
                Some(block) if block.digest != *digest => {
                    return Err(mismatch(
                        *index,
                        format!("gives the header {}, but {digest} is certified", block.digest),
                    ));
                }
                Some(block) if block.certified => {}
                Some(_) => {
                    return Err(mismatch(
                        *index,
                        "gives a block for which the log lacks a quorum's signatures",
                    ));
                }
                None => {
                    return Err(mismatch(
                        *index,
                        "is missing or gives no block, but one is certified",
                    ));
                }
            }
        }
        Ok(())
    }

    fn entry(&mut self, index: u64, bytes: &[u8]) -> Result<Option<(Entry, Applied)>, AuditError> {
        if let Some(version) = Entry::unknown_version(bytes) {
            let message =
                format!("log entry {index} has version {version}: audit with the cluster's newer build");
            return Err(io::Error::other(message).into());
        }
        let Ok(entry) = Entry::decode(bytes) else {
            self.ledger.apply_raw(index, bytes);
            return Ok(None);
        };
        for epoch in self.ledger.needs(&entry) {
            self.spill.load(&mut self.ledger, epoch)?;
        }
        let applied = self.ledger.apply(index, &entry);
        if matches!(applied.outcome, Some(Outcome::Began { cluster, .. }) if cluster != self.genesis.cluster())
        {
            return Err(mismatch(index, "is the genesis of another cluster"));
        }
        self.count(&applied);
        self.check_signatures(&applied)?;
        if !applied.certified.is_empty() {
            self.spill.evict(&mut self.ledger)?;
        }
        Ok(Some((entry, applied)))
    }

    fn count(&mut self, applied: &Applied) {
        let report = &mut self.report;
        for answer in applied.answers.iter().filter(|answer| !answer.duplicate) {
            match answer.outcome.refusal() {
                None => report.actions += 1,
                Some(_) => report.refused += 1,
            }
        }
        if let Some(header) = &applied.block {
            report.blocks += 1;
            let is_clearing = |event: &&ledger::Event| matches!(event, ledger::Event::Cleared(_));
            let clearings = applied.events.iter().take_while(is_clearing).count();
            report.seals += u64::from(header.count) - clearings as u64;
        }
        report.certified += applied.certified.len() as u64;
        if let Some(block) = applied
            .certified
            .last()
            .and_then(|index| self.ledger.block(*index))
        {
            report.newest = Some((block.header.index, block.digest));
        }
    }

    fn check_signatures(&mut self, applied: &Applied) -> Result<(), AuditError> {
        for answer in &applied.attestations {
            if !matches!(
                answer.result,
                Err(Refusal::HeaderDiffers { .. } | Refusal::UnknownBlock { .. })
            ) {
                continue;
            }
            self.report.dissenters.entry(answer.node).or_insert(answer.index);
            let signers = self.contradicted.entry(answer.index).or_default();
            signers.insert(answer.node);
            let block = self.ledger.block(answer.index);
            if block
                .map_or(self.ledger.voters(), |block| &block.voters)
                .certified_by(signers)
            {
                let what = format!(
                    "doesn't give the block that nodes {signers:?}, a quorum, signed; the last block that matches is {}",
                    self.report
                        .newest
                        .map_or("none".to_owned(), |(index, _)| index.to_string())
                );
                return Err(mismatch(answer.index, what));
            }
        }
        if let Some(newest) = applied.certified.last() {
            self.contradicted = self.contradicted.split_off(&(newest + 1));
        }
        Ok(())
    }

    /// Checks a change of voters. Raft's membership entries are unsigned, so a forged one could let a single
    /// node certify blocks.
    fn check_voters(&mut self, index: u64, configs: &[BTreeSet<NodeId>]) -> Result<(), AuditError> {
        let members = self.ledger.members();
        let is_removed = |node: &NodeId| members.removed.contains(node);
        let is_allowed = |node: &NodeId| {
            self.established.contains(node) || members.voters.contains(node) || is_removed(node)
        };
        let fits = |config: &BTreeSet<NodeId>| {
            config.iter().all(is_allowed) && self.established.difference(config).all(is_removed)
        };
        if configs.is_empty() || !configs.iter().all(fits) {
            return Err(mismatch(
                index,
                format!("makes {configs:?} the voters, which no admin action allows"),
            ));
        }
        if let [voters] = configs {
            self.established.clone_from(voters);
        }
        Ok(())
    }
}

fn mismatch(index: u64, what: impl std::fmt::Display) -> AuditError {
    AuditError::Mismatch(format!("log entry {index} {what}").into())
}

impl Explain for AuditError {
    fn explain(&self) -> Failure {
        match self {
            AuditError::Mismatch(what) => Failure::refused(message!("the audit failed: {what}"; what = what)),
            AuditError::Io(error) => Failure::usage(error.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use ed25519_dalek::Signer as _;
    use futures::FutureExt as _;
    use ledger::{Action, Body, Signature};
    use loggen::cluster::{Cluster, attestation, node_key, public};
    use phrases::{Says as _, phrase};

    use super::*;
    use crate::community::{Progress, Query, Resident, compute, example};

    /// Audits a log in which two voters have signed a run, with another root if `is_forged`.
    fn audit(is_forged: bool) -> Result<Report, AuditError> {
        let mut cluster = Cluster::newest();
        cluster.now = example::EPOCHS.end * 900_000;
        let layout = example::apply(&cluster.ledger, &example::terms());
        for action in layout.into_iter().chain(example::sealed_values(example::EPOCHS)) {
            assert_eq!(cluster.act(action).refusal(), None);
        }
        let header = cluster.ledger.head().expect("a block").header.clone();
        let attestations = [1, 2]
            .map(|node| attestation(node, &node_key(node), &header))
            .into();
        cluster.apply(Body::Attestations { attestations });
        let query = Query {
            community: example::ids().community(),
            month: "2023-08".parse().expect("a month"),
            entry: cluster.index,
            secret: Digest::ZERO,
            recorded: None,
            accepted: causes::Accepted::default(),
        };
        let computed = compute(
            &Resident(cluster.ledger.read_copy()),
            &query,
            &Progress::default(),
            || (),
        )
        .now_or_never();
        let mut run = computed
            .expect("no I/O")
            .expect("a run")
            .signable()
            .expect("no obstacle")
            .clone();
        run.root.0[0] ^= u8::from(is_forged);
        let message = run
            .header()
            .signed_bytes(cluster.ledger.cluster(), &query.community);
        let signatures = [1, 2]
            .map(node_key)
            .map(|key| (public(&key), Signature(key.sign(&message).to_bytes())));
        let record = ledger::model::record::Record::Run {
            run: run.into(),
            signatures: signatures.into(),
        };
        cluster.act(Action::Record {
            asset: query.community,
            record,
        });
        cluster.act(example::value("flat", example::START, 5, "l"));

        let eager = EvictionPolicy {
            after_epochs: 0,
            keep_seals: 0,
            keep_statements: 0,
        };
        let genesis = cluster.ledger.genesis().expect("it has begun").clone();
        let mut replay = Replay::new(genesis, tempfile::tempfile()?, eager);
        for (index, bytes) in cluster.log {
            replay.apply(index, Record::Entry(Payload::App(bytes.into())))?;
        }
        assert_eq!(replay.billing_runs(), 1);
        assert!(replay.ledger.archived_epochs().count() > 4);
        replay.finish(&[])
    }

    #[test]
    fn an_audit_finds_billing_runs_that_a_quorum_signed_without_computing_them() {
        audit(false).expect("the run matches");
        let found = audit(true).expect_err("the root differs");
        assert!(
            matches!(&found, AuditError::Mismatch(what) if what.says(phrase!("billing run 1"))),
            "{found}"
        );
    }
}

//! Raft's state machine: decodes committed entries and applies them to the ledger.
//!
//! Outcomes go to the waiting requests, and entries with their events to the actors. Applying never waits or
//! fails: the ledger refuses an undecodable entry, identically on every node, and archived epochs are loaded
//! beforehand.

mod entry;
mod log_check;
mod long_steps;
mod publisher;
mod requests;
mod storage;
#[cfg(test)]
mod tests;
mod work;

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;

use bytes::Bytes;
use ledger::{Applied, Entry, Ledger};
use parking_lot::RwLock;
use raft::{
    Attachments, BoxFuture, Capture, Committed, Payload, Position, RestoreError, SnapshotVerifier,
    StateMachine,
};

use self::entry::envelopes_of;
pub(crate) use self::log_check::LogCheck;
pub(crate) use self::publisher::Publisher;
pub(crate) use self::requests::Requests;
use self::storage::Preparation;
pub(crate) use self::storage::Storage;
use self::work::SEALED_EPOCH_BYTES;
use crate::checkpoint::certifier::Certifier;
use crate::checkpoint::snapshot::{self, Snapshot};
use crate::checkpoint::verifier::Verifier;
use crate::fault_injection::machine::MachineFaults;
use crate::runtime::checkpoints;
use crate::runtime::feed::RestorePoint;
use crate::runtime::no_effect;
use crate::runtime::read_view::ReadView;

/// All parts log under one target, which operators' filters may name.
const LOG_TARGET: &str = module_path!();

/// The state machine of one node.
pub(crate) struct Machine {
    pub(crate) ledger: Arc<RwLock<Ledger>>,
    /// Serves queries during long steps.
    pub(crate) view: ReadView,
    pub(crate) storage: Storage,
    pub(crate) requests: Requests,
    pub(crate) publisher: Publisher,
    pub(crate) log_check: LogCheck,
    pub(crate) certifier: Arc<Certifier>,
    pub(crate) verifier: Arc<Verifier>,
    /// The work of sealing since [`StateMachine::take_extra_work`] was last called, in bytes.
    pub(crate) sealing_work: u64,
    pub(crate) faults: MachineFaults,
}

impl Machine {
    /// Applies an entry of any kind. Returns whether it certified any blocks.
    fn apply_committed(&mut self, ledger: &mut Ledger, committed: Committed) -> bool {
        self.storage.keep(&committed);

        let mut certified = false;
        match committed.payload {
            Payload::App(bytes) => certified = self.apply_entry(ledger, committed.index, &bytes),
            Payload::Membership(configs) => ledger.apply_membership(committed.index, configs),
            Payload::Blank => ledger.apply_blank(committed.index),
        }

        self.publisher.status_cell.set_applied_term(committed.term);
        self.storage.archive.plan(ledger);
        self.publisher.peer_keys.publish(ledger);
        self.storage.offer_checked_epochs(ledger);
        certified
    }

    /// Applies an entry of the ledger. Returns whether it certified any blocks.
    fn apply_entry(&mut self, ledger: &mut Ledger, index: u64, bytes: &Bytes) -> bool {
        let entry = match self.storage.decode(index, bytes) {
            Ok(entry) => entry,
            Err(error) => {
                tracing::warn!(index, %error, "undecodable log entry; refused");
                ledger.apply_raw(index, bytes);
                return false;
            }
        };

        let applied = match self.faults.apply_falsified(ledger, index, &entry) {
            Some(applied) => applied,
            None => long_steps::apply(ledger, &self.view, index, &entry),
        };

        // Update the status before answering, so that a client never reads a status that is older than its
        // receipt.
        self.publisher.status_cell.update(ledger);
        self.log_check.check_genesis(&entry, &applied);
        self.log_check.check_attestations(ledger, &applied);

        let envelopes = envelopes_of(&entry);
        log_progress(envelopes.len(), &applied);
        self.publisher.report_blocks(&applied);
        no_effect::log(&applied);
        self.requests.answer(ledger, index, envelopes, &applied);

        let has_certified = !applied.certified.is_empty();
        self.sealing_work += work::replay_bytes(&entry, &applied);
        self.publisher
            .publish_entry(ledger, entry, applied, bytes.len() as u64);
        has_certified
    }
}

/// Logs an entry that has requests or makes a block, and the blocks that an entry certifies.
fn log_progress(envelopes: usize, applied: &Applied) {
    if envelopes > 0 || applied.block.is_some() {
        let results = applied.block.as_ref().map(|header| header.count);
        tracing::debug!(index = applied.index, envelopes, results, "applied");
    }
    for index in &applied.certified {
        tracing::debug!(index, by_entry = applied.index, "certified");
    }
}

impl StateMachine for Machine {
    /// Applies backpressure while the archive or the actors have fallen behind.
    fn room(&mut self) -> Option<BoxFuture<'static, ()>> {
        self.storage
            .archive
            .room()
            .or_else(|| self.publisher.backlog.room())
    }

    /// Halts at an entry that needs a newer build, because refusing it and continuing would make the ledger
    /// diverge.
    fn prepare(&mut self, batch: &[Committed]) -> Option<Preparation> {
        let unknown = batch.iter().find_map(|committed| match &committed.payload {
            Payload::App(bytes) => Some((committed.index, Entry::unknown_version(bytes)?)),
            _ => None,
        });
        if let Some((index, version)) = unknown {
            let newest = ledger::log::entry::NEWEST;
            let message = format!(
                "entry {index} of the log has version {version}, and this build knows up to {newest}: start this node with the cluster's newer build"
            );
            return Some(Box::pin(async move { Err(io::Error::other(message).into()) }));
        }

        self.storage.prepare(&self.ledger, batch)
    }

    fn apply(&mut self, batch: Vec<Committed>) {
        let shared = Arc::clone(&self.ledger);
        let mut ledger = shared.write();

        let mut certified = false;
        let mut entries = batch.into_iter();
        let inline_until = self.sealing_work + SEALED_EPOCH_BYTES;
        while self.sealing_work < inline_until
            && let Some(committed) = entries.next()
        {
            certified |= self.apply_committed(&mut ledger, committed);
        }

        // Many small seals would delay heartbeats like a large one. One thread switch serves all after the
        // first.
        threads::block_in_place_if(entries.len() > 0, || {
            for committed in entries {
                certified |= self.apply_committed(&mut ledger, committed);
            }
        });

        self.publisher.status_cell.update(&ledger);
        self.storage.archive.applied(&mut ledger, certified);
        long_steps::prepare_sealing(&mut ledger, &self.view);
        self.certifier.follow(&ledger);
        self.verifier.applied(ledger.applied());
    }

    fn take_extra_work(&mut self) -> u64 {
        std::mem::take(&mut self.sealing_work) + self.storage.archive.take_written()
    }

    /// True once all blocks are certified. A node signs only blocks it computed, so it can't sign those in an
    /// installed snapshot.
    fn is_settled(&self) -> bool {
        let ledger = self.ledger.read();
        ledger.head().is_none_or(|block| block.certified)
    }

    fn snapshot(&mut self) -> Capture {
        let kept = self.storage.kept_log.as_ref().map(|log| log.contents());
        snapshot::uncertified(&self.ledger.read(), kept)
    }

    /// The replica asks a machine that isn't settled only when the snapshot is overdue.
    fn request_checkpoint(&mut self) -> bool {
        self.certifier.request(!self.is_settled())
    }

    fn is_checkpoint(&self, entry: &Committed) -> bool {
        matches!(&entry.payload, Payload::App(bytes) if *bytes == *checkpoints::ENTRY)
    }

    fn checkpoint(&mut self, position: Position) {
        let rules = self.ledger.read().rules();
        if self.log_check.check_checkpoint(rules, position.index()) {
            self.certifier.capture(position);
        }
    }

    fn verifier(&self) -> Option<Arc<dyn SnapshotVerifier>> {
        Some(Arc::<Verifier>::clone(&self.verifier))
    }

    fn forger(&self) -> Option<Arc<dyn raft::Forger>> {
        self.faults.forger.clone()
    }

    fn attachments(&self) -> Option<Attachments> {
        Some(self.storage.archive.attachments().clone())
    }

    fn attached(&self) -> BTreeSet<String> {
        self.storage.files(&self.ledger)
    }

    fn restore(&mut self, _: Bytes, _: u64) -> Result<(), RestoreError> {
        Err(RestoreError(
            "a snapshot can't be checked without its position".to_owned(),
        ))
    }

    fn restore_at(&mut self, snapshot: Bytes, position: &Position) -> Result<(), RestoreError> {
        let index = position.index();

        // Verify before changing anything, so that a refused snapshot leaves the node as it was.
        let Snapshot {
            ledger: restored,
            kept,
            ..
        } = self.verifier.open(&snapshot, position).map_err(RestoreError)?;

        if let Some(log) = &self.storage.kept_log
            && let Some(kept) = kept
        {
            log.replace(kept);
        }
        self.certifier.follow(&restored);
        let origin = RestorePoint::of(&restored);

        let shared = Arc::clone(&self.ledger);
        let mut ledger = shared.write();
        *ledger = restored;
        self.publisher.status_cell.update(&ledger);
        self.requests.answer_covered(&ledger, index);

        self.publisher.publish_restored(&ledger, index, origin);
        self.storage.archive.restored(&mut ledger);
        self.storage.offer_checked_epochs(&mut ledger);
        Ok(())
    }
}

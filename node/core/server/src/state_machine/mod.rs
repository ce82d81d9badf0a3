//! Raft's state machine: decodes committed entries and applies them to the ledger.
//!
//! Outcomes go to the waiting requests, and entries with their events to the actors. Applying never waits or
//! fails: the ledger refuses an undecodable entry, identically on every node, and archived epochs are loaded
//! beforehand.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::sync::Arc;

use bytes::Bytes;
use causes::Message;
use ed25519_dalek::SigningKey;
use ledger::checkpoint::RULES as CHECKPOINT_RULES;
use ledger::state::ledger::CheckedEpochs;
use ledger::{Applied, Body, Digest, Entry, Envelope, Epoch, Event, Ledger, NodeId, Outcome, Refusal};
use parking_lot::RwLock;
use raft::{
    AttachmentError, Attachments, BoxFuture, Capture, Committed, Payload, Position, RestoreError,
    SnapshotVerifier, StateMachine,
};
use tokio::sync::{mpsc, watch};

use crate::archive::Archive;
use crate::audit::kept_log::KeptLog;
use crate::audit::record::Record;
use crate::backend::Receipt;
use crate::backend::waiters::{Completion, Waiters};
use crate::base::seal_events::{SealEvent, SealObserver};
use crate::checkpoint::certifier::Certifier;
use crate::checkpoint::snapshot::{self, Snapshot};
use crate::checkpoint::verifier::Verifier;
use crate::fault_injection::byzantine::{self, ByzantineConfig, Misbehaviour};
use crate::keys::peer_keys::PeerKeys;
use crate::limits::rate::RateLimiter;
use crate::runtime::alarm::Alarms;
use crate::runtime::checkpoints;
use crate::runtime::events::{Events, cleared_bytes};
use crate::runtime::feed::{ApplyEvent, Backlog, RestorePoint};
use crate::runtime::no_effect;
use crate::runtime::read_view::ReadView;
use crate::runtime::status::StatusCell;

/// The maximum number of blocks for which conflicting signatures are tracked.
const MAX_CONTRADICTED: usize = 1024;

/// A seal is about as much work as this many bytes of settlements, both to replay and for the actors. Towards
/// a snapshot, each statement that sealing books counts the same.
const SEAL_BYTES: u64 = 200;
/// What sealing an epoch counts towards a snapshot besides its seals. With few meters, its block and tables
/// are most of a replay.
const SEALED_EPOCH_BYTES: u64 = 4 << 10;

/// The [size](Ledger::sealing_size) up to which an epoch is sealed on the async executor, which saves a
/// thread switch.
const MAX_INLINE_SEAL: usize = 256;

/// The total size of preparation steps after which preparation yields to the next batch of entries.
const PREPARED_PER_BATCH: usize = 16_384;
/// The size from which a preparation step runs off the async executor, because it would delay other tasks.
const LARGE_STEP: usize = 1024;

/// The state machine of one node.
pub(crate) struct Machine {
    pub(crate) ledger: Arc<RwLock<Ledger>>,
    /// Serves queries during long steps.
    pub(crate) view: ReadView,
    /// The ledger's status, readable without its lock.
    pub(crate) status_cell: StatusCell,
    /// The node's event stream.
    pub(crate) events: Events,
    pub(crate) seal_observer: SealObserver,
    pub(crate) waiters: Arc<Waiters>,
    pub(crate) rates: Arc<RateLimiter>,
    pub(crate) actors: mpsc::UnboundedSender<ApplyEvent>,
    pub(crate) backlog: Arc<Backlog>,
    pub(crate) alarms: Alarms,
    pub(crate) archive: Arc<Archive>,
    /// Present if the cluster keeps its log.
    pub(crate) kept_log: Option<Arc<KeptLog>>,
    /// The entries already decoded to find the epochs that they need, with their indices.
    pub(crate) decoded: VecDeque<(u64, Entry)>,
    /// What the node knew before its restart, until the ledger reaches the state for which that holds.
    pub(crate) checked_epochs: Option<CheckedEpochs>,
    /// The work of sealing since [`StateMachine::take_extra_work`] was last called, in bytes.
    pub(crate) sealing_work: u64,
    /// The digest of the genesis that this node was started with.
    pub(crate) cluster: Digest,
    /// Set once the log turns out to be another cluster's.
    pub(crate) foreign: watch::Sender<Option<Message>>,
    /// The nodes that signed a header different from this node's, by block index.
    pub(crate) contradicted: BTreeMap<u64, BTreeSet<NodeId>>,
    pub(crate) peer_keys: PeerKeys,
    pub(crate) certifier: Arc<Certifier>,
    pub(crate) verifier: Arc<Verifier>,
    /// For demonstrations: changes the snapshots that this node sends.
    pub(crate) forger: Option<Arc<dyn raft::Forger>>,
    /// For demonstrations: the fault to inject into this ledger, and the gateway's key.
    pub(crate) falsify: Option<(ByzantineConfig, SigningKey)>,
}

impl Machine {
    /// Decodes an entry. Most entries are already decoded and cached.
    fn decode(&mut self, index: u64, bytes: &Bytes) -> Result<Entry, ledger::base::canonical::DecodeError> {
        match self.decoded.pop_front() {
            Some((known, entry)) if known == index => Ok(entry),
            _ => Entry::decode(bytes),
        }
    }

    /// Applies an entry of any kind. Returns whether it certified any blocks.
    fn apply_committed(&mut self, ledger: &mut Ledger, committed: Committed) -> bool {
        if let Some(log) = &self.kept_log {
            log.push(committed.index, &Record::Entry(committed.payload.clone()));
        }

        let mut certified = false;
        match committed.payload {
            Payload::App(bytes) => certified = self.apply_entry(ledger, committed.index, &bytes),
            Payload::Membership(configs) => ledger.apply_membership(committed.index, configs),
            Payload::Blank => ledger.apply_blank(committed.index),
        }

        self.status_cell.set_applied_term(committed.term);
        self.archive.plan(ledger);
        self.peer_keys.publish(ledger);
        self.offer_checked_epochs(ledger);
        certified
    }

    /// Applies an entry of the ledger. Returns whether it certified any blocks.
    fn apply_entry(&mut self, ledger: &mut Ledger, index: u64, bytes: &Bytes) -> bool {
        let entry = match self.decode(index, bytes) {
            Ok(entry) => entry,
            Err(error) => {
                tracing::warn!(index, %error, "undecodable log entry; refused");
                ledger.apply_raw(index, bytes);
                return false;
            }
        };

        let applied = match self.apply_falsified(ledger, index, &entry) {
            Some(applied) => applied,
            None => self.apply_to_ledger(ledger, index, &entry),
        };

        // Update the status before answering, so that a client never reads a status that is older than its
        // receipt.
        self.status_cell.update(ledger);
        self.check_genesis(&entry, &applied);
        self.check_attestations(ledger, &applied);

        let envelopes = envelopes_of(&entry);
        log_progress(envelopes.len(), &applied);
        self.report_blocks(&applied);
        no_effect::log(&applied);
        self.answer_requests(ledger, index, envelopes, &applied);

        let has_certified = !applied.certified.is_empty();
        self.publish(ledger, entry, applied, bytes.len() as u64);
        has_certified
    }

    /// Sealing a large epoch and clearing an order book can take long. They run off the executor, where they
    /// can't delay heartbeats.
    fn apply_to_ledger(&self, ledger: &mut Ledger, index: u64, entry: &Entry) -> Applied {
        let size: usize = sealed_epochs(entry).map(|epoch| ledger.sealing_size(epoch)).sum();
        if size > MAX_INLINE_SEAL {
            return threads::block_in_place(|| {
                if ledger.is_large_seal(entry) {
                    self.view.with_copy(ledger, |ledger| ledger.apply(index, entry))
                } else {
                    ledger.apply(index, entry)
                }
            });
        }

        let now = entry.at.max(ledger.now());
        let clears_market = ledger.next_gate().is_some_and(|gate| gate <= now);
        threads::block_in_place_if(clears_market, || ledger.apply(index, entry))
    }

    /// For demonstrations: applies an entry wrongly. Returns `None`, and applies nothing, unless this node
    /// was told to.
    fn apply_falsified(&self, ledger: &mut Ledger, index: u64, entry: &Entry) -> Option<Applied> {
        let (fault, key) = self.falsify.as_ref()?;
        if index < fault.from {
            return None;
        }

        match fault.what {
            Misbehaviour::Books => {
                let falsified = byzantine::entry(ledger, entry, key, self.cluster);
                Some(ledger.apply(index, &falsified))
            }
            Misbehaviour::Seals => {
                let mut applied = ledger.apply(index, entry);
                byzantine::seals(ledger, &mut applied);
                Some(applied)
            }
            _ => None,
        }
    }

    /// Reports the block that an entry makes, and those that it certifies.
    fn report_blocks(&self, applied: &Applied) {
        if applied.block.is_some() {
            self.seal_observer
                .report(SealEvent::Sealed { block: applied.index });
        }
        for &block in &applied.certified {
            let by_entry = applied.index;
            self.seal_observer
                .report(SealEvent::Certified { block, by_entry });
        }
    }

    /// Gives each envelope's outcome to the rate limiter, and to the requests that wait for it on this node.
    fn answer_requests(&self, ledger: &Ledger, index: u64, envelopes: &[Envelope], applied: &Applied) {
        for ((position, answer), envelope) in (0..).zip(&applied.answers).zip(envelopes) {
            self.rates.applied(ledger, envelope, &answer.outcome);

            let completion = Completion {
                envelope: &answer.envelope,
                signature: Some(&envelope.signature),
                action: answer.let_in.then_some(&answer.action),
            };
            self.waiters.deliver(&completion, || Receipt {
                index,
                position,
                outcome: answer.outcome.clone(),
                duplicate: answer.duplicate,
                now: applied.now,
            });
        }
    }

    /// Completes the waiting requests whose entries a snapshot covers, because this node will never apply
    /// those entries.
    fn answer_covered_requests(&self, ledger: &Ledger, index: u64) {
        for envelope in self.waiters.pending() {
            let Some((action, outcome)) = ledger.remembered(&envelope) else {
                continue;
            };

            let receipt = Receipt {
                index: outcome.index().unwrap_or(index),
                position: 0,
                outcome: outcome.clone(),
                duplicate: true,
                now: ledger.now(),
            };
            let completion = Completion {
                envelope: &envelope,
                signature: None,
                action: Some(&action),
            };
            self.waiters.deliver(&completion, || receipt);
        }
    }

    /// Passes an applied entry to the event stream, and to the actors, which recompute its seals.
    fn publish(&mut self, ledger: &Ledger, entry: Entry, applied: Applied, entry_bytes: u64) {
        let seals = applied.block.as_ref().map_or(0, |header| u64::from(header.count));
        self.sealing_work += (seals + booked_by_sealing(&applied)) * SEAL_BYTES;
        self.sealing_work += sealed_epochs(&entry).count() as u64 * SEALED_EPOCH_BYTES;
        let backlog_bytes = entry_bytes + seals * SEAL_BYTES + cleared_bytes(&applied) as u64;

        let applied = Arc::new(applied);
        self.events.put_entry(Arc::clone(&applied), ledger.state());
        self.feed(ApplyEvent::Applied {
            entry: Arc::new(entry),
            applied,
            bytes: backlog_bytes,
        });
    }

    /// Decodes the entries, and loads the archived epochs that they need.
    fn load_epochs(
        &mut self,
        batch: &[Committed],
    ) -> Option<BoxFuture<'static, Result<(), AttachmentError>>> {
        self.decoded.clear();
        let shared = Arc::clone(&self.ledger);
        let ledger = shared.read();

        // Pause first, so that an epoch which is in memory now is still there when the batch is applied.
        self.archive.pause_evictions();

        // With an empty archive there is nothing to load, so skip decoding the entries.
        ledger.archived_epochs().next()?;

        for committed in batch {
            if let Payload::App(bytes) = &committed.payload
                && let Ok(entry) = Entry::decode(bytes)
            {
                self.decoded.push_back((committed.index, entry));
            }
        }

        let needed = ledger.needs_of_all(self.decoded.iter().map(|(_, entry)| entry));
        if needed.is_empty() {
            return None;
        }

        let archive = Arc::clone(&self.archive);
        Some(Box::pin(async move { archive.load(needed).await }))
    }

    /// Hands the ledger what the node knew before its restart. The ledger takes it only in the state for
    /// which it holds.
    fn offer_checked_epochs(&mut self, ledger: &mut Ledger) {
        let Some(known) = &self.checked_epochs else {
            return;
        };
        if ledger.adopt_checked_epochs(known) {
            self.checked_epochs = None;
        }
    }

    fn feed(&self, event: ApplyEvent) {
        // Count the event before sending it, because the actors subtract it when they are done.
        self.backlog.add(event.bytes());

        // Sending fails only if the actors have stopped, as they do at shutdown.
        let _ = self.actors.send(event);
    }

    /// Reports a log that belongs to another cluster.
    fn check_genesis(&self, entry: &Entry, applied: &Applied) {
        if !matches!(entry.body, Body::Genesis { .. } | Body::GenesisWithRules { .. }) {
            return;
        }
        let Some(Outcome::Began { cluster, .. }) = &applied.outcome else {
            return;
        };
        if *cluster == self.cluster {
            return;
        }

        let message = format!(
            "the log begins with the genesis of cluster {cluster}, but this node was started for {}",
            self.cluster
        );
        tracing::error!(message);
        self.foreign.send_replace(Some(message.into()));
    }

    /// Checks for a quorum that signed a different header or a block unknown here, which means that this
    /// ledger is wrong.
    fn check_attestations(&mut self, ledger: &Ledger, applied: &Applied) {
        for answer in &applied.attestations {
            let block = answer.index;
            let node = answer.node;
            let differs = match &answer.result {
                Err(Refusal::HeaderDiffers { .. }) => true,
                Err(Refusal::UnknownBlock { .. }) => block < applied.index,
                _ => false,
            };
            if !differs {
                continue;
            }

            tracing::warn!(
                node,
                block,
                "a node signed a block that differs from this ledger's"
            );
            let signers = self.contradicted.entry(block).or_default();
            signers.insert(node);

            // Fewer signers may be wrong themselves, and must not be able to silence this node.
            let voters = ledger.block(block).map_or(ledger.voters(), |block| &block.voters);
            if voters.certified_by(signers) {
                let message =
                    format!("nodes {signers:?}, a quorum, signed a block that this ledger didn't make");
                self.alarms.raise(block, message);
            }
        }

        // Stop tracking certified blocks, which no quorum can contradict any more. Of the others keep the
        // newest, to bound memory.
        if let Some(newest) = applied.certified.last() {
            self.contradicted = self.contradicted.split_off(&(newest + 1));
        }
        while self.contradicted.len() > MAX_CONTRADICTED {
            self.contradicted.pop_first();
        }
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
        self.archive.room().or_else(|| self.backlog.room())
    }

    /// Writes the kept log's full chunks, and loads the archived epochs that the entries need. Halts at an
    /// entry that needs a newer build, because refusing it and continuing would make the ledger diverge.
    fn prepare(&mut self, batch: &[Committed]) -> Option<BoxFuture<'static, Result<(), AttachmentError>>> {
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

        let flush = self.kept_log.as_ref().and_then(KeptLog::flush);
        let load = self.load_epochs(batch);
        let Some(flush) = flush else { return load };
        Some(Box::pin(async move {
            flush.await?;
            if let Some(load) = load {
                load.await?;
            }
            Ok(())
        }))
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

        self.status_cell.update(&ledger);
        self.archive.applied(&mut ledger, certified);
        prepare_sealing(&mut ledger, &self.view);
        self.certifier.follow(&ledger);
        self.verifier.applied(ledger.applied());
    }

    fn take_extra_work(&mut self) -> u64 {
        std::mem::take(&mut self.sealing_work) + self.archive.take_written()
    }

    /// True once all blocks are certified. A node signs only blocks it computed, so it can't sign those in an
    /// installed snapshot.
    fn is_settled(&self) -> bool {
        let ledger = self.ledger.read();
        ledger.head().is_none_or(|block| block.certified)
    }

    fn snapshot(&mut self) -> Capture {
        let kept = self.kept_log.as_ref().map(|log| log.contents());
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
        // An honest leader logs a checkpoint only after it has applied the adoption, which therefore comes
        // earlier in the log.
        let rules = self.ledger.read().rules();
        if rules < CHECKPOINT_RULES {
            let message = format!(
                "the log has a checkpoint, which needs rules {CHECKPOINT_RULES}, but this ledger has rules {rules}: \
                 a forged snapshot has hidden their adoption, or the leader is dishonest"
            );
            self.alarms.raise(position.index(), message);
            return;
        }

        self.certifier.capture(position);
    }

    fn verifier(&self) -> Option<Arc<dyn SnapshotVerifier>> {
        Some(Arc::<Verifier>::clone(&self.verifier))
    }

    fn forger(&self) -> Option<Arc<dyn raft::Forger>> {
        self.forger.clone()
    }

    fn attachments(&self) -> Option<Attachments> {
        Some(self.archive.attachments().clone())
    }

    fn attached(&self) -> BTreeSet<String> {
        let chunks = self.kept_log.iter().flat_map(|log| log.files());
        self.ledger
            .read()
            .files()
            .map(|file| file.name.clone())
            .chain(chunks)
            .collect()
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

        if let Some(log) = &self.kept_log
            && let Some(kept) = kept
        {
            log.replace(kept);
        }
        self.certifier.follow(&restored);
        let origin = RestorePoint::of(&restored);

        let shared = Arc::clone(&self.ledger);
        let mut ledger = shared.write();
        *ledger = restored;
        self.status_cell.update(&ledger);
        self.answer_covered_requests(&ledger, index);

        self.peer_keys.publish(&ledger);
        self.events.skip_to(index, ledger.state());
        self.feed(ApplyEvent::Restored(origin));
        self.archive.restored(&mut ledger);
        self.offer_checked_epochs(&mut ledger);
        Ok(())
    }
}

/// Runs some steps that prepare the next epoch for sealing. The batch's outcomes are already delivered.
fn prepare_sealing(ledger: &mut Ledger, view: &ReadView) {
    let mut done = 0;
    while done < PREPARED_PER_BATCH
        && let Some(step) = ledger.next_preparation()
    {
        done += step.size();
        if step.size() >= PREPARED_PER_BATCH {
            // The step borrows the ledger, so it is taken again once the view has made its copy.
            let run = |ledger: &mut Ledger| {
                if let Some(step) = ledger.next_preparation() {
                    step.run();
                }
            };
            threads::block_in_place(|| view.with_copy(ledger, run));
        } else {
            threads::block_in_place_if(step.size() >= LARGE_STEP, || step.run());
        }
    }
}

/// The number of statements that an entry's sealing booked.
fn booked_by_sealing(applied: &Applied) -> u64 {
    if applied.block.is_none() {
        return 0;
    }

    let count = |event: &Event| match event {
        Event::Sealed(sealed) => sealed.statements().count() as u64,
        Event::Booked { statement } => u64::from(statement.contract().is_some()),
        _ => 0,
    };
    applied.events.iter().map(count).sum()
}

/// The signed requests in an entry.
fn envelopes_of(entry: &Entry) -> &[Envelope] {
    match &entry.body {
        Body::Envelopes { envelopes } => envelopes,
        Body::Genesis { .. }
        | Body::GenesisWithRules { .. }
        | Body::Attestations { .. }
        | Body::Tick {}
        | Body::Jump {}
        | Body::Checkpoint {}
        | Body::EmptyBlock {}
        | Body::CompactArchive {} => &[],
    }
}

/// The epochs that an entry seals as a whole.
fn sealed_epochs(entry: &Entry) -> impl Iterator<Item = Epoch> {
    envelopes_of(entry)
        .iter()
        .flat_map(|envelope| envelope.action.epochs_to_seal())
}

#[cfg(test)]
mod tests;

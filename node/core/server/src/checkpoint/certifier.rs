//! Takes a checkpoint from its capture to a certified snapshot, and says why if it can't.
//!
//! Nodes poll the voters for signatures, and each answers with all that it has. No timeout is needed: every
//! voter gets to the newest checkpoint in the log, also after a restart. A node asks for another only if the
//! voters have changed, or it couldn't capture one.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use causes::{Command, Message, message};
use config::identity;
use ed25519_dalek::{Signer as _, SigningKey};
use futures::stream::{FuturesUnordered, StreamExt as _};
use ledger::base::canonical::Canonical as _;
use ledger::checkpoint::{Certificate, Context, RULES};
use ledger::{Digest, Ledger, NodeId, Signature};
use parking_lot::Mutex;
use protocol::response::node::certificate::AwaitedCertificate;
use raft::{AttachmentGuard, Attachments, Position, Replica, Role};
use threads::Priority;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use super::files::add_digests;
use super::snapshot::State;
use super::tally::Tally;
use super::verifier::{Local, ask};
use crate::gateway::peer_protocol::{Request, Response};
use crate::runtime::alarm::Alarms;
use crate::runtime::checkpoints::Signatures;
use crate::runtime::status;

/// How long a snapshot may wait before the reason is reported.
const REPORT_AFTER: Duration = Duration::from_secs(10);
/// The shortest and the longest pause between two attempts.
const MIN_PAUSE: Duration = Duration::from_millis(5);
const MAX_PAUSE: Duration = Duration::from_millis(500);

/// A captured checkpoint, without its state.
struct Job {
    position: Position,
    context: Context,
    /// The index of its newest block.
    newest_block: Option<u64>,
    capture_time: Duration,
    /// Keeps the files that the state refers to from being deleted meanwhile.
    _files: AttachmentGuard,
}

/// The state machine's handle on the certification of checkpoints.
pub(crate) struct Certifier {
    local: Arc<Local>,
    attachments: Attachments,
    /// The newest checkpoint that isn't hashed yet. A node that falls behind skips the ones before it.
    next: Mutex<Option<(Job, State)>>,
}

impl Certifier {
    pub(crate) fn new(local: Arc<Local>, attachments: Attachments) -> Certifier {
        Certifier {
            local,
            attachments,
            next: Mutex::default(),
        }
    }

    /// Notices the adoption of rules 4. Call it whenever the ledger has changed.
    pub(crate) fn follow(&self, ledger: &Ledger) {
        let checkpoints = &self.local.checkpoints;
        if ledger.rules() >= RULES && !checkpoints.is_required() {
            checkpoints.status.send_modify(|status| status.required = true);
            checkpoints.wake.notify_one();
        }
    }

    /// Asks for a snapshot after the newest durable one. Returns `false` if the cluster's rules have no
    /// checkpoints.
    ///
    /// An `overdue` snapshot doesn't wait for its blocks to be certified.
    pub(crate) fn request(&self, overdue: bool) -> bool {
        let Local {
            anchor, checkpoints, ..
        } = &*self.local;
        let is_required = checkpoints.is_required() || anchor.genesis().rules() >= Some(RULES);
        if !is_required {
            return false;
        }

        let durable = self
            .local
            .replica()
            .map_or(checkpoints.certified(), |replica| replica.status().snapshot);
        // Ignore a request that a snapshot has just satisfied; otherwise all nodes would write another one.
        if durable < self.local.ledger.read().applied() {
            checkpoints.progress.lock().overdue |= overdue;
            checkpoints.want(index_after(durable));
        }
        true
    }

    /// Captures the state right after a checkpoint's entry.
    pub(crate) fn capture(&self, position: Position) {
        let Local {
            ledger,
            kept_log,
            checkpoints,
            ..
        } = &*self.local;
        let began = Instant::now();
        let index = position.index();

        let ledger = ledger.read();
        match State::capture(&ledger, kept_log.as_ref().map(|log| log.contents())) {
            Some(state) => {
                let job = Job {
                    context: Context::new(&ledger, position.digest()),
                    position,
                    newest_block: ledger.head().map(|block| block.header.index),
                    _files: self
                        .attachments
                        .hold(state.files.iter().map(|file| file.name.clone())),
                    capture_time: began.elapsed(),
                };
                checkpoints.progress.lock().newest = Some(index);
                *self.next.lock() = Some((job, state));
            }
            // Files from before rules 4 still lack their digests. The task adds them, and asks again.
            None => checkpoints.finish(index),
        }
        checkpoints.want(index);
    }

    /// Certifies checkpoints until the replica stops.
    pub(crate) async fn run(
        self: Arc<Self>,
        replica: Replica,
        key: SigningKey,
        alarms: Alarms,
        ready_at: watch::Receiver<Option<u64>>,
    ) {
        let mut status = replica.watch_status();
        let mut task = Task {
            certifier: &self,
            local: &self.local,
            replica: &replica,
            key,
            alarms,
            ready_at,
            waiting_since: None,
            has_digests: false,
            has_diverged: false,
        };

        let stopped = async { drop(status.wait_for(|status| status.role == Role::Stopped).await) };
        tokio::select! {
            biased;
            () = stopped => {}
            () = task.run() => {}
        }
    }
}

/// The certifier's background task. It works on one checkpoint at a time.
struct Task<'a> {
    certifier: &'a Certifier,
    local: &'a Local,
    replica: &'a Replica,
    key: SigningKey,
    alarms: Alarms,
    /// The commit index at startup, once known.
    ready_at: watch::Receiver<Option<u64>>,
    /// Since when a due snapshot has been waiting.
    waiting_since: Option<Instant>,
    /// Whether the files from before rules 4 have their digests.
    has_digests: bool,
    /// Whether a majority has certified another state than this node's.
    has_diverged: bool,
}

impl Task<'_> {
    async fn run(&mut self) {
        let checkpoints = &self.local.checkpoints;
        loop {
            let next = self.certifier.next.lock().take();
            if let Some((job, state)) = next {
                let index = job.position.index();
                if let Err(error) = self.certify(job, state).await {
                    self.report(Some(format!("hashing the state failed: {error}").into()));
                    sleep(MAX_PAUSE).await;
                }
                checkpoints.finish(index);
                continue;
            }

            if checkpoints.is_required() {
                let problem = self.ask_for_checkpoint().await;
                self.report(problem);
            }
            let delay = self.waiting_since.map_or(MAX_PAUSE, pause);
            let _ = timeout(delay, checkpoints.wake.notified()).await;
        }
    }

    /// Records what a due snapshot is waiting for, or that none is waiting. Some waiting is normal, so the
    /// operator sees the problem only after [`REPORT_AFTER`].
    fn report(&mut self, problem: Option<Message>) {
        let is_stalled = if problem.is_some() {
            self.waiting_since.get_or_insert_with(Instant::now).elapsed() >= REPORT_AFTER
        } else {
            self.waiting_since = None;
            false
        };

        let shown = if is_stalled { problem } else { None };
        self.local.checkpoints.set_problem(self.local.node, shown);
    }

    /// Asks the leader for a checkpoint if a snapshot is due, and returns what that is waiting for.
    async fn ask_for_checkpoint(&mut self) -> Option<Message> {
        let Local {
            node,
            ledger,
            kept_log,
            checkpoints,
            ..
        } = self.local;

        if !self.has_digests {
            let kept = kept_log.as_ref().map(|log| &log.contents);
            if let Err(error) = add_digests(ledger, kept, &self.certifier.attachments).await {
                return Some(format!("a file from before rules {RULES} can't be hashed: {error}").into());
            }
            self.has_digests = true;
        }

        let raft = self.replica.status();
        let (wanted, first_unfinished) = {
            let progress = checkpoints.progress.lock();
            (progress.wanted, index_after(progress.finished))
        };
        // A snapshot from before the adoption of rules 4 has no certificate and can't be sent, so it makes a
        // checkpoint due too.
        if wanted.max(raft.snapshot) <= checkpoints.certified() {
            return None;
        }
        if self.has_diverged {
            return Some("its state differs from the certified one; replace the node".into());
        }
        let Some(leader) = raft.leader else {
            return Some("there is no leader to log a checkpoint".into());
        };

        if leader == *node {
            checkpoints.propose(self.replica, first_unfinished).await;
        } else {
            drop(ask(self.replica, leader, Request::Checkpoint(first_unfinished)).await);
        }
        Some(message!(
            "no checkpoint has arrived from the leader, node {leader}. If a majority responds and this node is not behind, choose another with `{lead}`";
            lead = Command::new("member lead")
        ))
    }

    /// Hashes and signs a checkpoint, and saves it as a snapshot if it gets a certificate.
    async fn certify(&mut self, job: Job, state: State) -> io::Result<()> {
        let (digest, state) = self.hash(&job, state).await?;
        self.sign(&job, digest);

        let Some(certificate) = self.collect(&job, digest).await else {
            return Ok(());
        };
        self.wait_for_blocks(&job).await;

        self.local.checkpoints.set_certified(job.position.index());
        self.report(None);
        self.replica
            .save_snapshot(job.position, state.certified(certificate));
        Ok(())
    }

    /// Hashes a state in the background, and hands it back with its digest.
    async fn hash(&self, job: &Job, state: State) -> io::Result<(Digest, State)> {
        let checkpoints = &self.local.checkpoints;
        let began = Instant::now();

        // Work on a copy, because the archiver may need the cache meanwhile.
        let mut cache = checkpoints.digests.lock().clone();
        let hash = move || (state.digest(&mut cache), state, cache);
        // Hash a replayed checkpoint at low priority, so that it doesn't delay catching up.
        let priority = match *self.ready_at.borrow() {
            Some(ready_at) if job.position.index() > ready_at => Priority::Beside,
            _ => Priority::Behind,
        };
        let (digest, state, cache) = threads::spawn_background(priority, hash).await?;

        *checkpoints.digests.lock() = cache;
        checkpoints
            .status
            .send_modify(|status| status.digest_time = job.capture_time + began.elapsed());
        Ok((digest, state))
    }

    /// Adds this node's signature, if it is a voter with its registered key and has no alarm.
    fn sign(&self, job: &Job, digest: Digest) {
        let key = identity::public(&self.key);
        if job.context.voters().key(self.local.node) != Some(key) || self.alarms.raised() {
            return;
        }

        let signature = Signature(self.key.sign(&job.context.message(digest).0).to_bytes());
        let signatures = Signatures::from([(key, (digest, signature))]);
        self.local.checkpoints.remember(job.position.index(), signatures);
    }

    /// Polls the voters until there is a certificate for `digest`; `None` if there won't be one, or none is
    /// needed any more.
    async fn collect(&mut self, job: &Job, digest: Digest) -> Option<Certificate> {
        let Local {
            node,
            anchor,
            ledger,
            checkpoints,
            ..
        } = self.local;
        let context = &job.context;
        let index = job.position.index();
        let began = Instant::now();
        let voters: BTreeSet<NodeId> = context
            .voters()
            .0
            .iter()
            .flatten()
            .map(|voter| voter.node)
            .collect();

        let mut polls: FuturesUnordered<_> = voters
            .iter()
            .filter(|voter| *voter != node)
            .map(|voter| poll(self.replica, *voter, index, Duration::ZERO))
            .collect();

        // A snapshot from a peer may overtake this checkpoint at any time.
        while checkpoints.certified() < Some(index) {
            let tally = Tally {
                context,
                own_digest: digest,
                signatures: checkpoints.signatures(index),
            };
            if tally.is_outvoted() {
                self.alarms.raise(
                    index,
                    "a majority of the voters certified a state that differs from this ledger's",
                );
                self.has_diverged = true;
                return None;
            }

            let (endorsements, voters_changed) = {
                let ledger = status::read_async(ledger).await;
                (ledger.links().endorsements, ledger.voters() != context.voters())
            };
            let problem = if !anchor.trusts(context, &endorsements) {
                message!(
                    "the voters {voters:?} are not endorsed. If they are the right ones, an admin runs `{endorse}`";
                    endorse = Command::new("member endorse")
                )
            } else if !tally.has_majority() {
                let missing: Vec<String> = voters
                    .iter()
                    .filter(|voter| !tally.agrees(**voter))
                    .map(NodeId::to_string)
                    .collect();
                format!(
                    "no majority has signed checkpoint {index}. Check that these nodes run without an alarm and with their registered keys: {}",
                    missing.join(", ")
).into()
            } else {
                return Some(tally.certificate(endorsements));
            };

            // Former voters may never answer, and a newer checkpoint shouldn't wait for this one. In both
            // cases the voters still get the time that one request may take.
            let is_outdated = voters_changed || self.is_superseded();
            if is_outdated && began.elapsed() >= self.replica.timing().read {
                return None;
            }
            self.report(Some(problem));

            tokio::select! {
                biased;
                Some((voter, offered)) = polls.next() => {
                    checkpoints.remember(index, tally.accept(&offered));
                    polls.push(poll(self.replica, voter, index, pause(began)));
                }
                () = sleep(MAX_PAUSE) => {}
            }
        }
        None
    }

    /// A node that installs a snapshot can't sign the blocks in it, so they should be certified before the
    /// log is purged.
    async fn wait_for_blocks(&mut self, job: &Job) {
        let began = Instant::now();
        loop {
            let (certified, awaited) = {
                let ledger = status::read_async(&self.local.ledger).await;
                (ledger.certified(), ledger.head().and_then(AwaitedCertificate::of))
            };
            let overdue = self.local.checkpoints.progress.lock().overdue;
            if certified >= job.newest_block || overdue || self.is_superseded() {
                return;
            }

            let details = awaited.map_or_else(String::new, |awaited| format!("; {awaited}"));
            self.report(Some(
                format!("the checkpoint waits for its blocks to be certified{details}").into(),
            ));
            sleep(pause(began)).await;
        }
    }

    /// Whether a newer checkpoint is waiting to be hashed.
    fn is_superseded(&self) -> bool {
        self.certifier.next.lock().is_some()
    }
}

/// Asks a voter, after a delay, for the signatures that it has.
async fn poll(replica: &Replica, voter: NodeId, index: u64, delay: Duration) -> (NodeId, Signatures) {
    sleep(delay).await;
    match ask(replica, voter, Request::CheckpointSignatures(index)).await {
        Some(Response::CheckpointSignatures(bytes)) => {
            (voter, Signatures::from_bytes(&bytes).unwrap_or_default())
        }
        _ => (voter, Signatures::new()),
    }
}

/// The pause before the next attempt, which grows with the time since the first.
fn pause(since: Instant) -> Duration {
    (since.elapsed() / 2).clamp(MIN_PAUSE, MAX_PAUSE)
}

fn index_after(index: Option<u64>) -> u64 {
    index.map_or(0, |index| index + 1)
}

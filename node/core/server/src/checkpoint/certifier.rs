//! Takes a checkpoint from its capture to a certified snapshot, and says why if it can't.
//!
//! Nodes poll the voters for signatures, and each answers with all that it has. No timeout is needed: every voter gets to the newest
//! checkpoint in the log, also after a restart. A node asks for another only if the voters have changed, or it couldn't capture one.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use ed25519_dalek::{Signer as _, SigningKey};
use futures::stream::{FuturesUnordered, StreamExt as _};
use ledger::base::canonical::Canonical as _;
use ledger::checkpoint::{Certificate, Context, RULES};
use ledger::{Digest, Ledger, NodeId, PublicKey, Signature};
use parking_lot::Mutex;
use protocol::response::node::certificate::AwaitedCertificate;
use raft::{AttachmentGuard, Attachments, Position, Priority, Replica, Role};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use super::files::add_digests;
use super::snapshot::State;
use super::verifier::{Local, ask};
use crate::gateway::peer_protocol::{Request, Response};
use crate::keys::identity;
use crate::runtime::alarm::Alarms;
use crate::runtime::checkpoints::Signatures;
use crate::runtime::status;

/// How long a snapshot may wait before the reason is reported.
const PATIENCE: Duration = Duration::from_secs(10);
/// The shortest and the longest pause between two attempts.
const SHORTEST: Duration = Duration::from_millis(5);
const LONGEST: Duration = Duration::from_millis(500);

/// A captured checkpoint, without its state.
struct Job {
    position: Position,
    context: Context,
    /// The index of its newest block.
    head: Option<u64>,
    capture_time: Duration,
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

    /// Asks for a snapshot after the newest durable one. Returns `false` if the cluster's rules have no checkpoints.
    pub(crate) fn request(&self, overdue: bool) -> bool {
        let Local {
            anchor, checkpoints, ..
        } = &*self.local;
        let is_required = checkpoints.is_required() || anchor.genesis().rules() >= Some(RULES);
        if is_required {
            let durable = self
                .local
                .replica()
                .map_or(checkpoints.certified(), |replica| replica.status().snapshot);
            // Ignore a request that a snapshot has just satisfied; otherwise all nodes would write another one.
            if durable < self.local.ledger.read().applied() {
                checkpoints.progress.lock().overdue |= overdue;
                checkpoints.want(after(durable));
            }
        }
        is_required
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
                    head: ledger.head().map(|block| block.header.index),
                    _files: self
                        .attachments
                        .hold(state.files.iter().map(|file| file.name.clone())),
                    capture_time: began.elapsed(),
                };
                checkpoints.progress.lock().newest = Some(index);
                *self.next.lock() = Some((job, state));
            }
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

struct Task<'a> {
    certifier: &'a Certifier,
    local: &'a Local,
    replica: &'a Replica,
    key: SigningKey,
    alarms: Alarms,
    /// The commit index at startup, once known.
    ready_at: watch::Receiver<Option<u64>>,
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
                    self.report(Some(format!("hashing the state failed: {error}")));
                    sleep(LONGEST).await;
                }
                checkpoints.finish(index);
                continue;
            }
            if checkpoints.is_required() {
                let problem = self.ask_for_checkpoint().await;
                self.report(problem);
            }
            let _ = timeout(
                self.waiting_since.map_or(LONGEST, pause),
                checkpoints.wake.notified(),
            )
            .await;
        }
    }

    /// Records what a due snapshot is waiting for, or that none is waiting.
    fn report(&mut self, problem: Option<String>) {
        self.waiting_since = problem
            .as_ref()
            .map(|_| self.waiting_since.unwrap_or_else(Instant::now));
        let is_stalled = self
            .waiting_since
            .is_some_and(|since| since.elapsed() >= PATIENCE);
        self.local
            .checkpoints
            .set_problem(self.local.node, problem.filter(|_| is_stalled));
    }

    /// Asks the leader for a checkpoint if a snapshot is due, and returns what that is waiting for.
    async fn ask_for_checkpoint(&mut self) -> Option<String> {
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
                return Some(format!(
                    "a file from before rules {RULES} can't be hashed: {error}"
                ));
            }
            self.has_digests = true;
        }
        let raft = self.replica.status();
        let (wanted, from) = {
            let progress = checkpoints.progress.lock();
            (progress.wanted, after(progress.finished))
        };
        // A snapshot from before the adoption of rules 4 has no certificate and can't be sent, so it makes a checkpoint due too.
        if wanted.max(raft.snapshot) <= checkpoints.certified() {
            return None;
        }
        if self.has_diverged {
            return Some("its state differs from the certified one; replace the node".to_owned());
        }
        let Some(leader) = raft.leader else {
            return Some("there is no leader to log a checkpoint".to_owned());
        };
        if leader == *node {
            checkpoints.propose(self.replica, from).await;
        } else {
            drop(ask(self.replica, leader, Request::Checkpoint(from)).await);
        }
        Some(format!(
            "no checkpoint has arrived from the leader, node {leader}. If a majority responds and this node is not behind, choose another with `gridseal member lead`"
        ))
    }

    async fn certify(&mut self, job: Job, state: State) -> io::Result<()> {
        let checkpoints = &self.local.checkpoints;
        let index = job.position.index();
        // Work on a copy, because the archiver may need the cache meanwhile.
        let began = Instant::now();
        let mut cache = checkpoints.digests.lock().clone();
        let hash = move || (state.digest(&mut cache), state, cache);
        // Hash a replayed checkpoint at low priority, so that it doesn't delay catching up.
        let priority = match *self.ready_at.borrow() {
            Some(ready_at) if index > ready_at => Priority::Beside,
            _ => Priority::Behind,
        };
        let (digest, state, cache) = raft::spawn_background(priority, hash).await?;
        *checkpoints.digests.lock() = cache;
        checkpoints
            .status
            .send_modify(|status| status.digest_time = job.capture_time + began.elapsed());
        let key = identity::public(&self.key);
        if job.context.voters().key(self.local.node) == Some(key) && !self.alarms.raised() {
            let signature = Signature(self.key.sign(&job.context.message(digest).0).to_bytes());
            checkpoints.remember(index, [(key, (digest, signature))].into());
        }
        if let Some(certificate) = self.collect(&job, digest).await {
            self.wait_for_blocks(&job).await;
            checkpoints.set_certified(index);
            self.report(None);
            self.replica
                .save_snapshot(job.position, state.certified(certificate));
        }
        Ok(())
    }

    /// Polls the voters until there is a certificate for `digest`; `None` if there won't be one, or none is needed any more.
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
        let mut polls = FuturesUnordered::new();
        polls.extend(
            voters
                .iter()
                .filter(|voter| *voter != node)
                .map(|voter| poll(self.replica, *voter, index, Duration::ZERO)),
        );
        while checkpoints.certified() < Some(index) {
            let signatures = checkpoints.signatures(index);
            let signed = |key: &PublicKey| signatures.get(key).map(|(signed, _)| *signed);
            let has_majority = |digest: Digest| context.is_majority(|key| signed(key) == Some(digest));
            if signatures
                .values()
                .any(|(other, _)| *other != digest && has_majority(*other))
            {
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
                format!(
                    "the voters {voters:?} are not endorsed. If they are the right ones, an admin runs `gridseal member endorse`"
                )
            } else if !has_majority(digest) {
                let lacks = |voter: &&NodeId| {
                    context.voters().key(**voter).and_then(|key| signed(&key)) != Some(digest)
                };
                let missing: Vec<String> = voters.iter().filter(lacks).map(NodeId::to_string).collect();
                format!(
                    "no majority has signed checkpoint {index}. Check that these nodes run without an alarm and with their registered keys: {}",
                    missing.join(", ")
                )
            } else {
                let agreeing = signatures.iter().filter(|(_, (signed, _))| *signed == digest);
                let agreeing = agreeing.map(|(key, (_, signature))| (*key, *signature));
                return Some(Certificate::new(digest, agreeing.collect(), endorsements));
            };
            if (voters_changed || self.is_superseded()) && began.elapsed() >= self.replica.timing().read {
                return None;
            }
            self.report(Some(problem));
            tokio::select! {
                biased;
                Some((voter, offered)) = polls.next() => {
                    checkpoints.remember(index, valid(context, &offered, |key| signed(key) != Some(digest)));
                    polls.push(poll(self.replica, voter, index, pause(began)));
                }
                () = sleep(LONGEST) => {}
            }
        }
        None
    }

    /// A node that installs a snapshot can't sign the blocks in it, so they should be certified before the log is purged.
    async fn wait_for_blocks(&mut self, job: &Job) {
        let began = Instant::now();
        loop {
            let (certified, awaited) = {
                let ledger = status::read_async(&self.local.ledger).await;
                (ledger.certified(), ledger.head().and_then(AwaitedCertificate::of))
            };
            let overdue = self.local.checkpoints.progress.lock().overdue;
            if certified >= job.head || overdue || self.is_superseded() {
                return;
            }
            let details = awaited.map_or_else(String::new, |awaited| format!("; {awaited}"));
            self.report(Some(format!(
                "the checkpoint waits for its blocks to be certified{details}"
            )));
            sleep(pause(began)).await;
        }
    }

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

/// The valid signatures of the voters whose keys are `wanted`.
fn valid(context: &Context, offered: &Signatures, wanted: impl Fn(&PublicKey) -> bool) -> Signatures {
    let keys = context.voters().0.iter().flatten().filter_map(|voter| voter.key);
    let offered = keys
        .filter(wanted)
        .filter_map(|key| Some((key, *offered.get(&key)?)));
    offered
        .filter(|(key, (digest, signature))| key.verify(&context.message(*digest).0, signature))
        .collect()
}

/// The pause before the next attempt, which grows with the time since the first.
fn pause(since: Instant) -> Duration {
    (since.elapsed() / 2).clamp(SHORTEST, LONGEST)
}

fn after(index: Option<u64>) -> u64 {
    index.map_or(0, |index| index + 1)
}

//! Decides whether a running node takes over a snapshot, from a peer or from its own disk.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, Weak};

use bytes::Bytes;
use causes::Command;
use futures::future::join_all;
use ledger::checkpoint::Anchor;
use ledger::{Digest, Epoch, Ledger, NodeId};
use parking_lot::{Mutex, RwLock};
use raft::{BoxFuture, Disk, Offer, Position, Replica, SnapshotVerifier, VerifyError, is_quorum};

use super::files::{Known, check_files, run_check};
use super::snapshot::Snapshot;
use crate::archive::attachment;
use crate::archive::file_set::{FileClaim, FileSet};
use crate::audit::kept_log::KeptLog;
use crate::gateway::peer_protocol::{self, Request, Response};
use crate::keys::last_signed;
use crate::runtime::alarm::Alarms;
use crate::runtime::checkpoints::Checkpoints;
use crate::runtime::status;

/// The file beside a node's key with which its operator says that the cluster has adopted rules 4.
const CERTIFIED_ONLY: &str = "certified-only";

/// What checkpoints need of a node.
pub(crate) struct Local {
    pub(crate) node: NodeId,
    pub(crate) anchor: Anchor,
    pub(crate) ledger: Arc<RwLock<Ledger>>,
    pub(crate) kept_log: Option<Arc<KeptLog>>,
    pub(crate) checkpoints: Arc<Checkpoints>,
    /// Set once the replica has started. The replica owns the state machine, which owns this.
    pub(crate) replica: Weak<OnceLock<Replica>>,
}

impl Local {
    pub(super) fn replica(&self) -> Option<Replica> {
        self.replica.upgrade()?.get().cloned()
    }
}

/// One node's check of snapshots.
pub(crate) struct Verifier {
    local: Arc<Local>,
    /// The nodes of the cluster file.
    listed: BTreeSet<NodeId>,
    /// The directory of the node's key.
    home: Option<Arc<dyn Disk>>,
    /// The disk with the record of the last signed block.
    disk: Arc<dyn Disk>,
    alarms: Alarms,
    /// Whether a peer has said that certificates are required. A forger must not be able to wait until that
    /// peer is down.
    peer_requires_certificates: AtomicBool,
    /// The snapshot that was accepted last, so that installing it doesn't decode it again.
    accepted: Mutex<Option<Accepted>>,
}

/// A peer's snapshot that has passed all checks.
struct Accepted {
    position: Position,
    body: Bytes,
    snapshot: Snapshot,
}

/// The command that [`Verifier::open`] advises for a snapshot that it refuses.
pub(crate) fn replacement() -> Command {
    Command::new("member")
}

impl Verifier {
    pub(crate) fn new(
        local: Arc<Local>,
        listed: BTreeSet<NodeId>,
        home: Option<Arc<dyn Disk>>,
        disk: Arc<dyn Disk>,
        alarms: Alarms,
    ) -> Verifier {
        Verifier {
            local,
            listed,
            home,
            disk,
            alarms,
            peer_requires_certificates: AtomicBool::new(false),
            accepted: Mutex::default(),
        }
    }

    /// Decodes and checks a snapshot on this node's disk, which is about to become its state.
    pub(crate) fn open(&self, body: &Bytes, position: &Position) -> Result<Snapshot, String> {
        let accepted = self.accepted.lock().take();
        let accepted = accepted.filter(|accepted| accepted.position == *position && accepted.body == *body);
        let snapshot = match accepted {
            Some(accepted) => accepted.snapshot,
            None => decode_and_check(&self.local.anchor, body, position).map_err(|why| {
                format!(
                    "{why}. Replace this node with `{}`, or recover the cluster",
                    replacement()
                )
            })?,
        };

        self.raise_alarm_if_forked(&snapshot);
        self.adopt_certificate(&snapshot, position.index());
        Ok(snapshot)
    }

    /// Raises the alarm if the snapshot lacks this node's newest block. The signer may have signed, or may
    /// yet sign, newer blocks than the one that the offer was checked against.
    fn raise_alarm_if_forked(&self, snapshot: &Snapshot) {
        let head = self
            .local
            .ledger
            .read()
            .head()
            .map(|block| (block.header.index, block.digest));
        let Some((index, header)) = head else { return };

        if lacks_block(&snapshot.ledger, index, header) {
            let reason = format!(
                "the installed snapshot is of another history: it lacks block {index}, which this node computed"
            );
            self.alarms.raise(index, reason);
        }
    }

    /// Records a certified snapshot as this node's newest checkpoint.
    fn adopt_certificate(&self, snapshot: &Snapshot, index: u64) {
        let Some(certificate) = &snapshot.certificate else {
            return;
        };
        let checkpoints = &self.local.checkpoints;

        // Keep the certificate's signatures for peers that ask. This node adds none, because it didn't
        // compute this state.
        let signatures = snapshot.ledger.node_keys().values().filter_map(|key| {
            let signature = certificate.signatures.get(key)?;
            Some((*key, (certificate.digest, *signature)))
        });
        checkpoints.remember(index, signatures.collect());

        checkpoints.set_certified(index);
        *checkpoints.digests.lock() = snapshot.digests.clone();
    }

    /// Frees an accepted snapshot that the log has overtaken.
    pub(crate) fn applied(&self, index: Option<u64>) {
        self.accepted
            .lock()
            .take_if(|accepted| Some(accepted.position.index()) <= index);
    }

    /// Checks a peer's snapshot against what this node's own state adds to the genesis, and then its files.
    async fn check_offer(&self, snapshot: Snapshot, offer: &Offer<'_>) -> Result<Snapshot, VerifyError> {
        if snapshot.certificate.is_none() && !self.requires_certificates(offer.sender).await? {
            self.check_history(&snapshot, offer.sender).await?;
            return Ok(snapshot);
        }

        // What this node's ledger adds to the anchor holds only for checkpoints after its last entry.
        let (anchor, mut sets) = {
            let own = status::read_async(&self.local.ledger).await;
            if own.applied() >= Some(offer.position.index()) {
                return Err(io::Error::other("this node is already past the snapshot").into());
            }
            (self.local.anchor.knowing(&own), FileSet::all(&own))
        };
        snapshot
            .check_signers(&anchor, offer.position)
            .map_err(VerifyError::Invalid)?;
        self.check_history(&snapshot, offer.sender).await?;

        if offer.attachments.iter().any(|file| offer.is_lost(file)) {
            self.add_vouched_sets(&mut sets, FileSet::all(&snapshot.ledger), offer)
                .await;
        }

        let kept = self
            .local
            .kept_log
            .as_ref()
            .map(|log| log.contents())
            .unwrap_or_default();
        check_files(snapshot, offer.attachments, offer, &Known { sets, kept }).await
    }

    /// A group with a lost file can't be read, and so its supplements can't be checked. Such a set counts as
    /// `known` if a majority of the voters has the same epochs in the same files, which is as good as their
    /// certificate.
    async fn add_vouched_sets(
        &self,
        known: &mut BTreeMap<Epoch, FileSet>,
        offered: BTreeMap<Epoch, FileSet>,
        offer: &Offer<'_>,
    ) {
        for (first_epoch, set) in offered {
            let has_lost_file = set
                .files()
                .into_iter()
                .any(|file| offer.is_lost(&attachment(file)));
            if has_lost_file
                && let Some(changes) = known.get(&first_epoch).and_then(|own| set.changes_since(own))
                && self.is_vouched_for(changes, offer.position).await
            {
                known.insert(first_epoch, set);
            }
        }
    }

    /// Whether a majority of a snapshot's voters confirms all these claims.
    async fn is_vouched_for(&self, claims: Vec<FileClaim>, position: &Position) -> bool {
        if claims.is_empty() {
            return true;
        }
        let Some(replica) = self.local.replica() else {
            return false;
        };

        let mut voters = BTreeSet::from_iter(position.voters().iter().flatten().copied());
        voters.remove(&self.local.node);
        let asking = voters
            .iter()
            .map(|voter| ask(&replica, *voter, Request::UsesFiles(claims.clone())));
        let answers = join_all(asking).await;

        let mut agreeing = BTreeSet::new();
        for (voter, answer) in voters.into_iter().zip(answers) {
            if answer == Some(Response::UsesFiles(true)) {
                agreeing.insert(voter);
            }
        }
        is_quorum(position.voters(), &agreeing)
    }

    /// Refuses a snapshot that lacks the block which this node signed last. Its certificate, if it has one,
    /// must have been verified: it then proves that a majority is on another history, which raises the alarm.
    pub(crate) async fn check_history(&self, snapshot: &Snapshot, sender: NodeId) -> Result<(), VerifyError> {
        let last = last_signed::read(&*self.disk).await?;
        let Some(last) = last.filter(|last| lacks_block(&snapshot.ledger, last.index, last.header)) else {
            return Ok(());
        };

        let why = format!(
            "it is of another history, without block {}, which this node signed",
            last.index
        );
        if snapshot.certificate.is_some() && !self.alarms.raised() {
            self.alarms.raise(
                last.index,
                format!("node {sender} sent a certified snapshot, but {why}"),
            );
        }
        Err(VerifyError::Invalid(why))
    }

    /// Whether the cluster has adopted rules 4. A new member doesn't know, nor does a node that was down
    /// then, so they ask the others.
    async fn requires_certificates(&self, sender: NodeId) -> io::Result<bool> {
        if self.local.checkpoints.is_required() || self.peer_requires_certificates.load(Ordering::Relaxed) {
            return Ok(true);
        }

        if let Some(home) = &self.home {
            match home.open(CERTIFIED_ONLY, false).await {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => return Err(error),
                Ok(_) => return Ok(true),
            }
        }

        let replica = &self
            .local
            .replica()
            .ok_or_else(|| io::Error::other("this node is starting"))?;
        let mut others = self.listed.clone();
        others.extend(replica.status().addrs.into_keys());
        others.retain(|node| ![self.local.node, sender].contains(node));
        let answers = join_all(
            others
                .into_iter()
                .map(|node| ask(replica, node, Request::RequiresCertificates)),
        )
        .await;

        let is_required = answers.contains(&Some(Response::RequiresCertificates(true)));
        self.peer_requires_certificates
            .fetch_or(is_required, Ordering::Relaxed);
        Ok(is_required)
    }
}

impl SnapshotVerifier for Verifier {
    fn verify<'a>(&'a self, offer: &'a Offer<'a>) -> BoxFuture<'a, Result<(), VerifyError>> {
        Box::pin(async move {
            let local = Arc::clone(&self.local);
            let body = offer.body.clone();
            let position = offer.position.clone();

            // First verify the snapshot from the genesis alone, as the next restart will.
            let snapshot = run_check(move || decode_and_check(&local.anchor, &body, &position)).await?;
            let snapshot = self.check_offer(snapshot, offer).await?;

            *self.accepted.lock() = Some(Accepted {
                position: offer.position.clone(),
                body: offer.body.clone(),
                snapshot,
            });
            Ok(())
        })
    }

    fn refused(&self, sender: u64, reason: &str) {
        self.local.checkpoints.refused(self.local.node, sender, reason);
    }

    /// Once certificates are required, peers would refuse a snapshot from before the first certified one.
    fn may_send(&self, index: u64) -> bool {
        let first_certified = self.local.checkpoints.progress.lock().first_certified;
        !self.local.checkpoints.is_required() || first_certified.is_some_and(|first| first <= index)
    }
}

/// Whether a ledger has reached `index` without making this block there. A ledger that has it also has all
/// its ancestors.
fn lacks_block(ledger: &Ledger, index: u64, header: Digest) -> bool {
    ledger.applied() >= Some(index) && ledger.block(index).is_none_or(|block| block.digest != header)
}

fn decode_and_check(anchor: &Anchor, body: &[u8], position: &Position) -> Result<Snapshot, String> {
    let snapshot = Snapshot::decode(body)?;
    if snapshot.ledger.lineage() != *anchor.lineage() {
        return Err("the snapshot belongs to another generation than this node".to_owned());
    }
    snapshot.check(anchor, position)?;
    Ok(snapshot)
}

/// Sends a request to a peer; `None` if it doesn't answer.
pub(super) async fn ask(replica: &Replica, peer: NodeId, request: Request) -> Option<Response> {
    let answer = replica
        .call(peer, peer_protocol::encode(&request), replica.timing().read)
        .await;
    peer_protocol::decode(&answer.ok()?)
}

//! Verifies received snapshots before openraft sees them, and replaces a refused one with another member's.
//!
//! In Raft only the leader sends snapshots, so a leader that forges them would keep a lagging node behind.
//! Any member's snapshot holds only committed entries, so it can be installed under the leader's vote
//! instead. The leader then continues with the log.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::{Bytes, BytesMut};
use openraft::Raft;
use openraft::async_runtime::WatchReceiver;
use parking_lot::Mutex;

use super::{Begin, receive_begin, receive_content, send_on};
use crate::applier::{Applier, SnapshotData};
use crate::checkpoint::{Offer, Position, VerifyError};
use crate::codec;
use crate::log_store::LogStore;
use crate::snapshot::{Draft, SnapshotStore};
use crate::transport::dial::dial;
use crate::transport::frame::Frames;
use crate::transport::handshake::hello::Lane;
use crate::transport::transfer::{answer, ask, refuse};
use crate::transport::{Context, attachment, within};
use crate::types::{LogId, Snapshot, SnapshotMeta, TypeConfig, Vote};

/// Serves the snapshot and fetch lanes.
pub(crate) struct Installer {
    pub(crate) context: Arc<Context>,
    pub(crate) raft: Raft<TypeConfig, Applier>,
    pub(crate) applier: Applier,
    pub(crate) log: LogStore,
    pub(crate) store: SnapshotStore,
    /// Held while a snapshot is verified and installed, so that a sender's retry doesn't repeat that work.
    pub(crate) installing: tokio::sync::Mutex<()>,
    /// The senders whose refused snapshot is being replaced.
    pub(crate) refused: Mutex<BTreeSet<u64>>,
}

/// Ends a fetch request if the member should take a snapshot, unless it has a newer one.
const TAKE_SNAPSHOT: &[u8] = &[1];

/// Why this node receives a snapshot.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    /// It lacks entries that the leader has purged.
    Follow,
    /// It has the entries, but not a file that they need. No leader is involved.
    SkipPostponed,
}

/// What is done with a received snapshot that wasn't refused.
enum Decision {
    Install,
    /// This node already has the entries that it covers.
    NotNeeded,
}

impl Installer {
    /// Receives the leader's snapshot. Responds with this node's vote once it has the entries that the
    /// snapshot covers.
    pub(in crate::transport) async fn receive(&self, mut frames: Frames, sender: u64) -> io::Result<()> {
        let begin = receive_begin(&self.context, &mut frames).await?;
        if self.refused.lock().contains(&sender) {
            return refuse(
                frames,
                io::Error::other("another member's snapshot is being fetched"),
            )
            .await;
        }

        let mut result = self
            .process_transfer(&mut frames, sender, &begin, Purpose::Follow)
            .await;
        if matches!(result, Err(VerifyError::Invalid(_))) && self.refused.lock().insert(sender) {
            // Fetch a snapshot from another member before responding: while the leader waits, it keeps the
            // log after its snapshot.
            self.fetch_from_others(sender, &begin).await;
            self.refused.lock().remove(&sender);
            if self.committed() >= begin.meta.last_log_id {
                result = self.acknowledge(begin.vote).await;
            }
        }
        respond(frames, result).await
    }

    /// Sends the newest snapshot to a member that asks for it.
    pub(in crate::transport) async fn serve_fetch(&self, mut frames: Frames) -> io::Result<()> {
        let deadline = self.context.config.timing.snapshot_chunk;
        let request = within(deadline, "waiting for a snapshot request", frames.next()).await?;
        let ((vote, known), rest): ((Vote, Option<LogId>), _) =
            postcard::take_from_bytes(&request).map_err(io::Error::other)?;

        let newer = self
            .applier
            .newest()
            .filter(|(meta, _)| meta.last_log_id > known && !*self.context.withheld.borrow());
        let Some((meta, file)) = newer else {
            // The member asks again.
            if rest == TAKE_SNAPSHOT && self.applier.last_applied() > known.max(self.applier.covered()) {
                self.raft.trigger().snapshot().await.map_err(io::Error::other)?;
            }
            return refuse(frames, io::Error::other("no newer snapshot is available")).await;
        };

        answer(&mut frames, Bytes::new()).await?;
        send_on(&self.context, frames, vote, meta, file).await.map(drop)
    }

    /// The last entry that this node has and knows to be committed.
    fn committed(&self) -> Option<LogId> {
        let (_, committed) = self.log.vote_and_committed();
        committed.max(self.applier.covered())
    }

    /// Receives, verifies and installs a snapshot. Reports the sender of an invalid one, and keeps none of
    /// its files.
    async fn process_transfer(
        &self,
        frames: &mut Frames,
        sender: u64,
        begin: &Begin,
        purpose: Purpose,
    ) -> Result<Vote, VerifyError> {
        let result = Box::pin(self.receive_and_install(frames, sender, begin, purpose)).await;
        if let Err(VerifyError::Invalid(reason)) = &result {
            self.context.refused(sender, reason);
        }

        // After a failure that says nothing against the snapshot, its staged files stay, so that a retry can
        // resume.
        if !matches!(result, Err(VerifyError::Unavailable(_))) {
            self.store.attachments.discard_staged().await?;
        }
        result
    }

    async fn receive_and_install(
        &self,
        frames: &mut Frames,
        sender: u64,
        begin: &Begin,
        purpose: Purpose,
    ) -> Result<Vote, VerifyError> {
        let (mut draft, held) = match receive_content(&self.context, frames, &self.store, begin).await {
            Err(error) if attachment::is_forged(&error) => {
                return Err(VerifyError::Invalid(error.to_string()));
            }
            received => received?,
        };
        let path = draft.path.clone();
        let finished = Arc::clone(&draft.finished);

        let _installing = self.installing.lock().await;
        let decision = self.verify(sender, begin.vote, &mut draft, purpose).await;
        if !matches!(decision, Ok(Decision::Install)) {
            self.store.discard(&path).await;
            decision?;
            return match purpose {
                Purpose::Follow => self.acknowledge(begin.vote).await,
                Purpose::SkipPostponed => Ok(begin.vote),
            };
        }

        tracing::info!(from = sender, last = ?draft.meta.last_log_id.map(|last| last.index()), "received a snapshot");
        self.store.attachments.accept_staged(&draft.attachments).await?;
        let data = SnapshotData::Received(Box::new(draft), held);
        let vote = match purpose {
            Purpose::Follow => self.install(begin.vote, begin.meta.clone(), data).await?,
            Purpose::SkipPostponed => {
                self.applier.skip_to(&begin.meta, data).await?;
                begin.vote
            }
        };

        // The snapshot is ignored if this node has a newer state or another leader by now.
        if !finished.load(Ordering::Relaxed) {
            self.store.discard(&path).await;
        }
        Ok(vote)
    }

    /// Checks that this node needs the snapshot, and that the application's verifier accepts it.
    async fn verify(
        &self,
        sender: u64,
        vote: Vote,
        draft: &mut Draft,
        purpose: Purpose,
    ) -> Result<Decision, VerifyError> {
        let is_needed = |position: &Position| match purpose {
            Purpose::Follow => Some(position.last) > self.committed(),
            Purpose::SkipPostponed => self.applier.can_skip_to(position.last),
        };
        let Some(position) = Position::of(&draft.meta).filter(is_needed) else {
            return Ok(Decision::NotNeeded);
        };

        // Refuse a snapshot whose last entry is from a later leader than the sender's; openraft would panic
        // on it.
        if position.last.leader_id > vote.leader_id {
            return Err(io::Error::other("the snapshot has entries of a later leader").into());
        }

        let Some(verifier) = &self.context.verifier else {
            return Ok(Decision::Install);
        };
        let offer = Offer {
            sender,
            position: &position,
            body: draft
                .load()
                .await
                .inspect_err(|error| self.context.faults.disk(error))?,
            attachments: &draft.attachments,
            store: &self.store.attachments,
        };
        let verdict = verifier.verify(&offer).await;
        draft.verified = verdict.is_ok().then_some(offer.body);

        // If this node has caught up meanwhile, ignore the verdict, which may be based on keys newer than the
        // snapshot.
        if !is_needed(&position) {
            return Ok(Decision::NotNeeded);
        }
        verdict.map(|()| Decision::Install)
    }

    /// Hands a snapshot to openraft, and returns this node's vote afterwards.
    async fn install(
        &self,
        vote: Vote,
        meta: SnapshotMeta,
        snapshot: SnapshotData,
    ) -> Result<Vote, VerifyError> {
        let snapshot: Snapshot<SnapshotData> = Snapshot { meta, snapshot };
        let response = self.raft.install_full_snapshot(vote, snapshot).await;
        Ok(response.map_err(io::Error::other)?.vote)
    }

    /// Lets openraft process the sender's vote, without installing anything.
    async fn acknowledge(&self, vote: Vote) -> Result<Vote, VerifyError> {
        self.install(vote, SnapshotMeta::default(), SnapshotData::Empty)
            .await
    }

    /// Asks the other members in turn, until this node has what the refused snapshot claimed to cover.
    async fn fetch_from_others(&self, sender: u64, refused: &Begin) {
        let own = Arc::clone(&self.raft.metrics().borrow_watched().membership_config);
        // A new member may know the others only from the refused snapshot. The handshake authenticates them.
        let members = refused.meta.last_membership.nodes().chain(own.nodes());
        let mut peers: BTreeMap<u64, String> = members.map(|(id, addr)| (*id, addr.0.clone())).collect();
        peers.extend(self.context.addresses.configured());
        peers.retain(|peer, _| ![sender, self.context.identity.node].contains(peer));

        for (peer, addr) in peers {
            if self.committed() >= refused.meta.last_log_id {
                return;
            }
            if let Err(error) = self.fetch(peer, &addr, refused.vote, Purpose::Follow).await {
                tracing::debug!(peer, %error, "can't fetch a snapshot");
            }
        }
    }

    /// Asks one member for a snapshot that is newer than this node's state, and installs it.
    pub(super) async fn fetch(&self, peer: u64, addr: &str, vote: Vote, purpose: Purpose) -> io::Result<()> {
        let mut frames = dial(&self.context, peer, addr, Lane::Fetch).await?;
        let (known, ending) = match purpose {
            Purpose::Follow => (self.committed(), Bytes::new()),
            Purpose::SkipPostponed => (self.applier.last_applied(), Bytes::from_static(TAKE_SNAPSHOT)),
        };
        let request = codec::encode_postcard(&(vote, known));
        ask(&mut frames, self.context.config.timing.append, [request, ending]).await?;

        // The snapshot is installed under the leader's vote, whatever vote this peer sends.
        let begin = Begin {
            vote,
            ..receive_begin(&self.context, &mut frames).await?
        };
        let can_skip = |last| self.applier.can_skip_to(last);
        if purpose == Purpose::SkipPostponed && !begin.meta.last_log_id.is_some_and(can_skip) {
            return refuse(
                frames,
                io::Error::other("the snapshot is ahead of this node's log"),
            )
            .await;
        }

        let result = self.process_transfer(&mut frames, peer, &begin, purpose).await;
        respond(frames, result).await
    }
}

/// Responds to the last frame of a transfer.
async fn respond(mut frames: Frames, result: Result<Vote, VerifyError>) -> io::Result<()> {
    match result {
        Ok(vote) => {
            let mut out = BytesMut::new();
            codec::put_vote(&mut out, &vote);
            answer(&mut frames, out.freeze()).await
        }
        Err(error) => refuse(frames, io::Error::other(error)).await,
    }
}

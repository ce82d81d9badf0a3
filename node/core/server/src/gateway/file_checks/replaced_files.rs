//! Completes a rewrite whose old files are lost, because the other nodes have replaced and deleted theirs.
//!
//! No entry waits in that case, so no snapshot would ever bring the group's other epochs. They are copied from
//! a peer's new files instead, as far as they agree with this node's ledger.

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ledger::state::archive::ArchivedEpoch;
use ledger::state::ledger::{Member, MemberState, OldGroup};
use ledger::{Epoch, NodeId};
use raft::{AttachmentReader, Priority};

use crate::archive::{attachment, decode};
use crate::gateway::Gateway;
use crate::gateway::peer_protocol::{self, Request, Response};

/// The most that a node sends of one epoch's files. A small group has about a megabyte.
const MAX_SENT_BYTES: u64 = 4 << 20;
/// How long a peer's answer, or the snapshot after a rewrite, may take.
const TIMEOUT: Duration = Duration::from_secs(10);

impl Gateway {
    /// Runs until it is dropped.
    pub(super) async fn replace_lost_groups(&self) {
        let archive = &self.inner.archive;
        loop {
            let first = archive.next_lost_group().await;
            let Some(old) = self.read_ledger().await.old_group(first) else {
                continue;
            };

            let status = self.replica().status();
            let mut peers = BTreeSet::from_iter(status.voters.iter().flatten().copied());
            peers.remove(&status.id);
            for peer in peers {
                if let Some(copies) = self.copy_from(peer, &old).await
                    && archive.rewrite_with_copies(first, copies).await
                {
                    tracing::warn!(%first, peer, "replaced lost archive files with the help of a peer");

                    // The lost files count as damaged while a snapshot refers to them.
                    if let Err(error) = self.replica().trigger_snapshot(TIMEOUT).await {
                        tracing::debug!(%error, "no snapshot was taken after the rewrite");
                    }
                    break;
                }
            }
        }
    }

    /// The members that don't come from memory; `None` unless the peer has them all in this node's version.
    async fn copy_from(&self, peer: NodeId, old: &OldGroup) -> Option<Vec<ArchivedEpoch>> {
        let mut copies = Vec::new();
        let mut contents: Arc<[Bytes]> = Arc::default();
        for member in &old.members {
            if matches!(member.state, MemberState::Evictable(_)) {
                continue;
            }

            // The files of the previous epoch usually have this one too.
            let mut copy = self.decode_member(member, &contents).await;
            if copy.is_none() {
                contents = self.fetch_files(peer, member.epoch).await?.into();
                copy = self.decode_member(member, &contents).await;
            }
            copies.push(copy?);
        }
        Some(copies)
    }

    async fn fetch_files(&self, peer: NodeId, epoch: Epoch) -> Option<Vec<Bytes>> {
        let request = peer_protocol::encode(&Request::EpochFiles(epoch.get()));
        let answer = self.replica().call(peer, request, TIMEOUT).await.ok()?;
        match peer_protocol::decode(&answer)? {
            Response::EpochFiles(contents) => Some(contents),
            _ => None,
        }
    }

    async fn decode_member(&self, member: &Member, contents: &Arc<[Bytes]>) -> Option<ArchivedEpoch> {
        let bounds = self.read_ledger().await.bounds();
        let epoch = member.epoch;
        let contents = Arc::clone(contents);

        // The Parquet reader may panic on untrusted bytes.
        let guarded = move || {
            catch_unwind(AssertUnwindSafe(|| decode(epoch, bounds, &contents)))
                .ok()?
                .ok()
        };
        let copy = raft::spawn_background(Priority::Beside, guarded).await.ok()??;
        member.matches(&copy).then_some(copy)
    }

    /// Answers [`Request::EpochFiles`]; `None` if the files are large or damaged.
    pub(in crate::gateway) async fn files_for_peer(&self, epoch: u64) -> Option<Vec<Bytes>> {
        let epoch = Epoch::new(epoch).ok()?;
        let attachments = self.inner.archive.attachments();

        // Hold the files under the ledger's lock, while it still refers to them.
        let (files, _held) = {
            let ledger = self.read_ledger().await;
            let own = ledger.archived_epoch(epoch).map(|(files, _)| files);
            let files = own.or_else(|| Some(ledger.group_of(epoch)?.0))?;
            let held = attachments.hold(files.iter().map(|file| file.name.clone()));
            (Vec::from_iter(files.iter().map(attachment)), held)
        };
        if files.iter().map(|file| file.bytes).sum::<u64>() > MAX_SENT_BYTES {
            return None;
        }

        let mut contents = Vec::new();
        for file in &files {
            contents.push(attachments.read(file, AttachmentReader::Guest).await.ok()?);
        }
        Some(contents)
    }
}

//! Replaces the files of a small group after corrections.
//!
//! The corrected epochs come from memory. The others are copied from the old files, which stay until the next
//! snapshot. While those can't be read, the corrected epochs stay in memory too, and the gateway looks for
//! copies in its peers' new files.

mod schedule;

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use ledger::state::archive::ArchivedEpoch;
use ledger::state::ledger::{Member, MemberState, OldGroup, Piece, pieces_of};
use ledger::{ClusterId, Epoch};
use raft::{AttachmentError, AttachmentGuard, AttachmentReader};
use threads::Priority;
use tokio::time::Instant;

pub(super) use self::schedule::RewriteSchedule;
use super::Archive;
use super::format::{self, Grouped, Names};
use super::group::{self, Encoded};
use super::source::Source;
use crate::runtime::status;

/// A rewrite takes milliseconds and frees memory, so it doesn't wait for an idle processor.
const PACE: Priority = Priority::Beside;

impl Archive {
    /// Writes the group that begins with this epoch again, and evicts those of its epochs that allow it.
    pub(super) async fn rewrite_group(&self, first: Epoch) -> io::Result<()> {
        let Some((old, _held)) = self.hold_group(first) else {
            return Ok(());
        };

        let Some(evictable) = self.scan_evictable(&old).await? else {
            return Ok(());
        };

        // A restart forgets which of the loaded epochs are unchanged.
        if is_up_to_date(&old, &evictable) {
            let files = vec![old.files.to_vec(); evictable.len()];
            self.evict(evictable.into(), files).await;
            return Ok(());
        }

        match self.copy_members(&old).await {
            Ok(copies) => {
                self.replace_group(&old, evictable, copies).await?;
            }
            // A failed disk stops the replica by itself, and a damaged file is being fetched.
            Err(error) => self.postpone_rewrite(first, &error),
        }
        Ok(())
    }

    fn postpone_rewrite(&self, first: Epoch, error: &AttachmentError) {
        if self.rewrite_schedule.lock().postpone(first, Instant::now()) {
            tracing::warn!(%first, %error, "can't write a corrected group again; will retry");
        }
        if matches!(error, AttachmentError::Damaged { is_lost: true, .. }) {
            self.lost_groups.send_if_modified(|groups| groups.insert(first));
        }
    }

    /// Waits until a rewrite fails because no peer has the old files, and returns its group's first epoch.
    pub(crate) async fn next_lost_group(&self) -> Epoch {
        let mut changes = self.lost_groups.subscribe();
        loop {
            let mut first = None;
            self.lost_groups.send_if_modified(|groups| {
                first = groups.pop_first();
                false
            });
            if let Some(first) = first {
                return first;
            }

            // Waiting on the channel can't fail, because `self` owns its sender.
            let _ = changes.changed().await;
        }
    }

    /// Writes a group again without its old files. `copies` has the members that don't come from memory,
    /// ascending. Returns `false` if they disagree with the ledger, or writing fails.
    pub(crate) async fn rewrite_with_copies(&self, first: Epoch, copies: Vec<ArchivedEpoch>) -> bool {
        let _alone = self.writing.lock().await;
        let Some((old, _held)) = self.hold_group(first) else {
            return false;
        };

        // Entries may have changed the group while the copies were made.
        let copied = old
            .members
            .iter()
            .filter(|member| !matches!(member.state, MemberState::Evictable(_)));
        let is_copy =
            |(member, copy): (&Member, &ArchivedEpoch)| member.epoch == copy.epoch() && member.matches(copy);
        let are_right = copied.clone().count() == copies.len()
            && copied.zip(&copies).all(is_copy)
            && status::read(&self.ledger).check_leaves(&copies).is_ok();
        if !are_right {
            return false;
        }

        let Ok(Some(evictable)) = self.scan_evictable(&old).await else {
            return false;
        };
        let replaced = self.replace_group(&old, evictable, copies).await;

        // Epochs that have changed meanwhile are left to the archiver.
        self.due.notify_one();
        replaced.unwrap_or(false)
    }

    /// The members that come from memory, with their leaves; `None` if a snapshot has archived them
    /// meanwhile, and so dropped those.
    async fn scan_evictable(&self, old: &OldGroup) -> io::Result<Option<Vec<ArchivedEpoch>>> {
        let mut evictable = self.scan(evictable_members(old), PACE).await?;

        let ledger = status::read(&self.ledger);
        ledger.add_shared_leaves(&mut evictable);
        Ok(ledger.still_has(old).then_some(evictable))
    }

    /// Takes the guard under the ledger's lock, while the ledger still refers to the files.
    fn hold_group(&self, first: Epoch) -> Option<(OldGroup, AttachmentGuard)> {
        let ledger = status::read(&self.ledger);
        let old = ledger.old_group(first)?;
        let tables = Vec::from_iter(old.members.iter().flat_map(|member| tables_to_copy(&old, member)));

        let files = old.files.iter().chain(tables.iter().map(|table| &table.file));
        let held = self.attachments.hold(files.map(|file| file.name.clone()));
        Some((old, held))
    }

    /// Reads the epochs that don't come from memory, and checks them against the ledger. New files would
    /// otherwise give wrong rows a right checksum.
    async fn copy_members(&self, old: &OldGroup) -> Result<Vec<ArchivedEpoch>, AttachmentError> {
        let mut read = Vec::new();
        for member in &old.members {
            let tables = tables_to_copy(old, member);
            if !tables.is_empty() {
                read.push((member, self.read(&tables, AttachmentReader::Guest).await?));
            }
        }

        let bounds = status::read(&self.ledger).bounds();
        threads::block_in_place_if(!read.is_empty(), || {
            let mut copies = Vec::new();
            for (member, contents) in read {
                let copy = format::decode(member.epoch, bounds, &contents)?;

                // No digest covers the earlier version of an open epoch, but its extent does so for the rest.
                let is_open = matches!(member.state, MemberState::Open(_));
                if !member.matches(&copy) || (is_open && !has_all_of(old, member, &copy)) {
                    let why = format!(
                        "the files of epoch {} differ from what the ledger recorded",
                        member.epoch
                    );
                    return Err(io::Error::other(why).into());
                }
                copies.push(copy);
            }

            status::read(&self.ledger)
                .check_leaves(&copies)
                .map_err(io::Error::other)?;
            Ok(copies)
        })
    }

    /// Writes ascending epochs durably, as one group unless they have outgrown that.
    async fn write_pieces(
        &self,
        epochs: Arc<[ArchivedEpoch]>,
        held: &mut Vec<AttachmentGuard>,
    ) -> io::Result<Vec<Piece>> {
        let names = Arc::new(self.names(&epochs, PACE).await?);

        let mut pieces = Vec::new();
        for range in pieces_of(&epochs) {
            let numbers = Vec::from_iter(epochs[range.clone()].iter().map(ArchivedEpoch::epoch));
            let is_compact = status::read(&self.ledger).is_compact_group(&epochs[range.clone()]);
            let epochs = Arc::clone(&epochs);
            let names = Arc::clone(&names);
            let cluster = self.cluster;
            let encode = move || encode_piece(&epochs[range], is_compact, cluster, &names);
            let encoded = threads::spawn_background(PACE, encode).await??;

            let files = self.write(encoded.files, held).await?;
            let bytes = files.iter().map(|file| file.bytes).sum();
            self.written.fetch_add(bytes, Ordering::Relaxed);
            pieces.push(Piece {
                epochs: numbers,
                files,
                parts: encoded.parts,
            });
        }
        Ok(pieces)
    }

    /// Writes all members, and evicts the `evictable` ones. Returns `false` if a snapshot has brought other
    /// files meanwhile.
    async fn replace_group(
        &self,
        old: &OldGroup,
        evictable: Vec<ArchivedEpoch>,
        copies: Vec<ArchivedEpoch>,
    ) -> io::Result<bool> {
        let mut epochs = copies;
        epochs.extend(evictable.iter().cloned());
        epochs.sort_by_key(ArchivedEpoch::epoch);
        let epochs: Arc<[ArchivedEpoch]> = epochs.into();

        let mut held = Vec::new();
        let pieces = self.write_pieces(Arc::clone(&epochs), &mut held).await?;

        let mut files_by_epoch = BTreeMap::new();
        for piece in &pieces {
            files_by_epoch.extend(piece.epochs.iter().map(|epoch| (*epoch, piece.files.clone())));
        }
        let files = evictable
            .iter()
            .map(|archived| files_by_epoch[&archived.epoch()].clone());
        let files = files.collect();

        let replace = || {
            let mut ledger = self.ledger.write();
            if !ledger.replace_group(old, pieces) {
                return false;
            }

            // The certifier hashes files from before rules 4 only once, and may be reading the old ones.
            for archived in &*epochs {
                ledger.add_epoch_digest(archived, &files_by_epoch[&archived.epoch()]);
            }
            true
        };
        if !threads::block_in_place(replace) {
            return Ok(false);
        }
        self.rewrites.fetch_add(1, Ordering::Relaxed);

        let evicted = self.evict(evictable.into(), files).await;
        tracing::debug!(epochs = old.members.len(), evicted, "wrote a group again");
        Ok(true)
    }
}

fn evictable_members(old: &OldGroup) -> Vec<ArchivedEpoch> {
    let evictable = |member: &Member| match &member.state {
        MemberState::Evictable(archived) => Some(archived.clone()),
        MemberState::Open(_) | MemberState::Archived { .. } => None,
    };
    old.members.iter().filter_map(evictable).collect()
}

/// The tables that a member is copied from; none if it comes from memory.
fn tables_to_copy(old: &OldGroup, member: &Member) -> Vec<Source> {
    let files = match &member.state {
        MemberState::Evictable(_) => return Vec::new(),
        MemberState::Open(_) => &old.files,
        MemberState::Archived { files, .. } => files,
    };
    Source::within(files, member.epoch, Some(&member.part))
}

/// Whether a rewrite would give the same files. `evictable` has those members, scanned.
fn is_up_to_date(old: &OldGroup, evictable: &[ArchivedEpoch]) -> bool {
    let mut scanned = evictable.iter();
    for member in &old.members {
        let is_complete = match &member.state {
            MemberState::Evictable(_) => scanned.next().is_some_and(|book| has_all_of(old, member, book)),
            MemberState::Open(_) => true,
            MemberState::Archived { files, .. } => *files == old.files,
        };
        if !is_complete {
            return false;
        }
    }
    true
}

/// Whether the old files have just this version of a member.
fn has_all_of(old: &OldGroup, member: &Member, version: &ArchivedEpoch) -> bool {
    Grouped::of(&old.files, &member.part).has_all_of(version)
}

fn encode_piece(
    epochs: &[ArchivedEpoch],
    is_compact: bool,
    cluster: ClusterId,
    names: &Names,
) -> io::Result<Encoded> {
    let [single] = epochs else {
        return group::encode(epochs, is_compact, cluster, names);
    };
    Ok(Encoded {
        files: format::encode(single, None, cluster, names)?,
        parts: Vec::new(),
    })
}

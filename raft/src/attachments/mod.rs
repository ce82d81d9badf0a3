//! Attachments: immutable files that snapshots refer to instead of copying.
//!
//! The state machine writes data that will never change into separate files, and its snapshots only name
//! them. A follower that needs a snapshot first receives the files it lacks.
//!
//! # Invariants
//!
//! - A file is written, synced and renamed, and its directory synced, before its existence is reported:
//!   anything that refers to it may become durable at any time.
//! - What is read, a file or a range of it, is checked against its SHA-256. A corrupt or missing file is
//!   fetched from another member, with unlimited retries; until then reads fail with an error that names it.
//! - A file is deleted only when neither the newest durable snapshot, the state machine nor a running
//!   operation refers to it.
//!
//! A name identifies its content: different bytes must get a different name.

mod batch;
mod check;
mod staging;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use sha256::Sha256;
use tokio::sync::watch;
use tokio::time::{Instant, timeout, timeout_at};

use crate::disk::{Disk, DiskFile, mark_unsynced, rewrite_marked};
use crate::fatal::FatalReporter;

pub(crate) const DIR: &str = "archive";
const DRAFT: &str = ".draft";
const NAME_BYTES: usize = 128;
/// Bytes per write and sync, limited so that the log's syncs aren't delayed for long.
const PIECE: usize = 1 << 20;

/// Whether this is the name of an unfinished attachment or snapshot: a counter and [`DRAFT`].
pub(crate) fn is_draft(name: &str) -> bool {
    name.strip_suffix(DRAFT)
        .is_some_and(|stem| stem.parse::<u64>().is_ok_and(|number| number.to_string() == stem))
}

/// A file that a snapshot refers to.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Attachment {
    /// The file's name, unique to its content. It consists of letters, digits, `-`, `_` and `.`.
    pub name: String,
    /// The file's length in bytes.
    pub bytes: u64,
    /// The file's SHA-256 digest.
    pub digest: [u8; 32],
}

impl Attachment {
    /// Creates the attachment for `content`, computing its length and digest.
    pub fn of(name: String, content: &[u8]) -> Attachment {
        Attachment {
            name,
            bytes: content.len() as u64,
            digest: Sha256::digest(content),
        }
    }

    /// Whether the name is safe to use as a file name. Names also come from peers.
    fn is_sane(&self) -> bool {
        let plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'.');
        (1..=NAME_BYTES).contains(&self.name.len())
            && self.name.bytes().all(plain)
            && !self.name.starts_with('.')
            && !self.name.ends_with(DRAFT)
    }

    pub(crate) fn path(&self) -> io::Result<String> {
        if self.is_sane() {
            Ok(format!("{DIR}/{}", self.name))
        } else {
            Err(bad(&self.name, "invalid attachment name"))
        }
    }
}

/// The directory of attachments. Clones share its state.
#[derive(Clone)]
pub struct Attachments(Arc<Inner>);

struct Inner {
    disk: Arc<dyn Disk>,
    /// Whether the state machine gives its files such a name.
    is_own: fn(&str) -> bool,
    drafts: AtomicU64,
    /// Corrupt or missing files, by name.
    damaged: Mutex<BTreeMap<String, Damage>>,
    /// Notified whenever `damaged` changes.
    changed: watch::Sender<()>,
    repaired: AtomicU64,
    /// The files that [`Attachments::ensure_intact`] needn't read again yet.
    trusted_until: Mutex<BTreeMap<String, Instant>>,
    /// Reference counts of the files in use, which may have no durable reference yet.
    held: Mutex<BTreeMap<String, usize>>,
    /// The temporary paths of received files whose snapshot is not accepted yet.
    staged: Mutex<BTreeMap<Attachment, String>>,
    /// Offered files that differ from the local file of that name and length. They are transferred until the
    /// next sweep.
    differing: Mutex<BTreeSet<Attachment>>,
    /// Held during a sweep, while staged files are renamed or removed, and while taking a reference to a file
    /// that may already exist.
    sweeping: tokio::sync::Mutex<()>,
    faults: OnceLock<FatalReporter>,
}

/// The repair state of a corrupt or missing file.
struct Damage {
    attachment: Attachment,
    /// The defect and, after a failed repair, the members' errors.
    what: String,
    /// The last time that all members were asked for the file.
    tried: Option<Instant>,
    /// Whether the state machine is waiting for the file.
    needed: bool,
}

/// The error text for a missing file.
pub(crate) const MISSING: &str = "missing";
/// The error text for a file with the wrong content.
const DAMAGED: &str = "corrupt: wrong length or SHA-256";
/// The error text for a bad sector, or corruption detected by the file system.
const UNREADABLE: &str = "corrupt: the disk can't read it";

/// How long a client's read waits for the repair of a newly detected corrupt file.
const REPAIR_TIMEOUT: Duration = Duration::from_secs(5);

/// The reader of an attachment, which determines how long the read waits for a repair.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AttachmentReader {
    /// A client, which can retry. It waits only a few seconds for a corrupt file.
    Guest,
    /// The state machine, which needs the file to apply an entry. A corrupt file is then fetched first, and
    /// the read waits until it arrives or every member has been tried.
    Machine,
}

/// An error reading an attachment.
#[derive(Debug, thiserror::Error)]
pub enum AttachmentError {
    /// The file is corrupt or missing, and no member has supplied it yet. The replica keeps trying; retry
    /// later.
    #[error("{DIR}/{name} is {what}")]
    Damaged {
        /// The attachment's name.
        name: String,
        /// The defect and, after a failed repair, the members' errors.
        what: String,
        /// Whether all members have been asked for it in vain, so that it may have to come from a backup.
        is_lost: bool,
    },
    /// The disk failed, which stops the replica.
    #[error(transparent)]
    Disk(#[from] io::Error),
}

/// The content of a file differs from its length or digest. Senders check what they send, so an honest one
/// never causes this.
#[derive(Debug, thiserror::Error)]
#[error("{0}: the bytes don't match the announced length or checksum")]
pub(crate) struct WrongContent(String);

/// Protects files from deletion while nothing refers to them yet.
#[must_use]
pub struct AttachmentGuard {
    attachments: Attachments,
    names: Vec<String>,
}

impl Drop for AttachmentGuard {
    fn drop(&mut self) {
        let mut held = self.attachments.0.held.lock();
        for name in &self.names {
            if let Some(count) = held.get_mut(name) {
                *count -= 1;
                if *count == 0 {
                    held.remove(name);
                }
            }
        }
    }
}

impl Attachments {
    /// Creates the attachment store on `disk`. No I/O happens until the replica starts.
    pub fn new(disk: Arc<dyn Disk>) -> Attachments {
        Attachments::with_names(disk, |_| true)
    }

    /// Like [`Attachments::new`], but an unreferenced file is deleted only if `is_own` accepts its name.
    pub fn with_names(disk: Arc<dyn Disk>, is_own: fn(&str) -> bool) -> Attachments {
        Attachments(Arc::new(Inner {
            disk,
            is_own,
            drafts: AtomicU64::new(0),
            damaged: Mutex::default(),
            changed: watch::Sender::new(()),
            repaired: AtomicU64::new(0),
            trusted_until: Mutex::default(),
            held: Mutex::default(),
            staged: Mutex::default(),
            differing: Mutex::default(),
            sweeping: tokio::sync::Mutex::default(),
            faults: OnceLock::new(),
        }))
    }

    /// Creates the directory, removes partial files left by a crash, and returns the names of the existing
    /// files.
    ///
    /// # Errors
    /// Returns any I/O error from the disk.
    pub(crate) async fn open(&self, faults: FatalReporter) -> io::Result<BTreeSet<String>> {
        let _ = self.0.faults.set(faults);
        let disk = &self.0.disk;
        rewrite_marked(&**disk, DIR).await?;
        let mut names = BTreeSet::new();
        for name in disk.list(DIR).await? {
            if is_draft(&name) {
                disk.remove(&format!("{DIR}/{name}")).await?;
            } else {
                names.insert(name);
            }
        }
        // Sync the directory before reporting its files: the previous process may have renamed one without
        // syncing.
        disk.sync_dir(DIR).await?;
        Ok(names)
    }

    /// Stops the replica after a disk error.
    fn fail(&self, error: io::Error) -> io::Error {
        if let Some(faults) = self.0.faults.get() {
            faults.disk(&error);
        }
        error
    }

    /// Protects these files from being swept. The state machine or the newest snapshot must currently refer
    /// to them.
    pub fn hold(&self, names: impl IntoIterator<Item = String>) -> AttachmentGuard {
        let names: Vec<String> = names.into_iter().collect();
        let mut held = self.0.held.lock();
        for name in &names {
            *held.entry(name.clone()).or_default() += 1;
        }
        drop(held);
        AttachmentGuard {
            attachments: self.clone(),
            names,
        }
    }

    /// Waits for any running sweep, then protects the file from deletion.
    async fn hold_between_sweeps(&self, name: &str) -> AttachmentGuard {
        let _between = self.0.sweeping.lock().await;
        self.hold([name.to_owned()])
    }

    /// Writes a file durably. Refer to it before dropping the guard, or it may be deleted.
    ///
    /// `attachment` must be [that of `content`](Attachment::of), which is not hashed again.
    ///
    /// # Errors
    /// Returns any I/O error from the disk, which also stops the replica.
    pub async fn write(&self, attachment: &Attachment, content: Bytes) -> io::Result<AttachmentGuard> {
        let mut guards = self.write_all(vec![(attachment.clone(), content)]).await?;
        Ok(guards.remove(0))
    }

    /// Reads and verifies a whole file. If it is damaged or missing, waits until the other members have been
    /// asked for it; the timeout depends on the [`AttachmentReader`].
    pub async fn read(
        &self,
        attachment: &Attachment,
        reader: AttachmentReader,
    ) -> Result<Bytes, AttachmentError> {
        self.read_range(attachment, 0..attachment.bytes, attachment.digest, reader)
            .await
    }

    /// Like [`Attachments::read`], for a range of the file whose SHA-256 is `digest`. Damage outside the
    /// range isn't noticed, unless it changed the file's length.
    pub async fn read_range(
        &self,
        attachment: &Attachment,
        range: Range<u64>,
        digest: [u8; 32],
        reader: AttachmentReader,
    ) -> Result<Bytes, AttachmentError> {
        let path = attachment.path().map_err(|error| self.fail(error))?;
        let what = match self.read_local(&path, attachment, &range, digest).await? {
            Ok(content) => return Ok(content),
            Err(what) => what,
        };
        self.report(attachment, what);
        let wait = match reader {
            // The state machine waits for a repair without a timeout, but only once the replica, which runs
            // the repair task, has started.
            AttachmentReader::Machine if self.0.faults.get().is_some() => Duration::MAX,
            _ => REPAIR_TIMEOUT,
        };
        if reader == AttachmentReader::Machine {
            // Ask all members again at once: one that failed to supply the file earlier may have it now.
            if let Some(damage) = self.0.damaged.lock().get_mut(&attachment.name) {
                damage.what = what.to_owned();
                damage.tried = None;
                damage.needed = true;
            }
            self.0.changed.send_replace(());
        }
        let asked = timeout(wait, self.wait_for_repair(attachment)).await;
        if let Ok(Some(what)) = asked {
            return Err(lost(attachment, what));
        }
        let content = self.read_local(&path, attachment, &range, digest).await?;
        content.map_err(|what| unreadable(attachment, what.to_owned()))
    }

    /// Reads a range of the local file, or returns a description of its defect.
    async fn read_local(
        &self,
        path: &str,
        attachment: &Attachment,
        range: &Range<u64>,
        digest: [u8; 32],
    ) -> io::Result<Result<Bytes, &'static str>> {
        let reading = async {
            match self.open_local(path).await? {
                Some(file) => read_checked(&*file, attachment, range, digest).await,
                None => Ok(Err(MISSING)),
            }
        };
        reading.await.map_err(|error| self.fail(error))
    }

    /// Opens a file; `None` if it is missing.
    async fn open_local(&self, path: &str) -> io::Result<Option<Arc<dyn DiskFile>>> {
        match self.0.disk.open(path, false).await {
            Ok(file) => Ok(Some(file)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Marks a file as corrupt or missing, so that it is fetched again.
    pub(crate) fn report(&self, attachment: &Attachment, what: &str) {
        let mut damaged = self.0.damaged.lock();
        if damaged.contains_key(&attachment.name) {
            return;
        }
        tracing::error!(
            "{DIR}/{} is {what}; requesting it from the other members",
            attachment.name
        );
        let damage = Damage {
            attachment: attachment.clone(),
            what: what.to_owned(),
            tried: None,
            needed: false,
        };
        damaged.insert(attachment.name.clone(), damage);
        drop(damaged);
        self.0.changed.send_replace(());
    }

    /// Waits for a repair. Returns `None` on success, or the error text if no member supplied the file.
    async fn wait_for_repair(&self, attachment: &Attachment) -> Option<String> {
        let mut changed = self.0.changed.subscribe();
        loop {
            match self.0.damaged.lock().get(&attachment.name) {
                None => return None,
                Some(damage) if damage.tried.is_some() => return Some(damage.what.clone()),
                Some(_) => {}
            }
            // Waiting on the channel can't fail, because `self` owns its sender.
            let _ = changed.changed().await;
        }
    }

    /// The next file to repair: untried files first, preferring those the state machine needs, then the least
    /// recently tried after a delay.
    pub(crate) async fn next_damaged(&self, again: Duration) -> Attachment {
        let mut changed = self.0.changed.subscribe();
        loop {
            let next = {
                let damaged = self.0.damaged.lock();
                let next = damaged
                    .values()
                    .min_by_key(|damage| (damage.tried, !damage.needed));
                next.map(|damage| (damage.attachment.clone(), damage.tried))
            };
            // Waiting on the channel can't fail, because `self` owns its sender.
            match next {
                Some((attachment, None)) => return attachment,
                Some((attachment, Some(tried))) => {
                    if timeout_at(tried + again, changed.changed()).await.is_err() {
                        return attachment;
                    }
                }
                None => {
                    let _ = changed.changed().await;
                }
            }
        }
    }

    /// Records that a peer supplied the file, which is now durable.
    pub(crate) fn repaired(&self, attachment: &Attachment, peer: u64) {
        tracing::warn!("repaired {DIR}/{} from node {peer}", attachment.name);
        self.0.repaired.fetch_add(1, Ordering::Relaxed);
        self.0.damaged.lock().remove(&attachment.name);
    }

    /// Records that all members were asked for a file. If it is still damaged, `refusals` gives the reasons.
    pub(crate) fn tried(&self, attachment: &Attachment, refusals: &str) {
        if let Some(damage) = self.0.damaged.lock().get_mut(&attachment.name)
            && damage.tried.replace(Instant::now()).is_none()
        {
            damage.what = format!("{}, and no other member gave it ({refusals})", damage.what);
            tracing::error!("{DIR}/{} is {}; retrying", attachment.name, damage.what);
        }
        self.0.changed.send_replace(());
    }

    /// The number of files known to be damaged or missing, and the number fetched again since startup.
    pub fn health(&self) -> (u64, u64) {
        let damaged = self.0.damaged.lock().len() as u64;
        (damaged, self.0.repaired.load(Ordering::Relaxed))
    }

    /// Starts writing a file whose content arrives later.
    ///
    /// # Errors
    /// A disk operation failed, or the name is invalid.
    pub(crate) async fn begin(&self, attachment: Attachment) -> io::Result<Draft> {
        let path = attachment.path()?;
        let hold = self.hold_between_sweeps(&attachment.name).await;
        let number = self.0.drafts.fetch_add(1, Ordering::Relaxed);
        let draft = format!("{DIR}/{number}{DRAFT}");
        let file = self.0.disk.open(&draft, true).await?;
        file.truncate(0).await?;
        Ok(Draft {
            attachment,
            path,
            draft,
            file,
            written: 0,
            unsynced: 0,
            hash: Some(Sha256::new()),
            hold,
        })
    }

    /// Durably gives synced drafts their final names.
    async fn rename(&self, drafts: Vec<(Attachment, String)>) -> io::Result<()> {
        let disk = &self.0.disk;
        let mut markers = Vec::new();
        for (attachment, draft) in drafts {
            let path = attachment.path()?;
            // Only a repaired file is marked as unsynced. No snapshot refers to a new file yet, so a restart
            // deletes it anyway.
            let is_repair = self.0.damaged.lock().contains_key(&attachment.name);
            if is_repair {
                markers.push(mark_unsynced(&**disk, &draft, &path).await?);
            }
            disk.rename(&draft, &path).await?;
        }
        disk.sync_dir(DIR).await?;
        for marker in markers {
            disk.remove(&marker).await?;
        }
        Ok(())
    }

    /// Protects the file from being swept if it is staged, exists locally with its full length, or is lost.
    ///
    /// # Errors
    /// A disk operation failed, or the name is invalid.
    pub(crate) async fn keep(&self, attachment: &Attachment) -> io::Result<Option<AttachmentGuard>> {
        let path = attachment.path()?;
        let hold = self.hold_between_sweeps(&attachment.name).await;
        if self.is_lost(attachment) {
            // The sender probably lacks it too, which would fail the transfer. So it is requested only after
            // the verifier has missed it, and then only once.
            let was_missed = self.0.differing.lock().remove(attachment);
            return Ok((!was_missed).then_some(hold));
        }
        if self.0.differing.lock().contains(attachment) {
            return Ok(None);
        }
        if self.0.staged.lock().contains_key(attachment) {
            return Ok(Some(hold));
        }

        let Some(file) = self.open_local(&path).await? else {
            return Ok(None);
        };
        Ok((file.size().await? == attachment.bytes).then_some(hold))
    }

    /// Opens a file to be sent in chunks.
    ///
    /// # Errors
    /// Returns any I/O error from the disk.
    pub(crate) async fn send(&self, attachment: &Attachment, asked: Requester) -> io::Result<OutgoingFile> {
        Ok(OutgoingFile {
            asked,
            file: self.0.disk.open(&attachment.path()?, false).await?,
            attachment: attachment.clone(),
            sent: 0,
            hash: Sha256::new(),
            attachments: self.clone(),
        })
    }

    /// Handles a snapshot's missing file. If the snapshot still exists, the file was lost, not swept, and is
    /// fetched again.
    ///
    /// # Errors
    /// Returns any I/O error from the disk.
    pub(crate) async fn not_found(&self, attachment: &Attachment, snapshot: &str) -> io::Result<()> {
        match self.0.disk.open(snapshot, false).await {
            Ok(_) => self.report(attachment, MISSING),
            // A newer snapshot has replaced this one, so its attachment may have been deleted legitimately.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
        Ok(())
    }

    /// Removes the files that are neither held nor returned by `keep`, which is called after the directory is
    /// listed.
    ///
    /// # Errors
    /// Returns any I/O error from the disk.
    pub(crate) async fn sweep(&self, keep: impl FnOnce() -> BTreeSet<String>) -> io::Result<()> {
        self.0.differing.lock().clear();
        self.discard_staged().await?;
        let _alone = self.0.sweeping.lock().await;
        let mut names = self.0.disk.list(DIR).await?;
        // Read the guards before calling `keep`. A guard is dropped only after the file is referenced, so one
        // of the two sets has it.
        let held: BTreeSet<String> = self.0.held.lock().keys().cloned().collect();
        let kept = keep();
        self.0
            .damaged
            .lock()
            .retain(|name, _| held.contains(name) || kept.contains(name));

        names.retain(|name| {
            let is_used = name.ends_with(DRAFT) || held.contains(name) || kept.contains(name);
            !is_used && (self.0.is_own)(name)
        });
        self.remove_all(names).await
    }
}

/// Reads a range whose SHA-256 is `digest`, or returns a description of its defect.
async fn read_checked(
    file: &dyn DiskFile,
    attachment: &Attachment,
    range: &Range<u64>,
    digest: [u8; 32],
) -> io::Result<Result<Bytes, &'static str>> {
    let len = usize::try_from(range.end.saturating_sub(range.start)).map_err(io::Error::other)?;
    let Ok(content) = file.read_at(range.start, len).await else {
        return Ok(Err(UNREADABLE));
    };
    if file.size().await? != attachment.bytes {
        return Ok(Err(DAMAGED));
    }

    let is_intact = content.len() == len && Sha256::digest(&content) == digest;
    Ok(is_intact.then_some(content).ok_or(DAMAGED))
}

/// A file being written under a temporary name.
pub(crate) struct Draft {
    attachment: Attachment,
    path: String,
    draft: String,
    file: Arc<dyn DiskFile>,
    written: u64,
    unsynced: usize,
    /// `None` if this process computed the digest from the same bytes.
    hash: Option<Sha256>,
    hold: AttachmentGuard,
}

impl Draft {
    /// Appends a chunk.
    ///
    /// # Errors
    /// A disk error, or `InvalidData` if the data exceeds the announced length.
    pub(crate) async fn write(&mut self, piece: Bytes) -> io::Result<()> {
        let end = self.written + piece.len() as u64;
        if end > self.attachment.bytes {
            return Err(self.wrong_content());
        }
        if let Some(hash) = &mut self.hash {
            hash.update(&piece);
        }
        self.unsynced += piece.len();
        self.file.write_at(self.written, piece).await?;
        self.written = end;
        if self.unsynced >= PIECE {
            let synced = self.file.sync().await;
            synced.map_err(|error| self.hold.attachments.fail(error))?;
            self.unsynced = 0;
        }
        Ok(())
    }

    fn wrong_content(&self) -> io::Error {
        io::Error::new(io::ErrorKind::InvalidData, WrongContent(self.path.clone()))
    }

    /// Checks that the file is complete and has the announced digest.
    pub(crate) fn check(&self) -> io::Result<()> {
        let digest = self.hash.clone().map(Sha256::finalize);
        if self.written == self.attachment.bytes
            && digest.is_none_or(|digest| digest == self.attachment.digest)
        {
            Ok(())
        } else {
            Err(self.wrong_content())
        }
    }

    /// Makes the file durable under its final name.
    ///
    /// # Errors
    /// A disk error, or `InvalidData` if the bytes differ from those announced.
    pub(crate) async fn finish(self) -> io::Result<AttachmentGuard> {
        self.check()?;
        let attachments = &self.hold.attachments;
        let durable = async {
            self.file.sync().await?;
            attachments.rename(vec![(self.attachment, self.draft)]).await
        };
        durable.await.map_err(|error| attachments.fail(error))?;
        Ok(self.hold)
    }

    /// Deletes the unfinished file. Leftovers are removed at the next start.
    pub(crate) async fn discard(self) {
        if let Err(error) = self.hold.attachments.0.disk.remove(&self.draft).await {
            tracing::warn!(path = self.draft, %error, "can't remove an unfinished attachment");
        }
    }
}

/// The source of an outgoing file's expected length and digest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Requester {
    /// This node's own snapshot, so a mismatch means that the file is corrupt.
    Snapshot,
    /// The requesting peer, which may be wrong. A mismatch proves nothing about the local file.
    Peer,
}

/// A file being sent to a peer.
pub(crate) struct OutgoingFile {
    asked: Requester,
    attachment: Attachment,
    file: Arc<dyn DiskFile>,
    sent: u64,
    hash: Sha256,
    attachments: Attachments,
}

impl OutgoingFile {
    /// The next chunk, or `None` at the end.
    ///
    /// # Errors
    /// A disk operation failed, or the file is damaged.
    pub(crate) async fn next(&mut self, len: usize) -> io::Result<Option<Bytes>> {
        let left = self.attachment.bytes - self.sent;
        if left == 0 {
            let digest = std::mem::take(&mut self.hash).finalize();
            return if digest[..] == self.attachment.digest {
                Ok(None)
            } else {
                Err(self.damaged(DAMAGED))
            };
        }
        let len = usize::try_from(left).unwrap_or(len).min(len);
        let piece = match self.file.read_at(self.sent, len).await {
            Ok(piece) if !piece.is_empty() => piece,
            Ok(_) => return Err(self.damaged(DAMAGED)),
            Err(_) => return Err(self.damaged(UNREADABLE)),
        };
        self.hash.update(&piece);
        self.sent += piece.len() as u64;
        Ok(Some(piece))
    }

    fn damaged(&self, what: &str) -> io::Error {
        if self.asked == Requester::Snapshot {
            self.attachments.report(&self.attachment, what);
        }
        bad(&format!("{DIR}/{}", self.attachment.name), what)
    }
}

fn unreadable(attachment: &Attachment, what: String) -> AttachmentError {
    AttachmentError::Damaged {
        name: attachment.name.clone(),
        what,
        is_lost: false,
    }
}

fn lost(attachment: &Attachment, what: String) -> AttachmentError {
    AttachmentError::Damaged {
        name: attachment.name.clone(),
        what,
        is_lost: true,
    }
}

fn bad(path: &str, what: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("{path}: {what}"))
}

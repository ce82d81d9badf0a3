//! Reading a replica's disk without running it, for backups and recovery. Nothing here changes the disk that
//! is read.

mod copy;
mod read_only;

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use openraft::EntryPayload as Kind;
use threads::{ChunkStream, Priority};

pub use self::copy::copy;
pub use self::copy::damaged_attachments;
use self::read_only::ReadOnly;
use crate::attachments::{self, Attachment, Attachments};
use crate::checkpoint::Position;
use crate::codec::Reader;
use crate::disk::Disk;
use crate::manifest;
use crate::snapshot::{self, SnapshotFile, SnapshotStore};
use crate::state_machine::{Capture, Payload};
use crate::types::{LogId, PeerAddr};
use crate::wal::{self, FrameLocation};

/// The owner of a disk, according to the header of its first file. [`Image::open`] verifies the checksums.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Owner {
    /// The group's id.
    pub group: [u8; 32],
    /// The node's id.
    pub node: u64,
    /// The disk's id; `None` if it has a snapshot and no log.
    pub disk: Option<u128>,
}

impl Owner {
    /// Reads a disk's owner. Returns `None` if it has neither a log nor a snapshot.
    ///
    /// # Errors
    /// A disk error, or `InvalidData` if the header is truncated.
    pub async fn of(disk: Arc<dyn Disk>) -> io::Result<Option<Owner>> {
        let disk = ReadOnly(disk);
        for dir in [wal::DIR, snapshot::DIR] {
            let Some(path) = files(&disk, dir).await?.pop() else {
                continue;
            };
            // Segments and snapshots both start with a magic number, the group and the node.
            let mut head = Reader::new(disk.open(&path, false).await?.read_at(8, 32 + 8 + 16).await?);
            let mut fields = || Ok((head.bytes32("group")?, head.u64("node")?, head.u128("disk")?));
            let (group, node, id) =
                fields().map_err(|error: crate::codec::Malformed| invalid(format!("{path}: {error}")))?;
            let disk = (dir == wal::DIR).then_some(id);
            return Ok(Some(Owner { group, node, disk }));
        }
        Ok(None)
    }
}

/// The newest snapshot of a disk and the log after it.
pub struct Image {
    disk: Arc<dyn Disk>,
    owner: Owner,
    snapshot: Option<(Position, SnapshotFile)>,
    /// The entries after the snapshot, without a gap.
    entries: Vec<(LogId, FrameLocation)>,
    committed: Option<u64>,
}

impl Image {
    /// Opens and verifies the log, and the header of the snapshot.
    ///
    /// # Errors
    /// `NotFound` if the disk has no data, `InvalidData` with file and offset if it is damaged, or another
    /// I/O error.
    pub async fn open(disk: Arc<dyn Disk>) -> io::Result<Image> {
        let owner = Owner::of(Arc::clone(&disk)).await?;
        let owner = owner.ok_or_else(|| io::Error::new(io::ErrorKind::NotFound, "no log and no snapshot"))?;
        let disk: Arc<dyn Disk> = Arc::new(ReadOnly(disk));
        let log = wal::recover(&disk, &owner.group, owner.node, wal::Purpose::Inspect).await?;
        let attachments = Attachments::new(Arc::clone(&disk));
        let (_, newest) =
            SnapshotStore::open(Arc::clone(&disk), attachments, owner.group, owner.node).await?;
        let snapshot = newest.and_then(|(meta, file)| Some((Position::of(&meta)?, file)));
        let covered = snapshot.as_ref().map(|(position, _)| position.last);
        if let Some(purged) = log
            .state
            .purged
            .filter(|purged| Some(purged.index()) > covered.map(|last| last.index()))
        {
            return Err(invalid(format!(
                "the snapshot is missing: the log starts after entry {}",
                purged.index()
            )));
        }
        // Keep only entries that follow the snapshot. Those with a later index but from an earlier leader
        // were never committed.
        let follows = |id: &LogId| covered.is_none_or(|last| id.index() > last.index() && *id > last);
        let entries: Vec<_> = log.entries.into_iter().filter(|(id, _)| follows(id)).collect();
        let marked = log
            .state
            .committed
            .filter(|mark| entries.iter().any(|(id, _)| id == mark));
        Ok(Image {
            disk,
            owner,
            committed: marked.or(covered).map(|id| id.index()),
            snapshot,
            entries,
        })
    }

    /// The disk, read-only, for the files that the application keeps there.
    pub fn disk(&self) -> &dyn Disk {
        &*self.disk
    }

    /// The owner of the disk.
    pub fn owner(&self) -> Owner {
        self.owner
    }

    /// The last index that this disk knows to be committed. Later entries may or may not have been.
    pub fn committed(&self) -> Option<u64> {
        self.committed
    }

    /// The term and index of the last entry. Of two disks of one group, the one with the greater pair is more
    /// up to date.
    pub fn last(&self) -> Option<(u64, u64)> {
        let last = self.entries.last().map(|(id, _)| id);
        let last = last.or(self.position().map(|position| &position.last))?;
        Some((last.committed_leader_id().term, last.index()))
    }

    /// The indexes of the entries after the snapshot.
    pub fn indexes(&self) -> Range<u64> {
        let first = self.entries.first().map_or(0, |(id, _)| id.index());
        first..first + self.entries.len() as u64
    }

    /// Reads an entry.
    ///
    /// # Errors
    /// A disk error, or `InvalidData` if the entry is damaged or not among [`Image::indexes`].
    pub async fn entry(&self, index: u64) -> io::Result<Payload> {
        let position = index.checked_sub(self.indexes().start);
        let entry = position.and_then(|position| self.entries.get(usize::try_from(position).ok()?));
        let (_, place) = entry.ok_or_else(|| invalid(format!("no log entry {index}")))?;
        let bytes = place
            .segment
            .file
            .read_at(place.offset, place.len as usize)
            .await?;
        let entry = wal::read_entry(place.segment.salt, &bytes)
            .map_err(|error| invalid(format!("{} at {}: {error}", place.segment.path(), place.offset)))?;
        Ok(match entry.payload {
            Kind::Blank => Payload::Blank,
            Kind::Normal(data) => Payload::App(data.0),
            Kind::Membership(membership) => Payload::Membership(membership.get_joint_config().clone()),
        })
    }

    /// Reads the state machine's bytes from the snapshot, if there is one.
    ///
    /// # Errors
    /// A disk error, or `InvalidData` if the snapshot is damaged.
    pub async fn snapshot(&self) -> io::Result<Option<Bytes>> {
        match &self.snapshot {
            Some((_, file)) => file.load().await.map(Some),
            None => Ok(None),
        }
    }

    /// The position of the snapshot, if there is one.
    pub fn position(&self) -> Option<&Position> {
        self.snapshot.as_ref().map(|(position, _)| position)
    }

    /// The files that the snapshot refers to.
    pub fn attachments(&self) -> &[Attachment] {
        self.snapshot.as_ref().map_or(&[], |(_, file)| &file.attachments)
    }

    /// Reads an attachment.
    ///
    /// # Errors
    /// A disk error, or `InvalidData` if the file is damaged.
    pub async fn attachment(&self, attachment: &Attachment) -> io::Result<Bytes> {
        read_attachment(&*self.disk, attachment).await
    }

    /// Writes the first disk of a new group to the empty disk `to`: a snapshot of `state` at `index`, with
    /// its attachments from this image. The other voters start with empty disks, elect this node and receive
    /// the snapshot from it.
    ///
    /// # Errors
    /// An I/O error from either disk, or `InvalidData` if an attachment is damaged.
    pub async fn seed(
        &self,
        to: Arc<dyn Disk>,
        (group, node): ([u8; 32], u64),
        voters: BTreeMap<u64, PeerAddr>,
        (index, state): (u64, Capture),
    ) -> io::Result<()> {
        to.create_dir(attachments::DIR).await?;
        for attachment in &state.attachments {
            write_file(&*to, &attachment.path()?, self.attachment(attachment).await?).await?;
        }
        to.sync_dir(attachments::DIR).await?;
        let meta = Position::seed(index, voters)?.into_meta();
        let (store, _) = SnapshotStore::open(Arc::clone(&to), Attachments::new(to), group, node).await?;
        let body = ChunkStream::of(Priority::Beside, state.encode)?;
        store.save(meta, state.attachments, body).await.map(drop)
    }
}

/// Describes the loss, if a disk has lost the end of its log or its replica hasn't caught up after a loss.
///
/// # Errors
/// Returns any I/O error from the disk.
pub async fn data_loss(disk: Arc<dyn Disk>) -> io::Result<Option<String>> {
    let disk = ReadOnly(disk);
    if let Some(loss) = manifest::marked_loss(&disk)
        .await?
        .or(wal::lost_end(&disk).await?)
    {
        return Ok(Some(loss));
    }
    match Owner::of(Arc::clone(&disk.0)).await? {
        Some(owner) => wal::damaged_end(&disk, &owner.group, owner.node).await,
        None => Ok(None),
    }
}

/// The paths of the segments or snapshots in `dir`, sorted. Other files are ignored.
async fn files(disk: &dyn Disk, dir: &str) -> io::Result<Vec<String>> {
    let names = disk.list(dir).await?.into_iter().filter(|name| match dir {
        wal::DIR => wal::id_of(name).is_some(),
        _ => snapshot::covered(name).is_some(),
    });
    Ok(names.map(|name| format!("{dir}/{name}")).collect())
}

async fn read_attachment(disk: &dyn Disk, attachment: &Attachment) -> io::Result<Bytes> {
    let path = attachment.path()?;
    let file = disk.open(&path, false).await?;
    // Limit the read to the file's size, because the length comes from a snapshot that may be untrusted.
    let len = usize::try_from(attachment.bytes.min(file.size().await?)).map_err(io::Error::other)?;
    let content = file.read_at(0, len + 1).await?;
    if Attachment::of(attachment.name.clone(), &content) == *attachment {
        Ok(content)
    } else {
        Err(invalid(format!(
            "{path} is corrupt: its length or SHA-256 is wrong"
        )))
    }
}

/// Writes and syncs a new file.
async fn write_file(disk: &dyn Disk, path: &str, content: Bytes) -> io::Result<()> {
    disk.open(path, true).await?.write_and_sync(0, content).await
}

fn invalid(message: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, message)
}

//! Snapshots on disk: one file each, written atomically.
//!
//! # Invariants
//!
//! - A file is written, synced and renamed, and its directory synced, before its existence is reported; the
//!   log is purged only after that. If that sync didn't succeed, the next start writes the file again (see
//!   `disk::rewrite`).
//! - The files it refers to ([`crate::attachments`]) are durable before it is.
//! - Only the newest is kept. Its predecessor is deleted once the newest is durable and, if it came from
//!   another node, has been restored. Leftovers from a crash are removed on opening.
//! - A snapshot with a wrong checksum is refused, with its path. There is no fallback to an older state,
//!   because the log in between is gone.
//!
//! # Format, version 2 (integers big-endian)
//!
//! ```text
//! snapshot/00000000000000000042.snap      named by the last index it covers; `empty.snap` if it covers none
//! magic "GRIDSNP\x02" · cluster [32] · node u64 · meta length u32 · body length u64 · body crc u32 · head crc u32
//! meta (postcard: last log id, membership; name, length and SHA-256 of each attachment) · body (the machine's bytes)
//! ```
//!
//! The head's CRC32C covers everything before it and the meta.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use bytes::{BufMut, Bytes, BytesMut};
use crc32c::{crc32c, crc32c_append};
use threads::ChunkStream;

use crate::attachments::{Attachment, Attachments, is_draft};
use crate::codec::{self, Reader};
use crate::disk::{Disk, DiskFile, Scanner, mark_unsynced};
use crate::types::SnapshotMeta;

pub(crate) const DIR: &str = "snapshot";
const MAGIC: &[u8; 8] = b"GRIDSNP\x02";
const HEAD_BYTES: usize = 8 + 32 + 8 + 4 + 8 + 4 + 4;
/// Bytes per write and sync, limited so that the log's syncs aren't delayed for long.
const PIECE: usize = 1 << 20;
/// The maximum size of a snapshot's metadata, in bytes. Each attachment takes about 100 bytes.
const MAX_META_BYTES: usize = 256 << 20;

/// A whole snapshot in a file.
#[derive(Clone)]
pub(crate) struct SnapshotFile {
    pub(crate) path: String,
    /// The length and CRC32C of the state machine's data.
    pub(crate) body_bytes: u64,
    pub(crate) body_crc: u32,
    /// The files that the snapshot refers to.
    pub(crate) attachments: Arc<[Attachment]>,
    body_at: u64,
    file: Arc<dyn DiskFile>,
}

impl SnapshotFile {
    /// Reads a chunk of the state machine's data. Returns fewer than `len` bytes only at the end.
    ///
    /// # Errors
    /// Returns any I/O error from the disk.
    pub(crate) async fn read(&self, offset: u64, len: usize) -> io::Result<Bytes> {
        let left = self.body_bytes.saturating_sub(offset);
        let len = usize::try_from(left).unwrap_or(len).min(len);
        self.file.read_at(self.body_at + offset, len).await
    }

    /// Reads and verifies all of the state machine's data.
    ///
    /// # Errors
    /// A disk error, or `InvalidData` if the data is corrupt.
    pub(crate) async fn load(&self) -> io::Result<Bytes> {
        let len = usize::try_from(self.body_bytes).map_err(io::Error::other)?;
        let body = self.file.read_at(self.body_at, len).await?;
        if body.len() != len || crc32c(&body) != self.body_crc {
            return Err(bad(&self.path, "the snapshot is corrupt"));
        }
        Ok(body)
    }
}

/// A snapshot being written under a temporary name.
pub(crate) struct Draft {
    pub(crate) path: String,
    /// The expected length and checksum of the body, if known in advance.
    announced: Option<(u64, u32)>,
    body_at: u64,
    written: u64,
    unsynced: usize,
    crc: u32,
    pub(crate) meta: SnapshotMeta,
    encoded_meta: Vec<u8>,
    pub(crate) attachments: Arc<[Attachment]>,
    file: Arc<dyn DiskFile>,
    /// The state machine's data, once a verifier has accepted it, so that installing doesn't read it again.
    pub(crate) verified: Option<Bytes>,
    /// Set once the draft has become a snapshot. Shared, so that its creator can check after handing it over.
    pub(crate) finished: Arc<AtomicBool>,
}

impl Draft {
    /// Checks that a chunk fits within the announced body.
    ///
    /// # Errors
    /// `InvalidData` if the chunk exceeds the announced length.
    pub(crate) fn expects(&self, piece: &Bytes) -> io::Result<()> {
        let end = self.written + piece.len() as u64;
        if self.announced.is_some_and(|(bytes, _)| end > bytes) {
            Err(bad(&self.path, "more bytes than announced"))
        } else {
            Ok(())
        }
    }

    /// Checks that the written body matches the announced one exactly.
    ///
    /// # Errors
    /// `InvalidData` if the body doesn't match.
    pub(crate) fn check(&self) -> io::Result<()> {
        if self
            .announced
            .is_none_or(|announced| announced == (self.written, self.crc))
        {
            Ok(())
        } else {
            Err(bad(
                &self.path,
                "the bytes don't match the announced length or checksum",
            ))
        }
    }

    /// Reads back the state machine's data.
    ///
    /// # Errors
    /// A disk error, or `InvalidData` if the data is corrupt.
    pub(crate) async fn load(&self) -> io::Result<Bytes> {
        self.as_file(self.path.clone()).load().await
    }

    fn as_file(&self, path: String) -> SnapshotFile {
        SnapshotFile {
            path,
            body_bytes: self.written,
            body_crc: self.crc,
            attachments: Arc::clone(&self.attachments),
            body_at: self.body_at,
            file: Arc::clone(&self.file),
        }
    }

    /// Appends a chunk of the state machine's data.
    ///
    /// # Errors
    /// Returns any I/O error from the disk.
    pub(crate) async fn write(&mut self, piece: Bytes) -> io::Result<()> {
        let end = self.written + piece.len() as u64;
        self.crc = crc32c_append(self.crc, &piece);
        self.unsynced += piece.len();
        self.file.write_at(self.body_at + self.written, piece).await?;
        self.written = end;
        if self.unsynced >= PIECE {
            self.file.sync().await?;
            self.unsynced = 0;
        }
        Ok(())
    }
}

/// The directory of snapshots.
#[derive(Clone)]
pub(crate) struct SnapshotStore {
    disk: Arc<dyn Disk>,
    pub(crate) attachments: Attachments,
    cluster: [u8; 32],
    node: u64,
    /// Numbers the drafts, so that a retried transfer gets a new file.
    drafts: Arc<AtomicU64>,
}

impl SnapshotStore {
    /// Opens the directory, and finds the newest snapshot.
    ///
    /// # Errors
    /// A disk error, or `InvalidData` if the newest snapshot is damaged or belongs to another cluster.
    pub(crate) async fn open(
        disk: Arc<dyn Disk>,
        attachments: Attachments,
        cluster: [u8; 32],
        node: u64,
    ) -> io::Result<(SnapshotStore, Option<(SnapshotMeta, SnapshotFile)>)> {
        let store = SnapshotStore {
            disk,
            attachments,
            cluster,
            node,
            drafts: Arc::default(),
        };
        store.disk.create_dir(DIR).await?;
        let mut newest: Option<Option<u64>> = None;
        for name in store.disk.list(DIR).await? {
            match covered(&name) {
                Some(index) => newest = newest.max(Some(index)),
                None if is_draft(&name) => store.disk.remove(&format!("{DIR}/{name}")).await?,
                None => {}
            }
        }
        // The previous process may have renamed a snapshot without syncing the directory. Make the name
        // durable before the log that the snapshot covers is purged.
        store.disk.sync_dir(DIR).await?;
        let Some(newest) = newest else {
            return Ok((store, None));
        };
        let found = store.read_head(&path(newest)).await?;
        // Deleted snapshots can reappear after a power cut, so delete them again. The next directory sync
        // makes that durable.
        store.remove_before(newest).await?;
        Ok((store, Some(found)))
    }

    /// Removes the snapshots superseded by the one at `index`. A concurrent build or installation may be
    /// removing them too.
    async fn remove_before(&self, index: Option<u64>) -> io::Result<()> {
        for name in self.disk.list(DIR).await? {
            if covered(&name).is_some_and(|older| older < index) {
                match self.disk.remove(&format!("{DIR}/{name}")).await {
                    Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                    removed => removed?,
                }
            }
        }
        Ok(())
    }

    /// Verifies the snapshot at `index` as the next start would find it, unless a later one has replaced it.
    ///
    /// # Errors
    /// The file is corrupt, missing or unreadable.
    pub(crate) async fn verify(&self, index: u64, scanner: &mut Scanner) -> io::Result<()> {
        let verified = self.verify_file(&path(Some(index)), scanner).await;
        if verified.is_ok() {
            return Ok(());
        }

        let names = self.disk.list(DIR).await?;
        let is_replaced = names.iter().any(|name| covered(name) > Some(Some(index)));
        if is_replaced { Ok(()) } else { verified }
    }

    async fn verify_file(&self, path: &str, scanner: &mut Scanner) -> io::Result<()> {
        let (_, snapshot) = self.read_head(path).await?;
        let body = snapshot.body_at..snapshot.body_at + snapshot.body_bytes;

        let mut crc = 0;
        scanner
            .scan(&*snapshot.file, body, |piece| crc = crc32c_append(crc, piece))
            .await?;
        if crc != snapshot.body_crc {
            return Err(bad(path, "the snapshot is corrupt"));
        }
        Ok(())
    }

    async fn read_head(&self, path: &str) -> io::Result<(SnapshotMeta, SnapshotFile)> {
        let file = self.disk.open(path, false).await?;
        let head = file.read_at(0, HEAD_BYTES).await?;
        let mut reader = Reader::new(head.clone());
        let malformed = |e: codec::Malformed| bad(path, &e.to_string());
        let magic = reader.take(MAGIC.len(), "magic").map_err(malformed)?;
        if magic[..7] != MAGIC[..7] {
            return Err(bad(path, "not a snapshot"));
        }
        if magic[7] != MAGIC[7] {
            return Err(bad(path, "unsupported snapshot format version"));
        }
        let mut fields = || {
            Ok((
                reader.bytes32("cluster")?,
                reader.u64("node")?,
                reader.u32("meta length")? as usize,
                reader.u64("body length")?,
                reader.u32("body crc")?,
                reader.u32("head crc")?,
            ))
        };
        let (cluster, node, meta_bytes, body_bytes, body_crc, head_crc) = fields().map_err(malformed)?;
        let meta = file
            .read_at(HEAD_BYTES as u64, meta_bytes.min(MAX_META_BYTES))
            .await?;
        if crc32c_append(crc32c(&head[..HEAD_BYTES - 4]), &meta) != head_crc {
            return Err(bad(path, "the snapshot's header is corrupt"));
        }
        if cluster != self.cluster || node != self.node {
            return Err(bad(
                path,
                &format!("belongs to node {node}, or to another cluster"),
            ));
        }
        let (meta, attachments): (SnapshotMeta, Vec<Attachment>) =
            postcard::from_bytes(&meta).map_err(|e| bad(path, &e.to_string()))?;
        let body_at = (HEAD_BYTES + meta_bytes) as u64;
        Ok((
            meta,
            SnapshotFile {
                path: path.to_owned(),
                body_bytes,
                body_crc,
                attachments: attachments.into(),
                body_at,
                file,
            },
        ))
    }

    /// Starts a snapshot. If a length and checksum are `announced`, the body must match them.
    ///
    /// # Errors
    /// Returns any I/O error from the disk.
    pub(crate) async fn begin(
        &self,
        meta: SnapshotMeta,
        attachments: Arc<[Attachment]>,
        announced: Option<(u64, u32)>,
    ) -> io::Result<Draft> {
        let number = self.drafts.fetch_add(1, Ordering::Relaxed);
        let path = format!("{DIR}/{number}.draft");
        let encoded_meta = codec::encode_postcard(&(&meta, &*attachments)).to_vec();
        let file = self.disk.open(&path, true).await?;
        file.truncate(0).await?;
        Ok(Draft {
            path,
            announced,
            body_at: (HEAD_BYTES + encoded_meta.len()) as u64,
            written: 0,
            unsynced: 0,
            crc: 0,
            meta,
            encoded_meta,
            attachments,
            file,
            verified: None,
            finished: Arc::default(),
        })
    }

    /// Encodes the header.
    fn head(&self, draft: &Draft) -> io::Result<Bytes> {
        let meta = &draft.encoded_meta;
        let mut head = BytesMut::with_capacity(HEAD_BYTES + meta.len());
        head.put_slice(MAGIC);
        head.put_slice(&self.cluster);
        head.put_u64(self.node);
        head.put_u32(u32::try_from(meta.len()).map_err(io::Error::other)?);
        head.put_u64(draft.written);
        head.put_u32(draft.crc);
        head.put_u32(crc32c_append(crc32c(&head), meta));
        head.put_slice(meta);
        Ok(head.freeze())
    }

    /// Deletes an unfinished draft. Leftovers are removed at the next start.
    pub(crate) async fn discard(&self, path: &str) {
        if let Err(error) = self.disk.remove(path).await {
            tracing::warn!(path, %error, "can't remove an unfinished snapshot");
        }
    }

    /// Durably removes a snapshot that could not be restored.
    ///
    /// # Errors
    /// Returns any I/O error from the disk.
    pub(crate) async fn remove_rejected(&self, file: &SnapshotFile) -> io::Result<()> {
        self.disk.remove(&file.path).await?;
        self.disk.sync_dir(DIR).await
    }

    /// Removes the snapshots that this one supersedes.
    ///
    /// # Errors
    /// Returns any I/O error from the disk.
    pub(crate) async fn replace(&self, meta: &SnapshotMeta) -> io::Result<()> {
        self.remove_before(meta.last_log_id.map(|last| last.index()))
            .await
    }

    /// Makes a draft durable under its final name. Older snapshots are kept until [`SnapshotStore::replace`]
    /// is called.
    ///
    /// # Errors
    /// A disk error, or `InvalidData` if the bytes differ from those announced.
    pub(crate) async fn finish(&self, draft: Draft) -> io::Result<(SnapshotMeta, SnapshotFile)> {
        let index = draft.meta.last_log_id.map(|last| last.index());
        draft.check()?;
        draft.file.write_at(0, self.head(&draft)?).await?;
        draft.file.sync().await?;
        let path = path(index);
        if draft.announced.is_some() && !draft.attachments.is_empty() {
            // A received snapshot may refer to a local file whose writer has not synced its name yet.
            self.disk.sync_dir(crate::attachments::DIR).await?;
        }
        let marker = mark_unsynced(&*self.disk, &draft.path, &path).await?;
        self.disk.rename(&draft.path, &path).await?;
        draft.finished.store(true, Ordering::Relaxed);
        self.disk.sync_dir(DIR).await?;
        self.disk.remove(&marker).await?;
        let body = draft.as_file(path);
        Ok((draft.meta, body))
    }

    /// Writes a snapshot as it is being encoded.
    ///
    /// # Errors
    /// A disk operation failed, or the snapshot could not be encoded.
    pub(crate) async fn save(
        &self,
        meta: SnapshotMeta,
        attachments: Vec<Attachment>,
        mut body: ChunkStream,
    ) -> io::Result<(SnapshotMeta, SnapshotFile)> {
        let mut draft = self.begin(meta, attachments.into(), None).await?;
        while let Some(mut rest) = body.next().await? {
            while !rest.is_empty() {
                draft.write(rest.split_to(rest.len().min(PIECE))).await?;
            }
        }
        let (meta, file) = self.finish(draft).await?;
        self.replace(&meta).await?;
        Ok((meta, file))
    }
}

fn path(index: Option<u64>) -> String {
    match index {
        Some(index) => format!("{DIR}/{index:020}.snap"),
        None => format!("{DIR}/empty.snap"),
    }
}

/// Parses the last covered index from a snapshot's file name. Returns `None` for other names.
pub(crate) fn covered(name: &str) -> Option<Option<u64>> {
    let stem = name.strip_suffix(".snap")?;
    if stem == "empty" {
        return Some(None);
    }
    (stem.len() == 20).then(|| stem.parse().ok().map(Some)).flatten()
}

fn bad(path: &str, what: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("{path}: {what}"))
}

//! The kept log of one node: full chunks in files, and the newest records in memory.
//!
//! The chunks are attachments of the snapshot, and the records after them are part of it. So a node that
//! catches up from a snapshot gets the whole log, backups contain it, and a damaged chunk is fetched from
//! another node.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::sync::Arc;

use bytes::Bytes;
use ledger::Digest;
use ledger::base::canonical::{Canonical, DecodeError, Decoder, Encoder};
use ledger::checkpoint::Certificate;
use parking_lot::Mutex;
use raft::{Attachment, AttachmentReader, Attachments, BoxFuture};
use sha256::Sha256;

use super::record::{self, CHUNK_BYTES, Record};

/// The first byte of a snapshot with a kept log. A ledger's snapshot begins with its version, which is far
/// lower.
const MARKER: u8 = 0xa0;
/// Replaces [`MARKER`] in a certified snapshot, where each chunk comes with the digest of its records.
const MARKER_WITH_DIGESTS: u8 = 0xa2;

/// The contents of a kept log: every record since the genesis.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Contents {
    /// The full chunks, oldest first.
    pub chunks: Vec<Attachment>,
    /// The encoded records after the last full chunk.
    tail: VecDeque<Bytes>,
    tail_bytes: usize,
    /// The digests of the chunks' records, by the SHA-256 of their files, which depends on the build's
    /// compression.
    digests: BTreeMap<[u8; 32], Digest>,
}

impl Contents {
    /// Splits a node's snapshot into its kept log, if it has one, and the ledger's bytes. A certificate is
    /// skipped.
    ///
    /// # Errors
    /// The kept log can't be decoded.
    pub fn split(snapshot: &[u8]) -> Result<(Option<Contents>, &[u8]), DecodeError> {
        let (_, snapshot) = Certificate::split(snapshot)?;
        let [marker @ (MARKER | MARKER_WITH_DIGESTS), rest @ ..] = snapshot else {
            return Ok((None, snapshot));
        };
        let mut from = Decoder::new(rest);
        let mut contents = Contents::default();
        for _ in 0..from.count()? {
            let chunk = Attachment {
                name: Canonical::decode(&mut from)?,
                bytes: from.uint()?,
                digest: from.array()?,
            };
            if *marker == MARKER_WITH_DIGESTS {
                contents.add_digest(&chunk, Digest::decode(&mut from)?);
            }
            contents.chunks.push(chunk);
        }
        for _ in 0..from.count()? {
            let length = from.count()?;
            if length < record::MIN_BYTES {
                return Err(DecodeError::Invalid { what: "record" });
            }
            contents.push_encoded(Bytes::copy_from_slice(from.raw(length)?));
        }
        Ok((Some(contents), &rest[rest.len() - from.remaining()..]))
    }

    /// The kept log's part of a snapshot.
    pub(crate) fn encode(&self, with_digests: bool) -> Vec<u8> {
        let mut out = Encoder::new();
        out.byte(if with_digests { MARKER_WITH_DIGESTS } else { MARKER });
        out.count(self.chunks.len());
        for chunk in &self.chunks {
            chunk.name.encode(&mut out);
            out.uint(chunk.bytes);
            out.raw(&chunk.digest);
            if with_digests {
                self.digest_of(chunk).unwrap_or_default().encode(&mut out);
            }
        }
        out.count(self.tail.len());
        for record in &self.tail {
            out.count(record.len());
            out.raw(record);
        }
        out.into_bytes()
    }

    /// The digest of a chunk's records, unless it came from an uncertified snapshot.
    pub(crate) fn digest_of(&self, chunk: &Attachment) -> Option<Digest> {
        self.digests.get(&chunk.digest).copied()
    }

    pub(crate) fn add_digest(&mut self, chunk: &Attachment, digest: Digest) {
        self.digests.insert(chunk.digest, digest);
    }

    pub(crate) fn chunks_without_digest(&self) -> Vec<Attachment> {
        self.chunks
            .iter()
            .filter(|chunk| self.digest_of(chunk).is_none())
            .cloned()
            .collect()
    }

    /// The digests of all full chunks, whether or not they are written yet, and then that of the remaining
    /// records.
    pub(crate) fn digests(&self) -> Vec<Digest> {
        let written = self
            .chunks
            .iter()
            .map(|chunk| self.digest_of(chunk).unwrap_or_default());
        let mut digests = Vec::from_iter(written);
        let mut start = 0;
        let mut bytes = 0;
        for (place, record) in self.tail.iter().enumerate() {
            bytes += record.len();
            if bytes >= CHUNK_BYTES {
                digests.push(records_digest(self.tail.range(start..=place)));
                start = place + 1;
                bytes = 0;
            }
        }
        digests.push(records_digest(self.tail.range(start..)));
        digests
    }

    /// Appends a record.
    pub fn push(&mut self, index: u64, record: &Record) {
        self.push_encoded(record.encode(index).into());
    }

    fn push_encoded(&mut self, record: Bytes) {
        self.tail_bytes += record.len();
        self.tail.push_back(record);
    }

    /// The tail in chunks of the usual size: the tail of a backup has the whole log since its snapshot.
    pub fn tail_chunks(&self) -> impl Iterator<Item = io::Result<Bytes>> {
        let mut rest = self.tail.iter();
        std::iter::from_fn(move || {
            let mut records = Vec::new();
            let mut bytes = 0;
            while bytes < CHUNK_BYTES
                && let Some(record) = rest.next()
            {
                bytes += record.len();
                records.push(record.clone());
            }
            (!records.is_empty()).then(|| record::pack(&records))
        })
    }

    /// The records of the next full chunk, if there are enough.
    fn next_chunk(&self) -> Option<Vec<Bytes>> {
        if self.tail_bytes < CHUNK_BYTES {
            return None;
        }
        let mut bytes = 0;
        let last = self.tail.iter().position(|record| {
            bytes += record.len();
            bytes >= CHUNK_BYTES
        })?;
        Some(self.tail.range(..=last).cloned().collect())
    }
}

fn records_digest(records: impl IntoIterator<Item = impl AsRef<[u8]>>) -> Digest {
    let mut hash = Sha256::new();
    hash.update(b"gridseal/checkpoint-log/v1\0");
    for record in records {
        hash.update((record.as_ref().len() as u64).to_be_bytes());
        hash.update(record);
    }
    Digest(hash.finalize())
}

/// The digest of the records in a chunk's file.
pub(crate) fn chunk_digest(content: &[u8]) -> io::Result<Digest> {
    let records = record::unpack(content)?.into_iter();
    Ok(records_digest(
        records.map(|(index, record)| record.encode(index)),
    ))
}

/// Another build may compress differently, so a chunk's name includes its file's SHA-256.
pub(crate) fn chunk_name(number: usize, digest: &[u8; 32]) -> String {
    format!("log-{number:08}-{}.gz", hex::encode(&digest[..8]))
}

/// One part of the log, for an auditor.
#[derive(Clone, Debug)]
pub struct Part {
    /// The chunk's records, compressed with gzip.
    pub content: Bytes,
    /// Whether the chunk holds the newest records.
    pub last: bool,
}

/// The kept log of a running node.
pub(crate) struct KeptLog {
    attachments: Attachments,
    pub(crate) contents: Mutex<Contents>,
}

impl KeptLog {
    pub(crate) fn new(attachments: Attachments) -> Arc<KeptLog> {
        let contents = Mutex::default();
        Arc::new(KeptLog {
            attachments,
            contents,
        })
    }

    pub(crate) fn push(&self, index: u64, record: &Record) {
        self.contents.lock().push(index, record);
    }

    pub(crate) fn contents(&self) -> Contents {
        self.contents.lock().clone()
    }

    pub(crate) fn replace(&self, contents: Contents) {
        *self.contents.lock() = contents;
    }

    /// The names of its files.
    pub(crate) fn files(&self) -> Vec<String> {
        self.contents
            .lock()
            .chunks
            .iter()
            .map(|chunk| chunk.name.clone())
            .collect()
    }

    /// Writes the full chunks, if there are any. Nothing may be pushed or replaced until it is done.
    pub(crate) fn flush(self: &Arc<Self>) -> Option<BoxFuture<'static, io::Result<()>>> {
        let mut next = Some(self.contents.lock().next_chunk()?);
        let log = Arc::clone(self);
        Some(Box::pin(async move {
            while let Some(records) = next {
                log.write(&records).await?;
                next = log.contents.lock().next_chunk();
            }
            Ok(())
        }))
    }

    async fn write(&self, records: &[Bytes]) -> io::Result<()> {
        let (content, digest) = threads::block_in_place(|| (record::pack(records), records_digest(records)));
        let content = content?;
        let mut chunk = Attachment::of(String::new(), &content);
        let number = self.contents.lock().chunks.len();
        chunk.name = chunk_name(number, &chunk.digest);
        let _held = self.attachments.write(&chunk, content).await?;
        let mut contents = self.contents.lock();
        contents.tail.drain(..records.len());
        contents.tail_bytes -= records.iter().map(Bytes::len).sum::<usize>();
        contents.add_digest(&chunk, digest);
        contents.chunks.push(chunk);
        Ok(())
    }

    /// The chunk with this number from 0; `None` after the last.
    pub(crate) async fn read(&self, number: usize) -> io::Result<Option<Part>> {
        let (chunk, tail) = {
            let contents = self.contents.lock();
            let tail =
                (number == contents.chunks.len()).then(|| Vec::from_iter(contents.tail.iter().cloned()));
            (contents.chunks.get(number).cloned(), tail)
        };
        match (chunk, tail) {
            (Some(chunk), _) => {
                let content = self.attachments.read(&chunk, AttachmentReader::Guest).await;
                Ok(Some(Part {
                    content: content.map_err(io::Error::other)?,
                    last: false,
                }))
            }
            (None, Some(tail)) => Ok(Some(Part {
                content: threads::block_in_place(|| record::pack(&tail))?,
                last: true,
            })),
            (None, None) => Ok(None),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_digests_are_the_same_before_and_after_chunks_are_written() {
        let directory = tempfile::tempdir().expect("a directory");
        std::fs::create_dir(directory.path().join("archive")).expect("a directory");
        let log = KeptLog::new(Attachments::new(Arc::new(raft::FileDisk::new(directory.path()))));
        for index in 0..5 {
            log.push(
                index,
                &Record::Entry(raft::Payload::App(vec![7; CHUNK_BYTES / 2].into())),
            );
        }
        let digests = log.contents().digests();
        log.flush().expect("full chunks").await.expect("a disk");
        let stored = |certified| {
            Contents::split(&log.contents().encode(certified))
                .expect("its own bytes")
                .0
                .expect("a log")
        };
        assert_eq!(stored(true).digests(), digests);
        let chunks = stored(false).chunks_without_digest();
        assert_eq!((chunks.len(), digests.len()), (2, 3));
        let content = log
            .attachments
            .read(&chunks[1], AttachmentReader::Guest)
            .await
            .expect("a file");
        assert_eq!(chunk_digest(&content).ok(), Some(digests[1]));
    }
}

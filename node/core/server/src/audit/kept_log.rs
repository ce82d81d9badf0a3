//! The kept log of one node: full chunks in files, and the newest records in memory.
//!
//! The chunks are attachments of the snapshot, and the records after them are part of it. So a node that catches up from a snapshot
//! gets the whole log, backups contain it, and a damaged chunk is fetched from another node.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;

use bytes::Bytes;
use ledger::base::canonical::{Canonical, DecodeError, Decoder, Encoder};
use parking_lot::Mutex;
use raft::{Attachment, AttachmentReader, Attachments, BoxFuture, Capture};

use super::record::{self, CHUNK_BYTES, Record};

/// The first byte of a snapshot with a kept log. A ledger's snapshot begins with its version, which is far lower.
const MARKER: u8 = 0xa0;

/// The contents of a kept log: every record since the genesis.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Contents {
    /// The full chunks, oldest first.
    pub chunks: Vec<Attachment>,
    /// The encoded records after the last full chunk.
    tail: VecDeque<Bytes>,
    tail_bytes: usize,
}

impl Contents {
    /// Splits a node's snapshot into its kept log, if it has one, and the ledger's bytes.
    ///
    /// # Errors
    /// The kept log can't be decoded.
    pub fn split(snapshot: &[u8]) -> Result<(Option<Contents>, &[u8]), DecodeError> {
        let Some(rest) = snapshot.strip_prefix(&[MARKER]) else {
            return Ok((None, snapshot));
        };
        let (mut from, mut contents) = (Decoder::new(rest), Contents::default());
        for _ in 0..from.count()? {
            contents.chunks.push(Attachment {
                name: Canonical::decode(&mut from)?,
                bytes: from.uint()?,
                digest: from.array()?,
            });
        }
        for _ in 0..from.count()? {
            let length = from.count()?;
            if length < record::LEAST_BYTES {
                return Err(DecodeError::Invalid { what: "record" });
            }
            contents.push_encoded(Bytes::copy_from_slice(from.raw(length)?));
        }
        Ok((Some(contents), &rest[rest.len() - from.remaining()..]))
    }

    /// Adds the kept log and its chunk files to a ledger's snapshot.
    pub(crate) fn add_to(self, ledger: Capture) -> Capture {
        let Capture {
            encode,
            mut attachments,
        } = ledger;
        attachments.extend(self.chunks.iter().cloned());
        let encode = move |give: &mut dyn FnMut(Bytes)| {
            let mut out = Encoder::new();
            out.byte(MARKER);
            out.count(self.chunks.len());
            for chunk in &self.chunks {
                chunk.name.encode(&mut out);
                out.uint(chunk.bytes);
                out.raw(&chunk.digest);
            }
            out.count(self.tail.len());
            for record in &self.tail {
                out.count(record.len());
                out.raw(record);
            }
            give(out.into_bytes().into());
            encode(give);
        };
        Capture {
            encode: Box::new(encode),
            attachments,
        }
    }

    /// Appends a record.
    pub fn push(&mut self, index: u64, record: &Record) {
        self.push_encoded(record.encode(index).into());
    }

    fn push_encoded(&mut self, record: Bytes) {
        self.tail_bytes += record.len();
        self.tail.push_back(record);
    }

    /// The records after the full chunks, as one more chunk.
    ///
    /// # Errors
    /// Compression failed.
    pub fn pack_tail(&self) -> io::Result<Bytes> {
        record::pack(&Vec::from_iter(self.tail.iter().cloned()))
    }

    /// The tail in chunks of the usual size: the tail of a backup has the whole log since its snapshot.
    pub fn tail_chunks(&self) -> impl Iterator<Item = io::Result<Bytes>> {
        let mut rest = self.tail.iter();
        std::iter::from_fn(move || {
            let (mut records, mut bytes) = (Vec::new(), 0);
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
    contents: Mutex<Contents>,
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
        let content = raft::block_in_place(|| record::pack(records))?;
        let mut chunk = Attachment::of(String::new(), &content);
        // Another build may compress differently, so the name includes the digest.
        let number = self.contents.lock().chunks.len();
        chunk.name = format!("log-{number:08}-{}.gz", hex::encode(&chunk.digest[..8]));
        let _held = self.attachments.write(&chunk, content).await?;
        let mut contents = self.contents.lock();
        contents.tail.drain(..records.len());
        contents.tail_bytes -= records.iter().map(Bytes::len).sum::<usize>();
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
                content: raft::block_in_place(|| record::pack(&tail))?,
                last: true,
            })),
            (None, None) => Ok(None),
        }
    }
}

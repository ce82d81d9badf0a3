//! A segment file: its header, its name, and the locations of frames in it.

use std::io;
use std::sync::Arc;

use bytes::{BufMut, Bytes, BytesMut};
use crc32c::{crc32c, crc32c_append};

use super::DIR;
use crate::codec::Reader;
use crate::disk::DiskFile;

const MAGIC: &[u8; 8] = b"GRIDWAL\x01";

/// The size of a segment's head, in bytes.
pub(crate) const HEAD_BYTES: usize = 8 + 32 + 8 + 16 + 8 + 8 + 4;

/// The maximum size in bytes of the head and the checkpoint, with which every segment starts.
pub(crate) const UNUSED_BYTES: u64 = HEAD_BYTES as u64 + 128;

/// The identity of a log's owner.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Identity {
    pub(crate) cluster: [u8; 32],
    pub(crate) node: u64,
    /// A random id chosen when the disk was first used. It distinguishes a disk from its empty replacement.
    pub(crate) disk: u128,
}

impl Identity {
    /// The CRC seed of a segment's frames, so that foreign frames inside a payload can't be mistaken for this
    /// log's.
    pub(crate) fn salt(&self, segment: u64) -> u32 {
        crc32c_append(crc32c(&self.disk.to_be_bytes()), &segment.to_be_bytes())
    }
}

/// An open segment.
pub(crate) struct Segment {
    pub(crate) id: u64,
    pub(crate) salt: u32,
    pub(crate) file: Arc<dyn DiskFile>,
}

impl Segment {
    pub(crate) fn path(&self) -> String {
        path(self.id)
    }
}

/// The position of an entry's frame.
#[derive(Clone)]
pub(crate) struct FrameLocation {
    pub(crate) segment: Arc<Segment>,
    pub(crate) offset: u64,
    /// The size of the whole frame, in bytes.
    pub(crate) len: u32,
}

/// A segment's path.
pub(crate) fn path(id: u64) -> String {
    format!("{DIR}/{}", name(id))
}

pub(super) fn name(id: u64) -> String {
    format!("{id:016x}.wal")
}

/// Parses the segment number from a file name. Returns `None` for other names.
pub(crate) fn id_of(name: &str) -> Option<u64> {
    parse_id(name.strip_suffix(".wal")?)
}

/// Whether this is the name of a segment that was prepared but not used yet.
pub(crate) fn is_spare(name: &str) -> bool {
    name.strip_suffix(".spare").and_then(parse_id).is_some()
}

fn parse_id(digits: &str) -> Option<u64> {
    (digits.len() == 16)
        .then(|| u64::from_str_radix(digits, 16).ok())
        .flatten()
}

pub(crate) fn encode_head(identity: &Identity, id: u64, first_seq: u64) -> BytesMut {
    let mut out = BytesMut::with_capacity(HEAD_BYTES);
    out.put_slice(MAGIC);
    out.put_slice(&identity.cluster);
    out.put_u64(identity.node);
    out.put_u128(identity.disk);
    out.put_u64(id);
    out.put_u64(first_seq);
    out.put_u32(crc32c(&out));
    out
}

/// Checks a segment's head against its file name and the expected identity; `disk` is unknown for the first
/// segment. Returns the identity and the first sequence number.
pub(crate) fn decode_head(
    bytes: Bytes,
    id: u64,
    cluster: &[u8; 32],
    node: u64,
) -> io::Result<(Identity, u64)> {
    let path = path(id);
    let bad = |what: String| io::Error::new(io::ErrorKind::InvalidData, format!("{path} at 0: {what}"));
    if bytes.len() < HEAD_BYTES {
        return Err(bad(format!(
            "only {} bytes of {HEAD_BYTES} of the segment's header",
            bytes.len()
        )));
    }
    if bytes[..7] != MAGIC[..7] {
        return Err(bad("not a log segment".into()));
    }
    if bytes[7] != MAGIC[7] {
        return Err(bad(format!(
            "format version {}; this program reads version {}",
            bytes[7], MAGIC[7]
        )));
    }
    let sum = crc32c(&bytes[..HEAD_BYTES - 4]);
    let mut reader = Reader::new(bytes.slice(MAGIC.len()..HEAD_BYTES));
    let mut read = || {
        Ok((
            Identity {
                cluster: reader.bytes32("cluster")?,
                node: reader.u64("node")?,
                disk: reader.u128("disk")?,
            },
            reader.u64("segment")?,
            reader.u64("first seq")?,
            reader.u32("crc")?,
        ))
    };
    let (identity, found_id, first_seq, crc) =
        read().map_err(|e: crate::codec::Malformed| bad(e.to_string()))?;
    if sum != crc {
        return Err(bad("the segment's header is corrupt".into()));
    }
    if identity.cluster != *cluster {
        return Err(bad(format!(
            "belongs to cluster {}, not {}",
            hex(&identity.cluster),
            hex(cluster)
        )));
    }
    if identity.node != node {
        return Err(bad(format!("belongs to node {}, not {node}", identity.node)));
    }
    if found_id != id {
        return Err(bad(format!(
            "is segment {found_id:#x}: the file was renamed or misplaced"
        )));
    }
    Ok((identity, first_seq))
}

/// The first bytes of a cluster id, for messages.
pub(crate) fn hex(id: &[u8; 32]) -> String {
    id[..8].iter().map(|byte| format!("{byte:02x}")).collect()
}

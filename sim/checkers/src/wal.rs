//! A separate reader for a node's write-ahead log and snapshots (the format of `raft::wal`, version 1).
//!
//! It reads through [`DiskView`]: the durable part of a simulated disk, or the files of a process that has
//! exited. Reading is incremental, so a growing log can be followed.
//!
//! The log is a series of segment files. Each has a header, followed by frames with one [`Record`] each.
//! Frames are numbered consecutively across segments. Reading a segment stops at the first frame that is
//! incomplete, corrupt or out of sequence.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use bytes::Bytes;
use crc32c::{crc32c, crc32c_append};

use crate::oracle::comparison::Payload;

const DIR: &str = "log";
const MAGIC: &[u8; 8] = b"GRIDWAL\x01";
/// The length of a segment's header, in bytes.
const SEGMENT_HEAD: usize = 84;
/// The length of a frame's header, in bytes.
const FRAME_HEAD: usize = 29;
/// The last byte of a frame's header.
const HEAD_END: u8 = 0xF7;
/// The byte that follows a frame's body.
const BODY_END: u8 = 0xE7;

/// Read-only access to a node's disk.
pub trait DiskView {
    /// Returns the sorted file names in a directory. The list is empty if the directory does not exist.
    fn list(&self, dir: &str) -> Vec<String>;
    /// Reads up to `len` bytes at `offset`. The result is empty if the file does not exist.
    fn read(&self, path: &str, offset: u64, len: usize) -> Vec<u8>;
}

/// A directory of the real file system.
#[derive(Clone, Debug)]
pub struct Directory(pub std::path::PathBuf);

impl DiskView for Directory {
    fn list(&self, dir: &str) -> Vec<String> {
        let entries = std::fs::read_dir(self.0.join(dir))
            .into_iter()
            .flatten()
            .flatten();
        let names: BTreeSet<String> = entries
            .filter_map(|entry| entry.file_name().into_string().ok())
            .collect();
        names.into_iter().collect()
    }

    fn read(&self, path: &str, offset: u64, len: usize) -> Vec<u8> {
        use std::io::{Read as _, Seek as _, SeekFrom};
        let mut out = Vec::new();
        if let Ok(mut file) = std::fs::File::open(self.0.join(path))
            && file.seek(SeekFrom::Start(offset)).is_ok()
        {
            // Unreadable data is treated as absent.
            let _ = file.take(len as u64).read_to_end(&mut out);
        }
        out
    }
}

/// A leader id: a term and a node. The greater id supersedes the lesser.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Leader {
    /// The term.
    pub term: u64,
    /// The node.
    pub node: u64,
}

/// The id of a log entry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogId {
    /// The leader that created the entry.
    pub leader: Leader,
    /// The entry's log index.
    pub index: u64,
}

impl fmt::Display for LogId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "entry {} (term {}, leader n{})",
            self.index, self.leader.term, self.leader.node
        )
    }
}

/// A vote: the candidate, and whether it was elected.
pub type Vote = (Leader, bool);

/// A record of the write-ahead log: one change to a node's durable Raft state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Record {
    /// The Raft state at the start of a segment.
    Checkpoint {
        /// The vote.
        vote: Option<Vote>,
        /// The last purged entry.
        purged: Option<LogId>,
        /// The last entry known to be committed.
        committed: Option<LogId>,
    },
    /// The node cast or updated its vote.
    Vote(Vote),
    /// The node appended a log entry.
    Entry(LogId, Payload),
    /// The log was truncated after this entry, or entirely if `None`.
    Truncate(Option<LogId>),
    /// The commit mark advanced to this entry.
    Committed(LogId),
    /// The log was purged up to and including this entry.
    Purge(LogId),
}

/// A cursor that follows a growing write-ahead log.
#[derive(Clone, Debug, Default)]
pub struct Tail {
    open: Option<OpenSegment>,
    /// The sequence number that the next frame must have.
    next_seq: Option<u64>,
}

#[derive(Clone, Copy, Debug)]
struct OpenSegment {
    id: u64,
    salt: u32,
    /// Where the next frame begins.
    offset: u64,
}

impl OpenSegment {
    fn at_first_frame(id: u64, header: &SegmentHeader) -> Self {
        OpenSegment {
            id,
            salt: header.salt,
            offset: SEGMENT_HEAD as u64,
        }
    }
}

struct SegmentHeader {
    /// The initial value of the checksums of the frames' headers. It ties a frame to this disk and this
    /// segment.
    salt: u32,
    /// The sequence number of the first frame.
    first_seq: u64,
}

struct FrameHeader {
    body_len: usize,
    seq: u64,
    body_crc: u32,
}

/// The data that was added to a log since the last read.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Changes {
    /// The new records, in order.
    pub records: Vec<Record>,
    /// One message for each segment that does not continue the previous one, because frames are missing or
    /// were lost.
    pub breaks: Vec<String>,
    /// The first of `breaks` in which a segment disowns frames that had been read before.
    pub(crate) truncation: Option<String>,
}

impl Changes {
    /// Records a break unless a segment begins with the frame that follows the last one read.
    fn check_continuity(&mut self, segment: u64, expected_seq: u64, first_seq: u64) {
        if expected_seq < first_seq {
            let missing = first_seq - expected_seq;
            self.breaks.push(format!(
                "segment {segment} counts {missing} earlier frames that are missing"
            ));
        } else if expected_seq > first_seq {
            let lost = expected_seq - first_seq;
            let message = format!("segment {segment} has lost {lost} earlier frames");
            self.truncation.get_or_insert_with(|| message.clone());
            self.breaks.push(message);
        }
    }
}

impl Tail {
    /// Reads everything that was appended since the last call.
    pub fn news(&mut self, disk: &dyn DiskView) -> Changes {
        let mut changes = Changes::default();
        let ids: BTreeSet<u64> = disk
            .list(DIR)
            .iter()
            .filter_map(|name| segment_id(name))
            .collect();

        loop {
            // Finish the open segment first, because its last frame decides with which one the next segment
            // must begin.
            if let Some(mut open) = self.open {
                self.read_frames(disk, &mut open, &mut changes.records);
                self.open = Some(open);
            }

            let after = self.open.map_or(0, |open| open.id + 1);
            let Some(id) = ids.range(after..).next().copied() else {
                return changes;
            };
            let Some(header) = segment_header(disk, id) else {
                return changes;
            };

            if let Some(expected_seq) = self.next_seq {
                changes.check_continuity(id, expected_seq, header.first_seq);
            }
            self.next_seq = Some(header.first_seq);
            self.open = Some(OpenSegment::at_first_frame(id, &header));
        }
    }

    fn read_frames(&mut self, disk: &dyn DiskView, open: &mut OpenSegment, records: &mut Vec<Record>) {
        let path = path(open.id);
        loop {
            let head = disk.read(&path, open.offset, FRAME_HEAD);
            let Some(header) = frame_header(&head, open.salt) else {
                return;
            };
            if self.next_seq != Some(header.seq) {
                return;
            }

            let rest = disk.read(&path, open.offset + FRAME_HEAD as u64, header.body_len + 1);
            let Some(record) = frame_body(&header, &rest).and_then(record) else {
                return;
            };

            records.push(record);
            open.offset += (FRAME_HEAD + header.body_len + 1) as u64;
            self.next_seq = Some(header.seq + 1);
        }
    }
}

/// Returns the id and the records of every segment on a disk.
pub fn segments(disk: &dyn DiskView) -> Vec<(u64, Vec<Record>)> {
    let mut all = Vec::new();
    for id in disk.list(DIR).iter().filter_map(|name| segment_id(name)) {
        let mut records = Vec::new();
        if let Some(header) = segment_header(disk, id) {
            let mut open = OpenSegment::at_first_frame(id, &header);
            let mut tail = Tail {
                open: None,
                next_seq: Some(header.first_seq),
            };
            tail.read_frames(disk, &mut open, &mut records);
        }
        all.push((id, records));
    }
    all
}

fn segment_id(name: &str) -> Option<u64> {
    let digits = name.strip_suffix(".wal").filter(|digits| digits.len() == 16)?;
    u64::from_str_radix(digits, 16).ok()
}

fn path(id: u64) -> String {
    format!("{DIR}/{id:016x}.wal")
}

/// Reads a segment's header. Returns `None` if it is incomplete or corrupt, or belongs to another segment.
fn segment_header(disk: &dyn DiskView, id: u64) -> Option<SegmentHeader> {
    let bytes = disk.read(&path(id), 0, SEGMENT_HEAD);
    let (content, crc) = bytes.split_last_chunk::<4>()?;
    if bytes.len() != SEGMENT_HEAD
        || !content.starts_with(MAGIC)
        || crc32c(content) != u32::from_be_bytes(*crc)
    {
        return None;
    }

    let mut fields = Fields(content.get(48..)?.to_vec().into());
    let disk_id = fields.array::<16>()?;
    let stored_id = fields.u64()?;
    let first_seq = fields.u64()?;
    if stored_id != id {
        return None;
    }

    let salt = crc32c_append(crc32c(&disk_id), &id.to_be_bytes());
    Some(SegmentHeader { salt, first_seq })
}

/// Decodes a frame's header. Returns `None` if it is incomplete or corrupt.
fn frame_header(head: &[u8], salt: u32) -> Option<FrameHeader> {
    let mut fields = Fields(head.get(..FRAME_HEAD)?.to_vec().into());
    let body_len = fields.u32()?;
    let seq = fields.u64()?;
    let _batch = fields.u64()?;
    let body_crc = fields.u32()?;
    let header_crc = fields.u32()?;
    let end = fields.u8()?;

    // The header's checksum covers the four fields before it.
    if crc32c_append(salt, &head[..24]) != header_crc || end != HEAD_END || body_len == 0 {
        return None;
    }
    Some(FrameHeader {
        body_len: usize::try_from(body_len).ok()?,
        seq,
        body_crc,
    })
}

/// Returns the body from the bytes that follow a frame's header, or `None` if it is incomplete or corrupt.
fn frame_body(header: &FrameHeader, rest: &[u8]) -> Option<Bytes> {
    let body = rest.get(..header.body_len)?;
    let is_intact = rest.get(header.body_len) == Some(&BODY_END) && crc32c(body) == header.body_crc;
    is_intact.then(|| body.to_vec().into())
}

/// Reads big-endian fields from the front of a buffer. Each method returns `None` if too few bytes are left.
struct Fields(Bytes);

impl Fields {
    fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        if self.0.len() < N {
            return None;
        }
        self.0.split_to(N).as_ref().try_into().ok()
    }

    fn u8(&mut self) -> Option<u8> {
        Some(self.array::<1>()?[0])
    }

    fn u32(&mut self) -> Option<u32> {
        self.array().map(u32::from_be_bytes)
    }

    fn u64(&mut self) -> Option<u64> {
        self.array().map(u64::from_be_bytes)
    }

    fn leader(&mut self) -> Option<Leader> {
        Some(Leader {
            term: self.u64()?,
            node: self.u64()?,
        })
    }

    fn log_id(&mut self) -> Option<LogId> {
        Some(LogId {
            leader: self.leader()?,
            index: self.u64()?,
        })
    }

    fn vote(&mut self) -> Option<Vote> {
        Some((self.leader()?, self.u8()? == 1))
    }

    fn option<T>(&mut self, read: impl FnOnce(&mut Self) -> Option<T>) -> Option<Option<T>> {
        match self.u8()? {
            0 => Some(None),
            _ => read(self).map(Some),
        }
    }
}

/// openraft's membership as postcard writes it.
#[derive(serde::Deserialize)]
struct Membership {
    configs: Vec<BTreeSet<u64>>,
    #[expect(dead_code, reason = "part of the format")]
    nodes: BTreeMap<u64, String>,
}

/// The leading fields of a snapshot's metadata, as postcard writes them. A log id is a tuple of term, leader
/// and index.
#[derive(serde::Deserialize)]
struct SnapshotMeta {
    #[expect(dead_code, reason = "part of the format; the file's name says it")]
    last: Option<(u64, u64, u64)>,
    membership_at: Option<(u64, u64, u64)>,
    membership: Membership,
}

fn record(body: Bytes) -> Option<Record> {
    let mut fields = Fields(body);
    Some(match fields.u8()? {
        1 => Record::Checkpoint {
            vote: fields.option(Fields::vote)?,
            purged: fields.option(Fields::log_id)?,
            committed: fields.option(Fields::log_id)?,
        },
        2 => Record::Vote(fields.vote()?),
        3 => {
            let id = fields.log_id()?;
            let payload = match fields.u8()? {
                0 => Payload::Blank,
                1 => Payload::App(fields.0),
                _ => Payload::Membership(postcard::from_bytes::<Membership>(&fields.0).ok()?.configs),
            };
            Record::Entry(id, payload)
        }
        4 => Record::Truncate(fields.option(Fields::log_id)?),
        5 => Record::Committed(fields.log_id()?),
        6 => Record::Purge(fields.log_id()?),
        _ => return None,
    })
}

/// A snapshot read from a disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotFile {
    /// The last index it covers.
    pub index: u64,
    /// The index of the last membership entry that it covers, and that entry's voter sets. `None` if the
    /// metadata is undecodable.
    pub membership: Option<(Option<u64>, Vec<BTreeSet<u64>>)>,
    /// The serialized state machine.
    pub body: Bytes,
}

/// Returns the last covered index of each snapshot on a disk.
pub fn snapshots(disk: &dyn DiskView) -> BTreeSet<u64> {
    let index = |name: &String| name.strip_suffix(".snap")?.parse().ok();
    disk.list("snapshot").iter().filter_map(index).collect()
}

/// Reads the snapshot at `index`. Returns `None` if it is missing, incomplete or corrupt.
pub fn snapshot(disk: &dyn DiskView, index: u64) -> Option<SnapshotFile> {
    const HEAD: usize = 68;
    let path = format!("snapshot/{index:020}.snap");
    let head = disk.read(&path, 0, HEAD);
    if head.len() != HEAD || !head.starts_with(b"GRIDSNP\x02") {
        return None;
    }

    let mut fields = Fields(head.get(48..)?.to_vec().into());
    let meta_len = fields.u32()?;
    let len = fields.u64()?;
    let crc = fields.u32()?;

    let meta = disk.read(&path, HEAD as u64, usize::try_from(meta_len).ok()?);
    let meta = postcard::take_from_bytes::<SnapshotMeta>(&meta).ok();
    let membership = meta.map(|(meta, _)| {
        let at = meta.membership_at.map(|(_, _, index)| index);
        (at, meta.membership.configs)
    });

    let body_at = HEAD as u64 + u64::from(meta_len);
    let body = disk.read(&path, body_at, usize::try_from(len).ok()?);
    (body.len() as u64 == len && crc32c(&body) == crc).then(|| SnapshotFile {
        index,
        membership,
        body: body.into(),
    })
}

/// Returns the node's durable record of the last header it signed: the block index and the header digest.
pub fn signed(disk: &dyn DiskView) -> Option<(u64, [u8; 32])> {
    // The file has two slots, so that a torn write leaves one of them intact.
    let slots = [signed_slot(disk, 0), signed_slot(disk, 4_096)];
    let newest = slots.into_iter().flatten().max_by_key(|slot| slot.sequence)?;
    Some((newest.index, newest.header))
}

/// One copy of the record of the last signed header.
struct SignedSlot {
    /// Increases with each write.
    sequence: u64,
    index: u64,
    header: [u8; 32],
}

fn signed_slot(disk: &dyn DiskView, offset: u64) -> Option<SignedSlot> {
    let bytes = disk.read("signed/last", offset, 68);
    let (content, crc) = bytes.split_last_chunk::<4>()?;
    if !content.starts_with(b"GSSIGND2") || crc32c(content) != u32::from_be_bytes(*crc) {
        return None;
    }

    let mut fields = Fields(content.get(8..)?.to_vec().into());
    Some(SignedSlot {
        sequence: fields.u64()?,
        index: fields.u64()?,
        header: fields.array()?,
    })
}

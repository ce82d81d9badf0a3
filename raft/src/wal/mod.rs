//! The write-ahead log: a replica's durable state, in segment files, one frame per change.
//!
//! # Invariants
//!
//! - There is one writer and one queue: votes, entries, truncations, commit marks and purges become durable
//!   in request order, in batches of one write and one sync. A batch is written only after the previous one
//!   is synced.
//! - A change is reported durable only after its sync has returned. The first error poisons the log: no more
//!   frames are written, and nothing is retried. (Exception: if preallocating a segment ahead of time finds
//!   the disk full, it is tried again when the segment is needed.)
//! - On opening, the log contains exactly what was reported durable, plus possibly a prefix of the batch in
//!   progress; otherwise it is refused, with file and offset. If only its end was deleted, cut off or zeroed,
//!   it opens and the disk is marked as incomplete (see `extent` and `end`).
//!
//! # Format, version 1 (integers big-endian)
//!
//! `log/` holds consecutively numbered segments, named in hexadecimal from `0000000000000001.wal`.
//!
//! ```text
//! segment   head, frames, zeros
//! head      magic "GRIDWAL\x01" · cluster [32] · node u64 · disk u128 · segment u64 · first seq u64 · crc u32
//! frame     length u32 · seq u64 · batch u64 · body crc u32 · head crc u32 · 0xF7 · body · 0xE7
//! body      kind u8 · content
//!           1 checkpoint  optional vote · optional purged · optional committed (log ids)
//!           2 vote        vote
//!           3 entry       entry, see `codec`
//!           4 truncate    optional log id: the last entry that stays
//!           5 committed   log id
//!           6 purge       log id: the last entry that goes
//! ```
//!
//! `seq` numbers frames consecutively across segments. `batch` is the offset in this segment at which the
//! frame's batch starts: everything before it was synced when this frame was written. Both crcs are CRC32C;
//! the head's covers length, seq, batch and body crc, and is seeded with the disk id and segment number. The
//! first frame of a segment is a checkpoint, so that older segments can be deleted.
//!
//! A segment is prepared under a temporary name: it is filled with zeros (which halves the cost of later
//! syncs), given its head and checkpoint, synced and renamed, and its directory is synced. So a `.wal` file
//! always has a head.
//!
//! # Torn writes and corruption
//!
//! Reading stops at the first invalid frame. Only the newest segment may end that way, and only if a crash
//! explains it. The log is refused as *corrupt* if
//!
//! 1. the `batch` field of a later valid frame shows that the bad position had been synced; or
//! 2. it doesn't look like a lost write. Segments are zero-filled, so a lost write reads as zeros: either the
//!    frame's last byte is zero, which a valid frame's never is, or one of its 512-byte sectors is all zeros.
//!
//! Otherwise the log is truncated at the bad frame. If that is before the recorded `end`, the disk is marked
//! as incomplete. After it, two kinds of corruption can't be told from a crash: one that zeroes whole
//! sectors, and one that hits a payload which itself contains a sector of zeros.
//!
//! # Out of scope
//!
//! Reusing old segments (stale frames would have to be told from fresh ones), compression, and retries.

mod end;
mod extent;
mod frame;
mod record;
mod recovery;
mod segment;
mod writer;

pub(crate) use extent::lost_end;
pub(crate) use frame::read_entry;
pub(crate) use recovery::{Purpose, Recovered, damaged_end, recover};
pub(crate) use segment::{FrameLocation, Identity, hex, id_of};
pub(crate) use writer::{Op, Writer, WriterHandle};

/// The directory of the segments.
pub(crate) const DIR: &str = "log";

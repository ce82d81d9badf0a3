//! A log frame: one record, with the length, checksums and markers that reveal torn writes and corruption.

use bytes::{BufMut, Bytes, BytesMut};
use crc32c::{crc32c, crc32c_append};

use super::record::Record;
use crate::codec::Malformed;
use crate::types::Entry;

/// The size of a frame's head, in bytes.
pub(crate) const HEAD_BYTES: usize = 29;
/// The size of a frame excluding its body, in bytes.
pub(crate) const FRAME_OVERHEAD: usize = HEAD_BYTES + 1;

const HEAD_END: u8 = 0xF7;
const BODY_END: u8 = 0xE7;

/// The size of an atomic disk write, in bytes.
const SECTOR: u64 = 512;

/// A frame's head whose CRC has been verified.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Head {
    /// The length of the body, in bytes.
    pub(crate) len: u32,
    pub(crate) seq: u64,
    /// The byte offset of the frame's batch in the segment.
    pub(crate) batch: u64,
    body_crc: u32,
}

impl Head {
    /// The size of the whole frame, in bytes.
    pub(crate) fn frame_bytes(&self) -> u64 {
        u64::from(self.len) + FRAME_OVERHEAD as u64
    }
}

/// Appends a frame to a batch, and returns its size.
pub(crate) fn put(out: &mut BytesMut, salt: u32, seq: u64, batch: u64, record: &Record) -> u64 {
    let start = out.len();
    out.put_bytes(0, HEAD_BYTES);
    record.encode(out);
    let body = &out[start + HEAD_BYTES..];
    // Payloads are bounded by the configuration, far below 4 GiB.
    let len = u32::try_from(body.len()).expect("a record fits 32 bits");
    let body_crc = crc32c(body);

    let mut head = [0; HEAD_BYTES];
    head[..4].copy_from_slice(&len.to_be_bytes());
    head[4..12].copy_from_slice(&seq.to_be_bytes());
    head[12..20].copy_from_slice(&batch.to_be_bytes());
    head[20..24].copy_from_slice(&body_crc.to_be_bytes());
    let head_crc = crc32c_append(salt, &head[..24]);
    head[24..28].copy_from_slice(&head_crc.to_be_bytes());
    head[28] = HEAD_END;
    out[start..start + HEAD_BYTES].copy_from_slice(&head);
    out.put_u8(BODY_END);
    (out.len() - start) as u64
}

/// Decodes the head at the start of `bytes`, if there is a valid one.
pub(crate) fn head(salt: u32, bytes: &[u8]) -> Option<Head> {
    let head: &[u8; HEAD_BYTES] = bytes.get(..HEAD_BYTES)?.try_into().ok()?;
    let word = |at: usize| u32::from_be_bytes([head[at], head[at + 1], head[at + 2], head[at + 3]]);
    let long = |at: usize| (u64::from(word(at)) << 32) | u64::from(word(at + 4));
    let crc = crc32c_append(salt, &head[..24]);
    (crc == word(24) && head[28] == HEAD_END && word(0) > 0).then(|| Head {
        len: word(0),
        seq: long(4),
        batch: long(12),
        body_crc: word(20),
    })
}

/// Returns the body if `frame` starts with a complete frame that matches `head`.
pub(crate) fn body(head: &Head, frame: &Bytes) -> Option<Bytes> {
    let end = HEAD_BYTES.checked_add(head.len as usize)?;
    let body = frame.get(HEAD_BYTES..end)?;
    let whole = frame.get(end) == Some(&BODY_END) && crc32c(body) == head.body_crc;
    whole.then(|| frame.slice(HEAD_BYTES..end))
}

/// Reads back the entry of a frame.
pub(crate) fn read_entry(salt: u32, frame: &Bytes) -> Result<Entry, Malformed> {
    let head = head(salt, frame).ok_or(Malformed("frame head"))?;
    let body = body(&head, frame).ok_or(Malformed("frame body"))?;
    match Record::decode(body)? {
        Record::Entry(entry) => Ok(entry),
        _ => Err(Malformed("record: not an entry")),
    }
}

/// Whether a lost write explains the incomplete frame at `offset`: its end or one of its sectors still has
/// the preallocated zeros. `bytes` is the frame if its length is known, otherwise its head.
pub(crate) fn is_lost(offset: u64, bytes: &[u8]) -> bool {
    if bytes.last().is_none_or(|last| *last == 0) {
        return true;
    }
    let mut rest = bytes;
    let mut room = usize::try_from(SECTOR - offset % SECTOR).unwrap_or(bytes.len());
    while !rest.is_empty() {
        let (sector, more) = rest.split_at(room.min(rest.len()));
        if sector.iter().all(|byte| *byte == 0) {
            return true;
        }
        rest = more;
        room = 512;
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_all_zero_sector_counts_as_a_lost_write() {
        // The second sector of the file begins 412 bytes into a frame that begins at 100.
        let mut bytes = vec![1; 2_000];
        assert!(!is_lost(100, &bytes));
        bytes[412..924].fill(0);
        assert!(is_lost(100, &bytes));
        assert!(!is_lost(101, &bytes), "no sector is all zeros");
        bytes.fill(1);
        bytes[..412].fill(0);
        assert!(is_lost(100, &bytes), "what the first sector has of it");
        assert!(!is_lost(99, &bytes));
        bytes.fill(1);
        bytes[1_999] = 0;
        assert!(is_lost(100, &bytes), "its end");
    }
}

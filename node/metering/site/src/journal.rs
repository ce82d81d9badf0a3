//! The format of the journal file: a line with its version, the frames of a snapshot, and one frame for each
//! sync.
//!
//! A frame is its body's length, the CRC-32C of that length, the CRC-32C of the body, and the body in
//! postcard's encoding. The numbers are 32-bit little-endian. A power cut can tear only the last frame, so an
//! invalid frame before a valid one is damage.

use crc32c::crc32c;
use serde::Serialize;
use serde::de::DeserializeOwned;

pub(crate) const VERSION: &[u8] = b"gridseal-forward/3\n";
const HEADER: usize = 12;

/// Why a journal can't be restored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Damaged {
    /// The first line is not this format's.
    #[error("it is not a forwarder's journal, or a newer release wrote it")]
    Format,
    /// The frame at this offset is invalid.
    #[error("it is damaged from byte {0} on")]
    At(usize),
}

pub(crate) struct Frame<'a> {
    offset: usize,
    body: &'a [u8],
}

impl<'a> Frame<'a> {
    fn at(file: &'a [u8], offset: usize) -> Option<Self> {
        let word = |number: usize| {
            Some(u32::from_le_bytes(
                *file.get(offset + 4 * number..)?.first_chunk()?,
            ))
        };
        let length = word(0).filter(|length| word(1) == Some(crc32c(&length.to_le_bytes())))?;
        let body = file.get(offset + HEADER..)?.get(..length as usize)?;
        (word(2)? == crc32c(body)).then_some(Frame { offset, body })
    }

    fn end(&self) -> usize {
        self.offset + HEADER + self.body.len()
    }

    pub(crate) fn decode<T: DeserializeOwned>(&self) -> Result<T, Damaged> {
        postcard::from_bytes(self.body).map_err(|_| self.damaged())
    }

    pub(crate) fn damaged(&self) -> Damaged {
        Damaged::At(self.offset)
    }
}

/// Begins a file.
pub(crate) fn begin(snapshot: &impl Serialize) -> Vec<u8> {
    frame(VERSION.to_vec(), snapshot)
}

/// Appends a frame.
pub(crate) fn frame(mut bytes: Vec<u8>, body: &impl Serialize) -> Vec<u8> {
    let start = bytes.len();
    bytes.extend([0; HEADER]);
    postcard::to_extend(body, &mut bytes).expect("the state is plain data");
    let (header, body) = bytes[start..].split_at_mut(HEADER);
    let length = u32::try_from(body.len()).expect("the state is smaller than 4 GiB");
    header.copy_from_slice(
        [length, crc32c(&length.to_le_bytes()), crc32c(body)]
            .map(u32::to_le_bytes)
            .as_flattened(),
    );
    bytes
}

/// The snapshot's first frame, and the complete frames after it, in a file whose first line is `version`.
pub(crate) fn frames<'a>(file: &'a [u8], version: &[u8]) -> Result<(Frame<'a>, Vec<Frame<'a>>), Damaged> {
    if !file.starts_with(version) {
        return Err(Damaged::Format);
    }
    let snapshot = Frame::at(file, version.len()).ok_or(Damaged::At(version.len()))?;
    let next = |frame: &Frame<'_>| Frame::at(file, frame.end());
    let appended: Vec<_> = std::iter::successors(next(&snapshot), next).collect();
    let end = appended.last().unwrap_or(&snapshot).end();
    if (end..file.len()).any(|offset| Frame::at(file, offset).is_some()) {
        Err(Damaged::At(end))
    } else {
        Ok((snapshot, appended))
    }
}

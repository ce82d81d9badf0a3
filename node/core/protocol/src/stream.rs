//! The binary stream: settlements over one connection, without the per-request cost of HTTP and JSON.
//!
//! A client sends `GET /api/stream` with `Connection: Upgrade` and `Upgrade: gridseal-stream/1`. After
//! `101 Switching Protocols` both sides send frames without waiting. The client numbers its requests;
//! responses carry the same numbers, in any order.
//!
//! # Format, version 1 (integers big-endian)
//!
//! ```text
//! frame          length u32 · kind u8 · number u64 · content        length: of all that follows it
//!
//! client → node
//!   1 settle     key · action         key: 0, or 1 · nonce [16]
//!                                     action: canonical: 4 · count u32 · count × settlement,
//!                                             or 14 · a packed batch (see `ledger::model::roster`),
//!                                             or, for totals, 18 instead of 4 and 21 instead of 14
//!                                     settlement: meter text · epoch i64 · consumption i64 · label text ·
//!                                                 co2eq i64 · autoseal: 0, or 1 · epochs u64
//!   2 envelope   canonical envelope, any action, signed by the client
//!
//! node → client
//!   1 done       index u64 · first u32 · count u32 · now u64
//!   2 failed     status u16 · now u64 · code text · message text
//!
//! text           length in bytes u16 · UTF-8
//! ```
//!
//! `settle` equals `balancing.addSettlements`, or with totals `balancing.setSettlements`: unsigned, for
//! development clusters, and atomic. With a key, a retry on any node has no effect and returns the first
//! response. (HTTP's `Idempotency-Key: K` is the nonce made of the first 16 bytes of SHA-256 over
//! `gridseal/idempotency-key/v1\0` and K.) `envelope` equals `envelope.submit`.
//!
//! `done` names the statements `index.first` to `index.(first + count − 1)`, one per settlement, in order; a
//! total yields as many as its adjustment needs, often none. For other actions `first` and `count` are 0. The
//! result of an `autoseal` is not reported; use `balancing.isSealed`. `failed` has HTTP's status and code
//! (see `/api/openapi.json`). `now` is the ledger's time in milliseconds. With status 429, the message ends
//! with `; retry after N s`. This suffix is part of the format and never changes.
//!
//! A response is sent after the entry is applied on the receiving node. If the connection ends, unanswered
//! requests have an unknown outcome, as after a 504. A malformed frame is answered under its number (0 if it
//! has none) and closes the connection; invalid content is answered and the stream continues. The node closes
//! a stream after 90 seconds with no open request and less than 64 KiB of traffic.
//!
//! There is no checksum: settlements are signed (or named by nonce) end to end, and the stream is as reliable
//! as its HTTP connection.

use std::io;
use std::time::Duration;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use ledger::base::canonical::Canonical;
use ledger::{Action, Nonce, Timestamp};

/// The value of the `Upgrade` header.
pub const PROTOCOL: &str = "gridseal-stream/1";
/// The stream endpoint's path.
pub const PATH: &str = "/api/stream";

/// Precedes the seconds to wait, in the message of a 429.
#[doc(hidden)]
pub const RETRY_AFTER: &str = "; retry after ";

/// The size of a frame's length prefix, in bytes.
const LENGTH: usize = 4;
/// The size of a frame's kind and request number, in bytes.
const HEAD: usize = 1 + 8;
const SETTLE: u8 = 1;
const ENVELOPE: u8 = 2;
const DONE: u8 = 1;
const FAILED: u8 = 2;

/// A frame's content and its request number.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Frame {
    /// The frame's type.
    pub kind: u8,
    /// The request number chosen by the client.
    pub number: u64,
    /// The payload.
    pub content: Bytes,
}

/// Why a frame is malformed. The rest of the stream can't be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FrameError {
    /// The frame is too short to hold a kind and a request number.
    #[error("invalid frame of {0} bytes; the minimum is {HEAD}")]
    TooShort(usize),
    /// The frame exceeds the node's size limit.
    #[error("invalid frame of {bytes} bytes; the maximum is {limit}")]
    TooLong {
        /// The declared length in bytes.
        bytes: usize,
        /// The maximum length in bytes.
        limit: usize,
    },
}

/// Removes a complete frame from the front of `inbox`; `None` if more bytes are needed. Memory is allocated
/// for received bytes only, never for an announced length.
///
/// # Errors
/// [`FrameError`], as soon as the length prefix has arrived.
pub fn take(inbox: &mut BytesMut, limit: usize) -> Result<Option<Frame>, FrameError> {
    let Some(length) = next_length(inbox) else {
        return Ok(None);
    };
    if length < HEAD {
        return Err(FrameError::TooShort(length));
    }
    if length > limit {
        return Err(FrameError::TooLong { bytes: length, limit });
    }
    if inbox.len() < LENGTH + length {
        return Ok(None);
    }
    inbox.advance(LENGTH);
    let mut content = inbox.split_to(length).freeze();
    Ok(Some(Frame {
        kind: content.get_u8(),
        number: content.get_u64(),
        content,
    }))
}

/// The announced length of the first frame in `inbox`.
#[doc(hidden)]
pub fn next_length(inbox: &[u8]) -> Option<usize> {
    Some(u32::from_be_bytes(*inbox.first_chunk::<LENGTH>()?) as usize)
}

/// Appends a frame whose content `fill` appends.
fn put(out: &mut BytesMut, kind: u8, number: u64, fill: impl FnOnce(&mut BytesMut)) {
    let start = out.len();
    out.put_u32(0);
    out.put_u8(kind);
    out.put_u64(number);
    fill(out);
    // The length of a frame over 4 GiB saturates, and the receiver rejects it as too long.
    let length = u32::try_from(out.len() - start - LENGTH).unwrap_or(u32::MAX);
    out[start..start + LENGTH].copy_from_slice(&length.to_be_bytes());
}

/// A client's request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StreamRequest {
    /// Unsigned settlements, with an optional idempotency key.
    Settle {
        /// The idempotency key that deduplicates retries.
        nonce: Option<Nonce>,
        /// The canonical bytes of an `Action::Settle`, `SettleRoster`, `SetTotals`, `SetMarkedTotals` or
        /// `SetRosterTotals`.
        action: Bytes,
    },
    /// The canonical bytes of a signed envelope.
    Envelope(Bytes),
}

impl StreamRequest {
    /// Creates a request for settlements, with an optional idempotency key.
    pub fn settle(action: &Action, nonce: Option<Nonce>) -> StreamRequest {
        StreamRequest::Settle {
            nonce,
            action: action.to_bytes().into(),
        }
    }

    /// Appends the frame.
    pub fn put(&self, number: u64, out: &mut BytesMut) {
        match self {
            StreamRequest::Settle { nonce, action } => put(out, SETTLE, number, |out| {
                match nonce {
                    None => out.put_u8(0),
                    Some(nonce) => {
                        out.put_u8(1);
                        out.put_slice(nonce);
                    }
                }
                out.put_slice(action);
            }),
            StreamRequest::Envelope(bytes) => put(out, ENVELOPE, number, |out| out.put_slice(bytes)),
        }
    }

    /// Decodes a request frame without inspecting its payload.
    pub fn read(frame: Frame) -> Option<StreamRequest> {
        let mut content = frame.content;
        match frame.kind {
            SETTLE => {
                let nonce = match content.try_get_u8().ok()? {
                    0 => None,
                    1 => {
                        let mut nonce = Nonce::default();
                        content.try_copy_to_slice(&mut nonce).ok()?;
                        Some(nonce)
                    }
                    _ => return None,
                };
                Some(StreamRequest::Settle {
                    nonce,
                    action: content,
                })
            }
            ENVELOPE => Some(StreamRequest::Envelope(content)),
            _ => None,
        }
    }
}

/// A node's response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StreamResponse {
    /// The request was applied.
    Done {
        /// The index of the request's log entry.
        index: u64,
        /// The position of the request's first statement.
        first: u32,
        /// The number of statements booked.
        count: u32,
        /// The ledger's time after the entry.
        now: Timestamp,
    },
    /// The request failed, or its outcome is unknown (status 504).
    Failed {
        /// The HTTP status code.
        status: u16,
        /// The ledger's time.
        now: Timestamp,
        /// The machine-readable error code.
        code: String,
        /// The human-readable message.
        message: String,
    },
}

impl StreamResponse {
    /// How long to wait before retrying after a 429.
    pub fn retry_after(&self) -> Option<Duration> {
        let StreamResponse::Failed {
            status: 429, message, ..
        } = self
        else {
            return None;
        };
        let seconds: u32 = message
            .rsplit_once(RETRY_AFTER)?
            .1
            .strip_suffix(" s")?
            .parse()
            .ok()?;
        Some(Duration::from_secs(seconds.max(1).into()))
    }

    /// Appends the frame.
    pub fn put(&self, number: u64, out: &mut BytesMut) {
        match self {
            StreamResponse::Done {
                index,
                first,
                count,
                now,
            } => put(out, DONE, number, |out| {
                out.put_u64(*index);
                out.put_u32(*first);
                out.put_u32(*count);
                out.put_u64(now.get());
            }),
            StreamResponse::Failed {
                status,
                now,
                code,
                message,
            } => put(out, FAILED, number, |out| {
                out.put_u16(*status);
                out.put_u64(now.get());
                put_text(out, code);
                put_text(out, message);
            }),
        }
    }

    /// Reads a frame's content.
    ///
    /// # Errors
    /// `InvalidData` if the frame is not a valid response.
    pub fn read(frame: Frame) -> io::Result<StreamResponse> {
        let mut content = frame.content;
        let bad = || io::Error::new(io::ErrorKind::InvalidData, "invalid response frame");
        let reply = match frame.kind {
            DONE => StreamResponse::Done {
                index: content.try_get_u64().map_err(|_| bad())?,
                first: content.try_get_u32().map_err(|_| bad())?,
                count: content.try_get_u32().map_err(|_| bad())?,
                now: time(&mut content).ok_or_else(bad)?,
            },
            FAILED => StreamResponse::Failed {
                status: content.try_get_u16().map_err(|_| bad())?,
                now: time(&mut content).ok_or_else(bad)?,
                code: text(&mut content).ok_or_else(bad)?,
                message: text(&mut content).ok_or_else(bad)?,
            },
            _ => return Err(bad()),
        };
        if content.has_remaining() {
            return Err(bad());
        }
        Ok(reply)
    }
}

fn put_text(out: &mut BytesMut, text: &str) {
    // An overlong text is truncated at a character boundary.
    let text = &text[..text.floor_char_boundary(usize::from(u16::MAX))];
    out.put_u16(u16::try_from(text.len()).unwrap_or(u16::MAX));
    out.put_slice(text.as_bytes());
}

fn text(content: &mut Bytes) -> Option<String> {
    let length = usize::from(content.try_get_u16().ok()?);
    let bytes = (length <= content.len()).then(|| content.split_to(length))?;
    String::from_utf8(bytes.into()).ok()
}

fn time(content: &mut Bytes) -> Option<Timestamp> {
    Timestamp::new(content.try_get_u64().ok()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn frames(bytes: &[u8]) -> Vec<Frame> {
        let mut inbox = BytesMut::from(bytes);
        std::iter::from_fn(|| take(&mut inbox, 1000).expect("frames")).collect()
    }

    fn requests() -> Vec<StreamRequest> {
        let action = Bytes::from_static(b"action");
        vec![
            StreamRequest::Settle {
                nonce: None,
                action: action.clone(),
            },
            StreamRequest::Settle {
                nonce: Some([7; 16]),
                action: action.clone(),
            },
            StreamRequest::Envelope(action),
        ]
    }

    fn replies() -> Vec<StreamResponse> {
        let now = Timestamp::new(1_700_000_000_000).expect("a moment");
        vec![
            StreamResponse::Done {
                index: 5,
                first: 6,
                count: 7,
                now,
            },
            StreamResponse::Failed {
                status: 409,
                now,
                code: "out_of_range".into(),
                message: "consumption is too much".into(),
            },
        ]
    }

    #[test]
    fn several_frames_in_one_buffer_round_trip() {
        let mut out = BytesMut::new();
        for (request, number) in requests().iter().zip(1..) {
            request.put(number, &mut out);
        }
        let read = frames(&out);
        assert_eq!(
            read.iter().map(|frame| frame.number).collect::<Vec<_>>(),
            [1, 2, 3]
        );
        let read: Vec<_> = read
            .into_iter()
            .map(StreamRequest::read)
            .map(Option::unwrap)
            .collect();
        assert_eq!(read, requests());

        let mut out = BytesMut::new();
        for (reply, number) in replies().iter().zip(1..) {
            reply.put(number, &mut out);
        }
        let read: Vec<_> = frames(&out)
            .into_iter()
            .map(|frame| StreamResponse::read(frame).unwrap())
            .collect();
        assert_eq!(read, replies());
    }

    #[test]
    fn the_layout_is_the_documented_one() {
        let mut out = BytesMut::new();
        requests()[1].put(0x0102, &mut out);
        let mut expected = vec![0, 0, 0, 9 + 17 + 6, 1, 0, 0, 0, 0, 0, 0, 1, 2, 1];
        expected.extend([7; 16]);
        expected.extend(b"action");
        assert_eq!(out, expected);
    }

    #[test]
    fn a_partial_frame_needs_more_bytes_and_truncated_content_is_invalid() {
        let mut whole = BytesMut::new();
        replies()[1].put(9, &mut whole);
        for cut in 0..whole.len() {
            assert_eq!(frames(&whole[..cut]), [], "cut at {cut}");
        }
        let frame = frames(&whole).remove(0);
        for cut in 0..frame.content.len() {
            let cut = Frame {
                content: frame.content.slice(..cut),
                ..frame.clone()
            };
            StreamResponse::read(cut).expect_err("a part of an answer");
        }
    }

    #[test]
    fn a_length_out_of_bounds_is_refused_before_anything_else_arrives() {
        let mut inbox = BytesMut::from(&[0xFF, 0xFF, 0xFF, 0xFF][..]);
        assert_eq!(
            take(&mut inbox, 1000),
            Err(FrameError::TooLong {
                bytes: 0xFFFF_FFFF,
                limit: 1000
            })
        );
        let mut inbox = BytesMut::from(&[0, 0, 0, 8][..]);
        assert_eq!(take(&mut inbox, 1000), Err(FrameError::TooShort(8)));
    }

    #[test]
    fn a_long_message_is_truncated_at_a_character_boundary() {
        let reply = StreamResponse::Failed {
            status: 422,
            now: Timestamp::ZERO,
            code: "c".into(),
            message: "ü".repeat(40_000),
        };
        let mut out = BytesMut::new();
        reply.put(1, &mut out);
        let mut inbox = out;
        let frame = take(&mut inbox, usize::MAX).expect("a frame").expect("whole");
        let StreamResponse::Failed { message, .. } = StreamResponse::read(frame).expect("an answer") else {
            panic!("another kind");
        };
        assert_eq!(message.chars().count(), 32_767);
    }
}

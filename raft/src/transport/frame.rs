//! Length-prefixed frames on a stream. Reading is poll-based and cancel-safe, so `select!` loses no bytes.

use std::collections::VecDeque;
use std::io::{self, IoSlice};
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};

use bytes::{Buf, BufMut, Bytes, BytesMut};
use crc32c::crc32c_append;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadHalf, WriteHalf};

use crate::network::BoxStream;
use crate::tap::Tap;
use crate::tls::NodeKey;

/// The size of the length and the checksum that precede a body.
const HEAD_BYTES: usize = 8;
/// Buffer bytes reserved for one read.
const READ_BYTES: usize = 64 << 10;
/// Shorter bodies are copied out of the read buffer, so that a cached entry doesn't keep the whole buffer
/// alive.
const COPY_BYTES: usize = READ_BYTES / 4;
/// The maximum number of buffers in one vectored write.
const MAX_WRITE_BUFFERS: usize = 32;

/// A connection that carries frames, or one half of one.
pub(super) struct Frames<S = BoxStream> {
    stream: S,
    /// The bytes that were read, but not yet returned as a frame.
    inbox: BytesMut,
    /// The bytes that were queued, but not yet written.
    outbox: VecDeque<Bytes>,
    /// The number of bytes written to the stream.
    written: u64,
    /// Whether the stream may still buffer written bytes, as TLS does under backpressure.
    unflushed: bool,
    max_frame: usize,
    /// The key that the peer authenticated with, if the connection is encrypted.
    pub(super) peer_key: Option<NodeKey>,
    /// Logs the frames that follow the handshake.
    pub(super) tap: Tap,
}

/// What the start of the receive buffer holds.
enum Received {
    /// The body of a whole frame.
    Frame(Bytes),
    /// Too little for a frame. At least this many more bytes are needed.
    Incomplete { missing: usize },
}

impl Frames {
    pub(super) fn new(stream: BoxStream, max_frame: usize) -> Self {
        Frames {
            stream,
            inbox: BytesMut::new(),
            outbox: VecDeque::new(),
            written: 0,
            unflushed: false,
            max_frame,
            peer_key: None,
            tap: Tap::default(),
        }
    }

    /// The stream, and what has arrived after the last frame.
    pub(super) fn into_parts(self) -> (BoxStream, BytesMut) {
        debug_assert!(self.is_flushed(), "queued frames would be lost");
        (self.stream, self.inbox)
    }

    /// Sets the maximum frame size, in bytes.
    pub(super) fn set_max_frame(&mut self, max_frame: usize) {
        self.max_frame = max_frame;
    }

    /// Splits the connection into a read half and a write half, for two tasks.
    pub(super) fn split(self) -> (Frames<ReadHalf<BoxStream>>, Frames<WriteHalf<BoxStream>>) {
        let (reading, writing) = tokio::io::split(self.stream);
        let reading = Frames {
            stream: reading,
            inbox: self.inbox,
            outbox: VecDeque::new(),
            written: 0,
            unflushed: false,
            max_frame: self.max_frame,
            peer_key: self.peer_key,
            tap: self.tap.clone(),
        };
        let writing = Frames {
            stream: writing,
            inbox: BytesMut::new(),
            outbox: self.outbox,
            written: self.written,
            unflushed: self.unflushed,
            max_frame: self.max_frame,
            peer_key: self.peer_key,
            tap: self.tap,
        };
        (reading, writing)
    }

    /// Sends one frame and waits for the response frame.
    pub(super) async fn ask(&mut self, parts: impl IntoIterator<Item = Bytes>) -> io::Result<Bytes> {
        self.queue(parts)?;
        self.flush().await?;
        self.next().await
    }
}

impl<S: AsyncWrite + Unpin> Frames<S> {
    /// Queues a frame made of these parts, which are not copied.
    ///
    /// # Errors
    /// The frame exceeds the maximum size.
    pub(super) fn queue(&mut self, parts: impl IntoIterator<Item = Bytes>) -> io::Result<()> {
        let parts: Vec<Bytes> = parts.into_iter().filter(|part| !part.is_empty()).collect();
        let len = parts.iter().map(Bytes::len).sum::<usize>();
        let crc = parts.iter().fold(0, |crc, part| crc32c_append(crc, part));
        let wire_len = match u32::try_from(len) {
            Ok(wire_len) if len <= self.max_frame => wire_len,
            _ => {
                return Err(io::Error::new(
                    io::ErrorKind::InvalidInput,
                    format!("a frame of {len} bytes is larger than {}", self.max_frame),
                ));
            }
        };

        self.tap.sent(&parts);

        let mut head = BytesMut::with_capacity(HEAD_BYTES);
        head.put_u32(wire_len);
        head.put_u32(crc);
        self.outbox.push_back(head.freeze());
        self.outbox.extend(parts);
        Ok(())
    }

    /// Whether everything queued was handed to the stream.
    pub(super) fn is_flushed(&self) -> bool {
        self.outbox.is_empty() && !self.unflushed
    }

    /// The number of bytes written to the stream.
    pub(super) fn written(&self) -> u64 {
        self.written
    }

    /// The number of buffers not yet written to the stream, up to three per frame.
    pub(super) fn queued(&self) -> usize {
        self.outbox.len()
    }

    /// Writes the queued frames.
    pub(super) fn poll_flush(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.outbox.is_empty() {
            let slices: Vec<IoSlice<'_>> = self
                .outbox
                .iter()
                .take(MAX_WRITE_BUFFERS)
                .map(|piece| IoSlice::new(piece))
                .collect();
            let written = ready!(Pin::new(&mut self.stream).poll_write_vectored(cx, &slices))?;
            if written == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }

            self.unflushed = true;
            self.written += written as u64;
            self.advance_outbox(written);
        }

        if self.unflushed {
            ready!(Pin::new(&mut self.stream).poll_flush(cx))?;
            self.unflushed = false;
        }
        Poll::Ready(Ok(()))
    }

    /// Removes the bytes that were written from the queue. They may end in the middle of a buffer.
    fn advance_outbox(&mut self, mut written: usize) {
        while let Some(piece) = self.outbox.front_mut()
            && written >= piece.len()
        {
            written -= piece.len();
            self.outbox.pop_front();
        }
        if let Some(piece) = self.outbox.front_mut() {
            piece.advance(written);
        }
    }

    /// The async form of [`Frames::poll_flush`].
    pub(super) async fn flush(&mut self) -> io::Result<()> {
        std::future::poll_fn(|cx| self.poll_flush(cx)).await
    }

    /// Shuts down the writing side.
    pub(super) fn poll_shutdown(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

impl<S: AsyncRead + Unpin> Frames<S> {
    /// The body of the next frame; `None` when the peer has closed between two frames.
    pub(super) fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<Option<Bytes>>> {
        loop {
            let missing = match self.take_frame()? {
                Received::Frame(body) => return Poll::Ready(Ok(Some(body))),
                Received::Incomplete { missing } => missing,
            };

            self.inbox.reserve(missing.max(READ_BYTES));
            // `read_buf` is cancel-safe, so its future can be created anew on every poll.
            let read = ready!(pin!(self.stream.read_buf(&mut self.inbox)).poll(cx))?;
            if read == 0 {
                return Poll::Ready(if self.inbox.is_empty() {
                    Ok(None)
                } else {
                    Err(io::Error::new(
                        io::ErrorKind::UnexpectedEof,
                        "closed in the middle of a frame",
                    ))
                });
            }
        }
    }

    /// Removes a frame from the receive buffer, if it has arrived in full.
    fn take_frame(&mut self) -> io::Result<Received> {
        let Some(head) = self.inbox.get(..HEAD_BYTES) else {
            let missing = HEAD_BYTES - self.inbox.len();
            return Ok(Received::Incomplete { missing });
        };
        let len = u32::from_be_bytes([head[0], head[1], head[2], head[3]]) as usize;
        let crc = u32::from_be_bytes([head[4], head[5], head[6], head[7]]);

        // Check the length first, because the caller reserves memory for the missing bytes.
        if len > self.max_frame {
            let limit = self.max_frame;
            return Err(invalid(format!(
                "a frame of {len} bytes announced; {limit} are allowed"
            )));
        }
        if self.inbox.len() < HEAD_BYTES + len {
            let missing = HEAD_BYTES + len - self.inbox.len();
            return Ok(Received::Incomplete { missing });
        }

        self.inbox.advance(HEAD_BYTES);
        let body = if len < COPY_BYTES {
            let body = Bytes::copy_from_slice(&self.inbox[..len]);
            self.inbox.advance(len);
            body
        } else {
            self.inbox.split_to(len).freeze()
        };

        if crc32c_append(0, &body) != crc {
            return Err(invalid("corrupt frame: checksum mismatch".into()));
        }

        self.tap.read(&body);
        Ok(Received::Frame(body))
    }

    /// The number of bytes received of an incomplete frame.
    pub(super) fn partial(&self) -> usize {
        self.inbox.len()
    }

    /// The async form of [`Frames::poll_next`]. Fails if the peer has closed the connection.
    pub(super) async fn next(&mut self) -> io::Result<Bytes> {
        match std::future::poll_fn(|cx| self.poll_next(cx)).await? {
            Some(body) => Ok(body),
            None => Err(io::Error::new(io::ErrorKind::UnexpectedEof, "closed")),
        }
    }
}

pub(super) fn invalid(what: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pair(max: usize) -> (Frames, tokio::io::DuplexStream) {
        let (near, far) = tokio::io::duplex(64);
        (Frames::new(Box::new(near), max), far)
    }

    #[tokio::test]
    async fn frames_larger_than_the_pipes_buffer_arrive_intact() {
        let (near, far) = tokio::io::duplex(7);
        let (mut near, mut far) = (
            Frames::new(Box::new(near), 4096),
            Frames::new(Box::new(far), 4096),
        );
        for size in [0usize, 1, 8, 1000] {
            let body = Bytes::from(vec![0xAB; size]);
            near.queue([body.slice(..size / 2), body.slice(size / 2..)])
                .expect("small enough");
        }
        let send = async move {
            near.flush().await.expect("the far end reads");
            near
        };
        let receive = async move {
            for size in [0usize, 1, 8, 1000] {
                assert_eq!(far.next().await.expect("a frame was sent").len(), size);
            }
        };
        let _ = tokio::join!(send, receive);
    }

    #[tokio::test]
    async fn a_small_frame_does_not_keep_the_read_buffer_alive() {
        let (near, far) = tokio::io::duplex(1 << 10);
        let (mut near, mut far) = (Frames::new(Box::new(near), 64), Frames::new(Box::new(far), 64));
        for _ in 0..3 {
            near.queue([Bytes::from_static(b"an entry")])
                .expect("small enough");
        }
        near.flush().await.expect("the far end has room");
        let first = far.next().await.expect("a frame was sent");
        assert!(first.is_unique(), "it shares what the others came in");
    }

    #[tokio::test]
    async fn an_oversized_frame_is_refused_before_memory_is_allocated() {
        use tokio::io::AsyncWriteExt;
        let (mut frames, mut raw) = pair(100);
        raw.write_all(&[0xFF, 0xFF, 0xFF, 0xFF, 0, 0, 0, 0])
            .await
            .expect("open");
        let error = frames.next().await.expect_err("4 GiB are too much");
        assert!(error.to_string().contains("4294967295"), "{error}");
        assert!(frames.inbox.capacity() <= 2 * READ_BYTES);
    }

    #[tokio::test]
    async fn a_flipped_bit_fails_the_frames_checksum() {
        use tokio::io::AsyncWriteExt;
        let (mut frames, mut raw) = pair(100);
        let mut bytes = vec![0, 0, 0, 1];
        bytes.extend(crc32c_append(0, b"x").to_be_bytes());
        bytes.push(b'x' ^ 4);
        raw.write_all(&bytes).await.expect("open");
        frames.next().await.expect_err("the checksum is another's");
    }
}

//! The streams below and above TLS.

use std::io::{self, IoSlice};
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};

use bytes::{Buf as _, BytesMut};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, ReadBuf};
use tokio_rustls::TlsStream;
use tokio_util::sync::{CancellationToken, WaitForCancellationFutureOwned};

use crate::network::BoxStream;

/// The size of one network read, in bytes. rustls asks for 4 KiB at a time, which would each be a system
/// call.
const READ_BYTES: usize = 64 << 10;

/// The connection below TLS, with a read buffer.
pub(super) struct Buffered {
    pub(super) stream: BoxStream,
    /// Bytes that have arrived and that TLS has not read yet.
    pub(super) unread: BytesMut,
}

impl AsyncRead for Buffered {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let Buffered { stream, unread } = self.get_mut();
        if unread.is_empty() {
            unread.reserve(READ_BYTES);
            ready!(pin!(stream.read_buf(unread)).poll(cx))?;
        }
        let len = unread.len().min(buf.remaining());
        buf.put_slice(&unread[..len]);
        unread.advance(len);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Buffered {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

/// An encrypted connection that fails as soon as the peer's key is no longer accepted.
pub(super) struct Revocable {
    stream: TlsStream<Buffered>,
    revoked: CancellationToken,
    /// Wakes the reader.
    revocation: Pin<Box<WaitForCancellationFutureOwned>>,
}

impl Revocable {
    pub(super) fn new(stream: TlsStream<Buffered>, revoked: CancellationToken) -> Self {
        Revocable {
            stream,
            revocation: Box::pin(revoked.clone().cancelled_owned()),
            revoked,
        }
    }
}

fn revoked<T>() -> Poll<io::Result<T>> {
    let why = "the peer's key is no longer accepted";
    Poll::Ready(Err(io::Error::new(io::ErrorKind::PermissionDenied, why)))
}

impl AsyncRead for Revocable {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.revocation.as_mut().poll(cx).is_ready() {
            return revoked();
        }
        match ready!(Pin::new(&mut self.stream).poll_read(cx, buf)) {
            // Peers close without TLS's close_notify. Frames carry their lengths, so a truncation is still
            // noticed.
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Poll::Ready(Ok(())),
            read => Poll::Ready(read),
        }
    }
}

impl AsyncWrite for Revocable {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(buf)])
    }

    /// Writes several buffers, coalescing them into shared TLS records.
    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        if self.revoked.is_cancelled() {
            revoked()
        } else {
            Pin::new(&mut self.stream).poll_write_vectored(cx, bufs)
        }
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

//! One end of a connection, as `AsyncRead` and `AsyncWrite`.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{Buf, BufMut, BytesMut};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::{ConnId, End, NetState, PacketKind, SimNet, WINDOW, version_skew};
use crate::action_logs::{self, Socket};

/// The maximum segment size. Larger writes are split, as a kernel would split them.
const MAX_SEGMENT: usize = 64 << 10;

/// One end of an established connection. Dropping it closes that end.
pub(super) struct SimStream {
    net: SimNet,
    conn: ConnId,
    side: usize,
}

impl SimStream {
    pub(super) fn new(net: SimNet, conn: ConnId, side: usize) -> Self {
        SimStream { net, conn, side }
    }

    /// Runs `op` on this end, or fails if the process that owns it is dead.
    fn poll<T>(
        &self,
        op: impl FnOnce(&mut NetState, ConnId, usize) -> Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        action_logs::socket_used(Socket {
            connection: self.conn,
            side: self.side,
        });

        self.net.with(|state| {
            let owner = state.conns.get(&self.conn).map(|conn| &conn.ends[self.side]);
            match owner {
                Some(end) if !end.closed && state.alive(end.addr.ip(), end.boot) => {
                    op(state, self.conn, self.side)
                }
                _ => Poll::Ready(Err(io::ErrorKind::ConnectionReset.into())),
            }
        })
    }
}

fn end(state: &mut NetState, conn: ConnId, side: usize) -> io::Result<&mut End> {
    let conn = state.conns.get_mut(&conn).ok_or(io::ErrorKind::ConnectionReset)?;
    Ok(&mut conn.ends[side])
}

impl AsyncRead for SimStream {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        self.poll(|state, conn, side| {
            let this = end(state, conn, side)?;
            if let Some(kind) = this.broken {
                return Poll::Ready(Err(kind.into()));
            }
            if buf.remaining() == 0 {
                return Poll::Ready(Ok(()));
            }
            let Some(bytes) = this.inbox.front_mut() else {
                if this.fin_received {
                    return Poll::Ready(Ok(()));
                }
                this.reader = Some(cx.waker().clone());
                return Poll::Pending;
            };
            let n = bytes.len().min(buf.remaining());
            buf.put_slice(&bytes[..n]);
            bytes.advance(n);
            if bytes.is_empty() {
                this.inbox.pop_front();
            }
            this.uncredited += n;
            if this.uncredited >= WINDOW / 4 {
                let n = std::mem::take(&mut this.uncredited);
                state.send(conn, 1 - side, PacketKind::Credit(n));
            }
            Poll::Ready(Ok(()))
        })
    }
}

impl AsyncWrite for SimStream {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, data: &[u8]) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(data)])
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        pieces: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.poll(|state, conn, side| {
            let this = end(state, conn, side)?;
            if let Some(kind) = this.broken {
                return Poll::Ready(Err(kind.into()));
            }
            if this.fin_sent {
                return Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()));
            }
            let length = pieces.iter().map(|piece| piece.len()).sum::<usize>();
            let n = length.min(MAX_SEGMENT).min(this.credit);
            if n == 0 && length > 0 {
                this.writer = Some(cx.waker().clone());
                return Poll::Pending;
            }
            this.credit -= n;
            if n > 0 {
                let mut data = BytesMut::with_capacity(n);
                for piece in pieces {
                    data.put_slice(&piece[..piece.len().min(n - data.len())]);
                }
                if state.is_newer(conn) {
                    version_skew::raise(&mut data);
                }
                state.send(conn, 1 - side, PacketKind::Data(data.freeze()));
            }
            Poll::Ready(Ok(n))
        })
    }

    /// A vectored write is sent as one segment, as by a kernel.
    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll(|state, conn, side| {
            let this = end(state, conn, side)?;
            if !this.fin_sent && this.broken.is_none() {
                this.fin_sent = true;
                state.send(conn, 1 - side, PacketKind::Fin);
            }
            Poll::Ready(Ok(()))
        })
    }
}

impl Drop for SimStream {
    fn drop(&mut self) {
        self.net.with(|state| state.close(self.conn, self.side));
    }
}

/// A connection attempt. Dropping it cancels the attempt.
pub(super) struct Dialing(pub(super) Option<SimStream>);

impl Future for Dialing {
    type Output = io::Result<SimStream>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let Some(stream) = &self.0 else {
            return Poll::Ready(Err(io::Error::other("a connection was awaited twice")));
        };
        ready!(stream.poll(|state, conn, side| {
            let Some(connection) = state.conns.get_mut(&conn) else {
                return Poll::Ready(Err(io::ErrorKind::ConnectionReset.into()));
            };
            let established = connection.established;
            let this = &mut connection.ends[side];
            if let Some(kind) = this.broken {
                return Poll::Ready(Err(kind.into()));
            }
            if established {
                return Poll::Ready(Ok(()));
            }
            this.reader = Some(cx.waker().clone());
            Poll::Pending
        }))?;
        match self.0.take() {
            Some(stream) => Poll::Ready(Ok(stream)),
            None => Poll::Ready(Err(io::Error::other("a connection was awaited twice"))),
        }
    }
}

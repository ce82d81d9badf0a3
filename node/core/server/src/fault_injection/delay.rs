//! Adds latency to a connection without limiting its bandwidth. The node that dialled holds back what it
//! receives and what it sends.

use std::collections::VecDeque;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use ledger::NodeId;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _, DuplexStream, ReadBuf};
use tokio::time::{Sleep, sleep};

use super::{ActiveFaults, Direction};

const READ_BYTES: usize = 16 << 10;
/// The maximum number of delayed reads before the sender has to wait.
const MAX_READS: usize = 1024;

/// What a stream yields, after the latency of one direction of a link.
pub(super) struct Delayed<R> {
    stream: R,
    faults: ActiveFaults,
    way: Direction,
    /// The node at the other end, if known.
    pub(super) other: Option<NodeId>,
    queue: DelayQueue,
}

impl<R> Delayed<R> {
    pub(super) fn new(stream: R, faults: ActiveFaults, way: Direction, other: Option<NodeId>) -> Self {
        Delayed {
            stream,
            faults,
            way,
            other,
            queue: DelayQueue::default(),
        }
    }
}

impl<R: AsyncRead + Unpin> AsyncRead for Delayed<R> {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let delay = this.faults.latency(this.way, this.other);
        this.queue.poll_read(Pin::new(&mut this.stream), delay, cx, buf)
    }
}

/// Returns a stream whose data goes on to `stream` after the latency towards the `other` node. That takes a
/// task, because nobody polls a writer once it has accepted the data. The task ends with either stream.
pub(super) fn delay_writes(
    mut stream: impl AsyncWrite + Send + Unpin + 'static,
    faults: ActiveFaults,
    other: Option<NodeId>,
) -> DuplexStream {
    let (near, far) = tokio::io::duplex(READ_BYTES);
    let mut delayed = Delayed::new(far, faults, Direction::Out, other);
    tokio::spawn(async move {
        // After an error, the next write to `near` fails.
        let _ = tokio::io::copy(&mut delayed, &mut stream).await;
        let _ = stream.shutdown().await;
    });
    near
}

/// The results of reads, each with the timer that releases it. An empty one is the end of the stream.
#[derive(Default)]
struct DelayQueue(VecDeque<(Pin<Box<Sleep>>, io::Result<Bytes>)>);

impl DelayQueue {
    fn poll_read(
        &mut self,
        mut stream: Pin<&mut impl AsyncRead>,
        delay: Duration,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if delay.is_zero() && self.0.is_empty() {
            return stream.poll_read(cx, buf);
        }
        let mut space = [0; READ_BYTES];
        while self.0.len() < MAX_READS && !self.has_ended() {
            let mut read = ReadBuf::new(&mut space);
            let Poll::Ready(result) = stream.as_mut().poll_read(cx, &mut read) else {
                break;
            };
            let result = result.map(|()| Bytes::copy_from_slice(read.filled()));
            self.0.push_back((Box::pin(sleep(delay)), result));
        }
        let Some((due, result)) = self.0.front_mut() else {
            return Poll::Pending;
        };
        ready!(due.as_mut().poll(cx));
        if let Ok(bytes) = result {
            buf.put_slice(&bytes.split_to(bytes.len().min(buf.remaining())));
            if !bytes.is_empty() {
                return Poll::Ready(Ok(()));
            }
        }
        Poll::Ready(self.0.pop_front().map_or(Ok(()), |(_, result)| result.map(drop)))
    }

    fn has_ended(&self) -> bool {
        self.0
            .back()
            .is_some_and(|(_, result)| result.as_ref().map_or(true, Bytes::is_empty))
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn each_byte_and_the_end_of_the_stream_arrive_after_the_configured_delay() {
        let (mut near, mut far) = tokio::io::duplex(64);
        let (started, mut queue, mut arrivals) = (Instant::now(), DelayQueue::default(), Vec::new());
        tokio::spawn(async move {
            for part in ["ab", "c"] {
                far.write_all(part.as_bytes()).await.expect("sent");
                sleep(Duration::from_millis(10)).await;
            }
        });
        for _ in 0..4 {
            let (mut byte, delay) = ([0], Duration::from_millis(300));
            let read = |cx: &mut Context<'_>| {
                queue.poll_read(Pin::new(&mut near), delay, cx, &mut ReadBuf::new(&mut byte))
            };
            std::future::poll_fn(read).await.expect("read");
            arrivals.push((byte[0], started.elapsed().as_millis()));
        }
        assert_eq!(arrivals, [(b'a', 300), (b'b', 300), (b'c', 310), (0, 320)]);
    }
}

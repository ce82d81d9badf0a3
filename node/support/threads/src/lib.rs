//! Runs CPU-heavy work off the async executor.
//!
//! A simulated node has a single thread, so there the work runs inline.
//!
//! This crate is internal to GridSeal, and its interface may change in any release.

use std::collections::VecDeque;
use std::io;

use bytes::Bytes;
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::{mpsc, oneshot};

/// Runs `compute` in place, after moving this worker's other tasks to another thread (about 20 µs), so that
/// votes and heartbeats don't wait behind a large batch or the encoding of a snapshot. On a single-threaded
/// runtime it just calls `compute`.
///
/// For use in tasks, not in a future passed to `block_on`.
pub fn block_in_place<T>(compute: impl FnOnce() -> T) -> T {
    if has_threads() {
        tokio::task::block_in_place(compute)
    } else {
        compute()
    }
}

/// Uses [`block_in_place`] only if `worth` is true.
pub fn block_in_place_if<T>(worth: bool, compute: impl FnOnce() -> T) -> T {
    if worth { block_in_place(compute) } else { compute() }
}

/// Whether the current runtime is multi-threaded. A simulated node has only one thread.
fn has_threads() -> bool {
    let flavor = Handle::try_current().map(|runtime| runtime.runtime_flavor());
    matches!(flavor, Ok(RuntimeFlavor::MultiThread))
}

/// The scheduling priority of a background thread.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Priority {
    /// Low: gets about a tenth of a contended core, so it may fall behind on a busy machine.
    Behind,
    /// Normal: for work that must not fall further behind.
    Beside,
}

/// The nice value of [`Priority::Behind`].
const LOW_NICENESS: i32 = 10;

/// Runs `compute` on a new thread, or inline on a single-threaded runtime. It must not hold a lock: other
/// threads would wait for it as long as the machine is busy.
///
/// # Errors
/// The thread can't be started, or `compute` panicked.
pub async fn spawn_background<T: Send + 'static>(
    priority: Priority,
    compute: impl FnOnce() -> T + Send + 'static,
) -> io::Result<T> {
    if !has_threads() {
        return Ok(compute());
    }
    let (tell, told) = oneshot::channel();
    start(priority, move || drop(tell.send(compute())))?;
    told.await.map_err(|_| panicked())
}

fn panicked() -> io::Error {
    io::Error::other("a background thread panicked")
}

/// Starts a thread.
fn start(priority: Priority, compute: impl FnOnce() + Send + 'static) -> io::Result<()> {
    let run = move || {
        if priority == Priority::Behind {
            platform::lower_thread_priority(LOW_NICENESS);
        }
        compute();
    };
    let name = match priority {
        Priority::Behind => "background-low",
        Priority::Beside => "background",
    };
    let started = std::thread::Builder::new().name(name.into()).spawn(run);
    let started = started.map(drop);
    started.map_err(|error| io::Error::new(error.kind(), format!("can't start a thread: {error}")))
}

/// The maximum number of chunks buffered ahead of the consumer.
const AHEAD: usize = 4;

/// The output of a background computation, streamed in chunks so that it is never in memory all at once.
pub struct ChunkStream {
    /// Chunks that are already computed.
    made: VecDeque<Bytes>,
    /// Receives the remaining chunks, followed by `None`.
    coming: Option<mpsc::Receiver<Option<Bytes>>>,
}

impl ChunkStream {
    /// Runs `compute` like [`spawn_background`]. The producer blocks while the buffer is full.
    ///
    /// # Errors
    /// No thread can be started.
    pub fn of(
        priority: Priority,
        compute: impl FnOnce(&mut dyn FnMut(Bytes)) + Send + 'static,
    ) -> io::Result<ChunkStream> {
        let mut made = VecDeque::new();
        if !has_threads() {
            compute(&mut |piece| made.push_back(piece));
            return Ok(ChunkStream { made, coming: None });
        }
        let (give, coming) = mpsc::channel(AHEAD);
        start(priority, move || {
            // Sending fails only if the stream was dropped, and then the chunks aren't needed.
            compute(&mut |piece| drop(give.blocking_send(Some(piece))));
            drop(give.blocking_send(None));
        })?;
        Ok(ChunkStream {
            made,
            coming: Some(coming),
        })
    }

    /// The next chunk, or `None` at the end.
    ///
    /// # Errors
    /// The computation panicked.
    pub async fn next(&mut self) -> io::Result<Option<Bytes>> {
        if let Some(coming) = &mut self.coming {
            let next = coming.recv().await.ok_or_else(panicked)?;
            if next.is_none() {
                self.coming = None;
            }
            return Ok(next);
        }
        Ok(self.made.pop_front())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use phrases::{Only, phrase};

    use super::*;

    /// A producer that emits numbers and counts them.
    fn counting(upto: u8, given: &Arc<AtomicUsize>) -> impl FnOnce(&mut dyn FnMut(Bytes)) + Send + 'static {
        let given = Arc::clone(given);
        move |give| {
            for n in 0..upto {
                given.fetch_add(1, Ordering::SeqCst);
                give(Bytes::copy_from_slice(&[n]));
            }
        }
    }

    async fn all(mut pieces: ChunkStream) -> Vec<u8> {
        let mut bytes = Vec::new();
        while let Some(piece) = pieces.next().await.expect("it goes well") {
            bytes.extend(piece);
        }
        assert_eq!(pieces.next().await.ok(), Some(None), "the end stays the end");
        bytes
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn chunks_arrive_in_order_and_the_producer_runs_only_a_few_ahead() {
        let given = Arc::new(AtomicUsize::new(0));
        let mut pieces = ChunkStream::of(Priority::Behind, counting(100, &given)).expect("a thread");
        let mut taken = Vec::new();
        while let Some(piece) = pieces.next().await.expect("it goes well") {
            taken.extend(piece);
            // Besides the queued chunks, the producer may be blocked on sending one more.
            let given = given.load(Ordering::SeqCst);
            assert!(
                given <= taken.len() + AHEAD + 1,
                "{given} made, {} taken",
                taken.len()
            );
        }
        assert_eq!(taken, (0..100).collect::<Vec<u8>>());
    }

    #[tokio::test]
    async fn a_single_threaded_runtime_computes_all_chunks_up_front() {
        let given = Arc::new(AtomicUsize::new(0));
        let pieces = ChunkStream::of(Priority::Beside, counting(9, &given)).expect("no thread is needed");
        assert_eq!(given.load(Ordering::SeqCst), 9);
        assert_eq!(all(pieces).await, (0..9).collect::<Vec<u8>>());
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_panic_in_the_producer_is_an_error_and_not_the_end_of_the_stream() {
        let mut pieces = ChunkStream::of(Priority::Beside, |give| {
            give(Bytes::from_static(b"half"));
            panic!("on purpose");
        })
        .expect("a thread");
        assert_eq!(
            pieces.next().await.expect("it went well so far"),
            Some(Bytes::from_static(b"half"))
        );
        let error = pieces.next().await.expect_err("it panicked");
        assert_eq!(error.to_string(), Only(phrase!("a background thread panicked")));
        let computed: io::Result<()> = spawn_background(Priority::Beside, || panic!("on purpose")).await;
        assert!(computed.is_err());
    }
}

//! The events that the state machine sends to the actors, and backpressure on their backlog.
//!
//! The backlog is held in memory. A node refuses requests before it grows large; a follower applying other
//! nodes' entries waits here.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use ledger::crypto::salt::Secret;
use ledger::query::export::Export;
use ledger::{Applied, Digest, Entry, Epoch, Ledger};
use parking_lot::Mutex;
use raft::BoxFuture;
use tokio::sync::{Notify, watch};

/// The maximum size of the entries queued for the actors, in bytes.
const MAX_BYTES: u64 = 64 << 20;
/// A second limit on that queue, as a multiple of the maximum request size.
const REQUESTS: u64 = 8;

/// A message that the state machine sends to the actors, in log order.
pub(crate) enum ApplyEvent {
    /// A log entry and the result of applying it.
    Applied {
        entry: Arc<Entry>,
        applied: Arc<Applied>,
        /// The entry's size in the log in bytes, plus an allowance for each of its seals.
        bytes: u64,
    },
    /// The ledger was restored from a snapshot.
    Restored(RestorePoint),
    /// Epochs were evicted to the archive, after the entry at `index`.
    Evicted { index: u64, epochs: Vec<Epoch> },
    /// Epochs were loaded from the archive after the entry at `index`, and must be rebuilt in the shadow
    /// ledger.
    Loaded {
        index: u64,
        epochs: Vec<Epoch>,
        export: Export,
    },
    /// Makes an actor fail, for tests.
    #[cfg(test)]
    Death,
    /// Makes the hashing actors fail, for tests.
    #[cfg(test)]
    HasherDeath,
}

/// The state from which a shadow ledger starts.
pub(crate) struct RestorePoint {
    /// The index of the last entry that `export` includes.
    pub(crate) index: u64,
    /// The digest of the newest block's header; zeros if there is none.
    pub(crate) head: Digest,
    /// The state from which the shadow ledger is rebuilt.
    pub(crate) export: Export,
    /// The secret from which it continues to derive the salts.
    pub(crate) secret: Secret,
}

impl ApplyEvent {
    /// The size of the event in the [`Backlog`], in bytes.
    pub(crate) fn bytes(&self) -> u64 {
        match self {
            ApplyEvent::Applied { bytes, .. } => *bytes,
            ApplyEvent::Restored(_) | ApplyEvent::Evicted { .. } | ApplyEvent::Loaded { .. } => 0,
            #[cfg(test)]
            ApplyEvent::Death | ApplyEvent::HasherDeath => 0,
        }
    }
}

impl RestorePoint {
    /// Captures the ledger's current state.
    pub(crate) fn of(ledger: &Ledger) -> Self {
        RestorePoint {
            index: ledger.applied().unwrap_or(0),
            head: ledger.head().map_or(Digest::ZERO, |block| block.digest),
            export: ledger.export(),
            secret: ledger.secret(),
        }
    }
}

/// The actors' results since the process started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ActorResults {
    /// The numbers of seals and clearings in the blocks that matched the ledger's.
    pub(crate) seals: u64,
    pub(crate) clearings: u64,
    /// The index of the first entry whose results differed.
    pub(crate) mismatch_at: Option<u64>,
}

/// Tracks the work queued for the actors, for backpressure, and their results.
#[derive(Debug)]
pub(crate) struct Backlog {
    /// The maximum size of the queued entries, in bytes.
    max_bytes: u64,
    messages: AtomicU64,
    bytes: AtomicU64,
    /// Whether the consumer has stopped.
    over: AtomicBool,
    less: Notify,
    /// The actors wait while this is true.
    paused: watch::Sender<bool>,
    pub(crate) results: Arc<Mutex<ActorResults>>,
}

impl Backlog {
    /// A backlog sized for requests of up to `body_bytes`. Start its consumer first: replaying the log at
    /// startup may exceed its capacity.
    pub(crate) fn new(body_bytes: usize) -> Arc<Self> {
        Arc::new(Backlog {
            max_bytes: MAX_BYTES.min(REQUESTS.saturating_mul(body_bytes as u64)),
            messages: AtomicU64::new(0),
            bytes: AtomicU64::new(0),
            over: AtomicBool::new(false),
            less: Notify::new(),
            paused: watch::Sender::new(false),
            results: Arc::default(),
        })
    }

    /// Records that a message with an entry of `bytes` bytes was sent to the actors.
    pub(crate) fn add(&self, bytes: u64) {
        self.messages.fetch_add(1, Ordering::Relaxed);
        self.bytes.fetch_add(bytes, Ordering::Release);
    }

    /// Records that a message was processed.
    pub(crate) fn done(&self, bytes: u64) {
        self.messages.fetch_sub(1, Ordering::Relaxed);
        self.bytes.fetch_sub(bytes, Ordering::Release);
        self.less.notify_waiters();
    }

    /// Records that the actors have stopped.
    pub(crate) fn end(&self) {
        self.over.store(true, Ordering::Release);
        self.less.notify_waiters();
    }

    /// Pauses the actors until [`Self::resume`] or until the backlog is full, so that a starting node can
    /// replay its log first.
    pub(crate) fn pause(&self) {
        self.paused.send_replace(true);
    }

    /// Lets the actors work.
    pub(crate) fn resume(&self) {
        self.paused.send_replace(false);
    }

    /// Waits until the actors may work.
    pub(crate) async fn resumed(&self) {
        // The sender lives as long as `self`.
        let _ = self.paused.subscribe().wait_for(|paused| !paused).await;
    }

    /// The number of queued messages.
    pub(crate) fn messages(&self) -> u64 {
        self.messages.load(Ordering::Relaxed)
    }

    fn is_full(&self) -> bool {
        self.bytes.load(Ordering::Acquire) > self.max_bytes && !self.over.load(Ordering::Acquire)
    }

    /// Returns a future that waits for capacity for more entries, or `None` if there is capacity now.
    pub(crate) fn room(self: &Arc<Self>) -> Option<BoxFuture<'static, ()>> {
        if !self.is_full() {
            return None;
        }
        self.resume();
        let backlog = Arc::clone(self);
        Some(Box::pin(async move {
            loop {
                // Register for the notification before checking, so that none is missed.
                let less = backlog.less.notified();
                tokio::pin!(less);
                less.as_mut().enable();
                if !backlog.is_full() {
                    return;
                }
                less.await;
            }
        }))
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    #[test]
    fn the_backlog_limit_grows_with_the_request_size_up_to_a_maximum() {
        for (body_bytes, max_bytes) in [
            (1 << 10, 8 << 10),
            (8 << 20, MAX_BYTES),
            (64 << 20, MAX_BYTES),
            (usize::MAX, MAX_BYTES),
        ] {
            assert_eq!(Backlog::new(body_bytes).max_bytes, max_bytes, "{body_bytes}");
        }
    }

    #[tokio::test]
    async fn paused_actors_wait_until_they_are_resumed_or_the_backlog_is_full() {
        let backlog = Backlog::new(10);
        assert!(backlog.resumed().now_or_never().is_some());
        backlog.pause();
        assert!(backlog.resumed().now_or_never().is_none());
        backlog.resume();
        assert!(backlog.resumed().now_or_never().is_some());

        backlog.pause();
        backlog.add(10 * REQUESTS);
        assert!(backlog.room().is_none() && backlog.resumed().now_or_never().is_none());
        backlog.add(1);
        assert!(backlog.room().is_some() && backlog.resumed().now_or_never().is_some());
    }

    #[tokio::test]
    async fn a_full_backlog_blocks_until_it_drains_or_the_actors_stop() {
        let backlog = Backlog::new(10);
        backlog.add(10 * REQUESTS);
        assert!(backlog.room().is_none(), "as much as may be");
        backlog.add(1);
        let mut room = backlog.room().expect("one byte too many");
        assert!((&mut room).now_or_never().is_none());
        assert_eq!(backlog.messages(), 2);
        backlog.done(1);
        room.await;
        backlog.add(1);
        let room = backlog.room().expect("too many again");
        backlog.end();
        room.await;
        assert!(backlog.room().is_none());
        assert_eq!(backlog.messages(), 2);
    }
}

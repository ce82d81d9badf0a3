//! The ledger's status, readable without its lock, and ways to take that lock without stalling other tasks.
//!
//! Sealing a large epoch holds the lock for seconds, and health checks must not wait for that. The state
//! machine publishes the status after each entry, before it delivers the entry's outcomes.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use ledger::log::block::{Block, Header};
use ledger::{ClusterId, Digest, Ledger, NodeId, Timestamp};
use parking_lot::{Mutex, RwLock, RwLockReadGuard};
use protocol::response::node::certificate::AwaitedCertificate;

/// The time within which most entries are applied, used as the timeout for the ledger's lock.
pub(super) const MOMENT: Duration = Duration::from_millis(1);

/// The ledger's status after an entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LedgerStatus {
    /// The cluster's id; zeros before the genesis.
    pub cluster: ClusterId,
    /// Whether the genesis is applied.
    pub begun: bool,
    /// The last entry's index; 0 if there was none.
    pub applied: u64,
    /// The ledger's time.
    pub now: Timestamp,
    /// The running digest.
    pub state: Digest,
    /// The newest block.
    pub newest: Option<BlockSummary>,
    /// The rules version in force.
    pub rules: u32,
    /// The voters that have not announced support for the newest rules.
    pub unaware: Vec<NodeId>,
}

/// A block's header and signature count.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BlockSummary {
    /// The signed header.
    pub header: Header,
    /// The header's digest.
    pub digest: Digest,
    /// The number of signatures.
    pub signatures: usize,
    /// Whether the block is certified.
    pub certified: bool,
}

impl LedgerStatus {
    /// Captures the ledger's current status.
    pub fn of(ledger: &Ledger) -> LedgerStatus {
        LedgerStatus {
            cluster: ledger.cluster(),
            begun: ledger.genesis().is_some(),
            applied: ledger.applied().unwrap_or(0),
            now: ledger.now(),
            state: ledger.state(),
            newest: ledger.head().map(BlockSummary::of),
            rules: ledger.rules(),
            unaware: ledger.unaware_of(ledger::state::rules_version::NEWEST),
        }
    }
}

impl BlockSummary {
    /// Summarises a block.
    pub fn of(block: &Block) -> BlockSummary {
        BlockSummary {
            header: block.header.clone(),
            digest: block.digest,
            signatures: block.signatures.len(),
            certified: block.certified,
        }
    }
}

/// Whether at least `max` seals await their certificates.
pub(crate) fn has_uncertified(ledger: &Ledger, max: u64) -> bool {
    let first = ledger.certified().map_or(0, |index| index.saturating_add(1));
    let mut seals = 0;
    ledger.blocks(first, usize::MAX).any(|block| {
        seals += u64::from(block.header.count);
        seals >= max
    })
}

/// Shared handle to the latest ledger status.
#[derive(Clone, Debug)]
pub(crate) struct StatusCell {
    status: Arc<RwLock<LedgerStatus>>,
    awaited_certificate: Arc<Mutex<Option<AwaitedCertificate>>>,
    applied_term: Arc<AtomicU64>,
}

impl StatusCell {
    pub(crate) fn new() -> StatusCell {
        StatusCell {
            status: Arc::new(RwLock::new(LedgerStatus::of(&Ledger::new()))),
            awaited_certificate: Arc::default(),
            applied_term: Arc::default(),
        }
    }

    pub(crate) fn update(&self, ledger: &Ledger) {
        *self.awaited_certificate.lock() = ledger.head().and_then(AwaitedCertificate::of);
        *self.status.write() = LedgerStatus::of(ledger);
    }

    /// The signatures that the newest block lacks.
    pub(crate) fn awaited_certificate(&self) -> Option<AwaitedCertificate> {
        self.awaited_certificate.lock().clone()
    }

    pub(crate) fn get(&self) -> LedgerStatus {
        self.status.read().clone()
    }

    /// The Raft term of the last entry that this process applied; 0 if there was none.
    pub(crate) fn applied_term(&self) -> u64 {
        self.applied_term.load(Ordering::Acquire)
    }

    pub(crate) fn set_applied_term(&self, term: u64) {
        self.applied_term.store(term, Ordering::Release);
    }
}

/// A figure computed from the ledger, for callers that prefer a stale value to waiting for the lock.
#[derive(Debug, Default)]
pub(crate) struct CachedCount<T>(Mutex<Option<T>>);

impl<T: Clone> CachedCount<T> {
    /// Updates the figure from its last value, or returns that value if the ledger stays locked. Only the
    /// first call blocks.
    pub(crate) fn count(&self, ledger: &RwLock<Ledger>, count: impl FnOnce(&Ledger, Option<T>) -> T) -> T {
        let ledger = match ledger.try_read_for(MOMENT) {
            Some(ledger) => ledger,
            None => {
                let known = self.0.lock().clone();
                match known {
                    Some(known) => return known,
                    None => threads::block_in_place(|| ledger.read()),
                }
            }
        };
        let mut known = self.0.lock();
        let counted = count(&ledger, known.take());
        *known = Some(counted.clone());
        counted
    }
}

/// Takes the read lock. A long wait moves off the executor, so heartbeats continue. Not for actors, which
/// can't leave their thread.
pub(crate) fn read(ledger: &RwLock<Ledger>) -> RwLockReadGuard<'_, Ledger> {
    let soon = ledger.try_read_for(MOMENT);
    soon.unwrap_or_else(|| threads::block_in_place(|| ledger.read()))
}

/// Takes the read lock by polling, which needs no thread per waiting request. Safe for actors.
pub(crate) async fn read_async(ledger: &RwLock<Ledger>) -> RwLockReadGuard<'_, Ledger> {
    if let Some(ledger) = ledger.try_read_for(MOMENT) {
        return ledger;
    }
    loop {
        tokio::time::sleep(5 * MOMENT).await;
        if let Some(ledger) = ledger.try_read() {
            return ledger;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waiting_for_the_ledger_lock_does_not_block_other_tasks() {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .enable_time()
            .build()
            .expect("a runtime");
        for awaits in [false, true] {
            let ledger = Arc::new(RwLock::new(Ledger::new()));
            let sealing = ledger.write();
            let (beat, beats) = std::sync::mpsc::channel();
            let shared = Arc::clone(&ledger);
            let reader = runtime.spawn(async move {
                tokio::spawn(async move { beat.send(()) });
                match awaits {
                    true => read_async(&shared).await.now(),
                    false => read(&shared).now(),
                }
            });
            let beats = beats.recv_timeout(Duration::from_secs(10));
            drop(sealing);
            beats.expect("the other task runs while the ledger is held");
            runtime.block_on(reader).expect("it reads in the end");
        }
    }
}

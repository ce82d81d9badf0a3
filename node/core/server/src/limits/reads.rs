//! Limits a key's concurrent reads on one node, so that it can't take all connections or all memory for
//! responses.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ledger::PublicKey;
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The number of reads and event streams that a key may have open.
const OPEN: usize = 256;
/// The number of its reads that are computed or sent at once. The others wait for up to [`TIMEOUT`].
const ACTIVE: usize = 16;
const TIMEOUT: Duration = Duration::from_secs(5);

/// For each key with open reads: their number, and the permits to be active.
#[derive(Clone, Debug, Default)]
pub(crate) struct ReadLimiter(Arc<Mutex<BTreeMap<PublicKey, Reads>>>);

type Reads = (usize, Arc<Semaphore>);

/// An open read or event stream, until it is dropped.
#[derive(Debug)]
pub(crate) struct OpenRead {
    limiter: ReadLimiter,
    key: PublicKey,
    permits: Arc<Semaphore>,
    active: Option<OwnedSemaphorePermit>,
}

impl ReadLimiter {
    /// Admits an event stream, which is idle most of the time.
    pub(crate) fn stream(&self, key: PublicKey) -> Option<OpenRead> {
        let mut keys = self.0.lock();
        let (open, permits) = keys
            .entry(key)
            .or_insert_with(|| (0, Arc::new(Semaphore::new(ACTIVE))));
        (*open < OPEN).then(|| {
            *open += 1;
            OpenRead {
                limiter: self.clone(),
                key,
                permits: Arc::clone(permits),
                active: None,
            }
        })
    }

    /// Admits a read, once it may be active.
    pub(crate) async fn read(&self, key: PublicKey) -> Option<OpenRead> {
        let mut read = self.stream(key)?;
        let permit = tokio::time::timeout(TIMEOUT, Arc::clone(&read.permits).acquire_owned());
        read.active = Some(permit.await.ok()?.ok()?);
        Some(read)
    }
}

impl Drop for OpenRead {
    fn drop(&mut self) {
        let mut keys = self.limiter.0.lock();
        match keys.get_mut(&self.key) {
            Some((open @ 2.., _)) => *open -= 1,
            _ => drop(keys.remove(&self.key)),
        }
    }
}

//! Limits the memory that all requests in progress may use together.
//!
//! A request's need is estimated in advance: a body by its length, a response by the rows held while it is
//! written. Small amounts are not counted, because the number of connections is limited. When the budget is
//! used up, requests wait in arrival order and get a 429 after a timeout.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::backend::RequestError;

/// The memory that one permit of the semaphore stands for.
const UNIT_BYTES: usize = 1 << 10;
/// Reservations below this many bytes aren't counted.
const MIN_COUNTED_BYTES: usize = 64 << 10;
/// The units of a budget too large to count in a `u32`: the most that a semaphore takes on every platform.
const FALLBACK_UNITS: u32 = u32::MAX >> 3;
/// The maximum wait for memory. Shorter than clients' timeouts, so that they learn when to retry.
const TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Clone, Debug)]
pub(crate) struct MemoryBudget {
    free_units: Arc<Semaphore>,
    total_units: u32,
}

/// A part of the budget, released on drop.
#[derive(Debug, Default)]
pub(crate) struct Permit(#[expect(dead_code, reason = "it is held")] Option<OwnedSemaphorePermit>);

impl MemoryBudget {
    pub(crate) fn new(bytes: usize) -> MemoryBudget {
        let total_units = u32::try_from(bytes / UNIT_BYTES).unwrap_or(FALLBACK_UNITS).max(1);
        MemoryBudget {
            free_units: Arc::new(Semaphore::new(total_units as usize)),
            total_units,
        }
    }

    /// Waits until `bytes` are available. A request for more than the whole budget gets all of it.
    pub(crate) async fn acquire(&self, bytes: usize) -> Permit {
        if bytes < MIN_COUNTED_BYTES {
            return Permit::default();
        }

        let units =
            u32::try_from(bytes / UNIT_BYTES).map_or(self.total_units, |units| units.min(self.total_units));
        // Acquiring can't fail, because the semaphore is never closed.
        Permit(Arc::clone(&self.free_units).acquire_many_owned(units).await.ok())
    }

    /// Like [`Self::acquire`], but fails with `Busy` after [`TIMEOUT`].
    pub(crate) async fn acquire_timeout(&self, bytes: usize) -> Result<Permit, RequestError> {
        let permit = tokio::time::timeout(TIMEOUT, self.acquire(bytes)).await;
        permit.map_err(|_| RequestError::Busy { retry_after: TIMEOUT })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_exhausted_budget_makes_a_request_wait_and_then_fail_as_busy() {
        let budget = MemoryBudget::new(1 << 20);
        let half = budget.acquire_timeout(1 << 19).await.expect("room");
        let more = budget
            .acquire_timeout(usize::MAX)
            .await
            .expect_err("no room for all");
        assert_eq!(more, RequestError::Busy { retry_after: TIMEOUT });
        let small = budget.acquire_timeout(MIN_COUNTED_BYTES - 1).await;
        let other = budget.acquire_timeout(1 << 19).await;
        assert!(small.is_ok() && other.is_ok());
        let waiting = {
            let budget = budget.clone();
            tokio::spawn(async move { budget.acquire_timeout(1 << 19).await.is_ok() })
        };
        tokio::time::sleep(TIMEOUT / 2).await;
        drop(half);
        assert!(waiting.await.expect("no panic"), "there was room in time");
        drop(other);
        assert!(
            budget.acquire_timeout(usize::MAX).await.is_ok(),
            "who wants too much gets all"
        );
    }
}

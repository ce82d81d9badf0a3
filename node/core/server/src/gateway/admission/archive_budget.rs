//! Limits how many archived epochs requests may load, because every node must load them before it applies
//! anything else.
//!
//! A node's in-flight requests share [`ARCHIVE_SHARES`]. A request takes one per epoch, and more if the
//! epoch's files are large.

use std::time::Duration;

use ledger::{Action, Ledger};
use tokio::sync::SemaphorePermit;

use crate::gateway::{Deadlines, Gateway, RequestError};

/// The number of shares in a node's budget for loading archived epochs.
pub(crate) const ARCHIVE_SHARES: u32 = 64;
/// The bytes of archive files per share. All shares together hold about 250 000 seals or eight million
/// statements.
const BYTES_PER_SHARE: u64 = 1 << 20;

const BUSY: RequestError = RequestError::ArchiveBusy {
    retry_after: Duration::from_secs(1),
};

/// The number of shares that an action needs.
///
/// # Errors
/// `TooManyArchived` if the action exceeds the budget.
pub(in crate::gateway) fn needed(ledger: &Ledger, action: &Action) -> Result<u32, RequestError> {
    let epochs = ledger.needs_of(action);
    let bytes = epochs.iter().filter_map(|epoch| ledger.archived_bytes(*epoch));
    share(bytes).map_err(|most| RequestError::TooManyArchived {
        needed: epochs.len(),
        most,
    })
}

/// The shares needed by epochs of the given sizes in bytes. One epoch always fits.
///
/// # Errors
/// Returns the number of epochs that would fit, if not all do.
fn share(epochs: impl Iterator<Item = u64>) -> Result<u32, usize> {
    let budget = u64::from(ARCHIVE_SHARES);
    let mut taken = 0u64;
    for (earlier_epochs, bytes) in epochs.enumerate() {
        taken = taken.saturating_add(bytes.div_ceil(BYTES_PER_SHARE).max(1));
        if taken > budget && earlier_epochs > 0 {
            return Err(earlier_epochs);
        }
    }

    // A single epoch that is larger than the budget takes all of it.
    Ok(u32::try_from(taken.min(budget)).unwrap_or(ARCHIVE_SHARES))
}

impl Gateway {
    /// Waits for and reserves the budget for the archived epochs that an action needs.
    ///
    /// # Errors
    /// The action needs too many archived epochs, or too many are already loaded.
    pub(in crate::gateway) async fn room_for_archived(
        &self,
        action: &Action,
        until: Deadlines,
    ) -> Result<Option<SemaphorePermit<'_>>, RequestError> {
        // The block releases the ledger's lock before the request waits.
        let share = {
            let ledger = self.read_ledger().await;
            let share = needed(&ledger, action)?;
            // Only new values are refused. Seals and corrections must pass, because they let loaded epochs
            // return to the archive.
            if action.books_values() && share > 0 && !self.inner.archive.has_room_for_late(&ledger) {
                return Err(BUSY);
            }
            share
        };
        self.reserve_shares(share, until).await
    }

    /// Likewise for a wave of seals. It takes its shares in one step, because it could otherwise wait for
    /// those that it holds.
    pub(in crate::gateway) async fn room_for_wave(
        &self,
        seals: &[Action],
        until: Deadlines,
    ) -> Result<Option<SemaphorePermit<'_>>, RequestError> {
        let mut shares = 0;
        {
            let ledger = self.read_ledger().await;
            for seal in seals {
                shares += needed(&ledger, seal)?;
            }
        }
        self.reserve_shares(shares.min(ARCHIVE_SHARES), until).await
    }

    async fn reserve_shares(
        &self,
        share: u32,
        until: Deadlines,
    ) -> Result<Option<SemaphorePermit<'_>>, RequestError> {
        if share == 0 {
            return Ok(None);
        }

        let room = tokio::time::timeout_at(until.first, self.inner.archived.acquire_many(share)).await;
        room.ok().and_then(Result::ok).map(Some).ok_or(BUSY)
    }

    /// The number of archive budget shares that in-flight requests hold.
    pub fn archive_shares_taken(&self) -> usize {
        (ARCHIVE_SHARES as usize).saturating_sub(self.inner.archived.available_permits())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_budget_fits_many_small_epochs_a_few_large_ones_or_any_single_one() {
        let share = |epochs: &[u64]| super::share(epochs.iter().copied());
        assert_eq!(share(&[]), Ok(0));
        assert_eq!(share(&[1; 64]), Ok(64));
        assert_eq!(share(&[1; 65]), Err(64));
        assert_eq!(share(&[65 << 20]), Ok(ARCHIVE_SHARES));
        assert_eq!(share(&[65 << 20, 1]), Err(1));
        assert_eq!(share(&[30 << 20, 1, 40 << 20]), Err(2));
        assert_eq!(share(&[30 << 20, 1, 33 << 20]), Ok(64));
    }
}

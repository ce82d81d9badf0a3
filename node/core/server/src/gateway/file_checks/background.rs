//! Checks the archive and the snapshot in the background. Damage that nobody notices is never repaired, and
//! the other nodes' copies may be gone by the time that the file is needed.

use std::collections::BTreeSet;
use std::time::Duration;

use raft::{Attachment, DamagedSnapshot, WaitError};
use tokio::time::sleep;

use crate::archive::attachment;
use crate::gateway::{Backend as _, Gateway};

/// The wait before the first pass, which leaves the disk to the node's start.
const FIRST_PAUSE: Duration = Duration::from_secs(3);
/// A pause is this many times as long as the pass before it, so that the check costs a small archive and a
/// large one the same small share of the machine.
const PAUSE_FACTOR: u32 = 1_000;
const MIN_PAUSE: Duration = Duration::from_secs(60);
const MAX_PAUSE: Duration = Duration::from_secs(7 * 24 * 3_600);
/// How long one attempt at replacing a snapshot may take.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(60);

const NOTICE: &str = "damaged snapshot";

impl Gateway {
    /// Runs until the node stops.
    pub(crate) async fn check_storage_regularly(self) {
        let mut stopping = self.inner.supervisor.stopping();
        let passes = async {
            sleep(FIRST_PAUSE).await;
            loop {
                let reading_time = self.check_storage().await;
                sleep(pause_after(reading_time)).await;
            }
        };

        tokio::select! {
            biased;
            _ = stopping.wait_for(|stopping| *stopping) => {}
            () = passes => {}
            () = self.snapshot_after_losses() => {}
            () = Box::pin(self.replace_lost_groups()) => {}
        }
    }

    /// Takes a snapshot whenever a file turns out to be lost. A restart would otherwise replay the entries that
    /// have needed it.
    async fn snapshot_after_losses(&self) {
        let replica = self.replica();
        let mut lost = BTreeSet::new();
        loop {
            self.inner.archive.attachments().wait_for_loss(&mut lost).await;

            // A node that already waits for a file gets a snapshot from its peers, if at all.
            while replica.awaited_file().is_none()
                && replica.trigger_snapshot(SNAPSHOT_TIMEOUT).await == Err(WaitError::Deadline)
            {}
        }
    }

    /// Makes one pass, and returns its [reading time](raft::StorageCheck::reading_time).
    pub(crate) async fn check_storage(&self) -> Duration {
        let files = self.stored_files().await;
        let check = self.replica().check_storage(files).await;
        *self.inner.storage_checked_at.lock() = Some(self.clock());

        if let Some(damaged) = check.damaged_snapshot {
            self.replace_snapshot(damaged).await;
        }
        check.reading_time
    }

    /// The files that the next snapshot will refer to.
    async fn stored_files(&self) -> BTreeSet<Attachment> {
        let mut files: BTreeSet<Attachment> = self.read_ledger().await.files().map(attachment).collect();
        if let Some(log) = &self.inner.kept_log {
            files.extend(log.contents.lock().chunks.iter().cloned());
        }
        files
    }

    /// Takes a new snapshot from the state in memory. The operator is warned until that has succeeded.
    async fn replace_snapshot(&self, DamagedSnapshot { index, error }: DamagedSnapshot) {
        let replica = self.replica();
        let node = replica.status().id;
        let notice = format!(
            "node {node}: its snapshot is damaged ({error}), so it couldn't start again. It is taking a new one, which needs a running \
             majority; don't stop it meanwhile"
        );
        self.inner.notices.set(NOTICE, Some(notice));

        loop {
            // A state is certified and stored only once, so wait for a later one. Even an idle leader ticks.
            let taken = match replica.wait_applied(index + 1, SNAPSHOT_TIMEOUT).await {
                Ok(()) => replica.trigger_snapshot(SNAPSHOT_TIMEOUT).await,
                Err(error) => Err(error),
            };
            match taken {
                Ok(_) => break,
                Err(WaitError::Deadline) => {}
                Err(WaitError::Stopped) => return,
            }
        }

        tracing::warn!("replaced the damaged snapshot");
        self.inner.notices.set(NOTICE, None);
    }
}

fn pause_after(reading_time: Duration) -> Duration {
    reading_time
        .saturating_mul(PAUSE_FACTOR)
        .clamp(MIN_PAUSE, MAX_PAUSE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passes_are_between_a_minute_and_a_week_apart() {
        let pause_seconds = |reading_seconds| pause_after(Duration::from_secs(reading_seconds)).as_secs();
        assert_eq!([0, 4, 3_600].map(pause_seconds), [60, 4_000, 604_800]);
    }
}

//! Gets a replica going again whose state machine lacks a file: with that file as soon as it is repaired, or
//! with the snapshot of a member that has applied the entry.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use tokio::time::{Instant, sleep};

use super::install::{Installer, Purpose};

/// How often to look whether the file is back.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The pause between two rounds of requests for a snapshot starts at this, and doubles up to [`MAX_PAUSE`].
/// A snapshot that can't be used may be transferred in each round.
const FIRST_PAUSE: Duration = Duration::from_millis(250);
const MAX_PAUSE: Duration = Duration::from_secs(10);

impl Installer {
    /// Runs until it is dropped, or the disk fails.
    pub(crate) async fn resume_postponed(&self) {
        loop {
            self.applier.wait_until_postponed().await;
            if let Err(error) = Box::pin(self.catch_up()).await {
                self.context.faults.disk(&error);
                return;
            }
        }
    }

    /// Returns once no entry is postponed.
    async fn catch_up(&self) -> io::Result<()> {
        let mut ask_at = Instant::now();
        let mut pause = FIRST_PAUSE;
        while self.applier.has_postponed() {
            if Instant::now() >= ask_at {
                self.ask_for_snapshot().await;
                ask_at = Instant::now() + pause;
                pause = MAX_PAUSE.min(2 * pause);
            }

            sleep(POLL_INTERVAL).await;
            self.applier.resume().await?;
        }
        Ok(())
    }

    /// Asks the other members in turn, for as long as a file is awaited.
    async fn ask_for_snapshot(&self) {
        let (Some(vote), _) = self.log.vote_and_committed() else {
            return;
        };

        let membership = Arc::clone(&self.raft.metrics().borrow_watched().membership_config);
        let members = membership.nodes().map(|(id, addr)| (*id, addr.0.clone()));
        let mut peers = BTreeMap::from_iter(members);
        peers.remove(&self.context.identity.node);

        for (peer, addr) in peers {
            if self.applier.awaited_file().is_none() {
                return;
            }
            if let Err(error) = self.fetch(peer, &addr, vote, Purpose::SkipPostponed).await {
                tracing::debug!(peer, %error, "can't fetch a snapshot");
            }
        }
    }
}

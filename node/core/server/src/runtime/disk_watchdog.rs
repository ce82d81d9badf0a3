//! Detects a hung disk. Raft doesn't: followers commit without the leader's disk, and heartbeats need none.

use std::sync::Arc;
use std::time::Duration;

use raft::{MonitoredDisk, Replica};
use tokio::sync::watch;
use tokio::time::sleep;

/// A disk counts as hung once an operation has taken this long. `alerts.yml` has the same limit.
pub(crate) const HUNG_AFTER: Duration = Duration::from_secs(5);
/// The interval between samples.
const INTERVAL: Duration = Duration::from_millis(500);
/// The interval between log lines while the disk hangs.
const REMINDER: Duration = Duration::from_secs(60);

/// The latest sample of how long the disk has kept the node waiting. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct DiskWatchdog(watch::Sender<Duration>);

impl DiskWatchdog {
    /// The age of the oldest unfinished sync or other disk operation.
    pub(crate) fn wait(&self) -> Duration {
        *self.0.borrow()
    }

    pub(crate) fn is_hung(&self) -> bool {
        self.wait() >= HUNG_AFTER
    }

    /// Samples the disk, and logs when it hangs and recovers. Runs until it is dropped.
    pub(crate) async fn run(self, disk: Arc<MonitoredDisk>) {
        let mut log_at = HUNG_AFTER;
        loop {
            sleep(INTERVAL).await;
            let before = self.wait();
            let wait = self.sample(disk.longest_wait());
            if wait >= log_at {
                tracing::error!("{}; refusing requests until it responds", describe(wait));
                log_at = wait + REMINDER;
            } else if before >= HUNG_AFTER && wait < HUNG_AFTER {
                tracing::info!("the disk responds again after {} s", before.as_secs());
                log_at = HUNG_AFTER;
            }
        }
    }

    /// Publishes a sample. Its growth is limited, so that a pause of the process isn't blamed on the disk.
    fn sample(&self, measured: Duration) -> Duration {
        let wait = measured.min(self.wait() + 2 * INTERVAL);
        self.0.send_replace(wait);
        wait
    }

    /// Tells the replica whether the disk hangs. Runs until it is dropped.
    pub(crate) async fn report_to(self, replica: Replica) {
        let mut samples = self.0.subscribe();
        while samples.changed().await.is_ok() {
            replica.set_disk_hung(self.is_hung());
        }
    }
}

/// Describes a hung disk.
pub(crate) fn describe(wait: Duration) -> String {
    format!(
        "the disk hangs: a sync or other operation has been unfinished for {} s",
        wait.as_secs()
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lasting_wait_is_a_hung_disk_and_a_process_pause_is_not() {
        let watchdog = DiskWatchdog::default();
        for samples in 1..=12 {
            assert_eq!(watchdog.sample(samples * INTERVAL), samples * INTERVAL);
            assert_eq!(watchdog.is_hung(), samples >= 10);
        }
        for measured in [Duration::ZERO, Duration::from_secs(600)] {
            watchdog.sample(measured);
            assert!(!watchdog.is_hung());
        }
    }
}

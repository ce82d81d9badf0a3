//! Prints what a command is waiting for, at growing intervals.

use std::time::Duration;

use gridseal_client::Client;
use parking_lot::Mutex;
use protocol::request::cluster;
use protocol::response::node::status::Status;
use terminal::errln;
use tokio::time::{Instant, sleep};

/// The delay before the first notice.
const FIRST: Duration = Duration::from_secs(5);
/// How often a slow command checks whether the cluster has a leader.
const LEADER_CHECK: Duration = Duration::from_secs(3);
/// The longest interval between notices.
const LONGEST: Duration = Duration::from_secs(60);

/// Prints what is being waited for, with exponential backoff.
#[derive(Debug)]
pub struct WaitNotice(Mutex<Backoff>);

#[derive(Debug, Clone, Copy)]
struct Backoff {
    last: Instant,
    pause: Duration,
}

impl Default for WaitNotice {
    fn default() -> Self {
        Self::new()
    }
}

impl WaitNotice {
    /// Starts the timer.
    pub fn new() -> Self {
        Self(Mutex::new(Backoff {
            last: Instant::now(),
            pause: FIRST,
        }))
    }

    /// Prints the notice if one is due. It may be called at any rate.
    pub fn on(&self, what: &str) {
        if self.0.lock().due(Instant::now()) {
            errln!("Still waiting: {what}");
        }
    }
}

/// Makes a client say what its slow calls are waiting for.
pub fn with_notices(client: Client) -> Client {
    let notice = WaitNotice::new();
    client.with_progress(move |what| notice.on(&terminal::printable(what)))
}

/// Awaits `work`, and says once if it lacks a leader. A node holds a request while it waits for one, so the
/// client sees only silence.
pub async fn noting_missing_leader<T>(client: &Client, work: impl Future<Output = T>) -> T {
    let watch = async {
        sleep(LEADER_CHECK).await;
        while !lacks_leader(client).await {
            sleep(LEADER_CHECK).await;
        }
        errln!(
            "Still waiting: the nodes that respond have no leader. Electing one needs a majority that runs and is connected."
        );
        std::future::pending().await
    };

    tokio::select! {
        biased;
        outcome = work => outcome,
        outcome = watch => outcome,
    }
}

async fn lacks_leader(client: &Client) -> bool {
    let responses = client.fetch_local_all(&cluster::Status::new()).await;
    let statuses = Vec::from_iter(responses.unwrap_or_default().into_iter().flatten());
    let has_none = |status: &Status| status.leader.is_none() || !status.majority;
    !statuses.is_empty() && statuses.iter().all(has_none)
}

impl Backoff {
    fn due(&mut self, now: Instant) -> bool {
        let since = now - self.last;
        if since < self.pause {
            return false;
        }
        // A long gap between calls means that a new wait has begun, so the backoff is reset.
        let goes_on = since < 2 * self.pause;
        self.pause = if goes_on {
            (2 * self.pause).min(LONGEST)
        } else {
            FIRST
        };
        self.last = now;
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn notices_back_off_and_a_new_wait_resets_the_interval() {
        let begin = Instant::now();
        let mut backoff = Backoff {
            last: begin,
            pause: FIRST,
        };
        let mut said = |seconds: std::ops::Range<u64>| -> Vec<u64> {
            seconds
                .filter(|second| backoff.due(begin + Duration::from_secs(*second)))
                .collect()
        };
        assert_eq!(said(0..200), [5, 15, 35, 75, 135, 195]);
        assert_eq!(said(1_000..1_012), [1_000, 1_005]);
    }
}

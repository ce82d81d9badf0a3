//! Reports what a command is waiting for, at growing intervals.

use std::time::Duration;

use causes::Message;
use parking_lot::Mutex;
use protocol::request::cluster;
use protocol::response::node::status::Status;
use reporter::{Event, Reporter};
use tokio::time::{Instant, sleep};

use crate::Session;

/// The delay before the first notice.
const FIRST: Duration = Duration::from_secs(5);
/// How often a slow command checks whether the cluster has a leader.
const LEADER_CHECK: Duration = Duration::from_secs(3);
/// The longest interval between notices.
const LONGEST: Duration = Duration::from_secs(60);

/// Reports what is being waited for, with exponential backoff.
#[derive(Debug)]
pub struct WaitNotice {
    backoff: Mutex<Backoff>,
    reporter: Reporter,
}

#[derive(Debug, Clone, Copy)]
struct Backoff {
    last: Instant,
    pause: Duration,
}

impl WaitNotice {
    /// Starts the timer.
    pub fn new(reporter: &Reporter) -> Self {
        let backoff = Backoff {
            last: Instant::now(),
            pause: FIRST,
        };
        Self {
            backoff: Mutex::new(backoff),
            reporter: reporter.clone(),
        }
    }

    /// Reports the wait if a notice is due. It may be called at any rate.
    pub fn on(&self, what: impl Into<Message>) {
        if self.backoff.lock().due(Instant::now()) {
            self.reporter.report(Event::Waiting(what.into()));
        }
    }
}

/// Makes a session report what its slow calls are waiting for.
pub fn with_notices(session: Session) -> Session {
    let notice = WaitNotice::new(session.reporter());
    session.map_client(|client| client.with_progress_messages(move |what| notice.on(what)))
}

/// Awaits `work`, and reports once if it lacks a leader. A node holds a request while it waits for one, so the
/// client sees only silence.
pub async fn noting_missing_leader<T>(session: &Session, work: impl Future<Output = T>) -> T {
    let watch = async {
        sleep(LEADER_CHECK).await;
        while !lacks_leader(session).await {
            sleep(LEADER_CHECK).await;
        }
        session.reporter().report(Event::WaitingForLeader);
        std::future::pending().await
    };

    tokio::select! {
        biased;
        outcome = work => outcome,
        outcome = watch => outcome,
    }
}

async fn lacks_leader(session: &Session) -> bool {
    let responses = session.fetch_local_all(&cluster::Status::new()).await;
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

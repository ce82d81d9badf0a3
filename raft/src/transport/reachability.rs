//! Logs once when a peer becomes unreachable and once when it is back, regardless of the number of attempts.

use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// How long a peer may be unreachable before that is logged, to allow for late starts and restarts.
const MIN_LOGGED_OUTAGE: Duration = Duration::from_secs(5);

/// The peers that are unreachable or refuse this node.
#[derive(Default)]
pub(crate) struct Reachability(Mutex<BTreeMap<u64, Outage>>);

struct Outage {
    since: Instant,
    /// The error that was last logged for this outage.
    logged: Option<String>,
}

/// A change in a peer's reachability that is worth logging.
#[derive(Debug, PartialEq, Eq)]
enum Change {
    Outage(String),
    Over,
}

impl Reachability {
    /// Records the result of an attempt to connect to a peer.
    pub(super) fn note<T>(&self, peer: u64, addr: &str, attempt: &io::Result<T>) {
        match self.news(peer, attempt.as_ref().err()) {
            Some(Change::Outage(why)) => tracing::warn!(peer, addr, why, "no connection to a peer"),
            Some(Change::Over) => tracing::info!(peer, addr, "connection to a peer restored"),
            None => {}
        }
    }

    /// Like [`Reachability::note`], without a log line.
    pub(super) fn note_silently<T>(&self, peer: u64, attempt: &io::Result<T>) {
        self.news(peer, attempt.as_ref().err());
    }

    /// Whether the last attempt to connect to a peer has failed.
    pub(crate) fn has_outage(&self, peer: u64) -> bool {
        self.0.lock().contains_key(&peer)
    }

    /// Records an attempt, which has succeeded if there is no `error`. Returns what should be logged about
    /// it.
    fn news(&self, peer: u64, error: Option<&io::Error>) -> Option<Change> {
        let mut reachability = self.0.lock();
        let Some(error) = error else {
            return reachability.remove(&peer)?.logged.map(|_| Change::Over);
        };
        let outage = reachability.entry(peer).or_insert_with(|| Outage {
            since: Instant::now(),
            logged: None,
        });

        // A refusal lasts until an operator acts, so it is logged at once. Other errors are logged only if
        // they persist.
        let refused = error.kind() == io::ErrorKind::PermissionDenied;
        let why = error.to_string();
        let is_news = match &outage.logged {
            None => refused || outage.since.elapsed() >= MIN_LOGGED_OUTAGE,
            Some(logged) => refused && *logged != why,
        };
        if !is_news {
            return None;
        }

        outage.logged = Some(why.clone());
        Some(Change::Outage(why))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_long_outage_and_its_end_are_each_logged_once() {
        let reachability = Reachability::default();
        let unknown = io::Error::other("failed to lookup address information: Name or service not known");
        let refusal = |why: &str| io::Error::new(io::ErrorKind::PermissionDenied, why.to_owned());
        let logged = |error: &io::Error| Some(Change::Outage(error.to_string()));
        let mut heard = Vec::new();
        for _ in 0..100 {
            heard.extend(reachability.news(3, Some(&unknown)));
            tokio::time::advance(Duration::from_millis(100)).await;
        }
        assert_eq!(heard, Vec::from_iter(logged(&unknown)));
        assert_eq!(reachability.news(3, None), Some(Change::Over));
        assert_eq!(reachability.news(3, None), None);
        // A short outage is not logged, and neither is its end.
        assert_eq!(reachability.news(3, Some(&unknown)), None);
        assert_eq!(reachability.news(3, None), None);
        for why in ["this is node 2, not 3", "peer protocol 3; this node speaks 4"] {
            assert_eq!(reachability.news(3, Some(&refusal(why))), logged(&refusal(why)));
            assert_eq!(reachability.news(3, Some(&refusal(why))), None);
        }
    }
}

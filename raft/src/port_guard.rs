//! Bounds what unauthenticated connections cost the peer port: concurrent handshakes and log lines.

use std::collections::{BTreeSet, VecDeque};
use std::io;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::time::Instant;

/// The maximum number of concurrent handshakes. Beyond this the oldest is dropped, so stalled ones can't keep
/// a peer out.
const HANDSHAKES: usize = 256;
/// The log rate limit's interval, in which up to `REASONS` distinct reasons are logged once each.
const INTERVAL: Duration = Duration::from_secs(60);
const REASONS: usize = 20;

#[derive(Default)]
pub(crate) struct PortGuard {
    /// The handshakes in progress. Dropping a sender aborts its handshake.
    handshakes: Mutex<VecDeque<oneshot::Sender<()>>>,
    log: Mutex<RefusalLog>,
}

#[derive(Default)]
struct RefusalLog {
    since: Option<Instant>,
    reasons: BTreeSet<String>,
    /// The number of refusals suppressed since the last log line.
    suppressed: u64,
}

impl PortGuard {
    /// Runs a handshake unless too many newer ones start meanwhile, and logs its failure.
    pub(crate) async fn admit<T>(
        &self,
        addr: &str,
        handshake: impl Future<Output = io::Result<T>>,
    ) -> Option<T> {
        let (place, displaced) = oneshot::channel();
        {
            let mut handshakes = self.handshakes.lock();
            handshakes.retain(|place| !place.is_closed());
            if handshakes.len() >= HANDSHAKES {
                handshakes.pop_front();
            }
            handshakes.push_back(place);
        }
        let outcome = tokio::select! {
            biased;
            outcome = handshake => outcome,
            _ = displaced => Err(io::Error::other("too many handshakes are under way")),
        };
        outcome.inspect_err(|error| self.log(addr, error)).ok()
    }

    fn log(&self, addr: &str, error: &io::Error) {
        use io::ErrorKind::{BrokenPipe, ConnectionReset, UnexpectedEof};
        // A closed connection needs no warning: peers give up on slow handshakes, for example while this node
        // starts.
        if matches!(error.kind(), BrokenPipe | ConnectionReset | UnexpectedEof) {
            tracing::debug!(%addr, %error, "a connection ended during its handshake");
        } else if let Some(suppressed) = self.log.lock().note(error.to_string()) {
            tracing::warn!(%addr, %error, suppressed, "refused a connection");
        }
    }
}

impl RefusalLog {
    /// Records a refusal. If it should be logged, returns the number suppressed since the last log line.
    fn note(&mut self, reason: String) -> Option<u64> {
        if self.since.is_none_or(|since| since.elapsed() >= INTERVAL) {
            self.since = Some(Instant::now());
            self.reasons.clear();
        }
        if self.reasons.len() < REASONS && self.reasons.insert(reason) {
            return Some(std::mem::take(&mut self.suppressed));
        }
        self.suppressed += 1;
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn repeated_and_excess_refusal_reasons_are_counted_instead_of_logged() {
        let mut log = RefusalLog::default();
        let lines = (0..1000).filter_map(|n| log.note((n / 2).to_string())).count();
        assert_eq!(lines, REASONS);
        tokio::time::advance(INTERVAL).await;
        assert_eq!(log.note("0".into()), Some(1001 - 2 * REASONS as u64));
    }
}

//! Remembers why this node believes that a leadership has ended, for the log line about the next one.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// How long a cause is evidence. Pre-votes repeat until there is a new leader, so an older cause had no
/// effect.
const MAX_AGE: Duration = Duration::from_secs(15);

/// Why a leadership ended. Within a term, a later variant explains the earlier ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Cause {
    /// This node has requested or granted a pre-vote.
    Silent,
    /// The leader's port refused a connection.
    Exited,
    /// The leader has begun a transfer.
    HandedOver,
}

impl Cause {
    pub(crate) fn text(self) -> &'static str {
        match self {
            Cause::Silent => "the previous leader's heartbeats stopped",
            Cause::Exited => "the previous leader's port refused connections",
            Cause::HandedOver => "the previous leader handed over",
        }
    }
}

/// The best evidence since the newest leader was seen.
#[derive(Default)]
pub(crate) struct ElectionCause(Mutex<Option<Evidence>>);

/// Better evidence compares greater: first by its cause, and then by its time.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Evidence {
    cause: Cause,
    at: Instant,
}

impl Evidence {
    fn is_recent(&self) -> bool {
        self.at.elapsed() < MAX_AGE
    }
}

impl ElectionCause {
    pub(crate) fn note(&self, cause: Cause) {
        let mut known = self.0.lock();
        let recent = known.filter(Evidence::is_recent);
        let at = Instant::now();
        *known = recent.max(Some(Evidence { cause, at }));
    }

    /// Returns the cause, if there is one, and forgets it.
    pub(crate) fn take(&self) -> Option<Cause> {
        let evidence = self.0.lock().take()?;
        evidence.is_recent().then_some(evidence.cause)
    }
}

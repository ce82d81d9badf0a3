//! How often an idle node contacts its peers. A longer heartbeat interval means a slower link, on which
//! traffic may cost money.

use std::time::Duration;

use raft::Timing;

/// The interval between checks that a majority responds.
pub(crate) fn majority_check(timing: &Timing) -> Duration {
    (5 * timing.heartbeat).clamp(Duration::from_secs(1), Duration::from_secs(4))
}

/// The interval between probes of a responding member. Its last report must not expire meanwhile.
pub(crate) fn probe(timing: &Timing) -> Duration {
    majority_check(timing).min(Duration::from_secs(3))
}

//! Measures how much later than the other voters this node applies committed entries. It is part of the
//! policy's state.
//!
//! An entry's age proves nothing, because a large seal takes long everywhere. Nor does a voter's report,
//! which may be a lie. So a node lags only if an entry that it knows to be committed stays unapplied for long
//! after another voter has reported it applied.

use std::collections::BTreeMap;
use std::time::Duration;

use ledger::NodeId;

/// How long an entry waits before the other voters are asked about it. Nearly all are applied sooner, and
/// cause no traffic.
const ASK_AFTER: Duration = Duration::from_secs(1);
/// How much later than another voter a leader may always apply an entry. It doesn't grow with the network's
/// timeouts, because applying needs no network.
const MAX_LAG: Duration = Duration::from_secs(5);
/// The lag that slow disks everywhere don't explain. Such nodes wait for their archives at different times,
/// and overtake each other.
const FAR_AHEAD: Duration = Duration::from_secs(15);

/// A voter behind which this node lags.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct QuickerVoter {
    pub(super) node: NodeId,
    /// Whether it is the better leader even if its own disk is slow.
    pub(super) is_far_ahead: bool,
}

/// How far the log has been applied.
#[derive(Clone, Debug, Default)]
pub(super) struct Applying {
    /// The index of the last entry that this node knows to be committed.
    pub(super) committed: u64,
    /// The index of the last entry that it has applied.
    pub(super) applied: u64,
    /// The applied indexes that other voters have reported since the last observation.
    pub(super) reports: BTreeMap<NodeId, u64>,
}

/// Follows one entry until it is applied, and then the newest committed one. Following the oldest would miss
/// a node that applies steadily, but ever later.
#[derive(Clone, Debug, Default)]
pub(super) struct Lag(Option<Unapplied>);

#[derive(Clone, Debug)]
struct Unapplied {
    index: u64,
    /// The term in which it is followed.
    term: u64,
    since: Duration,
    /// When each voter first reported that it had applied the entry.
    reported_at: BTreeMap<NodeId, Duration>,
}

impl Lag {
    pub(super) fn observe(&mut self, seen: &Applying, term: u64, now: Duration) {
        // A follower asks nobody, so the time before an election would make the other voters look slow.
        self.0
            .take_if(|entry| entry.index <= seen.applied || entry.term != term);
        if seen.committed <= seen.applied {
            return;
        }

        let entry = self.0.get_or_insert_with(|| Unapplied {
            index: seen.committed,
            term,
            since: now,
            reported_at: BTreeMap::new(),
        });
        for (voter, applied) in &seen.reports {
            if *applied >= entry.index {
                entry.reported_at.entry(*voter).or_insert(now);
            }
        }
    }

    /// Whether an entry has waited for long enough to ask the other voters about it.
    pub(super) fn is_waiting(&self, now: Duration) -> bool {
        self.0
            .as_ref()
            .is_some_and(|entry| now >= entry.since + ASK_AFTER)
    }

    /// Whether another voter has applied the entry that waits here.
    pub(super) fn is_overtaken(&self) -> bool {
        self.0.as_ref().is_some_and(|entry| !entry.reported_at.is_empty())
    }

    /// The voters behind which this node lags.
    pub(super) fn quicker_voters(&self, now: Duration) -> Vec<QuickerVoter> {
        let Some(entry) = &self.0 else {
            return Vec::new();
        };

        let mut quicker = Vec::new();
        for (&voter, &reported_at) in &entry.reported_at {
            // Over a long computation, even similar machines drift apart by seconds, so the voter must also
            // be twice as quick.
            let took = reported_at.saturating_sub(entry.since);
            if now >= reported_at + MAX_LAG.max(took) {
                quicker.push(QuickerVoter {
                    node: voter,
                    is_far_ahead: now >= reported_at + FAR_AHEAD,
                });
            }
        }
        quicker
    }
}

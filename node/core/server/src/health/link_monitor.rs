//! Detects a broken link between this node and the leader: one that fails in either direction, or that
//! carries heartbeats but no entries.
//!
//! The node can't serve its clients then, so it reports itself unready and names the link. Nodes don't relay.
//! Instead, if the fault lasts, the leader [hands over](crate::leadership).

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::Health;
use crate::backend::RequestError;
use crate::gateway::cadence;

/// The interval between checks, which cause no traffic while all links work.
const INTERVAL: Duration = Duration::from_millis(250);
/// How long a follower may get none of the committed entries that it lacks. By default, its clients' reads
/// have timed out by then.
const ENTRY_TIMEOUT: Duration = Duration::from_secs(10);

/// The entry that a follower has been waiting for, and since when.
#[derive(Default)]
struct AwaitedEntry(Option<Lacked>);

#[derive(Clone, Copy)]
struct Lacked {
    index: u64,
    since: Instant,
}

impl AwaitedEntry {
    /// Records the first committed entry that the node lacks, and returns for how long it has lacked it, if
    /// that is too long.
    fn observe(&mut self, lacked: Option<u64>, now: Instant) -> Option<Duration> {
        if self.0.map(|known| known.index) != lacked {
            self.0 = lacked.map(|index| Lacked { index, since: now });
        }

        let waited = now - self.0?.since;
        (waited >= ENTRY_TIMEOUT).then_some(waited)
    }
}

impl Health {
    /// Keeps [`HealthReport::broken_link`](crate::backend::HealthReport::broken_link) up to date. Runs until it is
    /// dropped.
    pub(crate) async fn watch_leader_link(self) {
        loop {
            sleep(INTERVAL).await;
            if !self.has_leader_link() {
                // Diagnose the link until it is back.
                tokio::select! {
                    biased;
                    () = async { while !self.has_leader_link() { sleep(INTERVAL).await } } => {}
                    () = self.diagnose_leader_link() => {}
                }
                self.sources.majority.set_broken_link(None);
            }
        }
    }

    fn has_leader_link(&self) -> bool {
        // A hung disk makes the node lose track of the leader, which is not the network's fault.
        if self.sources.disk_watchdog.is_hung() {
            return true;
        }
        let leader = self.replica().live_leader();
        leader.is_some_and(|leader| !self.prober().is_unreachable(leader))
    }

    /// Repeatedly asks the peers whether there is a leader that this node lacks a link with.
    async fn diagnose_leader_link(&self) {
        let since = Instant::now();
        let timing = self.replica().timing();
        let term = self.replica().status().term;

        // Wait until the peers would have noticed that the leader is dead.
        sleep(2 * timing.election_max).await;

        let mut previous = None;
        while !self.prober().is_removed() {
            let link = self.replica().leader_link().await;
            let broken = link.filter(|link| !(link.inbound && link.outbound));

            // A single result may be due to an election or a reconnect, unless the same leader as before
            // can't be dialled.
            let is_certain = broken.is_some_and(|link| !link.outbound && link.term == term);
            if is_certain || broken == previous {
                self.sources
                    .majority
                    .set_broken_link(broken.map(|link| (link, since.elapsed())));
            }

            previous = broken;
            sleep(cadence::probe(timing)).await;
        }
    }

    /// Repeatedly checks whether a majority responds. The first response gives the commit index at startup,
    /// which determines when the node is ready. Later ones show whether its entries arrive.
    pub(crate) async fn listen(&self) {
        let mut awaited = AwaitedEntry::default();
        loop {
            let read_point = self.sources.gateway.read_point().await;
            self.check_entries(&mut awaited, read_point.as_ref().ok().copied());

            let pause = match read_point {
                Ok(index) => {
                    self.sources.gateway.note_first_read_point(index);
                    cadence::majority_check(self.replica().timing())
                }
                Err(RequestError::Stopping) => return,
                // The failed request has already waited for its timeout, so retry soon.
                Err(_) => Duration::from_millis(50),
            };
            tokio::time::sleep(pause).await;
        }
    }

    /// Keeps [`Stalls::entries`](crate::backend::Stalls::entries) up to date. `read_point` is what the leader
    /// has just reported as committed.
    fn check_entries(&self, awaited: &mut AwaitedEntry, read_point: Option<u64>) {
        let status = self.replica().status();
        let leader = self.replica().live_leader().filter(|leader| *leader != status.id);

        // The log may be longer, but with entries that the leader has yet to replace.
        let newest_held = status.committed.max(status.applied);
        let is_behind = leader.is_some() && read_point > newest_held && !self.sources.disk_watchdog.is_hung();
        let lacked = is_behind.then(|| newest_held.map_or(0, |index| index + 1));
        let stall = leader.zip(awaited.observe(lacked, Instant::now()));

        let before = std::mem::replace(&mut self.stalls().entries, stall);
        match (before, stall) {
            (None, Some((leader, _))) => {
                tracing::warn!(
                    leader,
                    index = lacked,
                    "the leader's heartbeats arrive, but its log entries don't"
                );
            }
            (Some(_), None) if leader.is_some() && read_point.is_some() => {
                tracing::info!(leader, "the leader's log entries arrive again");
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_follower_is_stalled_only_while_it_waits_for_the_same_entry() {
        let (start, mut awaited) = (Instant::now(), AwaitedEntry::default());
        for (second, lacked, stalled_s) in [
            (0, Some(5), None),
            (9, Some(6), None),
            (18, Some(6), None),
            (19, Some(6), Some(10)),
            (30, Some(6), Some(21)),
            (31, None, None),
            (60, Some(6), None),
        ] {
            let stalled = awaited.observe(lacked, start + Duration::from_secs(second));
            assert_eq!(stalled, stalled_s.map(Duration::from_secs), "at {second} s");
        }
    }
}

//! Progress: a majority that has been stable for five seconds acknowledges writes, regardless of the other
//! nodes.
//!
//! [`Stability`] records such periods, and [`check`] and [`steady`] compare them with the clients' history.
//! The ledger's time must make progress too, but not too much: [`Pace`] is its lower bound, and [`Ceiling`]
//! its upper bound.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;

use crate::consensus::recovery::EQUAL_MS;
use crate::consensus::situation::DEGRADED_WRITES_MS;
use crate::history::{History, Operation, Outcome, Wait};
use crate::wording::nodes;

/// How long a majority must be stable before it is required to make progress.
pub const SETTLED_MS: u64 = 5_000;
/// How long clients must have been trying after that before one write must be acknowledged, whichever nodes
/// form the majority.
pub const TRIED_MS: u64 = 5_000;
/// How long clients may wait at a serving majority without any write being acknowledged. Five seconds are not
/// enough, because the majority may need every one of its nodes, and is also affected by faults of the other
/// nodes:
///
/// - A node that was down may be so far behind that it needs a snapshot first. It gets as long as in the
///   recovery check.
/// - An operation that starts while a disk is stalled, for up to 4 s, takes as long again. It may complete
///   6.5 s after the node has rejoined the majority.
/// - A leader outside the majority serves it as long as the leader reaches a quorum. Replacing that leader
///   takes up to 3 s, as does a leadership transfer to a node that can't take over.
/// - A lossy link may deliver nothing for 2 s before the connection is dropped, and the next connection may
///   be no better.
///
/// Clock skew and occasional slow syncs cost less than a second.
pub const WAITED_MS: u64 = EQUAL_MS - SETTLED_MS;

/// How long a reading of another node's clock stays valid: 5 s from its arrival, plus up to 2 s in transit,
/// plus a margin.
const READING_VALID_MS: u64 = 7_500;
/// The tolerance for drift, and for clocks advancing between two observations.
const TOLERANCE_MS: u64 = 100;

/// The latest time that the clocks of more than half of every configuration have reached. Clocks that aren't
/// given count as 0.
pub fn majority_ms(configs: &[BTreeSet<u64>], clocks: &BTreeMap<u64, u64>) -> u64 {
    let time_of = |voters: &BTreeSet<u64>| {
        let times = || voters.iter().filter_map(|node| clocks.get(node).copied());
        let reached = |time: &u64| 2 * times().filter(|other| other >= time).count() > voters.len();
        times().filter(reached).max().unwrap_or(0)
    };
    configs.iter().map(time_of).min().unwrap_or(0)
}

/// What a clock showed at one moment of the run.
#[derive(Clone, Copy, Debug)]
struct Reading {
    at_ms: u64,
    value_ms: u64,
}

impl Reading {
    /// The value at a later moment, if it advances with real time.
    fn extrapolated(&self, now_ms: u64) -> u64 {
        self.value_ms + (now_ms - self.at_ms)
    }
}

/// Removes the readings that are more than `max_age_ms` old. The oldest must be at the front.
fn drop_expired(readings: &mut VecDeque<Reading>, now_ms: u64, max_age_ms: u64) {
    while readings
        .front()
        .is_some_and(|oldest| oldest.at_ms + max_age_ms < now_ms)
    {
        readings.pop_front();
    }
}

/// The upper bound of the ledger's time, in milliseconds since the cluster was founded. It is the latest time
/// that the clocks of a majority of voters have ever reached, so that a minority of fast clocks can't advance
/// the ledger.
#[derive(Clone, Debug, Default)]
pub struct Ceiling {
    /// Per node, the readings that are still valid and that no later reading exceeds. The first is thus the
    /// oldest and the highest.
    readings: BTreeMap<u64, VecDeque<Reading>>,
    reached_ms: u64,
}

impl Ceiling {
    /// Records every machine's clock, and each node's view of the voter sets. Call it in chronological order.
    pub fn look<'a>(
        &mut self,
        at_ms: u64,
        clocks: &BTreeMap<u64, u64>,
        views: impl IntoIterator<Item = &'a [BTreeSet<u64>]>,
    ) {
        // After a clock is set back, a leader may still use an earlier reading of it. So each node counts
        // with its highest valid one.
        let mut highest = BTreeMap::new();
        for (node, &value_ms) in clocks {
            let readings = self.readings.entry(*node).or_default();
            while readings
                .back()
                .is_some_and(|reading| reading.extrapolated(at_ms) <= value_ms)
            {
                readings.pop_back();
            }
            drop_expired(readings, at_ms, READING_VALID_MS);

            readings.push_back(Reading { at_ms, value_ms });
            highest.insert(*node, readings[0].extrapolated(at_ms));
        }

        for configs in views {
            self.reached_ms = self.reached_ms.max(majority_ms(configs, &highest));
        }
    }

    /// Returns a violation if a node's ledger time exceeds the bound.
    pub fn too_fast(&self, node: u64, ledger_ms: u64) -> Option<String> {
        let upper_bound_ms = self.reached_ms + TOLERANCE_MS;
        (ledger_ms > upper_bound_ms).then(|| {
            format!(
                "n{node}'s ledger time is {ledger_ms}, but no majority's clocks have passed {upper_bound_ms}"
            )
        })
    }
}

/// How long a new leader may need to read the clocks. Its ledger time is compared with them once the
/// permitted lag has passed too.
const NEW_LEADER_MS: u64 = 3_000;
/// How far the ledger time may lag behind the clocks, because more recent requests may still be in flight.
const LAG_MS: u64 = 5_000;
/// How recent the last write must be for the check to apply. The ledger time advances only with writes.
const FRESH_MS: u64 = 500;

/// The lower bound of the ledger's time: it must follow the clocks of a stable majority. It catches up at
/// once, however far they are ahead.
#[derive(Clone, Debug, Default)]
pub struct Pace {
    /// The leader and its term.
    leader: Option<(u64, u64)>,
    /// When this leader was first observed.
    since_ms: u64,
    /// The time of the majority's clocks at each recent observation.
    clocks: VecDeque<Reading>,
    /// The ledger's state digest.
    state: [u8; 32],
    /// When that digest last changed, which shows a write.
    written_ms: u64,
    /// When a voter's disk was last seen to be slow.
    slow_disk_ms: Option<u64>,
}

/// An observation of the current leader.
#[derive(Clone, Copy, Debug)]
pub struct Leading {
    /// The leader's node id.
    pub node: u64,
    /// The leader's term.
    pub term: u64,
    /// The time that the clocks of its majority have reached, in milliseconds since the cluster was founded,
    /// like the ledger time.
    pub clock_ms: u64,
    /// The time of its ledger.
    pub ledger_ms: u64,
    /// The running digest of its ledger.
    pub state: [u8; 32],
}

impl Pace {
    /// Records that a voter's disk is slow. A write may then take [`DEGRADED_WRITES_MS`] from its timestamp
    /// until it is applied.
    pub fn note_slow_disk(&mut self, at_ms: u64) {
        self.slow_disk_ms = Some(at_ms);
    }

    /// How far the ledger time may lag. The writes that a slow disk has delayed get the usual time after it
    /// has recovered.
    fn max_lag_ms(&self, at_ms: u64) -> u64 {
        match self.slow_disk_ms {
            Some(slow_ms) if at_ms <= slow_ms + LAG_MS => DEGRADED_WRITES_MS,
            _ => LAG_MS,
        }
    }

    /// Checks the leader of a running, connected majority. Pass `None` while there is no such leader. Call it
    /// in chronological order.
    pub fn look(&mut self, at_ms: u64, leading: Option<Leading>) -> Option<String> {
        let Some(now) = leading else {
            self.leader = None;
            return None;
        };

        if self.leader != Some((now.node, now.term)) {
            *self = Pace {
                leader: Some((now.node, now.term)),
                since_ms: at_ms,
                slow_disk_ms: self.slow_disk_ms,
                ..Pace::default()
            };
        }
        if self.state != now.state {
            self.state = now.state;
            self.written_ms = at_ms;
        }
        self.clocks.push_back(Reading {
            at_ms,
            value_ms: now.clock_ms,
        });

        // A clock that was set back within the permitted lag lowers the bound.
        let lag_ms = self.max_lag_ms(at_ms);
        drop_expired(&mut self.clocks, at_ms, lag_ms);
        let lower_bound = self.clocks.iter().map(|reading| reading.value_ms).min()?;

        let has_led_long_enough = at_ms >= self.since_ms + NEW_LEADER_MS + lag_ms;
        let has_just_written = at_ms <= self.written_ms + FRESH_MS;
        if !has_led_long_enough || !has_just_written || now.ledger_ms >= lower_bound {
            return None;
        }

        // Start over, so that the same lag isn't reported at every observation.
        self.leader = None;
        Some(format!(
            "n{} has led since {} ms and a majority's clocks read {lower_bound} ms {lag_ms} ms ago, but its ledger time after a write is {} ms",
            now.node, self.since_ms, now.ledger_ms
        ))
    }
}

/// A period in which a majority was stable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Period {
    /// The start of the period.
    pub since_ms: u64,
    /// The end of the period.
    pub until_ms: u64,
    /// The nodes of the majority.
    pub nodes: Vec<u64>,
}

impl Period {
    /// From when on the majority must make progress.
    fn settled_ms(&self) -> u64 {
        self.since_ms + SETTLED_MS
    }

    /// Whether the period is long enough for [`check`].
    fn is_long(&self) -> bool {
        self.until_ms >= self.settled_ms() + TRIED_MS
    }

    fn is_settled_at(&self, at_ms: u64) -> bool {
        (self.settled_ms()..=self.until_ms).contains(&at_ms)
    }
}

/// Records the periods in which a majority is connected, unpaused and unchanged.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Stability {
    /// The start and the nodes of the period that hasn't ended.
    current: Option<(u64, Vec<u64>)>,
    periods: Vec<Period>,
    /// When a voter's disk was slow. A time that hasn't ended lasts until `u64::MAX`.
    slow_disks: Vec<Range<u64>>,
}

impl Stability {
    /// Records the current majority of running, mutually connected nodes, if there is one. Call it at least
    /// on every change, in chronological order.
    pub fn look(&mut self, at_ms: u64, majority: Option<&[u64]>) {
        let unchanged = self.current.as_ref().map(|(_, nodes)| nodes.as_slice()) == majority;
        if !unchanged {
            self.end(at_ms);
            self.current = majority.map(|nodes| (at_ms, nodes.to_vec()));
        }
    }

    /// Records whether a voter's disk is slow. Call it at least on every change, in chronological order.
    pub fn look_at_disks(&mut self, at_ms: u64, is_slow: bool) {
        let current = self.slow_disks.last_mut().filter(|slow| slow.end == u64::MAX);
        match current {
            Some(slow) if !is_slow => slow.end = at_ms,
            None if is_slow => self.slow_disks.push(at_ms..u64::MAX),
            _ => {}
        }
    }

    /// The parts of `within` in which no voter's disk was slow.
    fn with_quick_disks(&self, within: Range<u64>) -> Vec<Range<u64>> {
        let mut parts = Vec::new();
        let mut from_ms = within.start;
        for slow in &self.slow_disks {
            parts.push(from_ms..slow.start.min(within.end));
            from_ms = from_ms.max(slow.end);
        }
        parts.push(from_ms..within.end);

        parts.retain(|part| !part.is_empty());
        parts
    }

    /// Ends the current period.
    pub fn end(&mut self, at_ms: u64) {
        if let Some((since_ms, nodes)) = self.current.take() {
            self.periods.push(Period {
                since_ms,
                until_ms: at_ms,
                nodes,
            });
        }
    }

    /// The nodes of the present majority.
    pub fn majority(&self) -> &[u64] {
        self.current.as_ref().map_or(&[], |(_, nodes)| nodes)
    }

    /// The completed periods of stability.
    pub fn periods(&self) -> &[Period] {
        &self.periods
    }
}

/// Checks that a write was acknowledged in every sufficiently long stable period in which clients sent
/// writes.
pub fn check(history: &History, stability: &Stability) -> Vec<(u64, String)> {
    let mut violations = Vec::new();
    for period in stability.periods().iter().filter(|period| period.is_long()) {
        let Period {
            since_ms, until_ms, ..
        } = *period;
        let was_tried =
            writes(history).any(|write| period.is_settled_at(write.asked.ms) && write.ended.ms <= until_ms);
        let was_acknowledged = acknowledgements_ms(history).any(|at_ms| period.is_settled_at(at_ms));

        if was_tried && !was_acknowledged {
            let message =
                format!("a majority was stable from {since_ms} to {until_ms} ms, and acknowledged no write");
            violations.push((until_ms, message));
        }
    }
    violations
}

/// The operations that submit settlements.
fn writes(history: &History) -> impl Iterator<Item = &Operation> {
    history
        .operations
        .iter()
        .filter(|operation| !operation.settles.is_empty())
}

/// When each acknowledgement of a write arrived.
fn acknowledgements_ms(history: &History) -> impl Iterator<Item = u64> {
    let acknowledged = writes(history).filter(|write| write.outcome == Outcome::Done);
    acknowledged.map(|write| write.ended.ms)
}

/// Counts the acknowledged writes in the periods that are long enough for [`check`].
pub(crate) fn acknowledged(history: &History, stability: &Stability) -> u64 {
    let is_checked = |at_ms: &u64| {
        let mut periods = stability.periods().iter();
        periods.any(|period| period.is_long() && period.is_settled_at(*at_ms))
    };
    acknowledgements_ms(history).filter(is_checked).count() as u64
}

/// Checks that a serving majority keeps acknowledging writes once it has been stable for [`SETTLED_MS`]. Some
/// write must be acknowledged before clients have waited at its nodes for a total of [`WAITED_MS`], or of
/// [`DEGRADED_WRITES_MS`] while a voter's disk is slow.
pub fn steady(history: &History, serving: &Stability) -> Vec<(u64, String)> {
    let mut acknowledged: Vec<u64> = acknowledgements_ms(history).collect();
    acknowledged.sort_unstable();
    let mut waits: Vec<&Wait> = history.waits.iter().collect();
    waits.sort_by_key(|wait| wait.since_ms);

    let mut violations = Vec::new();
    for period in serving.periods() {
        let is_too_long = |gap: Range<u64>| {
            let waited_ms = |part| waited(&waits, &period.nodes, part);
            let mut quick_parts = serving.with_quick_disks(gap.clone()).into_iter();
            waited_ms(gap) >= DEGRADED_WRITES_MS || quick_parts.any(|part| waited_ms(part) >= WAITED_MS)
        };

        // The acknowledgements divide the settled part of the period into gaps.
        let settled = period.settled_ms()..period.until_ms;
        let within = acknowledged
            .iter()
            .copied()
            .filter(|at_ms| settled.contains(at_ms));
        let mut from = settled.start;
        for to in within.chain([settled.end]) {
            if from + WAITED_MS <= to && is_too_long(from..to) {
                let message = format!(
                    "{} have been a stable majority since {} ms, but acknowledged no write from {from} to {to} ms",
                    nodes(&period.nodes),
                    period.since_ms
                );
                violations.push((to, message));
            }
            from = to;
        }
    }
    violations
}

/// Returns the time in `within` during which at least one client waited at one of `nodes`. `waits` must be
/// sorted by start time.
fn waited(waits: &[&Wait], nodes: &[u64], within: Range<u64>) -> u64 {
    debug_assert!(waits.is_sorted_by_key(|wait| wait.since_ms));

    let mut total_ms = 0;
    let mut counted_until_ms = within.start;
    for wait in waits.iter().filter(|wait| nodes.contains(&wait.node)) {
        let since_ms = wait.since_ms.max(counted_until_ms);
        let until_ms = wait.until_ms.min(within.end);
        if since_ms < until_ms {
            total_ms += until_ms - since_ms;
            counted_until_ms = until_ms;
        }
    }
    total_ms
}

#[cfg(test)]
mod tests {
    use phrases::{Says as _, phrase};

    use super::*;

    #[test]
    fn a_majority_of_each_configuration_must_have_reached_a_time() {
        let clocks = BTreeMap::from([(1, 900), (2, 800), (3, 30), (4, 20)]);
        assert_eq!(majority_ms(&[[1, 2, 3].into()], &clocks), 800);
        assert_eq!(majority_ms(&[[1, 2, 3, 4].into()], &clocks), 30);
        assert_eq!(majority_ms(&[[1, 2, 3].into(), [3, 4].into()], &clocks), 20);
        assert_eq!(majority_ms(&[[1, 5, 6].into()], &clocks), 0);
    }

    #[test]
    fn the_current_majority_is_reported_until_its_period_ends() {
        let mut stability = Stability::default();
        assert_eq!(stability.majority(), [] as [u64; 0]);
        stability.look(1_000, Some(&[2, 3]));
        assert_eq!(stability.majority(), [2, 3]);
        stability.look(2_000, None);
        assert_eq!(stability.majority(), [] as [u64; 0]);
    }

    #[test]
    fn ledger_time_may_lag_by_thirty_seconds_only_while_a_disk_is_slow() {
        // The ledger's time stops at 20 s, until it lags by this much.
        let first_violation_ms = |lag_ms: u64, slow: Range<u64>| {
            let mut pace = Pace::default();
            for second in 0..100 {
                let at_ms = u64::from(second) * 1_000;
                if slow.contains(&at_ms) {
                    pace.note_slow_disk(at_ms);
                }
                let leading = Leading {
                    node: 1,
                    term: 1,
                    clock_ms: at_ms,
                    ledger_ms: at_ms.min(20_000).max(at_ms.saturating_sub(lag_ms)),
                    state: [second; 32],
                };
                if pace.look(at_ms, Some(leading)).is_some() {
                    return Some(at_ms);
                }
            }
            None
        };

        assert_eq!(first_violation_ms(30_000, 20_000..100_000), None);
        assert_eq!(first_violation_ms(30_001, 20_000..100_000), Some(51_000));
        assert_eq!(first_violation_ms(16_000, 20_000..60_000), Some(65_000));
        assert_eq!(first_violation_ms(16_000, 0..10_000), Some(26_000));
    }

    #[test]
    fn clients_may_wait_for_thirty_seconds_only_while_a_disk_is_slow() {
        for (until_ms, slow, violations) in [
            (34_999, 0..99_000, 0),
            (35_000, 0..99_000, 1),
            (29_999, 14_999..20_000, 0),
            (30_000, 14_999..20_000, 1),
            (29_999, 15_000..20_000, 1),
            (15_000, 0..1_000, 1),
            (15_000, 40_000..50_000, 1),
        ] {
            let mut serving = Stability::default();
            serving.look(0, Some(&[1, 2]));
            serving.look_at_disks(slow.start, true);
            serving.look_at_disks(slow.end, false);
            serving.end(until_ms);

            let mut history = History::default();
            history.waits.push(Wait {
                node: 1,
                since_ms: 0,
                until_ms,
            });
            assert_eq!(
                steady(&history, &serving).len(),
                violations,
                "{until_ms}, {slow:?}"
            );
        }
    }

    #[test]
    fn ledger_time_follows_the_clocks_under_a_stable_leader() {
        // Simulates a leader from 10 s on. The arguments give its clock and its ledger time at each moment,
        // and whether there are writes.
        let run = |clock: fn(u64) -> u64, ledger: fn(u64) -> u64, writes: bool| {
            let mut pace = Pace::default();
            let results = (10_000u64..40_000).step_by(100).map(|at_ms| {
                let leading = Leading {
                    node: 2,
                    term: 3,
                    clock_ms: clock(at_ms),
                    ledger_ms: ledger(at_ms),
                    state: [if writes { (at_ms / 400 % 2) as u8 + 1 } else { 1 }; 32],
                };
                pace.look(at_ms, Some(leading))
            });
            results.flatten().next()
        };
        let behind = |at_ms: u64| at_ms - 1_000;
        assert_eq!(run(|at| at, behind, true), None);
        assert_eq!(run(|at| at, |at| at - LAG_MS, true), None, "just in time");
        assert_eq!(run(|at| at, |_| 10_000, false), None, "nothing is written");
        let message = run(|at| at, |_| 10_000, true).expect("a stalled ledger time is a violation");
        assert!(
            message.says(phrase!(
                "n2 has led since 10000 ms and a majority's clocks read 13000 ms 5000 ms ago"
            )),
            "{message}"
        );
        assert_eq!(run(|_| 9_000, |_| 10_000, true), None, "the clock is stalled too");
        // A clock that is set back requires no progress.
        assert_eq!(
            run(|at| if at < 20_000 { at } else { 5 }, |at| at.min(19_000), true),
            None
        );
        // One that is set forward must be reached within the permitted lag. Double speed is too slow.
        assert!(run(|at| at * 9, |at| 2 * at - 14_000, true).is_some());
        let jumps = |at: u64| if at < 20_000 { at } else { at * 9 };
        assert_eq!(
            run(jumps, |at| if at < 20_000 + LAG_MS { at } else { at * 9 }, true),
            None
        );
        assert!(run(jumps, |at| at.max(2 * at - 20_000), true).is_some());
        assert!(run(jumps, |at| at, true).is_some());
        assert!(run(|at| at * 9, |at| at + 1_000, true).is_some());
        assert!(run(|at| at + 3_600_000, |at| 2 * at, true).is_some());
        assert_eq!(run(|at| at + 3_600_000, |at| at + 3_599_000, true), None);
    }
}

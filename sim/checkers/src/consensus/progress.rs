//! Progress: a majority that has been stable for five seconds acknowledges writes, regardless of the other nodes.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;

use crate::consensus::recovery::EQUAL_MS;
use crate::history::{History, Outcome, Wait};

/// How long a majority must be stable before anything is asked of it.
pub const SETTLED_MS: u64 = 5_000;
/// How long clients must have tried after that for one write to be done, whoever is part of the majority.
pub const TRIED_MS: u64 = 5_000;
/// For how long clients may wait in vain at the nodes of one that serves. Five seconds are too few: a majority may need each of its nodes, and what
/// happens to the others concerns it as well.
///
/// - One that was away before may lack so much of the log that it needs a snapshot first. So it has as long as when all faults are over.
/// - What a disk began while it hung, for up to 4 s, takes as long again: it may end 6.5 s after its node is back among the others.
/// - A leader that is none of them serves them as long as it reaches a majority. When it goes they elect another one, which takes up to 3 s; so
///   does a leader that hands over to a node which can't take it.
/// - On a lossy way nothing may arrive for 2 s before a connection is given up, and the next one may be no better.
///
/// Wrong clocks and slow disks cost less than a second.
pub const WAITED_MS: u64 = EQUAL_MS - SETTLED_MS;

/// How long a reading of another node's clock counts: five seconds from its arrival, which takes up to two, and a little.
const READING_MS: u64 = 7_500;
/// What clocks may gain between two looks and by their drift.
const UNSEEN_MS: u64 = 100;

/// The latest time that the clocks of more than half of every configuration have reached. Clocks that aren't given count as 0.
pub fn majority_ms(configs: &[BTreeSet<u64>], clocks: &BTreeMap<u64, u64>) -> u64 {
    let of = |voters: &BTreeSet<u64>| {
        let times = || voters.iter().filter_map(|node| clocks.get(node).copied());
        let reached = |time: &u64| 2 * times().filter(|other| other >= time).count() > voters.len();
        times().filter(reached).max().unwrap_or(0)
    };
    configs.iter().map(of).min().unwrap_or(0)
}

/// How far the ledger's time can have come, in milliseconds since the cluster began: as far as the clocks of a majority of the voters have
/// ever been, so that no minority of wrong clocks carries the cluster away.
#[derive(Clone, Debug, Default)]
pub struct Ceiling {
    /// Of each node, the readings that may still count and that no later one overtakes: when, and what the clock showed.
    readings: BTreeMap<u64, VecDeque<(u64, u64)>>,
    reached_ms: u64,
}

impl Ceiling {
    /// What every machine's clock shows, and the voters as each node knows them; in order of time.
    pub fn look<'a>(
        &mut self,
        at_ms: u64,
        clocks: &BTreeMap<u64, u64>,
        views: impl IntoIterator<Item = &'a [BTreeSet<u64>]>,
    ) {
        let by_now = |(then, shown): &(u64, u64)| shown + (at_ms - then);
        let mut latest = BTreeMap::new();
        for (node, clock_ms) in clocks {
            let readings = self.readings.entry(*node).or_default();
            while readings
                .back()
                .is_some_and(|reading| by_now(reading) <= *clock_ms)
            {
                readings.pop_back();
            }
            while readings
                .front()
                .is_some_and(|(then, _)| then + READING_MS < at_ms)
            {
                readings.pop_front();
            }
            readings.push_back((at_ms, *clock_ms));
            latest.insert(*node, by_now(&readings[0]));
        }
        let reached = views.into_iter().map(|configs| majority_ms(configs, &latest));
        self.reached_ms = reached.fold(self.reached_ms, u64::max);
    }

    /// What is wrong if a node's ledger has come as far as this.
    pub fn too_fast(&self, node: u64, ledger_ms: u64) -> Option<String> {
        let most_ms = self.reached_ms + UNSEEN_MS;
        (ledger_ms > most_ms).then(|| {
            format!("n{node}'s ledger time is {ledger_ms}, but no majority's clocks have passed {most_ms}")
        })
    }
}

/// How long somebody must have led in peace before the ledger's time is held against the clocks.
const LED_MS: u64 = 8_000;
/// How old the readings of those clocks are that must show in the ledger: what was asked since may be under way.
const LAG_MS: u64 = 5_000;
/// How long ago the ledger must have changed at most: its time moves only with what is written.
const FRESH_MS: u64 = 500;

/// The other way round, the ledger's time follows the clocks of a majority that is left in peace: at once if all members are part of it,
/// else at least at twice the speed of true time.
#[derive(Clone, Debug, Default)]
pub struct Pace {
    /// The leader and its term.
    leads: Option<(u64, u64)>,
    since_ms: u64,
    looked_ms: u64,
    /// How far the ledger's time can have followed those clocks.
    reached_ms: u64,
    /// When it was looked at, and what the ledger's time could have been then by those clocks.
    could_be: VecDeque<(u64, u64)>,
    /// The ledger's state, and when it became that.
    state: ([u8; 32], u64),
}

/// What a node that leads shows.
#[derive(Clone, Copy, Debug)]
pub struct Leading {
    /// Which node.
    pub node: u64,
    /// In which term.
    pub term: u64,
    /// What the clocks of its majority have reached; like the ledger's time in milliseconds since the cluster began.
    pub clock_ms: u64,
    /// Whether it reaches all members, and so knows that they read a jump.
    pub may_jump: bool,
    /// The time of its ledger.
    pub ledger_ms: u64,
    /// The running digest of its ledger.
    pub state: [u8; 32],
}

impl Pace {
    /// Whoever leads and belongs to a majority that runs and can talk to each other, in order of time; `None` while there is no such node.
    pub fn look(&mut self, at_ms: u64, leading: Option<Leading>) -> Option<String> {
        let Some(now) = leading else {
            self.leads = None;
            return None;
        };
        if self.leads != Some((now.node, now.term)) {
            *self = Pace {
                leads: Some((now.node, now.term)),
                since_ms: at_ms,
                looked_ms: at_ms,
                reached_ms: now.ledger_ms,
                ..Pace::default()
            };
        }
        if self.state.0 != now.state {
            self.state = (now.state, at_ms);
        }
        let fastest = match now.may_jump {
            true => u64::MAX,
            false => self.reached_ms + 2 * (at_ms - self.looked_ms),
        };
        self.looked_ms = at_ms;
        self.reached_ms = now.clock_ms.min(fastest).max(self.reached_ms);
        self.could_be
            .push_back((at_ms, now.clock_ms.min(self.reached_ms)));
        while self
            .could_be
            .front()
            .is_some_and(|(then, _)| then + LAG_MS < at_ms)
        {
            self.could_be.pop_front();
        }
        // A clock that was set back meanwhile asks for less.
        let least = self.could_be.iter().map(|(_, ms)| *ms).min()?;
        let in_peace = at_ms >= self.since_ms + LED_MS && at_ms <= self.state.1 + FRESH_MS;
        (in_peace && now.ledger_ms < least).then(|| {
            self.leads = None;
            format!(
                "n{} has led since {} ms and a majority's clocks read {least} ms {LAG_MS} ms ago, but its ledger time after a write is {} ms",
                now.node, self.since_ms, now.ledger_ms
            )
        })
    }
}

/// A time in which a majority was left in peace.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Period {
    /// From when on.
    pub since_ms: u64,
    /// Until when.
    pub until_ms: u64,
    /// Its nodes.
    pub nodes: Vec<u64>,
}

/// Notes how long a majority has been connected, awake and unchanged.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Stability {
    current: Option<(u64, Vec<u64>)>,
    periods: Vec<Period>,
}

impl Stability {
    /// The nodes of a majority that can all talk to each other and run, if there is one, at some moment. Call it at
    /// least whenever that changes, in order of time.
    pub fn look(&mut self, at_ms: u64, majority: Option<&[u64]>) {
        let unchanged = self.current.as_ref().map(|(_, nodes)| nodes.as_slice()) == majority;
        if !unchanged {
            self.end(at_ms);
            self.current = majority.map(|nodes| (at_ms, nodes.to_vec()));
        }
    }

    /// Time stops.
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

    /// When a majority was stable, and which.
    pub fn periods(&self) -> &[Period] {
        &self.periods
    }
}

/// In every stable period that is long enough and in which clients asked for writes, one was acknowledged.
pub fn check(history: &History, stability: &Stability) -> Vec<(u64, String)> {
    let writes = || {
        history
            .operations
            .iter()
            .filter(|operation| !operation.settles.is_empty())
    };
    let mut found = Vec::new();
    for Period {
        since_ms, until_ms, ..
    } in stability.periods()
    {
        let settled = since_ms + SETTLED_MS;
        if *until_ms < settled + TRIED_MS {
            continue;
        }
        let within = |at: u64| (settled..=*until_ms).contains(&at);
        let tried = writes().any(|operation| within(operation.asked.ms) && operation.ended.ms <= *until_ms);
        let answered =
            writes().any(|operation| within(operation.ended.ms) && operation.outcome == Outcome::Done);
        if tried && !answered {
            found.push((
                *until_ms,
                format!("a majority was stable from {since_ms} to {until_ms} ms, and acknowledged no write"),
            ));
        }
    }
    found
}

/// In every stable period of nodes that serve, once that has lasted for [`SETTLED_MS`], nobody waits in vain for long: by the time that clients have waited at nodes
/// of that majority for [`WAITED_MS`] altogether, somebody's write is acknowledged.
pub fn steady(history: &History, serving: &Stability) -> Vec<(u64, String)> {
    let writes = history
        .operations
        .iter()
        .filter(|operation| !operation.settles.is_empty() && operation.outcome == Outcome::Done);
    let mut acknowledged: Vec<u64> = writes.map(|operation| operation.ended.ms).collect();
    acknowledged.sort_unstable();
    let mut waits: Vec<&Wait> = history.waits.iter().collect();
    waits.sort_by_key(|wait| wait.since_ms);
    let mut found = Vec::new();
    for period in serving.periods() {
        let settled = period.since_ms + SETTLED_MS;
        let within = acknowledged
            .iter()
            .copied()
            .filter(|at| (settled..period.until_ms).contains(at));
        let mut from = settled;
        for to in within.chain([period.until_ms]) {
            if from + WAITED_MS <= to && waited(&waits, &period.nodes, from..to) >= WAITED_MS {
                found.push((
                    to,
                    format!(
                        "nodes {:?} are a majority and stable since {} ms, and no write was acknowledged from {from} to {to} ms",
                        period.nodes, period.since_ms
                    ),
                ));
            }
            from = to;
        }
    }
    found
}

/// For how long somebody waited at one of these nodes. Who came first is first.
fn waited(waits: &[&Wait], nodes: &[u64], within: Range<u64>) -> u64 {
    let (mut reached, mut waited) = (within.start, 0);
    for wait in waits.iter().filter(|wait| nodes.contains(&wait.node)) {
        let (since, until) = (wait.since_ms.max(reached), wait.until_ms.min(within.end));
        if since < until {
            waited += until - since;
            reached = until;
        }
    }
    waited
}

#[cfg(test)]
mod tests {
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
    fn a_majority_is_known_as_long_as_it_lasts() {
        let mut stability = Stability::default();
        assert_eq!(stability.majority(), [] as [u64; 0]);
        stability.look(1_000, Some(&[2, 3]));
        assert_eq!(stability.majority(), [2, 3]);
        stability.look(2_000, None);
        assert_eq!(stability.majority(), [] as [u64; 0]);
    }

    #[test]
    fn time_follows_whoever_leads_in_peace() {
        // A leader from 10 s on; what its clock and its ledger say at each of these moments, and whether something was written just before.
        let run = |clock: fn(u64) -> u64, ledger: fn(u64) -> u64, writes: bool| {
            let mut pace = Pace::default();
            let looks = (10_000u64..40_000).step_by(100).map(|at_ms| {
                let leading = Leading {
                    node: 2,
                    term: 3,
                    clock_ms: clock(at_ms),
                    may_jump: clock(at_ms) > 1_000_000,
                    ledger_ms: ledger(at_ms),
                    state: [if writes { (at_ms / 400 % 2) as u8 + 1 } else { 1 }; 32],
                };
                pace.look(at_ms, Some(leading))
            });
            looks.flatten().next()
        };
        let behind = |at_ms: u64| at_ms - 1_000;
        assert_eq!(run(|at| at, behind, true), None);
        assert_eq!(run(|at| at, |at| at - LAG_MS, true), None, "just in time");
        assert_eq!(run(|at| at, |_| 10_000, false), None, "nothing is written");
        let told = run(|at| at, |_| 10_000, true).expect("it stands still");
        assert!(
            told.contains("n2 has led since 10000 ms and a majority's clocks read 13000 ms 5000 ms ago"),
            "{told}"
        );
        assert_eq!(run(|_| 9_000, |_| 10_000, true), None, "so does its clock");
        // Set back, it asks for nothing; set forward, for twice the speed.
        assert_eq!(
            run(|at| if at < 20_000 { at } else { 5 }, |at| at.min(19_000), true),
            None
        );
        assert_eq!(run(|at| at * 9, |at| 2 * at - 14_000, true), None);
        // But not for what it could have done before.
        let leaps = |at: u64| if at < 20_000 { at } else { at * 9 };
        assert_eq!(run(leaps, |at| at.max(2 * at - 20_000), true), None);
        assert!(run(leaps, |at| at, true).is_some());
        assert!(run(|at| at * 9, |at| at + 1_000, true).is_some());
        // Where it may jump, double speed is too slow.
        assert!(run(|at| at + 3_600_000, |at| 2 * at, true).is_some());
        assert_eq!(run(|at| at + 3_600_000, |at| at + 3_599_000, true), None);
    }
}

//! Isolation: a node that can't hear from a majority must not answer a linearizable read that was sent after
//! it was cut off.
//!
//! With synchronized clocks, a leader that trusts its lease never returns stale data, so the check is that it
//! answered at all.
//!
//! A build with another peer protocol version is isolated regardless of the network, and must apply nothing
//! committed meanwhile.

use std::collections::{BTreeMap, BTreeSet};

use crate::history::services::ProgramRead;
use crate::history::{History, Moment};

/// Records the periods in which nodes could not hear from a majority.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Isolation {
    /// The nodes that are isolated now, and since when, in milliseconds.
    since: BTreeMap<u64, u64>,
    /// The completed periods of each node, in chronological order.
    periods: BTreeMap<u64, Vec<Period>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Period {
    since_ms: u64,
    until_ms: u64,
}

impl Isolation {
    /// Records the nodes that currently can't hear from a majority. Call it on every change, in chronological
    /// order.
    pub fn look(&mut self, at_ms: u64, isolated: &BTreeSet<u64>) {
        let ended = self.since.extract_if(.., |node, _| !isolated.contains(node));
        for (node, since_ms) in ended {
            let period = Period {
                since_ms,
                until_ms: at_ms,
            };
            self.periods.entry(node).or_default().push(period);
        }

        for node in isolated {
            self.since.entry(*node).or_insert(at_ms);
        }
    }

    /// Discards the open periods after a membership change. The new quorum may already have applied for a
    /// moment, so it is unknown which nodes are isolated, and since when.
    pub fn forget(&mut self) {
        self.since.clear();
    }

    /// Closes all open periods at the end of the run.
    pub fn end(&mut self, at_ms: u64) {
        self.look(at_ms, &BTreeSet::new());
    }

    /// Returns the node's period of isolation that contains both the request and its response, if there is
    /// one.
    fn enclosing_period(&self, node: u64, asked: Moment, answered: Moment) -> Option<Period> {
        // A request in the same millisecond as the partition may have preceded it.
        let mut periods = self.periods.get(&node)?.iter().copied();
        periods.find(|period| period.since_ms < asked.ms && answered.ms < period.until_ms)
    }

    /// Counts the linearizable reads that a node received and refused within one period of isolation.
    pub(crate) fn refused(&self, history: &History) -> u64 {
        let refused = history.refused_reads.iter();
        let stale = refused.filter(|read| {
            self.enclosing_period(read.node, read.asked, read.answered)
                .is_some()
        });
        stale.count() as u64
    }

    /// Reports the linearizable reads that a node received and answered within one period of isolation.
    pub fn check(&self, history: &History) -> Vec<(u64, String)> {
        let mut violations = Vec::new();
        for read in history.reads.iter().filter(|read| !read.local) {
            let Some(period) = self.enclosing_period(read.node, read.asked, read.answered) else {
                continue;
            };

            let message = format!(
                "n{} was cut off from a majority from {} to {} ms, but answered a linearizable read of {} in epoch {}, sent at {} ms",
                read.node, period.since_ms, period.until_ms, read.asset, read.epoch, read.asked.ms
            );
            violations.push((read.answered.ms, message));
        }
        violations
    }

    /// Like [`Isolation::check`], for the reads of users' programs.
    pub(crate) fn check_programs(&self, reads: &[ProgramRead]) -> Vec<(u64, String)> {
        let mut violations = Vec::new();
        for read in reads.iter().filter(|read| !read.local) {
            let asked = Moment::at(read.asked_ms);
            let answered = Moment::at(read.answered_ms);
            let Some(period) = self.enclosing_period(read.node, asked, answered) else {
                continue;
            };

            let message = format!(
                "n{} was cut off from a majority from {} to {} ms, but answered {} of the program `{}`, sent at {} ms",
                read.node, period.since_ms, period.until_ms, read.action, read.program, read.asked_ms
            );
            violations.push((read.answered_ms, message));
        }
        violations
    }
}

/// How many entries must be committed without a node before it counts as having missed some.
const MIN_MISSED_ENTRIES: u64 = 20;

/// Checks nodes whose peer protocol is incompatible with that of all others.
#[derive(Clone, Debug, Default)]
pub struct IncompatibleNodes {
    /// The highest index on any disk when each node was first seen to be incompatible. The node may apply the
    /// log up to there.
    written: BTreeMap<u64, u64>,
}

impl IncompatibleNodes {
    /// Checks the `applied` index of every incompatible node, given how far the log is `written` and
    /// `committed`. Returns the number of nodes that have missed entries, and a violation if one has applied
    /// an entry that it should not have received.
    pub fn look(
        &mut self,
        applied: &BTreeMap<u64, u64>,
        written: u64,
        committed: u64,
    ) -> (u64, Option<String>) {
        self.written.retain(|node, _| applied.contains_key(node));

        let mut missed = 0;
        let mut violation = None;
        for (node, applied) in applied {
            let known = *self.written.entry(*node).or_insert(written);
            if *applied > known {
                violation = Some(format!(
                    "n{node} has had an incompatible protocol since log index {known}, but has applied {applied}"
                ));
            } else if committed >= known + MIN_MISSED_ENTRIES {
                missed += 1;
            }
        }
        (missed, violation)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::{Read, RefusedRead};

    #[test]
    fn an_incompatible_node_applies_no_new_entries() {
        let mut incompatible = IncompatibleNodes::default();
        let mut look = |applied: &[(u64, u64)], written, committed| {
            let (missed, violation) =
                incompatible.look(&applied.iter().copied().collect(), written, committed);
            (missed, violation.is_some())
        };
        assert_eq!(
            look(&[(4, 90)], 100, 95),
            (0, false),
            "others are ahead, as they often are"
        );
        assert_eq!(
            look(&[(4, 100)], 119, 119),
            (0, false),
            "it may already have had these entries"
        );
        assert_eq!(look(&[(4, 100)], 120, 120), (1, false));
        assert_eq!(look(&[(4, 101)], 120, 120), (0, true));
        // Back on the current build, the node catches up. If it becomes incompatible again, the bound is
        // taken anew.
        assert_eq!(look(&[], 130, 130), (0, false));
        assert_eq!(look(&[(4, 130)], 140, 140), (0, false));
    }

    #[test]
    fn an_isolated_node_must_not_answer_linearizable_reads() {
        let read = |node, asked, answered, local| Read {
            node,
            local,
            ready_since: None,
            asset: "pv".into(),
            epoch: 1,
            asked: Moment::at(asked),
            answered: Moment::at(answered),
            labels: Vec::new(),
            watermark: 0,
            sealed: Vec::new(),
        };
        let mut isolation = Isolation::default();
        isolation.look(5, &[2].into());
        isolation.look(10, &[1, 2].into());
        isolation.look(20, &[2].into());
        isolation.end(30);
        let violations = |read: Read| {
            let of_program = ProgramRead {
                node: read.node,
                local: read.local,
                asked_ms: read.asked.ms,
                answered_ms: read.answered.ms,
                ..ProgramRead::default()
            };
            let refused = RefusedRead {
                node: read.node,
                asked: read.asked,
                answered: read.answered,
            };
            let history = History {
                refused_reads: (!read.local).then_some(refused).into_iter().collect(),
                reads: vec![read],
                ..History::default()
            };
            let violations = isolation.check(&history).len();
            assert_eq!(isolation.check_programs(&[of_program]).len(), violations);
            assert_eq!(
                isolation.refused(&history),
                violations as u64,
                "a refusal is counted exactly where an answer is a violation"
            );
            violations
        };
        assert_eq!(violations(read(1, 11, 19, false)), 1);
        assert_eq!(violations(read(1, 11, 19, true)), 0, "a local read may be stale");
        assert_eq!(violations(read(1, 10, 19, false)), 0, "sent before the partition");
        assert_eq!(
            violations(read(1, 11, 20, false)),
            0,
            "answered after the partition"
        );
        assert_eq!(violations(read(3, 11, 19, false)), 0, "another node");
        assert_eq!(
            violations(read(2, 8, 29, false)),
            1,
            "isolated until the run ends"
        );
        let mut joint = Isolation::default();
        joint.look(5, &[2].into());
        joint.forget();
        joint.look(12, &[2].into());
        joint.end(30);
        let history = History {
            reads: vec![read(2, 8, 29, false)],
            ..History::default()
        };
        assert_eq!(joint.check(&history), [], "sent before the membership changed");
    }
}

//! Isolation: a node that can't hear from a majority must not answer a linearizable read that was sent after it was cut off.
//!
//! With synchronized clocks, a leader that trusts its lease never returns stale data, so the check is that it answered at all.
//!
//! A build with another peer protocol version is isolated regardless of the network, and must apply nothing committed meanwhile.

use std::collections::{BTreeMap, BTreeSet};

use crate::history::{History, Moment};

/// Notes when nodes could not hear from a majority.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Isolation {
    since: BTreeMap<u64, u64>,
    /// Of each node, from when until when, in order of time.
    periods: BTreeMap<u64, Vec<(u64, u64)>>,
}

impl Isolation {
    /// The nodes that can't hear from a majority, at some moment. Call it whenever that changes, in order of time.
    pub fn look(&mut self, at_ms: u64, isolated: &BTreeSet<u64>) {
        let over = self.since.extract_if(.., |node, _| !isolated.contains(node));
        for (node, since) in over {
            self.periods.entry(node).or_default().push((since, at_ms));
        }
        for node in isolated {
            self.since.entry(*node).or_insert(at_ms);
        }
    }

    /// Another majority counts, and may have for a moment: nothing is known of who is isolated now, and since when.
    pub fn forget(&mut self) {
        self.since.clear();
    }

    /// The run is over.
    pub fn end(&mut self, at_ms: u64) {
        self.look(at_ms, &BTreeSet::new());
    }

    /// From when until when a node was isolated that was asked something and answered meanwhile.
    fn around(&self, node: u64, asked: Moment, answered: Moment) -> Option<(u64, u64)> {
        // What was sent in the very millisecond may have gone before.
        let within = |(since, until): &&(u64, u64)| *since < asked.ms && answered.ms < *until;
        self.periods.get(&node)?.iter().find(within).copied()
    }

    /// How many linearizable reads were asked of an isolated node, and refused while it was.
    pub fn refused(&self, history: &History) -> u64 {
        let refused = history.refused_reads.iter();
        let stale = refused.filter(|read| self.around(read.node, read.asked, read.answered).is_some());
        stale.count() as u64
    }

    /// Linearizable reads that were asked of an isolated node, and answered while it was.
    pub fn check(&self, history: &History) -> Vec<(u64, String)> {
        let linearizable = history.reads.iter().filter(|read| !read.local);
        let answered = linearizable.filter_map(|read| {
            let (since, until) = self.around(read.node, read.asked, read.answered)?;
            let what = format!(
                "n{} was cut off from a majority from {since} to {until} ms, but answered {read:?}",
                read.node
            );
            Some((read.answered.ms, what))
        });
        answered.collect()
    }
}

/// How many entries must have been committed without a node for it to have missed some.
const MISSED: u64 = 20;

/// Nodes whose build no other understands.
#[derive(Clone, Debug, Default)]
pub struct IncompatibleNodes {
    /// How far the log was written on any disk when each was first seen. So much of it a node may have, and know to be committed.
    written: BTreeMap<u64, u64>,
}

impl IncompatibleNodes {
    /// All of them, and how far each has `applied` the log; it is `written` and `committed` so far. Says how many have missed something
    /// by now, and who was told of it after all.
    pub fn look(
        &mut self,
        applied: &BTreeMap<u64, u64>,
        written: u64,
        committed: u64,
    ) -> (u64, Option<String>) {
        self.written.retain(|node, _| applied.contains_key(node));
        let (mut missed, mut told) = (0, None);
        for (node, applied) in applied {
            let known = *self.written.entry(*node).or_insert(written);
            if *applied > known {
                told = Some(format!(
                    "n{node} has had an incompatible protocol since log index {known}, but has applied {applied}"
                ));
            } else if committed >= known + MISSED {
                missed += 1;
            }
        }
        (missed, told)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::{Read, RefusedRead};

    #[test]
    fn who_speaks_another_version_applies_nothing_new() {
        let mut strangers = IncompatibleNodes::default();
        let mut look = |applied: &[(u64, u64)], written, committed| {
            let (missed, told) = strangers.look(&applied.iter().copied().collect(), written, committed);
            (missed, told.is_some())
        };
        assert_eq!(
            look(&[(4, 90)], 100, 95),
            (0, false),
            "others are ahead, as they often are"
        );
        assert_eq!(look(&[(4, 100)], 119, 119), (0, false), "it had that, and knew");
        assert_eq!(look(&[(4, 100)], 120, 120), (1, false));
        assert_eq!(look(&[(4, 101)], 120, 120), (0, true));
        // The current build catches up, whatever it is replaced by later.
        assert_eq!(look(&[], 130, 130), (0, false));
        assert_eq!(look(&[(4, 130)], 140, 140), (0, false));
    }

    #[test]
    fn who_hears_from_no_majority_answers_no_read_that_is_asked_meanwhile() {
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
        let found = |read: Read| {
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
            let found = isolation.check(&history).len();
            assert_eq!(
                isolation.refused(&history),
                found as u64,
                "an answer is wrong where a refusal is right"
            );
            found
        };
        assert_eq!(found(read(1, 11, 19, false)), 1);
        assert_eq!(found(read(1, 11, 19, true)), 0, "a local read may be old");
        assert_eq!(found(read(1, 10, 19, false)), 0, "asked before it was cut off");
        assert_eq!(found(read(1, 11, 20, false)), 0, "answered when it was back");
        assert_eq!(found(read(3, 11, 19, false)), 0, "another node");
        assert_eq!(found(read(2, 8, 29, false)), 1, "until the end");
        let mut joint = Isolation::default();
        joint.look(5, &[2].into());
        joint.forget();
        joint.look(12, &[2].into());
        joint.end(30);
        let history = History {
            reads: vec![read(2, 8, 29, false)],
            ..History::default()
        };
        assert_eq!(joint.check(&history), [], "asked when another majority counted");
    }
}

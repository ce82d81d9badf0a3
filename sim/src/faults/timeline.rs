//! Structured events of a run: process lifetimes, roles, disk faults, client requests and certification progress.
//!
//! Reports and scenario expectations use it; [`crate::support::trace`] has every event, but only as text, and supplies the time and
//! origin. The timeline is thread-local, invisible to the code under test, and records nothing until it is started.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use crate::faults::Fault;
use crate::support::trace::{self, Origin};

/// Syncs that take less are no trouble.
const SLOW_SYNC_MS: u64 = 20;

/// The content of an event.
#[derive(Clone, Debug, PartialEq)]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub enum EventKind {
    /// A fault struck.
    Fault(Fault),
    /// Whom a fault aimed at the leader has met.
    Aimed(u64),
    /// Whom the admin removes, told to remove the leader.
    Removes(u64),
    /// No fault strikes from here on.
    Quiet,
    /// A process begins.
    Up,
    /// A process is killed, or its machine loses its power.
    Down,
    /// A process ends by itself, and why.
    Stopped(String),
    /// A process does nothing until then, in milliseconds.
    Paused(u64),
    /// What a node takes itself for.
    Role {
        /// What it does in the group.
        role: Role,
        term: u64,
    },
    /// A sync that took so many milliseconds, or failed.
    Sync {
        /// How long.
        ms: u64,
        /// With an I/O error.
        failed: bool,
    },
    /// A node shows the newest block certified at this log index, its newest block being the second.
    Certified(u64, u64),
    /// A node raises an alarm.
    Alarm(String),
    /// A client asked something of a node.
    Attempt(Attempt),
    /// A client heard of a seal.
    Sealed {
        asset: String,
        epoch: u64,
        version: u64,
        /// The log index of the block that it is in.
        block: Option<u64>,
    },
}

/// What a node takes itself for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// It orders the log.
    Leads,
    /// It knows who does.
    Follows,
    /// It knows of no leader.
    Seeks,
}

/// A request of a client and what became of it. The event's time is the answer's.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Attempt {
    /// The operation's idempotency key.
    pub key: String,
    /// Which node was asked.
    pub node: u64,
    /// `service.action`.
    pub action: String,
    /// Virtual milliseconds when it was asked.
    pub asked_ms: u64,
    /// What was heard.
    pub heard: AttemptResult,
}

/// The result of one request, as the client saw it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AttemptResult {
    /// It is done.
    Done,
    /// It is refused: HTTP's number and the code.
    Refused(u16, String),
    /// The node can't say: HTTP's number.
    Unsure(u16),
    /// No response arrived.
    NoResponse,
}

/// An event: virtual milliseconds, whose, what.
#[derive(Clone, Debug, PartialEq)]
pub struct Event {
    /// When, in virtual milliseconds.
    pub at_ms: u64,
    /// On whose behalf.
    pub who: Origin,
    /// What.
    pub what: EventKind,
}

/// All events of a run, in the order in which they happened.
#[derive(Clone, Debug, Default)]
pub struct Timeline {
    /// In order of time.
    pub events: Vec<Event>,
    /// The nodes whose processes have begun, and when, in milliseconds: they are asked for all the time.
    pub begun: Vec<(u64, u64)>,
}

impl Timeline {
    /// How often each kind of fault struck.
    pub fn faults(&self) -> BTreeMap<&'static str, u64> {
        let mut counts = BTreeMap::new();
        for event in &self.events {
            if let EventKind::Fault(fault) = &event.what {
                *counts.entry(fault.name()).or_default() += 1;
            }
        }
        counts
    }

    /// The founders and those who joined, in order.
    pub fn nodes(&self, founders: u64) -> Vec<u64> {
        let mut nodes: BTreeSet<u64> = (1..=founders).collect();
        nodes.extend(self.events.iter().filter_map(|event| match event.what {
            EventKind::Fault(Fault::Join(node)) => Some(node),
            _ => None,
        }));
        nodes.into_iter().collect()
    }

    /// What a node was until the end, and from when to when, in order. A process that has just begun is nothing yet.
    pub fn life(&self, node: u64, end_ms: u64) -> Vec<(Range<u64>, NodePhase)> {
        let mut life = Vec::new();
        let mut now = Some((0, NodePhase::Off("not started yet".into())));
        for event in self.of(node) {
            let next = match &event.what {
                EventKind::Up => None,
                EventKind::Down => Some(NodePhase::Off("killed or powered off".into())),
                EventKind::Stopped(why) => Some(NodePhase::Off(format!("exited: {why}"))),
                EventKind::Role { role, term } => Some(NodePhase::Is(*role, *term)),
                _ => continue,
            };
            let before = std::mem::replace(&mut now, next.map(|next| (event.at_ms, next)));
            life.extend(before.map(|(since, phase)| (since..event.at_ms, phase)));
        }
        life.extend(now.map(|(since, phase)| (since..end_ms, phase)));
        life
    }

    /// The events of a node.
    pub fn of(&self, node: u64) -> impl Iterator<Item = &Event> {
        self.events
            .iter()
            .filter(move |event| event.who == Origin::Node(node))
    }
}

/// A node's state during an interval.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NodePhase {
    /// No process runs, and why.
    Off(String),
    /// It takes itself for this, in this term.
    Is(Role, u64),
}

/// A cut between nodes, for as long as it lasts.
#[derive(Clone, Debug, PartialEq)]
pub struct Cut {
    /// From when to when, in virtual milliseconds.
    pub lasts: Range<u64>,
    /// What cuts.
    pub fault: Fault,
    /// Who led, if it was aimed at the leader.
    pub leader: Option<u64>,
}

/// All cuts, as they end.
pub fn cuts(events: &[Event]) -> Vec<Cut> {
    let (mut open, mut over): (Vec<Cut>, Vec<Cut>) = Default::default();
    for event in events {
        let ended = open.extract_if(.., |cut| match &event.what {
            EventKind::Quiet | EventKind::Fault(Fault::Heal) => true,
            EventKind::Fault(Fault::Ends(ended)) => cut.fault == **ended,
            _ => false,
        });
        over.extend(ended.map(|cut| Cut {
            lasts: cut.lasts.start..event.at_ms,
            ..cut
        }));
        let (fault, leader) = match &event.what {
            EventKind::Aimed(leader) => (Fault::IsolateLeader, Some(*leader)),
            EventKind::Fault(fault) if fault.cuts() => (fault.clone(), None),
            _ => continue,
        };
        open.push(Cut {
            lasts: event.at_ms..u64::MAX,
            fault,
            leader,
        });
    }
    over.extend(open);
    over
}

thread_local! {
    static CURRENT: RefCell<Option<Timeline>> = const { RefCell::new(None) };
}

/// Begins a timeline on this thread, replacing any other.
pub fn begin() {
    CURRENT.with(|current| *current.borrow_mut() = Some(Timeline::default()));
}

/// Ends the timeline of this thread.
pub fn end() -> Timeline {
    CURRENT
        .with(|current| current.borrow_mut().take())
        .unwrap_or_default()
}

/// Adds an event, here and now as the trace has it.
pub fn note(what: EventKind) {
    let (at_ms, who) = trace::current();
    CURRENT.with(|current| {
        if let Some(timeline) = &mut *current.borrow_mut() {
            if let (Origin::Node(node), EventKind::Up) = (who, &what) {
                timeline.begun.push((node, at_ms));
            }
            timeline.events.push(Event { at_ms, who, what });
        }
    });
}

/// How often a node's process has begun.
pub fn starts(node: u64) -> usize {
    started(&mut 0).iter().filter(|(begun, _)| *begun == node).count()
}

/// The nodes whose processes have begun, and when, in milliseconds: from `place` on, which is moved behind them.
pub fn started(place: &mut usize) -> Vec<(u64, u64)> {
    CURRENT.with(|current| {
        let current = current.borrow();
        let begun = current.as_ref().map_or(&[][..], |timeline| &timeline.begun);
        let from = std::mem::replace(place, begun.len());
        begun.iter().skip(from).copied().collect()
    })
}

/// Notes a sync, if it was trouble.
pub fn sync(ms: u64, failed: bool) {
    if failed || ms >= SLOW_SYNC_MS {
        note(EventKind::Sync { ms, failed });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn notes_go_to_the_timeline_of_their_thread_in_order() {
        note(EventKind::Up);
        begin();
        trace::begin(None);
        trace::enter(7, Origin::Node(2));
        note(EventKind::Up);
        sync(SLOW_SYNC_MS - 1, false);
        sync(1, true);
        trace::enter(9, Origin::World);
        note(EventKind::Fault(Fault::Heal));
        trace::end();
        let timeline = end();
        assert_eq!(timeline.events.len(), 3);
        assert_eq!(timeline.of(2).count(), 2);
        assert_eq!(timeline.faults(), BTreeMap::from([("heal", 1)]));
        assert!(end().events.is_empty());
    }
}

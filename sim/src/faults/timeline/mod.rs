//! Structured events of a run: process lifetimes, roles, disk faults, client requests and certification
//! progress.
//!
//! Reports and scenario expectations use it; [`crate::support::trace`] has every event, but only as text, and
//! supplies the time and origin. The timeline is thread-local, invisible to the code under test, and records
//! nothing until it is started.

pub(crate) mod program_report;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use checkers::consensus::lasting::Period;
use checkers::evidence::Evidence;

use crate::faults::moments::Moments;
use crate::faults::{Ending, Fault, Order, Step};
use crate::support::trace::{self, Origin};

/// Successful syncs that are faster than this are not recorded.
const SLOW_SYNC_MS: u64 = 20;

/// The content of an event.
#[derive(Clone, Debug, PartialEq)]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub(crate) enum EventKind {
    /// A step was performed. It is never a [`Step::OnLeader`].
    Step(Step),
    /// The node that [`Fault::IsolateLeader`] isolated.
    Aimed(u64),
    /// The node that the admin removes for [`Order::RemoveLeader`].
    Removes(u64),
    /// A [`Step::OnLeader`] found this leader. The fault with that node's id follows.
    Resolved(Step, u64),
    /// The fault phase ends.
    Quiet,
    /// A process starts.
    Up,
    /// A process is killed, shuts down on request, or loses power.
    Down,
    /// A process exits on its own, with this reason.
    Stopped(String),
    /// A process is paused until this virtual time in milliseconds.
    Paused(u64),
    /// A node reports a new role or term.
    Role {
        /// The role that the node reports.
        role: Role,
        term: u64,
    },
    /// A sync was slow or failed.
    Sync {
        /// The latency in milliseconds.
        ms: u64,
        /// Whether it failed with an I/O error.
        failed: bool,
    },
    /// A node reports the log indices of its newest certified block and of its newest block.
    Certified(u64, u64),
    /// A node raises an alarm.
    Alarm(String),
    /// A client's request to a node has finished.
    Attempt(Attempt),
    /// A client learned of a seal.
    Sealed {
        asset: String,
        epoch: u64,
        version: u64,
        /// The log index of the block that contains the seal.
        block: Option<u64>,
    },
    /// A node has a new newest block.
    NewestBlock {
        /// The block's log index.
        index: u64,
        /// The digest of its header, in hexadecimal.
        digest: String,
        /// How many seals this node is the first to have.
        new_seals: u64,
    },
    /// Partitions begin (`true`) or cease (`false`) to keep a node from a majority of the voters.
    CutOff(bool),
    /// A planned fault had no effect.
    Missed {
        /// When the fault was due, in virtual milliseconds.
        due_ms: u64,
        step: Step,
        why: &'static str,
    },
    /// The quantity that an expectation is about was measured.
    Measured {
        /// The expectation.
        sentence: String,
        value: i64,
        /// The value with its unit and its source, in words.
        evidence: String,
    },
    /// Checkers report what they have examined.
    Checked(Box<Evidence>),
    /// A node's status first shows that it has refused a snapshot or an archive file of this sender.
    Refuses { sender: u64, notice: String },
    /// The voters, or the paths between the nodes, have changed.
    Topology(Box<Topology>),
    /// An API call of a user's program has finished; its `key` is the program's name. A write is also an
    /// [`EventKind::Attempt`].
    ProgramCall(Attempt),
    /// At the end of the run: a period in which the nodes and their links stayed as they were.
    Lasting(Box<Period>),
    /// The test writes of the tick at this time are sent. The creation of the PPAs counts as the first tick.
    TickSent(u64),
    /// A test write of the tick at this time is confirmed, and none of a later tick was before.
    TickConfirmed(u64),
    /// A dishonest node falsifies or withholds something for the first time.
    Misbehaves,
    /// A simulated node is the first to have this block's certificate. Unlike [`EventKind::Certified`], it is
    /// not sampled.
    FirstCertified(u64),
    /// A node confirms a trade's meter values of one epoch.
    ValuesConfirmed {
        /// The meters' own node. Another one may have confirmed the values in its place.
        node: u64,
        epoch: u64,
        due_ms: u64,
        count: usize,
    },
    /// Faults leave too few `sound` voters for a certificate, or there are enough again.
    SoundVoters { sound: usize, voters: usize },
    /// The first event of a run with a `day` or a community: how reports give its moments.
    Day(Moments),
}

/// Which nodes vote, and which can work together, whatever the nodes believe.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Topology {
    /// One set of voters, or two during a change.
    pub(crate) voters: Vec<BTreeSet<u64>>,
    /// The nodes that are down or paused, or whose disk hangs.
    pub(crate) stalled: BTreeSet<u64>,
    /// The pairs of nodes in which the first can get no response from the second.
    pub(crate) blocked: BTreeSet<(u64, u64)>,
    /// The nodes that clients can't reach, although their peers may.
    pub(crate) undiallable: BTreeSet<u64>,
}

impl Topology {
    /// Whether `from` can replicate to `to`, which may be the same node.
    pub(crate) fn reaches(&self, from: u64, to: u64) -> bool {
        !self.stalled.contains(&from) && !self.stalled.contains(&to) && !self.blocked.contains(&(from, to))
    }

    /// Whether these nodes include a majority of each set of voters.
    pub(crate) fn is_quorum(&self, nodes: &BTreeSet<u64>) -> bool {
        let has_majority = |voters: &BTreeSet<u64>| 2 * voters.intersection(nodes).count() > voters.len();
        !self.voters.is_empty() && self.voters.iter().all(has_majority)
    }
}

/// A node's Raft role, as the node itself sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Role {
    /// The node is the leader.
    Leads,
    /// The node follows a known leader.
    Follows,
    /// The node knows of no leader.
    Seeks,
}

impl Role {
    /// The role of a node that takes `leader` for the leader.
    pub(crate) fn of(node: u64, leader: Option<u64>) -> Role {
        match leader {
            Some(leader) if leader == node => Role::Leads,
            Some(_) => Role::Follows,
            None => Role::Seeks,
        }
    }
}

/// A client request and its result. The event's time is that of the result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Attempt {
    /// The operation's idempotency key.
    pub key: String,
    /// The node that the request was sent to.
    pub node: u64,
    /// The action, as `service.action`.
    pub action: String,
    /// The virtual time at which the request was sent, in milliseconds.
    pub asked_ms: u64,
    /// The result that the client saw.
    pub heard: AttemptResult,
}

impl Attempt {
    /// Whether the request is a write. Those that are not in the API's catalogue, such as a stream of
    /// settlements, are.
    pub(crate) fn is_write(&self) -> bool {
        let name = self.action.split('?').next().unwrap_or_default();
        protocol::request::find(name).is_none_or(|spec| spec.access == protocol::spec::Access::Write)
    }
}

/// The result of one request, as the client saw it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum AttemptResult {
    /// The request succeeded.
    Done,
    /// The request was refused, with this HTTP status and error code.
    Refused(u16, String),
    /// The node responded with this HTTP status, which leaves the outcome unknown.
    Unsure(u16),
    /// No response arrived.
    NoResponse,
}

/// An event with its time and origin.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Event {
    /// The virtual time in milliseconds.
    pub at_ms: u64,
    /// The source of the event.
    pub who: Origin,
    /// What happened.
    pub what: EventKind,
}

/// All events of a run, in the order in which they happened.
#[derive(Clone, Debug, Default)]
pub(crate) struct Timeline {
    /// The events in time order.
    pub events: Vec<Event>,
    /// Every process start, as node id and time in milliseconds. They are kept separately because they are
    /// queried often.
    pub begun: Vec<(u64, u64)>,
}

impl Timeline {
    /// Counts the injected faults by kind.
    pub(crate) fn faults(&self) -> BTreeMap<&'static str, u64> {
        let mut counts = BTreeMap::new();
        for event in &self.events {
            if let EventKind::Step(step) = &event.what {
                *counts.entry(step.name()).or_default() += 1;
            }
        }
        counts
    }

    /// Returns the ids of the founders and of the nodes that joined, in order.
    pub(crate) fn nodes(&self, founders: u64) -> Vec<u64> {
        let mut nodes: BTreeSet<u64> = (1..=founders).collect();
        nodes.extend(self.events.iter().filter_map(|event| match event.what {
            EventKind::Step(Step::Order(Order::Join { node })) => Some(node),
            _ => None,
        }));
        nodes.into_iter().collect()
    }

    /// Returns a node's phases up to `end_ms`, in order. There is a gap from each process start until its
    /// first reported role.
    pub(crate) fn life(&self, node: u64, end_ms: u64) -> Vec<(Range<u64>, NodePhase)> {
        let mut life = Vec::new();
        let mut current = Some((0, NodePhase::Off("not started yet".into())));
        for event in self.of(node) {
            let next = match &event.what {
                EventKind::Up => None,
                EventKind::Down => Some(NodePhase::Off("killed or powered off".into())),
                EventKind::Stopped(why) => Some(NodePhase::Off(format!("exited: {why}"))),
                EventKind::Role { role, term } => Some(NodePhase::Is(*role, *term)),
                _ => continue,
            };

            if let Some((since_ms, phase)) = current {
                life.push((since_ms..event.at_ms, phase));
            }
            current = next.map(|phase| (event.at_ms, phase));
        }

        if let Some((since_ms, phase)) = current {
            life.push((since_ms..end_ms, phase));
        }
        life
    }

    pub(crate) fn has_misbehaved(&self, node: u64) -> bool {
        self.first_misbehaviour_ms(node).is_some()
    }

    pub(crate) fn first_misbehaviour_ms(&self, node: u64) -> Option<u64> {
        let first = self.of(node).find(|event| event.what == EventKind::Misbehaves);
        first.map(|event| event.at_ms)
    }

    pub(crate) fn first_alarm_ms(&self, node: u64) -> Option<u64> {
        let alarm = self
            .of(node)
            .find(|event| matches!(event.what, EventKind::Alarm(_)));
        alarm.map(|event| event.at_ms)
    }

    /// The events of a node.
    pub(crate) fn of(&self, node: u64) -> impl Iterator<Item = &Event> {
        self.events
            .iter()
            .filter(move |event| event.who == Origin::Node(node))
    }
}

/// A node's state during an interval.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum NodePhase {
    /// No process is running, for this reason.
    Off(String),
    /// The node reports this role in this term.
    Is(Role, u64),
}

/// A partition and its duration.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Cut {
    /// The interval in virtual milliseconds.
    pub lasts: Range<u64>,
    /// The fault that caused the partition.
    pub fault: Fault,
    /// The isolated node, if the fault targeted the leader.
    pub leader: Option<u64>,
}

/// Returns all partitions, in the order in which they ended.
pub(crate) fn cuts(events: &[Event]) -> Vec<Cut> {
    let mut open: Vec<Cut> = Vec::new();
    let mut closed: Vec<Cut> = Vec::new();
    for event in events {
        // An ending step closes only the oldest of several equal partitions.
        let ended_positions = match &event.what {
            EventKind::Quiet | EventKind::Step(Step::End(Ending::Heal)) => 0..open.len(),
            EventKind::Step(Step::End(Ending::HealOne(ended))) => {
                match open.iter().position(|cut| cut.fault == *ended) {
                    Some(oldest) => oldest..oldest + 1,
                    None => 0..0,
                }
            }
            _ => 0..0,
        };
        let ended = open.drain(ended_positions);
        closed.extend(ended.map(|cut| Cut {
            lasts: cut.lasts.start..event.at_ms,
            ..cut
        }));

        let (fault, leader) = match &event.what {
            EventKind::Aimed(leader) => (Fault::IsolateLeader, Some(*leader)),
            EventKind::Step(step @ Step::Inject(fault)) if step.cuts() => (fault.clone(), None),
            _ => continue,
        };
        open.push(Cut {
            lasts: event.at_ms..u64::MAX,
            fault,
            leader,
        });
    }

    closed.extend(open);
    closed
}

thread_local! {
    static CURRENT: RefCell<Option<Timeline>> = const { RefCell::new(None) };
    /// See [`wrong_nodes`]. Clients ask before every request, which is too often to search the events.
    static WRONG: RefCell<BTreeSet<u64>> = const { RefCell::new(BTreeSet::new()) };
}

/// Starts a timeline on this thread, replacing any other.
pub(crate) fn begin() {
    CURRENT.with(|current| *current.borrow_mut() = Some(Timeline::default()));
    WRONG.take();
}

/// Ends the timeline of this thread.
pub(crate) fn end() -> Timeline {
    WRONG.take();
    CURRENT
        .with(|current| current.borrow_mut().take())
        .unwrap_or_default()
}

/// Adds an event with the trace's current time and origin.
pub(crate) fn note(what: EventKind) {
    let (at_ms, who) = trace::current();
    add(at_ms, who, what);
}

/// Adds an event that was observed on a node from outside.
pub(crate) fn note_of(node: u64, what: EventKind) {
    add(trace::current().0, Origin::Node(node), what);
}

/// Adds an event about the cluster as a whole.
pub(crate) fn note_of_cluster(what: EventKind) {
    add(trace::current().0, Origin::World, what);
}

/// Adds an event, which must not be earlier than the last.
pub(crate) fn add(at_ms: u64, who: Origin, what: EventKind) {
    CURRENT.with(|current| {
        if let Some(timeline) = &mut *current.borrow_mut() {
            if let (Origin::Node(node), EventKind::Up) = (who, &what) {
                timeline.begun.push((node, at_ms));
            }
            if let EventKind::Step(Step::Inject(Fault::Wrong { node })) = what {
                WRONG.with_borrow_mut(|wrong| wrong.insert(node));
            }
            timeline.events.push(Event { at_ms, who, what });
        }
    });
}

/// The nodes that [`Fault::Wrong`] has affected so far.
pub(crate) fn wrong_nodes() -> BTreeSet<u64> {
    WRONG.with_borrow(Clone::clone)
}

/// Returns the leader that the `nth` occurrence of a [`Step::OnLeader`] found, counting from 0, if it has
/// found one yet.
pub(crate) fn resolved(step: &Step, nth: usize) -> Option<u64> {
    CURRENT.with(|current| {
        let current = current.borrow();
        let mut leaders = current
            .as_ref()?
            .events
            .iter()
            .filter_map(|event| match &event.what {
                EventKind::Resolved(resolved, leader) if resolved == step => Some(*leader),
                _ => None,
            });
        leaders.nth(nth)
    })
}

/// Shows the events so far to `look`, if a timeline is active.
pub(crate) fn read(look: impl FnOnce(&Timeline)) {
    CURRENT.with_borrow(|timeline| timeline.as_ref().map(look));
}

/// Returns how many times a node's process has started.
pub(crate) fn starts(node: u64) -> usize {
    started(&mut 0).iter().filter(|(begun, _)| *begun == node).count()
}

/// Returns the process starts from index `cursor` on, as node id and time in milliseconds, and advances
/// `cursor` past them.
pub(crate) fn started(cursor: &mut usize) -> Vec<(u64, u64)> {
    CURRENT.with(|current| {
        let current = current.borrow();
        let begun = current.as_ref().map_or(&[][..], |timeline| &timeline.begun);
        let from = std::mem::replace(cursor, begun.len());
        begun.iter().skip(from).copied().collect()
    })
}

/// Whether a timeline is active and has no fault, start or change of role from the event `cursor` on.
/// Advances `cursor` to its end.
pub(crate) fn is_undisturbed(cursor: &mut usize) -> bool {
    CURRENT.with_borrow(|current| {
        let Some(timeline) = current else { return false };
        let from = std::mem::replace(cursor, timeline.events.len());
        let disturbs = |event: &Event| {
            matches!(
                event.what,
                EventKind::Step(..) | EventKind::Up | EventKind::Role { .. }
            )
        };
        !timeline.events.iter().skip(from).any(disturbs)
    })
}

/// Applies the events from `cursor` on to the set of nodes that are cut off, and advances `cursor` past them.
pub(crate) fn update_cut_off(cursor: &mut usize, nodes: &mut BTreeSet<u64>) {
    read_new(cursor, |event| {
        if let (EventKind::CutOff(is_cut_off), Origin::Node(node)) = (&event.what, event.who) {
            if *is_cut_off {
                nodes.insert(node);
            } else {
                nodes.remove(&node);
            }
        }
    });
}

/// Passes the events from `cursor` on to `read`, and advances `cursor` past them.
pub(crate) fn read_new(cursor: &mut usize, read: impl FnMut(&Event)) {
    CURRENT.with_borrow(|current| {
        let Some(timeline) = current else { return };
        let from = std::mem::replace(cursor, timeline.events.len());
        timeline.events.iter().skip(from).for_each(read);
    });
}

/// Records a sync if it was slow or failed.
pub(crate) fn sync(ms: u64, failed: bool) {
    if failed || ms >= SLOW_SYNC_MS {
        note(EventKind::Sync { ms, failed });
    }
}

impl Moments {
    /// The moments of the run with these events.
    pub(crate) fn of(events: &[Event]) -> Self {
        match events.first().map(|event| &event.what) {
            Some(EventKind::Day(moments)) => moments.clone(),
            _ => Moments::default(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_are_recorded_only_while_a_timeline_is_active() {
        note(EventKind::Up);
        begin();
        trace::begin(None);
        trace::enter(7, Origin::Node(2));
        note(EventKind::Up);
        sync(SLOW_SYNC_MS - 1, false);
        sync(1, true);
        trace::enter(9, Origin::World);
        note(EventKind::Step(Step::End(Ending::Heal)));
        trace::end();
        let timeline = end();
        assert_eq!(timeline.events.len(), 3);
        assert_eq!(timeline.of(2).count(), 2);
        assert_eq!(timeline.faults(), BTreeMap::from([("heal", 1)]));
        assert!(end().events.is_empty());
    }
}

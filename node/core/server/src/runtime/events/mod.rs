//! A bounded buffer of this node's recent events, which [`crate::api`] serves as `GET /api/events`.
//!
//! The state machine appends the result of each entry. Nothing is copied or serialized until a client
//! subscribes. A subscriber that falls behind or resumes too late receives a gap and must read the journals.

mod id;

use std::collections::VecDeque;
use std::sync::Arc;

use ledger::{Applied, Digest, Event, NodeId};
use parking_lot::Mutex;
use raft::{Replica, Status};
use tokio::sync::watch;

use self::id::Checks;
pub(crate) use self::id::EventId;
use crate::runtime::alarm::Alarms;

/// The approximate memory limit for retained events, in bytes.
const MAX_BUFFERED_BYTES: usize = 16 << 20;
/// The estimated bytes of an entry, and of each of its events.
const ENTRY: usize = 512;
const EVENT: usize = 512;
/// The estimated bytes of a cleared order, or of a member's fill.
const ORDER: usize = 128;

/// An event on this node.
#[derive(Clone, Debug)]
pub enum NodeEvent {
    /// An entry was applied.
    Applied(Arc<Applied>),
    /// This node learned of a new leader, or of a new term of the same leader.
    Leader {
        /// The leader, if there is one.
        leader: Option<NodeId>,
        /// The Raft term.
        term: u64,
    },
    /// This node raised an alarm.
    Alarm(String),
}

impl NodeEvent {
    fn bytes(&self) -> usize {
        match self {
            NodeEvent::Applied(applied) => ENTRY + applied.events.len() * EVENT + cleared_bytes(applied),
            NodeEvent::Leader { .. } | NodeEvent::Alarm(_) => ENTRY,
        }
    }
}

/// The estimated memory of the books that an entry cleared, in bytes.
pub(crate) fn cleared_bytes(applied: &Applied) -> usize {
    // Clearings are an entry's first events.
    let weights = applied.events.iter().map_while(|event| match event {
        Event::Cleared(cleared) => Some(cleared.weight()),
        _ => None,
    });
    weights.sum::<usize>() * ORDER
}

/// An item yielded by a subscription.
#[derive(Clone, Debug)]
pub enum SubscriptionItem {
    /// The next event.
    Happened(NodeEvent),
    /// Some events are no longer retained. The subscription continues after them.
    Gap,
}

/// The event buffer. Clones share it.
#[derive(Clone, Debug)]
pub struct Events(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    buffer: Mutex<Buffer>,
    /// The event count, which subscribers watch.
    count: watch::Sender<u64>,
}

#[derive(Debug, Default)]
struct Buffer {
    latest: VecDeque<NodeEvent>,
    bytes: usize,
    /// The total number of events, including discarded ones.
    count: u64,
    /// The index up to which the entries' events have been discarded.
    forgotten: u64,
    /// The index of the last entry received.
    newest: u64,
    ended: bool,
    checks: Checks,
    /// On a node that was started from a copy: the last index that is certainly the same in the history it
    /// may have lost.
    rollback: Option<u64>,
}

impl Default for Events {
    fn default() -> Self {
        Events(Arc::new(Shared {
            buffer: Mutex::default(),
            count: watch::Sender::new(0),
        }))
    }
}

impl Buffer {
    fn forget(&mut self) {
        let Some(oldest) = self.latest.pop_front() else {
            return;
        };
        self.bytes -= oldest.bytes();
        if let NodeEvent::Applied(applied) = oldest {
            self.forgotten = applied.index;
            self.checks.forget_before(applied.index);
        }
    }
}

impl Events {
    /// Records an event.
    pub fn put(&self, event: NodeEvent) {
        let count = {
            let mut buffer = self.0.buffer.lock();
            if let NodeEvent::Applied(applied) = &event {
                buffer.newest = applied.index;
            }
            buffer.bytes += event.bytes();
            buffer.count += 1;
            buffer.latest.push_back(event);
            // A large seal alone can exceed the memory limit, so the newest event is kept while there are
            // subscribers.
            let spared = usize::from(self.0.count.receiver_count() > 0);
            while buffer.bytes > MAX_BUFFERED_BYTES && buffer.latest.len() > spared {
                buffer.forget();
            }
            buffer.count
        };
        self.0.count.send_replace(count);
    }

    /// Records what an entry did, and the running digest after it.
    pub(crate) fn put_entry(&self, applied: Arc<Applied>, state: Digest) {
        self.0.buffer.lock().checks.push(applied.index, state);
        self.put(NodeEvent::Applied(applied));
    }

    /// Sets the index after which this node's history may have been rolled back. While there is one, ids
    /// carry a checksum.
    pub(crate) fn set_rollback(&self, after: Option<u64>) {
        self.0.buffer.lock().rollback = after;
    }

    /// Records that the ledger was replaced by one at `index`. The skipped entries have no events here.
    pub(crate) fn skip_to(&self, index: u64, state: Digest) {
        let count = {
            let mut buffer = self.0.buffer.lock();
            buffer.latest.clear();
            buffer.checks = Checks::default();
            buffer.checks.push(index, state);
            buffer.bytes = 0;
            buffer.forgotten = index;
            buffer.newest = index;
            // Skip a sequence number, so that every subscriber gets a gap.
            buffer.count += 1;
            buffer.count
        };
        self.0.count.send_replace(count);
    }

    /// Closes the stream. Subscribers receive the remaining events and then end.
    pub fn end(&self) {
        self.0.buffer.lock().ended = true;
        self.0.count.send_modify(|_| {});
    }

    /// Subscribes to new events, or to the events of the entries after index `after`.
    pub fn listen(&self, after: Option<u64>) -> Subscription {
        let buffer = self.0.buffer.lock();
        let next = match after {
            None => buffer.count,
            Some(after) if after < buffer.forgotten => u64::MAX,
            Some(_) => buffer.count - buffer.latest.len() as u64,
        };
        Subscription {
            events: self.clone(),
            next,
            position: after.unwrap_or(buffer.newest),
            unverified: None,
            changed: self.0.count.subscribe(),
        }
    }

    /// Subscribes to the events after `after`. The subscriber gets a gap if that event may belong to a
    /// rolled-back history.
    pub(crate) fn resume(&self, after: EventId) -> Subscription {
        let mut listener = self.listen(Some(after.index));
        listener.unverified = after.check;
        if after.check.is_none()
            && self
                .0
                .buffer
                .lock()
                .rollback
                .is_some_and(|shared| after.index > shared)
        {
            listener.skip();
        }
        listener
    }

    /// Publishes leader changes and alarms until the node stops.
    pub(crate) async fn publish_status(
        self,
        replica: Replica,
        alarms: Alarms,
        mut stopping: watch::Receiver<bool>,
    ) {
        let mut status = replica.watch_status();
        let mut raised = alarms.watch();
        // An alarm may have been raised before this task started.
        raised.mark_changed();
        let mut known = (None, 0);
        let mut told = 0;
        let leads = |status: &Status| (status.leader, status.term);
        loop {
            let before = known;
            tokio::select! {
                _ = stopping.wait_for(|stopping| *stopping) => break,
                changed = status.wait_for(move |status| leads(status) != before) => match changed {
                    Ok(status) => known = leads(&status),
                    Err(_) => break,
                },
                _ = raised.changed() => {
                    let list = alarms.list();
                    for alarm in list.iter().skip(told) {
                        self.put(NodeEvent::Alarm(alarm.message.clone()));
                    }
                    told = list.len();
                    continue;
                }
            }
            let (leader, term) = known;
            self.put(NodeEvent::Leader { leader, term });
        }
        self.end();
    }
}

/// A subscriber's cursor into the event buffer.
#[derive(Debug)]
pub struct Subscription {
    events: Events,
    /// The sequence number of the next event.
    next: u64,
    position: u64,
    /// The checksum of the id from which the subscription resumed, until this node has reached that entry.
    unverified: Option<u32>,
    changed: watch::Receiver<u64>,
}

impl Subscription {
    /// The index of the last entry that was yielded or skipped.
    pub fn position(&self) -> u64 {
        self.position
    }

    /// The id with which a client resumes from here.
    pub(crate) fn id(&self) -> EventId {
        let buffer = self.events.0.buffer.lock();
        // Omit the checksum if a gap is pending, so that a client that reconnects with this id still gets the
        // gap.
        let is_valid = self.next != u64::MAX && self.position <= buffer.newest;
        let check = buffer
            .rollback
            .filter(|_| is_valid)
            .and_then(|_| buffer.checks.at(self.position));
        EventId {
            index: self.position,
            check: self.unverified.or(check),
        }
    }

    /// Makes the subscription yield a gap next.
    pub(crate) fn skip(&mut self) {
        self.next = u64::MAX;
    }

    /// Waits for the next item; `None` when the node stops. Cancel-safe.
    pub async fn next(&mut self) -> Option<SubscriptionItem> {
        loop {
            self.changed.mark_unchanged();
            {
                let buffer = self.events.0.buffer.lock();
                let oldest = buffer.count - buffer.latest.len() as u64;
                let reached = self.unverified.take_if(|_| buffer.newest >= self.position);
                let differs = reached.is_some_and(|check| buffer.checks.at(self.position) != Some(check));
                if differs || self.next == u64::MAX || self.next < oldest {
                    self.unverified = None;
                    self.next = buffer.count;
                    self.position = buffer.newest;
                    return Some(SubscriptionItem::Gap);
                }
                let place = usize::try_from(self.next - oldest).unwrap_or(usize::MAX);
                if let Some(event) = buffer.latest.get(place) {
                    self.next += 1;
                    match event {
                        NodeEvent::Applied(applied) if self.position >= applied.index => continue,
                        NodeEvent::Applied(applied) => self.position = applied.index,
                        NodeEvent::Leader { .. } | NodeEvent::Alarm(_) => {}
                    }
                    return Some(SubscriptionItem::Happened(event.clone()));
                }
                if buffer.ended {
                    return None;
                }
            }
            // The sender lives as long as this listener's `events`.
            let _ = self.changed.changed().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use ledger::{Event, Timestamp};
    use tokio::time::timeout;

    use super::*;

    fn entry(index: u64, events: usize) -> NodeEvent {
        let event = Event::AssetAdded {
            asset: ledger::ROOT.clone(),
        };
        NodeEvent::Applied(Arc::new(Applied {
            index,
            now: Timestamp::ZERO,
            outcome: None,
            answers: Vec::new(),
            attestations: Vec::new(),
            events: vec![event; events],
            block: None,
            certified: Vec::new(),
        }))
    }

    /// The index of the next entry received; 0 for a gap, or `None` if there is no event.
    async fn hear(listener: &mut Subscription) -> Option<u64> {
        let heard = timeout(Duration::from_secs(1), listener.next()).await.ok()??;
        match heard {
            SubscriptionItem::Happened(NodeEvent::Applied(applied)) => Some(applied.index),
            SubscriptionItem::Happened(other) => panic!("{other:?}"),
            SubscriptionItem::Gap => Some(0),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_resuming_subscriber_receives_the_events_that_it_missed() {
        let events = Events::default();
        (1..=5).for_each(|index| events.put(entry(index, 1)));
        let mut new = events.listen(None);
        let mut back = events.listen(Some(3));
        let mut ahead = events.listen(Some(6));
        assert_eq!(hear(&mut new).await, None);
        (6..=7).for_each(|index| events.put(entry(index, 1)));
        assert_eq!(hear(&mut new).await, Some(6));
        for index in 4..=7 {
            assert_eq!(hear(&mut back).await, Some(index));
        }
        assert_eq!(
            hear(&mut ahead).await,
            Some(7),
            "he knows more than this node did"
        );
        events.end();
        assert_eq!(hear(&mut new).await, Some(7), "the rest is told first");
        assert!(new.next().await.is_none());
    }

    #[tokio::test(start_paused = true)]
    async fn a_late_or_slow_subscriber_receives_a_gap_and_continues_after_it() {
        let events = Events::default();
        let half = MAX_BUFFERED_BYTES / EVENT / 2;
        let mut slow = events.listen(None);
        (1..=4).for_each(|index| events.put(entry(index, half)));
        let mut late = events.listen(Some(1));
        for listener in [&mut slow, &mut late] {
            assert_eq!(hear(listener).await, Some(0));
            assert_eq!(hear(listener).await, None);
        }
        events.put(entry(5, 1));
        assert_eq!((hear(&mut slow).await, hear(&mut late).await), (Some(5), Some(5)));
        // Installing a snapshot causes a gap, because it contains no events.
        events.skip_to(9, Digest::ZERO);
        assert_eq!(hear(&mut slow).await, Some(0));
        assert_eq!(hear(&mut events.listen(Some(8))).await, Some(0));
        assert_eq!(hear(&mut events.listen(Some(9))).await, None);
    }

    /// A node that has applied entries 1 to `last`; those after 3 belong to this branch of history.
    fn branch(branch: u8, last: u8) -> Events {
        let events = Events::default();
        for index in 1..=last {
            let NodeEvent::Applied(applied) = entry(index.into(), 1) else {
                panic!("an entry")
            };
            events.put_entry(
                applied,
                Digest([if index > 3 { branch + index } else { index }; 32]),
            );
        }
        events
    }

    #[tokio::test(start_paused = true)]
    async fn a_listener_from_a_history_that_was_rolled_back_gets_a_gap() {
        let id = |text: &str| EventId::parse(text).expect("an id");
        let original = branch(0, 5).listen(None).id();
        assert_eq!(original.to_string(), "5");

        let copy = branch(100, 7);
        copy.set_rollback(Some(3));
        assert_eq!(hear(&mut copy.resume(original)).await, Some(0));
        let mut shared = copy.resume(id("3"));
        assert_eq!(hear(&mut shared).await, Some(4));
        let checked = id(&shared.id().to_string());
        assert_eq!(hear(&mut copy.resume(checked)).await, Some(5));
        // Another node of the same history accepts it; a second restore of the same copy doesn't.
        assert_eq!(hear(&mut branch(100, 7).resume(checked)).await, Some(5));
        assert_eq!(hear(&mut branch(200, 7).resume(checked)).await, Some(0));
    }

    #[tokio::test(start_paused = true)]
    async fn an_entry_larger_than_the_buffer_still_reaches_current_subscribers() {
        let events = Events::default();
        let large = |index| entry(index, MAX_BUFFERED_BYTES / EVENT + 1);
        events.put(large(1));
        assert!(events.0.buffer.lock().latest.is_empty(), "nobody listened");
        let mut listener = events.listen(None);
        events.put(large(2));
        assert_eq!(hear(&mut listener).await, Some(2));
        events.put(entry(3, 1));
        assert_eq!(events.0.buffer.lock().latest.len(), 1, "it made room");
    }
}

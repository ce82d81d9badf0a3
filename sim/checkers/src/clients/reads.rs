//! Linearizable reads: the writes and reads of a journal have an order that respects real time, in which every read returns exactly
//! the writes before it.
//!
//! Journals only grow, so the final content gives that order: a write takes a journal from one length to another, and a read returns one
//! length. It remains to check that an operation that ended before another began is ordered first. An unanswered write may take effect
//! at any time, or never. Identical writes are indistinguishable: the second needs two requests, and exists once two are acknowledged.
//!
//! A local read may be stale, but it returns committed data, and no less than its process returned before. A node that has reported
//! ready returns everything acknowledged before it started.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

use crate::history::{History, Moment, Outcome, Read, reported};

/// What happened to a journal of some length, and how long it was then.
struct Event<'a> {
    asked: Moment,
    ended: Moment,
    from: usize,
    to: usize,
    what: &'a dyn Debug,
}

const NEVER: Moment = Moment {
    ms: u64::MAX,
    place: u64::MAX,
};

/// When equal writes were asked for, and acknowledged.
type Written = (Vec<Moment>, Vec<Moment>);

#[derive(Default)]
struct Journal<'a> {
    /// The labels in it in the end, or as long as it was ever seen, if a run has none.
    content: Vec<&'a str>,
    /// By the labels that they add.
    writes: BTreeMap<Vec<&'a str>, Written>,
    reads: Vec<&'a Read>,
}

/// Looks at every journal for what comes too early or too late.
pub fn check(history: &History) -> Vec<(u64, String)> {
    let mut journals: BTreeMap<(&str, u64), Journal<'_>> = BTreeMap::new();
    // All nodes show the same in the end: that is agreement's to check.
    for ((asset, epoch), shown) in history.shown.values().take(1).flat_map(|shown| &shown.journals) {
        let statements = shown["statements"].as_array().map_or(&[][..], Vec::as_slice);
        let labels = reported(asset, statements).into_iter().map(|(label, _)| label);
        journals.entry((asset, *epoch)).or_default().content = labels.collect();
    }
    for operation in &history.operations {
        let mut added: BTreeMap<(&str, u64), Vec<&str>> = BTreeMap::new();
        for s in &operation.settles {
            added.entry((&s.meter, s.epoch)).or_default().push(&s.label);
        }
        for (place, labels) in added {
            let (asked, ended) = journals
                .entry(place)
                .or_default()
                .writes
                .entry(labels)
                .or_default();
            match operation.outcome {
                Outcome::Refused(..) => continue,
                Outcome::Done => ended.push(operation.ended),
                Outcome::Unknown => {}
            }
            asked.push(operation.asked);
        }
    }
    for read in &history.reads {
        let journal = journals.entry((&read.asset, read.epoch)).or_default();
        if history.shown.is_empty() && journal.content.len() < read.labels.len() {
            journal.content = read.labels.iter().map(String::as_str).collect();
        }
        journal.reads.push(read);
    }
    let found = journals.into_iter().flat_map(|(place, journal)| {
        let found = journal.check(history).into_iter();
        found.map(move |(at_ms, what)| (at_ms, format!("in the journal of {place:?} {what}")))
    });
    found.collect()
}

impl Journal<'_> {
    fn check(mut self, history: &History) -> Vec<(u64, String)> {
        let (mut found, mut events) = (Vec::new(), Vec::new());
        let (content, whole) = (&self.content, &mut BTreeSet::from([0]));
        for (labels, (asked, ended)) in &mut self.writes {
            asked.sort_unstable();
            ended.sort_unstable();
            let places = content.windows(labels.len()).enumerate();
            let mut places = places
                .filter(|(_, window)| **window == labels[..])
                .map(|(place, _)| place);
            for (n, asked) in asked.iter().enumerate() {
                let place = places.next();
                whole.extend(place.map(|place| place + labels.len()));
                events.push(Event {
                    asked: *asked,
                    ended: ended.get(n).copied().unwrap_or(NEVER),
                    // What nobody has seen yet comes behind all that was seen.
                    from: place.unwrap_or(usize::MAX),
                    to: place.unwrap_or(content.len()) + labels.len(),
                    what: labels,
                });
            }
        }
        let mut processes: BTreeMap<_, Vec<Event<'_>>> = BTreeMap::new();
        for read in &self.reads {
            let len = read.labels.len();
            let is_prefix = content
                .get(..len)
                .is_some_and(|begins| begins.iter().eq(&read.labels));
            // Whoever adds several adds them at once.
            if !is_prefix || !whole.contains(&len) {
                let (node, labels) = (read.node, &read.labels);
                let what = format!("n{node} returns {labels:?}, which was never a state of {content:?}");
                found.push((read.answered.ms, what));
                continue;
            }
            let event = |asked| Event {
                asked,
                ended: read.answered,
                from: len,
                to: len,
                what: *read,
            };
            events.push(event(match read.local {
                true => read.ready_since.unwrap_or_default(),
                false => read.asked,
            }));
            if let Some(process) = process(history, read) {
                processes.entry(process).or_default().push(event(read.asked));
            }
        }
        let wrong = processes
            .values()
            .chain([&events])
            .filter_map(|events| misplaced(events));
        found.extend(wrong);
        found
    }
}

/// The first that comes before one that was answered when it was asked.
fn misplaced(events: &[Event<'_>]) -> Option<(u64, String)> {
    let mut asked: Vec<&Event<'_>> = events.iter().collect();
    let mut answered = asked.clone();
    asked.sort_by_key(|event| event.asked);
    answered.sort_by_key(|event| event.ended);
    let (mut answered, mut last) = (answered.into_iter().peekable(), None::<&Event<'_>>);
    asked.into_iter().find_map(|event| {
        while let Some(before) = answered.next_if(|before| before.ended < event.asked) {
            last = last.filter(|last| last.to >= before.to).or(Some(before));
        }
        let missed = last.filter(|last| last.to > event.from)?;
        let what = format!(
            "{:?} is ordered before {:?}, which had already ended at {} ms",
            event.what, missed.what, missed.ended.ms
        );
        let noticed = if event.ended == NEVER {
            event.asked
        } else {
            event.ended
        };
        Some((noticed.ms, what))
    })
}

/// Which process answered: its node, and how many had begun there by then. `None` if nobody knows, or another began meanwhile.
fn process(history: &History, read: &Read) -> Option<(u64, usize)> {
    let began = |by: Moment| {
        let began = history.began.iter();
        let own = began.filter(|(node, at_ms)| *node == read.node && *at_ms <= by.ms);
        own.count()
    };
    let process = began(read.asked);
    (process > 0 && process == began(read.answered)).then_some((read.node, process))
}

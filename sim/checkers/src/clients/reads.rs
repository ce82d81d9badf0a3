//! Linearizable reads: the writes and reads of a journal have an order that respects real time, in which
//! every read returns exactly the writes before it.
//!
//! Journals only grow, so the final content gives that order: a write takes a journal from one length to
//! another, and a read returns one length. It remains to check that an operation that ended before another
//! began is ordered first. An unanswered write may take effect at any time, or never. Identical writes are
//! indistinguishable: the second needs two requests, and exists once two are acknowledged.
//!
//! A local read may be stale, but it returns committed data, and no less than its process returned before. A
//! node that has reported ready returns everything acknowledged before it started.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use crate::history::{History, Moment, Outcome, Read, reported};
use crate::wording::{counted, list};

/// A read or write, with the journal's length before and after it.
struct Event<'a> {
    asked: Moment,
    ended: Moment,
    from: usize,
    to: usize,
    operation: Operation<'a>,
}

/// The position of a write that the journal doesn't have. It orders that write after all others.
const UNOBSERVED: usize = usize::MAX;

impl<'a> Event<'a> {
    fn of_read(read: &'a Read, asked: Moment) -> Self {
        Event {
            asked,
            ended: read.answered,
            from: read.labels.len(),
            to: read.labels.len(),
            operation: Operation::Read(read),
        }
    }
}

/// What an [`Event`] stands for, to name it in a message.
enum Operation<'a> {
    Write(&'a [&'a str]),
    Read(&'a Read),
}

impl fmt::Display for Operation<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Operation::Write(labels) => write!(f, "the write of {}", list(*labels)),
            Operation::Read(read) => {
                let kind = if read.local { "local read" } else { "read" };
                let values = counted(read.labels.len() as u64, "value(s)");
                write!(
                    f,
                    "the {kind} of {values} from n{}, sent at {} ms,",
                    read.node, read.asked.ms
                )
            }
        }
    }
}

/// The end of a write that was never acknowledged.
const NEVER: Moment = Moment {
    ms: u64::MAX,
    place: u64::MAX,
};

/// The times of identical writes.
#[derive(Default)]
struct WriteTimes {
    /// When each was sent, unless it was refused.
    asked: Vec<Moment>,
    acknowledged: Vec<Moment>,
}

#[derive(Default)]
struct Journal<'a> {
    /// The final labels or, if the run has no final state, those of the longest read.
    content: Vec<&'a str>,
    /// The writes, by the labels that they append.
    writes: BTreeMap<Vec<&'a str>, WriteTimes>,
    reads: Vec<&'a Read>,
}

/// Checks every journal for operations that are ordered against real time.
pub fn check(history: &History) -> Vec<(u64, String)> {
    let mut violations = Vec::new();
    for ((asset, epoch), journal) in journals(history) {
        for (at_ms, message) in journal.check(history) {
            violations.push((
                at_ms,
                format!("in the journal of {asset} in epoch {epoch}, {message}"),
            ));
        }
    }
    violations
}

/// Sorts the history's final content, writes and reads by asset and epoch.
fn journals(history: &History) -> BTreeMap<(&str, u64), Journal<'_>> {
    let mut journals: BTreeMap<(&str, u64), Journal<'_>> = BTreeMap::new();

    // The agreement checker ensures that all nodes have the same final state, so one node is enough.
    for ((asset, epoch), shown) in history.shown.values().take(1).flat_map(|shown| &shown.journals) {
        let statements = shown["statements"].as_array().map_or(&[][..], Vec::as_slice);
        let labels = reported(asset, statements).into_iter().map(|(label, _)| label);
        journals.entry((asset, *epoch)).or_default().content = labels.collect();
    }

    // A batch is one write to each journal that it adds to.
    for operation in &history.operations {
        let mut added: BTreeMap<(&str, u64), Vec<&str>> = BTreeMap::new();
        for s in &operation.settles {
            added.entry((&s.meter, s.epoch)).or_default().push(&s.label);
        }

        for (key, labels) in added {
            let times = journals.entry(key).or_default().writes.entry(labels).or_default();
            match operation.outcome {
                Outcome::Refused(..) => continue,
                Outcome::Done => times.acknowledged.push(operation.ended),
                Outcome::Unknown => {}
            }
            times.asked.push(operation.asked);
        }
    }

    for read in &history.reads {
        let journal = journals.entry((&read.asset, read.epoch)).or_default();
        if history.shown.is_empty() && journal.content.len() < read.labels.len() {
            journal.content = read.labels.iter().map(String::as_str).collect();
        }
        journal.reads.push(read);
    }
    journals
}

impl Journal<'_> {
    fn check(mut self, history: &History) -> Vec<(u64, String)> {
        // Identical writes can't be told apart, so the earliest request and acknowledgement are matched with
        // the first occurrence.
        for times in self.writes.values_mut() {
            times.asked.sort_unstable();
            times.acknowledged.sort_unstable();
        }
        let mut events = self.write_events();

        // A batch is atomic, so the journal only ever had the lengths at which a write ends.
        let observed = events.iter().filter(|write| write.from != UNOBSERVED);
        let lengths: BTreeSet<usize> = observed.map(|write| write.to).chain([0]).collect();

        let mut violations = Vec::new();
        let mut reads_by_process: BTreeMap<_, Vec<Event<'_>>> = BTreeMap::new();
        for read in &self.reads {
            if !self.starts_with(&read.labels) || !lengths.contains(&read.labels.len()) {
                let message = format!(
                    "n{} returns the values {}, which was never its content; in the end it has {}",
                    read.node,
                    list(&read.labels),
                    list(&self.content)
                );
                violations.push((read.answered.ms, message));
                continue;
            }

            // A local read may be stale, so it counts as sent when its ready process started, or else at the
            // start of the run.
            let asked = if read.local {
                read.ready_since.unwrap_or_default()
            } else {
                read.asked
            };
            events.push(Event::of_read(read, asked));

            // Among the reads from one process, even a local one counts from when it was sent.
            if let Some(process) = process(history, read) {
                reads_by_process
                    .entry(process)
                    .or_default()
                    .push(Event::of_read(read, read.asked));
            }
        }

        for reads in reads_by_process.values() {
            violations.extend(first_misordered(reads));
        }
        violations.extend(first_misordered(&events));
        violations
    }

    /// Places each write where the final content has its labels.
    fn write_events(&self) -> Vec<Event<'_>> {
        let mut events = Vec::new();
        for (labels, times) in &self.writes {
            let windows = self.content.windows(labels.len()).enumerate();
            let mut positions = windows
                .filter(|(_, window)| **window == labels[..])
                .map(|(position, _)| position);

            for (n, asked) in times.asked.iter().enumerate() {
                let position = positions.next();
                events.push(Event {
                    asked: *asked,
                    ended: times.acknowledged.get(n).copied().unwrap_or(NEVER),
                    from: position.unwrap_or(UNOBSERVED),
                    to: position.unwrap_or(self.content.len()) + labels.len(),
                    operation: Operation::Write(labels),
                });
            }
        }
        events
    }

    fn starts_with(&self, labels: &[String]) -> bool {
        self.content
            .get(..labels.len())
            .is_some_and(|prefix| prefix.iter().eq(labels))
    }
}

/// Finds the first event that is ordered before an event that had already completed when it was invoked.
fn first_misordered(events: &[Event<'_>]) -> Option<(u64, String)> {
    let mut by_start: Vec<&Event<'_>> = events.iter().collect();
    let mut by_end = by_start.clone();
    by_start.sort_by_key(|event| event.asked);
    by_end.sort_by_key(|event| event.ended);

    // Of the events that have ended so far, the one after which the journal is longest.
    let mut furthest: Option<&Event<'_>> = None;
    let mut by_end = by_end.into_iter().peekable();
    for event in by_start {
        while let Some(ended) = by_end.next_if(|other| other.ended < event.asked) {
            if furthest.is_none_or(|furthest| furthest.to < ended.to) {
                furthest = Some(ended);
            }
        }

        if let Some(missed) = furthest
            && missed.to > event.from
        {
            let message = format!(
                "{} is ordered before {} although that had already ended at {} ms",
                event.operation, missed.operation, missed.ended.ms
            );
            let detected = if event.ended == NEVER {
                event.asked
            } else {
                event.ended
            };
            return Some((detected.ms, message));
        }
    }
    None
}

/// Identifies the process that answered, by its node and incarnation. `None` if starts were not recorded, or
/// the node restarted during the read.
fn process(history: &History, read: &Read) -> Option<(u64, usize)> {
    let starts_until = |moment: Moment| {
        let starts = history.began.iter();
        starts
            .filter(|(node, at_ms)| *node == read.node && *at_ms <= moment.ms)
            .count()
    };

    let incarnation = starts_until(read.asked);
    if incarnation == 0 || incarnation != starts_until(read.answered) {
        return None;
    }
    Some((read.node, incarnation))
}

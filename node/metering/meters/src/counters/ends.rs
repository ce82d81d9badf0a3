//! Keeps the first and the last readings of a file's counters, which are all that the neighbouring files
//! need.

use std::borrow::Cow;
use std::collections::BTreeMap;

use super::seams::Seams;
use super::{Count, CounterId};
use crate::base::energy::{EPOCH_SECONDS, epoch_of, span_of};

/// Bounds the memory for rows in disorder. Further runs of a counter are merged, and so aren't continued
/// within their file.
const MAX_RUNS: usize = 50_000;
/// The most readings of a neighbouring file that a counter sees.
pub(crate) const MAX_CONTEXT: usize = 300;

/// The ends of consecutive readings, in order of time. Neither is empty, and each has all readings of a short
/// run.
#[derive(Clone, Debug)]
pub(super) struct Run {
    pub(super) head: Vec<Count>,
    pub(super) tail: Vec<Count>,
}

impl Run {
    fn new(head: &[Count], tail: &[Count], context: usize) -> Self {
        // The file before books the quarter-hour in which this one begins, however many readings that has.
        let shared = head.partition_point(|count| count.at < head[0].at + EPOCH_SECONDS);
        Self {
            head: head[..head.len().min(shared + context)].to_vec(),
            tail: tail[tail.len().saturating_sub(context)..].to_vec(),
        }
    }

    pub(super) fn first(&self) -> i64 {
        self.head[0].at
    }

    pub(super) fn last(&self) -> i64 {
        self.tail[self.tail.len() - 1].at
    }
}

/// The ends of the counters in one file. A counter has several runs if its readings are in several sheets or
/// files of an archive.
#[derive(Clone, Debug, Default)]
pub struct CounterEnds {
    /// In order of time, and without overlaps.
    pub(super) runs: BTreeMap<CounterId, Vec<Run>>,
    /// Whether a question waits for the second pass.
    pub(crate) has_question: bool,
    /// The seams with which the file was read.
    pub(crate) forecast: Seams,
}

impl CounterEnds {
    /// The number of readings beyond a file's end by which a glitch there is judged. Many counters share one
    /// budget.
    pub(super) fn context(&self) -> usize {
        (4_096 / self.runs.len().max(1)).clamp(4, MAX_CONTEXT)
    }

    /// Drops the middle of long standstills if the readings begin or end with one.
    ///
    /// Each file books its share of a frozen logger's catch-up, so each must see the whole standstill.
    pub(crate) fn without_repeats<'a>(&self, counts: &'a [Count]) -> Cow<'a, [Count]> {
        let standstills = || counts.chunk_by(|one, next| one.shown == next.shown);
        let long = counts.len().min(self.context() / 2);
        let is_frozen = |still: &[Count]| still.len() >= long && still[0].shown.0 != 0;
        if !standstills().next().is_some_and(is_frozen) && !standstills().next_back().is_some_and(is_frozen) {
            return counts.into();
        }

        let mut kept = Vec::new();
        for still in standstills() {
            if is_frozen(still) {
                // The file before needs the readings up to the seam.
                let seam = still.partition_point(|count| count.at < rounded_up(counts[0].at));
                let (start, rest) = still.split_at(still.len().min(seam + 1));
                kept.extend(start.iter().chain(rest.last()).copied());
            } else {
                kept.extend_from_slice(still);
            }
        }
        kept.into()
    }

    pub(crate) fn add(&mut self, id: &CounterId, counts: &[Count]) {
        let mut new = Run::new(counts, counts, self.context());
        let runs = self
            .runs
            .entry(id.clone())
            .or_insert_with(|| Vec::with_capacity(1));
        // Runs that share only the reading between them stay apart.
        let start = runs.partition_point(|run| {
            run.last() <= new.first() && run.first() < new.first() && run.last() < new.last()
        });
        let end = runs.partition_point(|run| {
            run.first() < new.last() || run.first() == new.first() || run.last() == new.last()
        });
        let merged = if runs.len() < MAX_RUNS {
            start..end
        } else {
            0..runs.len()
        };
        for run in runs.drain(merged.clone()) {
            let is_earlier = run.first() < new.first();
            let is_later = run.last() > new.last();
            if is_earlier {
                new.head = run.head;
            }
            if is_later {
                new.tail = run.tail;
            }
        }
        runs.insert(merged.start, new);
    }

    /// Shortens the ends that were added before the number of counters was known.
    pub(crate) fn trimmed(mut self) -> Self {
        let context = self.context();
        for run in self.runs.values_mut().flatten() {
            *run = Run::new(&run.head, &run.tail, context);
        }
        self
    }
}

/// The first start of a quarter-hour that isn't before a time.
pub(super) fn rounded_up(seconds: i64) -> i64 {
    span_of(epoch_of(seconds - 1)).1
}

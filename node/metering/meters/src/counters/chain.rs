//! Finds the seams, by chaining the runs that a counter has in all files.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use super::ends::{CounterEnds, Run, rounded_up};
use super::seams::{ByEnd, Seam, Seams, Side};
use super::{Count, CounterId};
use crate::base::energy::{epoch_of, span_of};

impl Seams {
    /// The seams of each file that needs a second pass, because its forecast was wrong or a question waits.
    pub fn between(files: &[CounterEnds]) -> Vec<Option<Self>> {
        let mut counters = BTreeMap::<&CounterId, Vec<(usize, &Run)>>::new();
        for (file, ends) in files.iter().enumerate() {
            for (id, runs) in &ends.runs {
                counters
                    .entry(id)
                    .or_default()
                    .extend(runs.iter().map(|run| (file, run)));
            }
        }
        let mut seams = Vec::from_iter(files.iter().map(|_| ByEnd::new()));
        for (id, runs) in counters {
            let chain = Chain::new(runs.clone());
            for (file, run) in runs {
                let context = files[file].context();
                let before = chain.before(run.first(), context);
                seams[file].extend(before.map(|seam| ((id.clone(), Side::Before, run.first()), seam)));
                let after = chain.after(run.last(), context);
                seams[file].extend(after.map(|seam| ((id.clone(), Side::After, run.last()), seam)));
            }
        }
        let if_needed = |(seams, ends): (ByEnd, &CounterEnds)| {
            (ends.has_question || seams != *ends.forecast.0).then(|| Self(Arc::new(seams)))
        };
        seams.into_iter().zip(files).map(if_needed).collect()
    }
}

/// The runs of one counter that lie within no other. Both their first and their last times rise.
struct Chain<'a>(Vec<&'a Run>);

impl<'a> Chain<'a> {
    fn new(mut runs: Vec<(usize, &'a Run)>) -> Self {
        // Of two files for the same time, the later one is the correction.
        runs.sort_by_key(|(file, run)| (run.first(), Reverse((run.last(), *file))));
        runs.dedup_by(|(_, run), (_, kept)| run.last() <= kept.last());
        Self(runs.into_iter().map(|(_, run)| run).collect())
    }

    fn before(&self, first: i64, wanted: usize) -> Option<Seam> {
        let earlier = &self.0[..self.0.partition_point(|run| run.first() < first)];
        earlier.last()?;
        let mut context = Vec::<Count>::new();
        for run in earlier.iter().rev() {
            let reached = context.last().map_or(first, |count| count.at);
            context.extend(run.tail.iter().rev().filter(|count| count.at < reached));
            let is_whole = run.tail[0].at == run.first();
            if !is_whole || context.len() >= wanted {
                break;
            }
        }
        context.truncate(wanted);
        context.reverse();
        Some(Seam {
            at: rounded_up(first),
            hides_start: context.first().is_none_or(|count| count.at > earlier[0].first()),
            context,
        })
    }

    fn after(&self, last: i64, wanted: usize) -> Option<Seam> {
        let later = &self.0[self.0.partition_point(|run| run.last() <= last)..];
        // Where files overlap, both keep their whole quarter-hours, so that differences between them are
        // still noticed.
        let at = rounded_up(later.first()?.first()).max(span_of(epoch_of(last)).0);
        let mut context = Vec::<Count>::new();
        for run in later {
            let reached = context.last().map_or(last, |count| count.at);
            context.extend(run.head.iter().filter(|count| count.at > reached));
            let is_whole = run.head[run.head.len() - 1].at == run.last();
            let enough = context.partition_point(|count| count.at < at) + wanted;
            context.truncate(enough);
            if !is_whole || context.len() == enough {
                break;
            }
        }
        Some(Seam {
            at,
            context,
            hides_start: false,
        })
    }
}

//! Durability: an acknowledged settlement is in the journal once, and a refused one is absent. One with an unknown outcome is there at
//! most once, with all or none of its batch. A settlement sent twice without a key is booked twice.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::history::{self, History, Outcome, Reported};
use crate::wording::{counted, list};

/// Checks the submitted settlements against every node's final journals.
pub fn check(history: &History) -> Vec<(u64, String)> {
    let mut violations = Vec::new();
    // For each settlement: how often it was acknowledged, and how often its outcome is unknown.
    let mut reported: BTreeMap<(&str, &str), (usize, usize)> = BTreeMap::new();
    for operation in &history.operations {
        let (acknowledged, unknown) = match &operation.outcome {
            Outcome::Done => (1, 0),
            Outcome::Refused(..) => (0, 0),
            Outcome::Unknown => (0, 1),
        };
        for s in &operation.settles {
            let times = reported.entry((&s.meter, &s.label)).or_default();
            *times = (times.0 + acknowledged, times.1 + unknown);
        }
    }
    for (node, shown) in &history.shown {
        // The statements with each label in the journal of their own meter.
        let mut booked: BTreeMap<(&str, &str), Vec<&Value>> = BTreeMap::new();
        for ((asset, _), journal) in &shown.journals {
            let statements = journal["statements"].as_array().map_or(&[][..], Vec::as_slice);
            for (label, statement) in history::reported(asset, statements) {
                booked.entry((asset, label)).or_default().push(statement);
            }
        }
        for operation in &history.operations {
            let times: Vec<usize> = operation
                .settles
                .iter()
                .map(|s| {
                    booked
                        .get(&(s.meter.as_str(), s.label.as_str()))
                        .map_or(0, Vec::len)
                })
                .collect();
            let counts_match = operation.settles.iter().zip(&times).all(|(s, n)| {
                let (acknowledged, unknown) = reported[&(s.meter.as_str(), s.label.as_str())];
                (acknowledged..=acknowledged + unknown).contains(n)
            });
            // A batch with an unknown outcome must still be atomic.
            let is_atomic = operation.outcome != Outcome::Unknown || times.iter().all(|n| *n == times[0]);
            let is_valid = counts_match && is_atomic;
            if !is_valid {
                let (key, outcome) = (&operation.key, &operation.outcome);
                let booked = summarize(operation.settles.iter().zip(&times));
                let message = format!("{key} was {outcome}, but on n{node} {booked}");
                violations.push((operation.ended.ms, message));
            }
            for settled in &operation.settles {
                for statement in booked
                    .get(&(settled.meter.as_str(), settled.label.as_str()))
                    .into_iter()
                    .flatten()
                {
                    if statement["energy"].as_u64() != Some(settled.consumption.unsigned_abs())
                        || statement["epoch"].as_u64() != Some(settled.epoch)
                    {
                        violations.push((
                            operation.ended.ms,
                            format!("on n{node} {settled} is booked as {statement}"),
                        ));
                    }
                }
            }
        }
        let submitted = history
            .operations
            .iter()
            .flat_map(|operation| &operation.settles)
            .map(|s| (s.meter.as_str(), s.label.as_str()));
        let submitted: BTreeSet<(&str, &str)> = submitted.collect();
        for (meter, label) in booked.keys().filter(|reported| !submitted.contains(*reported)) {
            // Users' programs have meters of their own, and their own checker.
            if history.counts.contains_key(super::programs::WRITES)
                && submitted.iter().all(|(known, _)| known != meter)
            {
                continue;
            }
            violations.push((
                0,
                format!("n{node} has booked {label} for {meter}, which no client sent"),
            ));
        }
    }
    violations
}

/// Groups settlements by how often they are booked. Each group shows only one example, because a large batch would fill pages.
fn summarize<'a>(booked: impl Iterator<Item = (&'a Reported, &'a usize)>) -> String {
    let mut by_times: BTreeMap<usize, Vec<&Reported>> = BTreeMap::new();
    for (settled, times) in booked {
        by_times.entry(*times).or_default().push(settled);
    }
    list(by_times.iter().map(|(times, group)| {
        let times = counted(*times as u64, "time(s)");
        match group.len() - 1 {
            0 => format!("{} is booked {times}", group[0]),
            more => format!("{} and {more} more are booked {times}", group[0]),
        }
    }))
}

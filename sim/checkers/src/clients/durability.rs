//! Durability: an acknowledged settlement is in the journal once, and a refused one is absent. One with an
//! unknown outcome is there at most once, with all or none of its batch. A settlement sent twice without a
//! key is booked twice.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::NO_TIME;
use crate::history::{self, History, Operation, Outcome, Reported, Shown};
use crate::wording::{counted, list};

/// Identifies a settlement, because clients use each label of a meter for only one value.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct SettlementId<'a> {
    meter: &'a str,
    label: &'a str,
}

impl<'a> SettlementId<'a> {
    fn of(settlement: &'a Reported) -> Self {
        SettlementId {
            meter: &settlement.meter,
            label: &settlement.label,
        }
    }
}

/// How many operations with a settlement ended in each way. Those that were refused don't count.
#[derive(Default)]
struct Outcomes {
    acknowledged: usize,
    unknown: usize,
}

impl Outcomes {
    /// Whether the settlement may be booked this often.
    fn allow(&self, times: usize) -> bool {
        (self.acknowledged..=self.acknowledged + self.unknown).contains(&times)
    }
}

/// Every settlement that a client sent.
type Submitted<'a> = BTreeMap<SettlementId<'a>, Outcomes>;

/// Checks the submitted settlements against every node's final journals.
pub(crate) fn check(history: &History) -> Vec<(u64, String)> {
    let submitted = submitted(history);

    let mut violations = Vec::new();
    for (node, shown) in &history.shown {
        let booked = Booked::on(*node, shown);
        for operation in &history.operations {
            violations.extend(booked.wrong_count(operation, &submitted));
            violations.extend(booked.wrong_values(operation));
        }
        violations.extend(booked.never_sent(history, &submitted));
    }
    violations
}

fn submitted(history: &History) -> Submitted<'_> {
    let mut submitted = Submitted::new();
    for operation in &history.operations {
        for settlement in &operation.settles {
            let outcomes = submitted.entry(SettlementId::of(settlement)).or_default();
            match operation.outcome {
                Outcome::Done => outcomes.acknowledged += 1,
                Outcome::Unknown => outcomes.unknown += 1,
                Outcome::Refused(..) => {}
            }
        }
    }
    submitted
}

/// The settlements in one node's final journals.
struct Booked<'a> {
    node: u64,
    /// Each settlement's statements in the journals of its own meter.
    statements: BTreeMap<SettlementId<'a>, Vec<&'a Value>>,
}

impl<'a> Booked<'a> {
    fn on(node: u64, shown: &'a Shown) -> Self {
        let mut statements: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for ((meter, _), journal) in &shown.journals {
            let all = journal["statements"].as_array().map_or(&[][..], Vec::as_slice);
            for (label, statement) in history::reported(meter, all) {
                statements
                    .entry(SettlementId { meter, label })
                    .or_default()
                    .push(statement);
            }
        }
        Booked { node, statements }
    }

    fn statements_of(&self, settlement: &'a Reported) -> &[&'a Value] {
        self.statements
            .get(&SettlementId::of(settlement))
            .map_or(&[], Vec::as_slice)
    }

    /// Checks that an operation's settlements are booked as often as their outcomes allow.
    fn wrong_count(&self, operation: &'a Operation, submitted: &Submitted<'a>) -> Option<(u64, String)> {
        let settlements = || operation.settles.iter();
        let times: Vec<usize> = settlements()
            .map(|settlement| self.statements_of(settlement).len())
            .collect();

        let are_allowed = settlements()
            .zip(&times)
            .all(|(settlement, times)| submitted[&SettlementId::of(settlement)].allow(*times));
        // A batch with an unknown outcome must still be atomic.
        let is_atomic = operation.outcome != Outcome::Unknown || times.iter().all(|n| *n == times[0]);
        if are_allowed && is_atomic {
            return None;
        }

        let message = format!(
            "{} was {}, but on n{} {}",
            operation.key,
            operation.outcome,
            self.node,
            summarize(settlements().zip(&times))
        );
        Some((operation.ended.ms, message))
    }

    /// Checks that an operation's settlements are booked with the energy and in the epoch that it gave.
    fn wrong_values(&self, operation: &'a Operation) -> Vec<(u64, String)> {
        let mut violations = Vec::new();
        for settlement in &operation.settles {
            for statement in self.statements_of(settlement) {
                if statement["energy"].as_u64() != Some(settlement.consumption.unsigned_abs())
                    || statement["epoch"].as_u64() != Some(settlement.epoch)
                {
                    let message = format!("on n{} {settlement} is booked as {statement}", self.node);
                    violations.push((operation.ended.ms, message));
                }
            }
        }
        violations
    }

    /// Checks that nothing else is booked.
    fn never_sent(&self, history: &History, submitted: &Submitted<'a>) -> Vec<(u64, String)> {
        let has_programs = history.counts.contains_key(super::programs::WRITES);

        let mut violations = Vec::new();
        for id in self.statements.keys().filter(|id| !submitted.contains_key(id)) {
            // Users' programs have meters of their own, and their own checker.
            if has_programs && submitted.keys().all(|sent| sent.meter != id.meter) {
                continue;
            }

            let message = format!(
                "n{} has booked {} for {}, which no client sent",
                self.node, id.label, id.meter
            );
            violations.push((NO_TIME, message));
        }
        violations
    }
}

/// Groups settlements by how often they are booked. Each group shows only one example, because a large batch
/// would fill pages.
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

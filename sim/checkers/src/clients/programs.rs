//! The writes of users' programs, compared with the log. Unlike the workload's, their labels and keys needn't
//! be unique.
//!
//! The nodes must keep every acknowledged write, and book a settlement at most once per idempotency key, or
//! per request without one. A program must not get a settlement booked twice by retrying it without its key.
//! That is reported as its own mistake.

use std::collections::{BTreeMap, BTreeSet};

use crate::Checker;
use crate::evidence::Evidence;
use crate::history::{History, Outcome, ProgramWrite};
use crate::oracle::comparison::FirstAnswer;
use crate::oracle::entry::Action;

/// The counter of the programs' writes in [`History::counts`].
pub const WRITES: &str = "writes of programs";

/// How long the nodes surely remember a key: 15 minutes, less a margin for their clocks.
const REMEMBERED_MS: u64 = 14 * 60_000;

/// A meter value. Settlements that are equal in these fields can't be told apart in the log.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Value<'a> {
    meter: &'a str,
    epoch: u64,
    label: &'a str,
    energy: i64,
}

/// A request that contains a certain value.
struct Request<'a> {
    write: &'a ProgramWrite,
    /// How often it contains the value.
    copies: usize,
}

/// Checks the programs' writes against the results of the log, which is known up to `last_index`.
pub fn check(
    history: &History,
    writes: &[ProgramWrite],
    log: &[FirstAnswer],
    last_index: u64,
) -> Vec<(u64, Checker, String)> {
    if writes.is_empty() {
        return Vec::new();
    }
    let known = || known_writes(history, writes, last_index);

    let mut violations = lost_writes(known(), log);

    let booked = times_booked(log);
    for (value, requests) in requests_by_value(known()) {
        let times = booked.get(&value).copied().unwrap_or(0);
        violations.extend(judge(value, &requests, times));
    }

    violations.sort_by_key(|(at_ms, ..)| *at_ms);
    violations
}

fn accepted(log: &[FirstAnswer]) -> impl Iterator<Item = &FirstAnswer> {
    log.iter().filter(|answer| answer.code.is_none())
}

/// Reports the writes that were acknowledged with an index at which the log accepted nothing.
fn lost_writes<'a>(
    writes: impl Iterator<Item = &'a ProgramWrite>,
    log: &[FirstAnswer],
) -> Vec<(u64, Checker, String)> {
    let indexes: BTreeSet<u64> = accepted(log).map(|answer| answer.index).collect();

    let mut violations = Vec::new();
    for write in writes {
        if write.outcome == Outcome::Done
            && let Some(index) = write.index
            && !indexes.contains(&index)
        {
            let what = format!(
                "{} of the program `{}` was acknowledged with the log index {index}, where the log has no accepted write",
                write.action, write.program
            );
            violations.push((write.asked_ms, Checker::Durability, what));
        }
    }
    violations
}

/// The requests that contain each value, in their order.
fn requests_by_value<'a>(
    writes: impl Iterator<Item = &'a ProgramWrite>,
) -> BTreeMap<Value<'a>, Vec<Request<'a>>> {
    let mut by_value: BTreeMap<Value<'a>, Vec<Request<'a>>> = BTreeMap::new();
    for write in writes {
        for settlement in &write.settles {
            let value = Value {
                meter: &settlement.meter,
                epoch: settlement.epoch,
                label: &settlement.label,
                energy: settlement.consumption,
            };

            let requests = by_value.entry(value).or_default();
            match requests.last_mut() {
                Some(last) if std::ptr::eq(last.write, write) => last.copies += 1,
                _ => requests.push(Request { write, copies: 1 }),
            }
        }
    }
    by_value
}

/// How often the log booked each value. An action that still waits for consent has booked nothing.
fn times_booked(log: &[FirstAnswer]) -> BTreeMap<Value<'_>, usize> {
    let mut booked = BTreeMap::new();
    for answer in accepted(log).filter(|answer| !answer.words.starts_with("pending")) {
        let Action::Settle { settlements } = &answer.asked else {
            continue;
        };

        for settlement in settlements {
            let value = Value {
                meter: &settlement.meter,
                epoch: settlement.epoch,
                label: &settlement.label,
                energy: settlement.consumption,
            };
            *booked.entry(value).or_default() += 1;
        }
    }
    booked
}

/// The writes that can be compared with the log. If the run ended early, the monitor may not have seen the
/// newest entries.
fn known_writes<'a>(
    history: &History,
    writes: &'a [ProgramWrite],
    last_index: u64,
) -> impl Iterator<Item = &'a ProgramWrite> {
    let writes = writes.iter();
    writes.filter(move |write| !history.shown.is_empty() || write.index <= Some(last_index))
}

/// Records what [`check`] examines.
pub(crate) fn examined(history: &History, writes: &[ProgramWrite], last_index: u64, evidence: &mut Evidence) {
    if writes.is_empty() {
        return;
    }
    let known = || known_writes(history, writes, last_index);

    let acknowledged = known().filter(|write| write.outcome == Outcome::Done && write.index.is_some());
    evidence.add(
        Checker::Durability,
        acknowledged.count() as u64,
        "acknowledged write(s) of programs found in the log",
    );

    let settlements = known().map(|write| write.settles.len() as u64).sum();
    evidence.add(
        Checker::DoubleBooking,
        settlements,
        "settlement(s) sent by programs compared with the log",
    );
}

/// Compares how often a value is booked with the requests that contained it.
fn judge(value: Value<'_>, requests: &[Request<'_>], booked: usize) -> Option<(u64, Checker, String)> {
    let Value {
        meter,
        epoch,
        label,
        energy,
    } = value;
    let subject = format!("{energy} Wh of {meter} in epoch {epoch} (label {label})");
    let first = requests.first()?.write;
    let program = &first.program;
    let booked_times = times(booked);

    // The lower bound assumes that the nodes never forget a key, and the upper bound that they forget it as
    // early as they may.
    let acknowledged = executions(requests, |outcome| *outcome == Outcome::Done, u64::MAX);
    let possible = executions(
        requests,
        |outcome| !matches!(outcome, Outcome::Refused(..)),
        REMEMBERED_MS,
    );
    if booked < acknowledged {
        let what = format!(
            "{subject} was acknowledged to the program `{program}` {}, but is booked {booked_times}",
            times(acknowledged)
        );
        return Some((first.asked_ms, Checker::Durability, what));
    }
    if booked > possible {
        let what = format!(
            "{subject} is booked {booked_times}, but the requests of the program `{program}` allow at most {possible}"
        );
        return Some((first.asked_ms, Checker::ExactlyOnce, what));
    }

    // The nodes did what they were asked to, but the program may have asked for more than it meant to.
    let retry = harmful_retry(requests, booked)?;
    let mistake = match retry.id {
        None => "without an Idempotency-Key",
        Some(_) => "with a different Idempotency-Key",
    };
    let what = format!(
        "{subject} is booked {booked_times}, because the program `{}` retried it {mistake}; send the same key with every attempt",
        retry.program
    );
    Some((retry.asked_ms, Checker::DoubleBooking, what))
}

/// The first retry that the nodes could not recognise as one, if the value is booked more often than the
/// programs intended.
///
/// A request is a retry if the same program's previous one with this value wasn't acknowledged.
fn harmful_retry<'a>(requests: &[Request<'a>], booked: usize) -> Option<&'a ProgramWrite> {
    let mut previous_by_program: BTreeMap<&str, &ProgramWrite> = BTreeMap::new();
    let mut intended = 0;
    let mut unrecognisable = None;
    for &Request { write, copies } in requests {
        match previous_by_program.insert(&write.program, write) {
            Some(previous) if previous.outcome != Outcome::Done => {
                if write.id.is_none() || write.id != previous.id {
                    unrecognisable.get_or_insert(write);
                }
            }
            _ => intended += copies,
        }
    }

    if booked > intended { unrecognisable } else { None }
}

/// How often the requests with a matching outcome book their value, if an id counts once within
/// `remembered_ms`.
fn executions(requests: &[Request<'_>], matches: impl Fn(&Outcome) -> bool, remembered_ms: u64) -> usize {
    let mut first_sent_ms: BTreeMap<_, u64> = BTreeMap::new();
    let mut total = 0;
    for Request { write, copies } in requests.iter().filter(|request| matches(&request.write.outcome)) {
        let earlier_ms = write.id.and_then(|id| first_sent_ms.get(&id).copied());
        let is_remembered = earlier_ms.is_some_and(|earlier_ms| write.asked_ms - earlier_ms <= remembered_ms);
        if !is_remembered {
            total += copies;
        }

        if let Some(id) = write.id {
            first_sent_ms.entry(id).or_insert(write.asked_ms);
        }
    }
    total
}

fn times(count: usize) -> String {
    match count {
        1 => "once".to_owned(),
        2 => "twice".to_owned(),
        _ => format!("{count} times"),
    }
}

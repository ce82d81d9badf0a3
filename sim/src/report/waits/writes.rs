//! The outage: the longest wait for the cluster to confirm any write.

use super::outage::{has_fault_before, has_test_writes, injected_steps, outages, tick_waits};
use super::sidelined::Sidelined;
use super::{Bounds, End, Measured, Measurement, describe_step, last_ms, unfinished};
use crate::faults::timeline::Event;
use crate::report::client_write::Write;

/// The waits of one kind of writes.
struct Waits {
    writers: &'static str,
    bounds: Vec<Bounds>,
    /// The writes say nothing about a fault from this time on.
    measured_until_ms: u64,
}

/// Measures the test writes, or without any the writes of the run's own clients.
pub(in crate::report) fn writes(events: &[Event], faults_end_ms: u64) -> Measured {
    let waits = if has_test_writes(events) {
        of_test_writes(events)
    } else {
        of_own_clients(events, faults_end_ms)
    };

    let no_write = "no write was sent after a fault".to_owned();
    let Some(wait) = Bounds::longest(&waits.bounds) else {
        return Err(no_write);
    };

    let mut inconclusive = unfinished(&waits.bounds);
    if !has_fault_before(events, waits.measured_until_ms.min(faults_end_ms)) {
        inconclusive = inconclusive.or(Some(no_write));
    }

    // An outage begins with the last confirmation, which may come just before the step that causes it.
    let steps = injected_steps(events, faults_end_ms.min(wait.from_ms + wait.min_ms + 1));
    let steps_ms = steps.iter().map(|step| step.at_ms);
    let detail = match steps_ms.min_by_key(|at_ms| at_ms.abs_diff(wait.from_ms)) {
        Some(nearest_ms) => format!("that was after {}", describe_step(events, nearest_ms)),
        None => "no fault had struck by then".to_owned(),
    };
    Ok(Measurement {
        wait,
        name: format!("the longest wait of {}", waits.writers),
        detail,
        inconclusive,
    })
}

fn of_test_writes(events: &[Event]) -> Waits {
    let waits = tick_waits(events, last_ms(events));
    Waits {
        writers: "the test writes",
        measured_until_ms: waits.last().map_or(0, |wait| wait.until_ms()),
        bounds: waits.into_iter().map(Bounds::from).collect(),
    }
}

/// Time counts only while a client waits for a write, so that idle clients don't look like an outage. Nor do
/// those that wait at a [sidelined](super::sidelined) node.
fn of_own_clients(events: &[Event], faults_end_ms: u64) -> Waits {
    let writes = Sidelined::of(events).leave_out(Write::all(events));
    let confirmed = writes.iter().filter(|write| write.is_acknowledged());
    let confirmed_ms = Vec::from_iter(confirmed.map(|write| write.ended_ms));

    let mut waits = outages(&writes, last_ms(events));
    waits.retain(|wait| wait.from_ms < faults_end_ms);
    // An undisturbed first election is no outage.
    if let Some(first_ms) = confirmed_ms.first()
        && !has_fault_before(events, *first_ms)
    {
        waits.retain(|wait| wait.from_ms >= *first_ms);
    }

    // If the clients gave up, the outage may have lasted until the next confirmation.
    let bounds = waits.iter().map(|wait| {
        let next = confirmed_ms.partition_point(|at_ms| *at_ms < wait.until_ms());
        let next_ms = confirmed_ms.get(next);
        Bounds {
            from_ms: wait.from_ms,
            min_ms: wait.ms,
            end: next_ms.map_or(End::Unseen, |at_ms| End::Within(at_ms - wait.from_ms)),
        }
    });

    // A write that was already under way may have been committed before a fault, so only a new one counts.
    let sent_ms = writes.iter().map(|write| write.asked_ms);
    let last_sent_ms = sent_ms.filter(|at_ms| *at_ms < faults_end_ms).max();
    Waits {
        writers: "the run's own clients",
        bounds: bounds.collect(),
        measured_until_ms: last_sent_ms.map_or(0, |at_ms| at_ms + 1),
    }
}

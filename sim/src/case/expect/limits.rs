//! Evaluates the expectations that limit an outage, the wait for a certificate, or a counter.

use checkers::coverage;
use checkers::wording::{counted, list};

use crate::case::RunSpec;
use crate::case::availability::certificate_waits;
use crate::case::availability::outage::{has_test_writes, steps_that_struck, tick_waits};
use crate::case::availability::sidelined::{self, Sidelined};
use crate::case::report::Report;
use crate::case::verdict::Verdict;
use crate::faults::duration::duration;
use crate::faults::moments::Moments;
use crate::faults::timeline::{AttemptResult, Event};
use crate::support::availability::longest;
use crate::support::latency::polled_bound_ms;

/// Counters of the built-in clients that a report omits when they are 0, as it does with coverage states.
const OUTCOMES: [&str; 5] = [
    "done",
    "refused",
    "unknown",
    "answered by a retry",
    "requests without an answer",
];

/// Judges `writes resume within` by the test writes, or else by the run's own clients.
pub(super) fn check_writes_resume(events: &[Event], within_ms: u64, faults_end_ms: u64) -> Verdict {
    if has_test_writes(events) {
        check_test_writes(events, within_ms, faults_end_ms)
    } else {
        check_own_writes(events, within_ms, faults_end_ms)
    }
}

/// Checks that no tick waited longer than `within_ms`. A wait that outlasts the faults counts in full.
fn check_test_writes(events: &[Event], within_ms: u64, faults_end_ms: u64) -> Verdict {
    let waits = tick_waits(events, events.last().map_or(0, |event| event.at_ms));
    let Some(outage) = longest(&waits) else {
        return Verdict::NotChecked("no test write was sent".into());
    };
    let waited = format!(
        "{}, from {}",
        duration(outage.ms),
        Moments::of(events).as_written(outage.from_ms)
    );
    let steps = steps_that_struck(events, faults_end_ms);

    if outage.ms > within_ms {
        let suspects_ms = steps
            .iter()
            .map(|(at_ms, ..)| *at_ms)
            .filter(|at_ms| *at_ms <= outage.from_ms + within_ms);
        let mut why = format!("no test write was confirmed for {waited}");
        if let Some(nearest_ms) = suspects_ms.min_by_key(|at_ms| at_ms.abs_diff(outage.from_ms)) {
            why += &format!(", after {}", describe_step(events, &steps, nearest_ms));
        }
        return Verdict::wrong(why);
    }
    if waits.iter().any(|wait| wait.ongoing) {
        return Verdict::NotChecked("the run ended while writes were waiting".into());
    }

    let measured_until_ms = waits.last().map_or(0, |wait| wait.from_ms + wait.ms);
    if !steps
        .iter()
        .any(|(at_ms, _, is_fault)| *is_fault && *at_ms < measured_until_ms)
    {
        return Verdict::NotChecked("no write was sent after a fault".into());
    }
    Verdict::Met(format!(
        "{} of test writes; the longest wait was {waited}",
        counted(waits.len() as u64, "tick(s)")
    ))
}

fn describe_step(events: &[Event], steps: &[(u64, String, bool)], at_ms: u64) -> String {
    let causes = steps
        .iter()
        .filter(|(step_ms, ..)| *step_ms == at_ms)
        .map(|(_, cause, _)| cause);
    format!(
        "the step at {} ({})",
        Moments::of(events).as_written(at_ms),
        list(causes)
    )
}

/// Checks that after every fault step and every exit of a process before `faults_end_ms`, some node
/// acknowledges a new write within `within_ms`. Time counts only from when a client waits for a write, so
/// that idle clients don't look like an outage. Nor do those that wait at a [sidelined] node.
fn check_own_writes(events: &[Event], within_ms: u64, faults_end_ms: u64) -> Verdict {
    let writes = Sidelined::of(events).leave_out(&sidelined::writes(events));
    let end_ms = events.last().map_or(0, |event| event.at_ms);
    // The wait for a write from `from_ms` on, when it began, and whether it ended. `None` if no client waited
    // before the faults ended.
    let wait_from = |from_ms: u64| {
        let later = || writes.iter().filter(|(at_ms, _)| *at_ms > from_ms);
        // A write that was already under way may have been committed before, so its success proves nothing.
        let waiting = later().filter(|(_, write)| match write.heard {
            AttemptResult::Done => write.asked_ms >= from_ms,
            AttemptResult::Refused(..) => false,
            AttemptResult::Unsure(_) | AttemptResult::NoResponse => true,
        });
        let since_ms = waiting.map(|(_, write)| write.asked_ms.max(from_ms)).min();
        let since_ms = since_ms.filter(|since_ms| *since_ms < faults_end_ms)?;
        let resumed =
            later().find(|(_, write)| write.heard == AttemptResult::Done && write.asked_ms >= from_ms);
        Some((
            resumed.map_or(end_ms, |(at_ms, _)| *at_ms) - since_ms,
            since_ms,
            resumed.is_some(),
        ))
    };
    let acknowledged = writes
        .iter()
        .filter(|(_, write)| write.heard == AttemptResult::Done);
    let acknowledged_ms: Vec<u64> = acknowledged.map(|(at_ms, _)| *at_ms).chain([end_ms]).collect();
    let steps = steps_that_struck(events, faults_end_ms);
    // The longest outage after each fault, counting simultaneous steps once.
    let mut outages: Vec<(u64, u64, u64)> = Vec::new();
    for (fault_ms, _, is_fault) in &steps {
        let Some((mut waited_ms, mut since_ms, mut has_resumed)) = wait_from(*fault_ms) else {
            continue;
        };
        // A step may take effect only after further writes, as an admin command does.
        let next_ms = steps.iter().map(|step| step.0).find(|at_ms| at_ms > fault_ms);
        let window = *fault_ms..next_ms.unwrap_or(faults_end_ms);
        for gap in acknowledged_ms.windows(2) {
            if window.contains(&gap[0])
                && gap[1] - gap[0] > waited_ms
                && let Some(later) = wait_from(gap[0]).filter(|(later_ms, ..)| *later_ms > waited_ms)
            {
                (waited_ms, since_ms, has_resumed) = later;
            }
        }
        // An outage begins with the last acknowledgement, which comes just before the fault that causes it.
        // So the nearest step is blamed.
        let faults_ms = steps.iter().filter(|step| step.2).map(|step| step.0);
        let overdue_ms = since_ms + waited_ms.min(within_ms);
        let later_ms = Vec::from_iter(faults_ms.filter(|at_ms| fault_ms < at_ms && *at_ms <= overdue_ms));
        let suspects = std::iter::once(*fault_ms).chain(later_ms.iter().copied());
        let blamed_ms = suspects
            .min_by_key(|at_ms| at_ms.abs_diff(since_ms))
            .unwrap_or(*fault_ms);
        if waited_ms > within_ms {
            let describe = |at_ms: u64| describe_step(events, &steps, at_ms);
            let next_ms = later_ms.into_iter().find(|at_ms| *at_ms > blamed_ms);
            let next = next_ms.map(|at_ms| format!(", which was followed by {}", describe(at_ms)));
            let waited = duration(waited_ms);
            let blamed = describe(blamed_ms);
            let next = next.unwrap_or_default();
            return Verdict::wrong(format!(
                "no write was acknowledged for {waited} after {blamed}{next}"
            ));
        }
        if !has_resumed {
            return Verdict::NotChecked("the run ended while writes were waiting".into());
        }
        outages.extend(is_fault.then_some((waited_ms, blamed_ms, *fault_ms)));
    }
    outages.dedup();
    match outages.iter().max() {
        None => Verdict::NotChecked("no write was sent after a fault".into()),
        Some((waited_ms, at_ms, _)) => Verdict::Met(format!(
            "{}; the longest wait was {}, after {}",
            counted(outages.len() as u64, "fault(s)"),
            duration(*waited_ms),
            Moments::of(events).as_written(*at_ms)
        )),
    }
}

/// Checks that no block with seals from before `faults_end_ms` waited longer than `within_ms` for its
/// certificate. A wait that outlasts the faults counts in full.
pub(super) fn check_certificates(
    events: &[Event],
    within_ms: u64,
    faults_end_ms: u64,
    is_polled: bool,
) -> Verdict {
    let end_ms = events.last().map_or(0, |event| event.at_ms + 1);
    let mut waits = certificate_waits(events, end_ms);
    waits.retain(|wait| wait.from_ms < faults_end_ms);
    let Some(worst) = longest(&waits) else {
        return Verdict::NotChecked("nothing was sealed".into());
    };

    let length = if is_polled {
        format!("up to {}", duration(polled_bound_ms(worst.ms)))
    } else {
        duration(worst.ms)
    };
    let waited = format!("{length}, from {}", Moments::of(events).as_written(worst.from_ms));
    if worst.ms > within_ms {
        return Verdict::wrong(format!("a seal had no certificate for {waited}"));
    }
    if waits.iter().any(|wait| wait.ongoing) {
        return Verdict::NotChecked("the run ended while a seal was waiting".into());
    }

    // A fault that stops all sealing leaves only the seals from before it, which say nothing about it.
    let steps = steps_that_struck(events, faults_end_ms);
    let last_fault = steps.iter().rfind(|(.., is_fault)| *is_fault);
    if let Some((fault_ms, ..)) = last_fault
        && waits.iter().all(|wait| wait.from_ms + wait.ms < *fault_ms)
    {
        return Verdict::NotChecked(format!(
            "nothing was sealed after {}",
            describe_step(events, &steps, *fault_ms)
        ));
    }

    Verdict::Met(format!(
        "{}; the longest wait was {waited}",
        counted(waits.len() as u64, "block(s) with seals")
    ))
}

/// Checks that a counter is at most `limit`. A counter that the report lacks is 0 only if this kind of run is
/// known to count it.
pub(super) fn check_at_most(case: &RunSpec, report: &Report, limit: u64, counter: &str) -> Verdict {
    if case.has_programs() && OUTCOMES.contains(&counter) {
        return Verdict::NotChecked("this counter leaves out the requests of programs".into());
    }
    let is_counted = if case.parties {
        coverage::PARTIES.contains(&counter)
    } else {
        coverage::STATES.contains(&counter) || OUTCOMES.contains(&counter)
    };
    let had_workload = report
        .counts
        .get("operations")
        .is_some_and(|operations| *operations > 0);
    let found = report.counts.get(counter).max(report.reached.get(counter));
    match found.copied().or((is_counted && had_workload).then_some(0)) {
        Some(found) if found <= limit => Verdict::Met(format!("the count is {found}")),
        Some(found) => Verdict::wrong(format!("the count is {found}")),
        None => unknown_counter(report, counter),
    }
}

pub(super) fn unknown_counter(report: &Report, counter: &str) -> Verdict {
    let mut known: Vec<&str> = report
        .counts
        .keys()
        .chain(report.reached.keys())
        .copied()
        .collect();
    // Reports shorten the list, so the likeliest names come first.
    let shared = |name: &str| {
        name.chars()
            .zip(counter.chars())
            .take_while(|(a, b)| a == b)
            .count()
    };
    known.sort_by_key(|name| std::cmp::Reverse(shared(name)));
    Verdict::NotChecked(format!("no such counter; the report has {}", known.join(", ")))
}

#[cfg(test)]
mod tests {
    use super::AttemptResult::{Done, NoResponse};
    use super::*;
    use crate::faults::Fault;
    use crate::faults::timeline::{Attempt, EventKind};
    use crate::support::trace::Origin;

    /// Judges writes, each with its start, end and result, after a partition at 1 s.
    fn judge(writes: &[(u64, u64, AttemptResult)], within_ms: u64) -> Verdict {
        judge_with(&[], writes, within_ms)
    }

    /// Like [`judge`], with further faults.
    fn judge_with(faults: &[(u64, Fault)], writes: &[(u64, u64, AttemptResult)], within_ms: u64) -> Verdict {
        let write = |(asked_ms, at_ms, heard): (u64, u64, AttemptResult)| {
            let (key, action) = ("c1-1".into(), "balancing.seal".into());
            (
                at_ms,
                EventKind::Attempt(Attempt {
                    key,
                    node: 1,
                    action,
                    asked_ms,
                    heard,
                }),
            )
        };
        let events =
            std::iter::once((1_000, EventKind::Fault(Fault::Ring))).chain(writes.iter().cloned().map(write));
        let who = Origin::World;
        let events = events.chain(
            faults
                .iter()
                .map(|(at_ms, fault)| (*at_ms, EventKind::Fault(fault.clone()))),
        );
        let mut events: Vec<Event> = events.map(|(at_ms, what)| Event { at_ms, who, what }).collect();
        events.sort_by_key(|event| event.at_ms);
        check_writes_resume(&events, within_ms, 9_000)
    }

    #[test]
    fn an_outage_lasts_from_the_first_waiting_write_to_a_new_acknowledgement() {
        let busy = [(990, 1_001, Done), (995, 2_000, NoResponse), (2_400, 2_500, Done)];
        let evidence = "1 fault; the longest wait was 1500ms, after 1s";
        assert_eq!(judge(&busy, 1_500), Verdict::Met(evidence.into()));
        assert!(judge(&busy, 1_499).is_violated());
        assert!(
            judge(&[(990, 1_001, Done), (7_000, 7_010, Done)], 10).is_met(),
            "the clients were idle"
        );
        assert!(judge(&[(1_000, 4_000, NoResponse)], 2_000).is_violated());
    }

    #[test]
    fn an_outage_that_begins_after_further_writes_counts() {
        let delayed = [
            (1_000, 1_010, Done),
            (1_010, 3_000, NoResponse),
            (3_000, 3_010, Done),
        ];
        assert!(judge(&delayed, 2_000).is_met());
        assert!(judge(&delayed, 1_999).is_violated());
    }

    #[test]
    fn an_outage_is_blamed_on_the_fault_that_is_nearest_to_its_start() {
        let (shatter, step) = ([(4_000, Fault::Shatter)], "after the step at");
        let late = [
            (1_000, 1_010, Done),
            (3_980, 3_990, Done),
            (3_995, 8_000, NoResponse),
            (8_000, 8_010, Done),
        ];
        let why = judge_with(&shatter, &late, 3_000).detail();
        assert!(
            why.ends_with(&format!("4015ms {step} 4s ({})", Fault::Shatter)),
            "{why}"
        );
        assert!(
            judge_with(&shatter, &late, 5_000)
                .detail()
                .ends_with("4015ms, after 4s")
        );

        let early = [
            (1_000, 1_010, Done),
            (1_500, 8_000, NoResponse),
            (8_000, 8_010, Done),
        ];
        let why = judge_with(&shatter, &early, 3_000).detail();
        assert!(
            why.contains(&format!("{step} 1s")) && why.contains("followed by the step at 4s"),
            "{why}"
        );
    }

    #[test]
    fn a_fault_that_never_struck_is_no_step() {
        let (due_ms, fault, who) = (1_000, Fault::CrashAtChange, Origin::World);
        let injected = EventKind::Fault(fault.clone());
        let events = [
            (due_ms, injected),
            (
                9_000,
                EventKind::Missed {
                    due_ms,
                    fault,
                    why: "",
                },
            ),
        ];
        let events = events.map(|(at_ms, what)| Event { at_ms, who, what });
        assert_eq!(steps_that_struck(&events[..1], 9_000).len(), 1);
        assert_eq!(steps_that_struck(&events, 9_000), []);
    }

    /// Judges blocks, each with the times of its creation and its certificate, after a partition at 1 s in a
    /// run of 20 s.
    fn judge_blocks(blocks: &[(u64, Option<u64>)], within_ms: u64) -> Verdict {
        let mut events = vec![(1_000, EventKind::Fault(Fault::Ring)), (20_000, EventKind::Quiet)];
        for (index, (made_ms, certified_ms)) in (1..).zip(blocks) {
            let block = EventKind::NewestBlock {
                index,
                digest: String::new(),
                new_seals: 1,
            };
            events.push((*made_ms, block));
            events.extend(certified_ms.map(|at_ms| (at_ms, EventKind::Certified(index, index))));
        }
        events.sort_by_key(|(at_ms, _)| *at_ms);

        let who = Origin::World;
        let events = Vec::from_iter(events.into_iter().map(|(at_ms, what)| Event { at_ms, who, what }));
        check_certificates(&events, within_ms, 9_000, false)
    }

    #[test]
    fn the_wait_for_a_certificate_counts_in_full_and_needs_a_seal_after_the_fault() {
        for (blocks, within_ms, expected) in [
            (&[(2_000, Some(5_000))][..], 3_000, "met"),
            (&[(2_000, Some(5_001))], 3_000, "violated"),
            (&[(8_000, Some(12_000))], 3_000, "violated"),
            (&[(8_000, None)], 3_000, "violated"),
            (&[(8_000, None)], 60_000, "not checked"),
            // The final checks seal too, amid faults of their own.
            (&[(2_000, Some(2_010)), (9_000, Some(19_000))], 3_000, "met"),
            (&[(500, Some(510))], 3_000, "not checked"),
            (&[], 3_000, "not checked"),
        ] {
            assert_eq!(judge_blocks(blocks, within_ms).status(), expected, "{blocks:?}");
        }
    }

    #[test]
    fn without_a_new_write_nothing_is_checked() {
        for writes in [
            &[][..],
            &[(990, 1_001, Done)],
            &[(9_500, 9_510, Done)],
            &[(1_000, 1_500, NoResponse)],
        ] {
            assert!(
                matches!(judge(writes, 2_000), Verdict::NotChecked(_)),
                "{writes:?}"
            );
        }
    }
}

//! Evaluates the expectations that limit a counter.

use checkers::coverage;

use crate::outcome::Report;
use crate::report::verdict::Verdict;
use crate::scenario::RunSpec;

/// Counters of the built-in clients that a report omits when they are 0, as it does with coverage states.
const OUTCOMES: [&str; 5] = [
    "done",
    "refused",
    "unknown",
    "answered by a retry",
    "requests without an answer",
];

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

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

pub(super) fn check_at_least(report: &Report, min: u64, counter: &str) -> Verdict {
    match report.counts.get(counter).or(report.reached.get(counter)) {
        Some(&found) => Verdict::met_if(found >= min, format!("the count is {found}")),
        None => unknown_counter(report, counter),
    }
}

/// Checks that a counter is at most `limit`. A counter that the report lacks is 0 only if this kind of run is
/// known to count it.
pub(super) fn check_at_most(case: &RunSpec, report: &Report, limit: u64, counter: &str) -> Verdict {
    if case.has_programs() && OUTCOMES.contains(&counter) {
        return Verdict::NotChecked("this counter leaves out the requests of programs".into());
    }
    if let Some(&found) = report.counts.get(counter).max(report.reached.get(counter)) {
        return Verdict::met_if(found <= limit, format!("the count is {found}"));
    }

    let is_counted = if case.parties {
        coverage::PARTIES.contains(&counter)
    } else {
        coverage::STATES.contains(&counter) || OUTCOMES.contains(&counter)
    };
    let had_workload = report.counts.get("operations") > Some(&0);
    if is_counted && had_workload {
        return Verdict::Met("the count is 0".into());
    }
    unknown_counter(report, counter)
}

fn unknown_counter(report: &Report, counter: &str) -> Verdict {
    let mut known = Vec::from_iter(report.counts.keys().chain(report.reached.keys()).copied());

    // Reports shorten the list, so the likeliest names come first.
    let common_prefix = |name: &str| {
        let pairs = name.chars().zip(counter.chars());
        pairs.take_while(|(a, b)| a == b).count()
    };
    known.sort_by_key(|name| std::cmp::Reverse(common_prefix(name)));
    Verdict::NotChecked(format!("no such counter; the report has {}", known.join(", ")))
}

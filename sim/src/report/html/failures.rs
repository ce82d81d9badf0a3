//! What made a run fail, when, and under which faults. A failed run's page begins with this.

use std::fmt::Write as _;
use std::ops::RangeInclusive;

use checkers::wording::counted;
use checkers::{Checker, Violation};

use super::named_faults::NamedFault;
use super::{escaped, late_values};
use crate::faults::moments::Moments;
use crate::outcome::trade::NO_BILLS;
use crate::report::assessment::Assessment;
use crate::report::availability::Wait;
use crate::report::related::Line;
use crate::report::text::findings::{self, shortened};
use crate::report::text::timeline_lines;
use crate::report::uncertified::lack_of_signers;
use crate::report::verdict::Verdict;
use crate::scenario::{Expect, RunSpec};

const MAX_REASON_CHARS: usize = 600;
const MAX_FAULTS: usize = 4;
/// The most events that are listed of a missed wait.
const MAX_EVENTS: usize = 8;

/// A violated guarantee, an unmet expectation, or a trade without bills.
pub(crate) struct Failure {
    /// A clause, such as "agreement is violated".
    pub(super) what: String,
    pub(super) reason: String,
    pub(super) when: When,
    /// The guarantee, if it is one that failed.
    pub(super) violated: Option<Checker>,
    /// Sentences about the faults that were in force, and what they held up.
    pub(super) circumstances: Vec<String>,
}

#[derive(Clone, Copy)]
pub(super) enum When {
    At(u64),
    /// A wait outlasted its limit.
    Overdue {
        wait: Wait,
        limit_ms: u64,
    },
    /// Only the whole run, which ended at this time, shows the failure.
    End(u64),
}

impl When {
    pub(super) fn at_ms(self) -> u64 {
        match self {
            When::At(at_ms) | When::End(at_ms) => at_ms,
            // A wait for something that can't come any more may be shorter than its limit.
            When::Overdue { wait, limit_ms } => wait.from_ms + limit_ms.min(wait.ms),
        }
    }

    /// The time in which faults may have caused the failure.
    pub(super) fn period(self) -> RangeInclusive<u64> {
        match self {
            When::At(at_ms) => at_ms..=at_ms,
            When::Overdue { wait, .. } => wait.from_ms..=wait.from_ms + wait.ms,
            When::End(end_ms) => 0..=end_ms,
        }
    }
}

/// The failures in chronological order. A run that passed has none.
pub(super) fn find(case: &RunSpec, assessment: &Assessment, faults: &[NamedFault]) -> Vec<Failure> {
    let mut failures = violations(case, assessment);

    let verdicts = assessment.expectations.iter().skip(1);
    for (expect, (_, verdict)) in case.expect.iter().zip(verdicts) {
        failures.extend(unmet(expect, verdict, case, assessment));
    }
    if case.fails_without_bills(assessment.report) {
        failures.push(missing_bills(case, assessment));
    }

    // A violation ends the run, and so comes before all that the early end has left unchecked.
    failures.sort_by_key(|failure| (matches!(failure.when, When::End(_)), failure.when.at_ms()));
    for failure in &mut failures {
        let of_faults = circumstances(failure.when, faults, assessment);
        failure.circumstances.splice(..0, of_faults);
    }
    failures
}

/// The guarantee that an expectation only restates.
fn restated(expect: &Expect) -> Option<Checker> {
    match expect {
        Expect::NothingLost => Some(Checker::Durability),
        Expect::Agreement | Expect::NodesAgree => Some(Checker::Agreement),
        _ => None,
    }
}

/// The first violation of each guarantee, unless the scenario expects it.
fn violations(case: &RunSpec, assessment: &Assessment) -> Vec<Failure> {
    let mut named = Vec::from_iter(case.expect.iter().filter_map(Expect::broken));
    let mut failures = Vec::new();
    for Violation { at_ms, checker, what } in &assessment.report.violations {
        if named.contains(checker) {
            continue;
        }
        named.push(*checker);

        let mut clause = format!("{checker} is violated");
        if let Some(expect) = case
            .expect
            .iter()
            .find(|expect| restated(expect) == Some(*checker))
        {
            let _ = write!(clause, ", so “{expect}” is not met");
        }
        failures.push(Failure {
            violated: Some(*checker),
            ..Failure::new(clause, what, When::At(*at_ms))
        });
    }
    failures
}

fn unmet(expect: &Expect, verdict: &Verdict, case: &RunSpec, assessment: &Assessment) -> Option<Failure> {
    let report = assessment.report;
    let at_end = When::End(report.end_ms());
    let reason = match verdict {
        Verdict::Met(_) | Verdict::OnlySimulated => return None,
        Verdict::NotChecked(why) => {
            return Some(Failure::new(format!("“{expect}” was not checked"), why, at_end));
        }
        Verdict::Violated(_, reason) => reason,
    };

    let is_expected = |checker| case.expect.contains(&Expect::Breaks(checker));
    if *expect == Expect::Promises || restated(expect).is_some_and(|checker| !is_expected(checker)) {
        // The violation stands for it.
        return None;
    }

    let when = match (
        expect.in_virtual_time(),
        expect.wait(case, report),
        expect.limit_ms(),
    ) {
        (_, Some(wait), Some(limit_ms)) => When::Overdue { wait, limit_ms },
        (Expect::Leads(_, at_ms) | Expect::Acknowledges { to_ms: at_ms, .. }, ..) => {
            When::At(report.end_ms().min(*at_ms))
        }
        _ => at_end,
    };

    let mut failure = Failure::new(format!("“{expect}” is not met"), reason, when);
    if let Expect::FinalSealsWithin(_) = expect.in_virtual_time()
        && let When::Overdue { wait, .. } = when
        && let Some(trade) = &case.trade
    {
        failure.circumstances =
            late_values::describe(&report.timeline.events, trade, wait.from_ms, when.at_ms());
    }
    Some(failure)
}

fn missing_bills(case: &RunSpec, assessment: &Assessment) -> Failure {
    let what = NO_BILLS.to_owned();
    if let Some(shortage) = assessment.guarantees.shortage {
        return Failure::new(what, &shortage.describe(), When::At(shortage.from_ms));
    }

    let reason = if case.has_log_forger() {
        "a run in which a node forges the log has no final checks, in which the bills are read"
    } else {
        "the run ended before the nodes had returned them"
    };
    Failure::new(what, reason, When::End(assessment.report.end_ms()))
}

fn circumstances(when: When, faults: &[NamedFault], assessment: &Assessment) -> Vec<String> {
    let period = when.period();
    let begun = faults.iter().filter(|fault| fault.lasts.start <= *period.end());
    let (mut suspects, earlier): (Vec<_>, Vec<_>) =
        begun.partition(|fault| fault.lasts.end >= *period.start());

    let mut heading = match when {
        When::At(_) => "Fault at that moment",
        When::Overdue { .. } => "Fault during the wait",
        // The picture below shows all of them.
        When::End(_) => return Vec::new(),
    };
    if suspects.is_empty() {
        heading = "No fault was in force. The last one before";
        suspects.extend(earlier.into_iter().max_by_key(|fault| fault.lasts.end));
    }
    if suspects.is_empty() {
        return vec!["No fault had struck by then.".to_owned()];
    }

    let mut sentences = Vec::new();
    for fault in suspects.iter().take(MAX_FAULTS) {
        sentences.push(format!("{heading}: {}.", describe(fault, &assessment.moments)));
    }
    if suspects.len() > MAX_FAULTS {
        let others = counted((suspects.len() - MAX_FAULTS) as u64, "more fault(s)");
        sentences.push(format!("The picture has {others} of that time."));
    }

    if let When::Overdue { .. } = when
        && let Some(why) = lack_of_signers(&assessment.report.timeline.events, when.at_ms())
    {
        sentences.push(format!("Nothing could be certified then, because {why}."));
    }
    sentences
}

fn describe(fault: &NamedFault, moments: &Moments) -> String {
    let from = moments.at(fault.lasts.start);
    if fault.lasts.is_empty() {
        return format!("{} ({from})", fault.description);
    }
    format!(
        "{} ({from} to {})",
        fault.description,
        moments.at(fault.lasts.end)
    )
}

impl Failure {
    fn new(what: String, reason: &str, when: When) -> Self {
        Failure {
            what,
            reason: shortened(reason, MAX_REASON_CHARS),
            when,
            violated: None,
            circumstances: Vec::new(),
        }
    }

    /// The part of the page's address that leads to the failure's moment.
    pub(super) fn anchor(&self) -> String {
        format!("at={}", self.when.at_ms())
    }
}

/// Lists the failures, each with a link to its moment. Only the first has the events of its wait unfolded,
/// so that the picture stays in sight.
pub(super) fn render(failures: &[Failure], case: &RunSpec, assessment: &Assessment) -> String {
    if failures.is_empty() {
        return String::new();
    }

    let moments = &assessment.moments;
    let lines = timeline_lines(case, assessment.report);
    let mut html = "<ul class=\"failures\">\n".to_owned();
    for (position, failure) in failures.iter().enumerate() {
        let at = moments.at(failure.when.at_ms());
        let link = match failure.when {
            When::At(_) => format!("at {at}"),
            When::Overdue { wait, limit_ms } if wait.ms >= limit_ms => format!("the limit ran out at {at}"),
            When::Overdue { .. } => format!("still waiting at {at}"),
            When::End(_) => format!("at the end of the run, {at}"),
        };
        let _ = write!(
            html,
            "<li><b>{}</b> · <a href=\"#{}\">{link}</a><p>Reason: {}.</p>",
            escaped(&failure.what),
            failure.anchor(),
            escaped(&failure.reason)
        );

        for sentence in &failure.circumstances {
            let _ = write!(html, "<p>{}</p>", escaped(sentence));
        }
        if let When::Overdue { .. } = failure.when {
            html += &events_during(&failure.when.period(), &lines, moments, position == 0);
        }
        html += "</li>\n";
    }
    html + "</ul>"
}

fn events_during(wait: &RangeInclusive<u64>, lines: &[Line], moments: &Moments, is_open: bool) -> String {
    let during = Vec::from_iter(lines.iter().filter(|line| wait.contains(&line.at_ms)));
    if during.is_empty() {
        return String::new();
    }

    let shown = during.iter().take(MAX_EVENTS);
    let mut shown = Vec::from_iter(shown.map(|line| findings::event(line, moments)));
    if during.len() > MAX_EVENTS {
        shown.push(format!(
            "and {}",
            counted((during.len() - MAX_EVENTS) as u64, "more event(s)")
        ));
    }

    let open = if is_open { " open" } else { "" };
    format!(
        "<details{open}><summary>what happened during the wait</summary><pre>{}</pre></details>",
        escaped(&shown.join("\n"))
    )
}

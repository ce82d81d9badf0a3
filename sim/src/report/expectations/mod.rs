//! Judges a scenario's expectations by the result of its run.

mod counters;
mod deadline;
mod evaluate;

use std::ops::RangeInclusive;

use checkers::Checker;
use checkers::evidence::Unchecked;

use self::counters::{check_at_least, check_at_most};
use self::evaluate::{
    check_acknowledges, check_acknowledges_none, check_all_certified, check_leads, check_minority_refuses,
    first_event,
};
use super::guarantees::Guarantees;
use super::verdict::Verdict;
use crate::faults::moments::Moments;
use crate::faults::timeline::EventKind;
use crate::outcome::trade::NO_BILLS;
use crate::outcome::{Report, only_simulated};
use crate::scenario::expect::{Claim, CommunityExpectation};
use crate::scenario::{Expect, RunSpec};

impl RunSpec {
    /// Returns the unmet expectations, each with its reason. The implicit expectation that all guarantees
    /// hold is left out.
    pub fn unmet(&self, report: &Report) -> Vec<String> {
        let mut unmet = Vec::new();
        for expect in &self.expect {
            let verdict = expect.verdict(self, report);
            if !verdict.is_met() {
                unmet.push(format!("{expect}: {}", verdict.detail()));
            }
        }

        if self.fails_without_bills(report) {
            unmet.push(NO_BILLS.to_owned());
        }
        unmet
    }

    /// The part of [`RunSpec::unmet`] that had nothing to check in this run. A counter that never appeared is
    /// not among it, because a bug can cause that.
    pub(crate) fn inconclusive(&self, report: &Report) -> Vec<String> {
        let ended_early = Guarantees::of(report).evidence.ended_early();

        let mut inconclusive = Vec::new();
        for expect in &self.expect {
            let is_of_counter = matches!(expect, Expect::AtLeast(..) | Expect::AtMost(..));
            if is_of_counter && !ended_early {
                continue;
            }
            if let verdict @ Verdict::NotChecked(_) = expect.verdict(self, report) {
                inconclusive.push(format!("{expect}: {}", verdict.detail()));
            }
        }
        inconclusive
    }

    /// Returns the text and the verdict of each expectation. The first is the implicit one, that no
    /// unexpected violation occurred.
    pub(crate) fn verdicts(&self, report: &Report) -> Vec<(String, Verdict)> {
        let implicit = if self.expect.iter().any(|expect| expect.broken().is_some()) {
            "every other promise holds"
        } else {
            "every promise holds"
        };

        let mut verdicts = vec![(implicit.to_owned(), Expect::Promises.verdict(self, report))];
        let explicit = self.expect.iter();
        verdicts.extend(explicit.map(|expect| (expect.to_string(), expect.verdict(self, report))));
        verdicts
    }
}

impl Expect {
    /// Evaluates the expectation against the report of a run.
    pub(crate) fn verdict(&self, case: &RunSpec, report: &Report) -> Verdict {
        if let Expect::AtLeast(_, counter) | Expect::AtMost(_, counter) = self
            && report.is_real()
            && only_simulated::is_counter(counter)
        {
            return Verdict::OnlySimulated;
        }

        let guarantees = Guarantees::of(report);
        let verdict = self.evaluate(case, report, &guarantees);
        if guarantees.evidence.ended_early() && !self.is_decided(&verdict, case, report.end_ms()) {
            Verdict::NotChecked(Unchecked::EndedEarly.to_string())
        } else {
            verdict
        }
    }

    /// Whether the verdict on a run that ended early, at `end_ms`, would have been the same had the run
    /// continued.
    fn is_decided(&self, verdict: &Verdict, case: &RunSpec, end_ms: u64) -> bool {
        let reached = |ms: u64| end_ms >= ms.min(case.duration_ms);
        match self {
            Expect::Promises
            | Expect::Breaks(_)
            | Expect::NothingLost
            | Expect::Agreement
            | Expect::NodesAgree => true,
            Expect::Alarm(_) | Expect::Refuses(..) | Expect::Stops(_) | Expect::AtLeast(..) => {
                verdict.is_met()
            }
            Expect::Acknowledges { yes: true, to_ms, .. } => verdict.is_met() || reached(*to_ms),
            Expect::Acknowledges { to_ms, .. } => verdict.is_violated() || reached(*to_ms),
            Expect::MinorityRefuses
            | Expect::Answers(..)
            | Expect::WritesResume(_)
            | Expect::CertificatesWithin(_) => verdict.is_violated() || reached(case.duration_ms),
            // It is met only if the final seals were read.
            Expect::FinalSealsWithin(_) => true,
            Expect::Leads(_, at_ms) => reached(*at_ms),
            // A later fault would have moved the start of the wait.
            Expect::Leader(_) | Expect::CatchesUp(..) => reached(case.duration_ms),
            Expect::AtMost(..) => verdict.is_violated(),
            // It has already taken an early end into account.
            Expect::Community(_) => true,
            // These are about the final state.
            Expect::Certified => false,
        }
    }

    /// Evaluates the expectation on what the run has recorded.
    fn evaluate(&self, case: &RunSpec, report: &Report, guarantees: &Guarantees) -> Verdict {
        let events = &report.timeline.events;
        match self {
            Expect::Promises => {
                guarantees.all_except(&Vec::from_iter(case.expect.iter().filter_map(Expect::broken)))
            }
            Expect::Breaks(checker) => check_breaks(guarantees, *checker),
            Expect::NothingLost => guarantees.verdict(Checker::Durability),
            Expect::Agreement | Expect::NodesAgree => guarantees.verdict(Checker::Agreement),
            Expect::Certified => check_all_certified(case, events),
            Expect::Leader(limit_ms)
            | Expect::Answers(_, limit_ms)
            | Expect::CatchesUp(_, limit_ms)
            | Expect::WritesResume(limit_ms)
            | Expect::CertificatesWithin(limit_ms)
            | Expect::FinalSealsWithin(limit_ms) => {
                deadline::judge(self.measure(case, report), *limit_ms, &Moments::of(events))
            }
            Expect::Leads(node, at_ms) => check_leads(events, *node, *at_ms),
            Expect::MinorityRefuses => check_minority_refuses(events),
            Expect::Acknowledges {
                node,
                yes,
                from_ms,
                to_ms,
            } => {
                if *yes {
                    check_acknowledges(events, *node, *from_ms..*to_ms)
                } else {
                    check_acknowledges_none(events, &[(*node, *from_ms..*to_ms)])
                }
            }
            Expect::Alarm(node) => {
                let is_alarm = |what: &EventKind| matches!(what, EventKind::Alarm(_));
                first_event(events, *node, is_alarm, "alarm(s)", "the node raised no alarm")
            }
            Expect::Refuses(..) if !report.counts.contains_key("a forgery refused") => {
                Verdict::NotChecked("this kind of run doesn't record refusals".into())
            }
            Expect::Refuses(node, forger) => {
                let names_it =
                    |what: &EventKind| matches!(what, EventKind::Refuses { sender, .. } if sender == forger);
                let why_none = "no notice names that sender";
                first_event(events, *node, names_it, "notice(s)", why_none)
            }
            Expect::Stops(node) => {
                let is_exit = |what: &EventKind| matches!(what, EventKind::Stopped(_));
                first_event(events, *node, is_exit, "exit(s)", "the node never stopped")
            }
            Expect::AtLeast(n, counter) => check_at_least(report, *n, counter),
            Expect::AtMost(n, counter) => check_at_most(case, report, *n, counter),
            Expect::Community(expectation) => expectation.verdict(case, report),
        }
    }
}

fn check_breaks(guarantees: &Guarantees, checker: Checker) -> Verdict {
    match guarantees.verdict(checker) {
        Verdict::Violated(_, what) => Verdict::Met(what),
        // These record no evidence in most runs, so its absence doesn't mean that they were not checked.
        _ if !checker.is_suggested() => Verdict::wrong("that checker reported no violation".to_owned()),
        Verdict::Met(evidence) => Verdict::wrong(format!("that checker reported no violation: {evidence}")),
        unchecked => unchecked,
    }
}

impl CommunityExpectation {
    fn verdict(&self, case: &RunSpec, report: &Report) -> Verdict {
        match &self.claim {
            Claim::Within(allowed) => self.check_measured(report, allowed),
            Claim::Translated(expect) => expect.verdict(case, report),
        }
    }

    fn check_measured(&self, report: &Report, allowed: &RangeInclusive<i64>) -> Verdict {
        for event in &report.timeline.events {
            if let EventKind::Measured {
                sentence,
                value,
                evidence,
            } = &event.what
                && *sentence == self.sentence
            {
                return Verdict::met_if(allowed.contains(value), evidence.clone());
            }
        }
        Verdict::NotChecked("the run produced no bills".into())
    }
}

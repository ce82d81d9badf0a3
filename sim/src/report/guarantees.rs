//! The verdict on each guarantee, from the violations and the evidence of a run.

use std::collections::BTreeSet;

use checkers::checker;
use checkers::evidence::Evidence;
use checkers::wording::{self, counted};

use super::verdict::Verdict;
use crate::faults::shortage::Shortage;
use crate::faults::timeline::EventKind;
use crate::outcome::{Report, only_simulated};
use crate::scenario::timing::BEYOND_TIMING;

/// The guarantees of a run. Each is named after its checker.
pub(crate) struct Guarantees<'a> {
    report: &'a Report,
    pub(crate) evidence: Evidence,
    pub(crate) shortage: Option<Shortage>,
}

impl<'a> Guarantees<'a> {
    pub(crate) fn of(report: &'a Report) -> Self {
        Guarantees {
            report,
            evidence: report.evidence(),
            shortage: Shortage::of(&report.timeline.events),
        }
    }

    /// The names of the checkers that took part in the run, in alphabetical order.
    pub(crate) fn names(&self) -> BTreeSet<&'static str> {
        let violated = self.report.violations.iter().map(|violation| violation.checker);
        self.evidence.checkers().chain(violated).collect()
    }

    /// The verdict on one guarantee.
    pub(crate) fn verdict(&self, checker: &str) -> Verdict {
        let mut violations = self.report.violations.iter();
        if let Some(first) = violations.find(|violation| violation.checker == checker) {
            return Verdict::wrong(first.what.clone());
        }
        if self.report.is_real() && only_simulated::CHECKERS.contains(&checker) {
            return Verdict::NotChecked("only the simulator can observe it".into());
        }
        if let Some(shortage) = self.shortage
            && shortage.suspends(checker)
        {
            return Verdict::NotChecked(shortage.describe());
        }
        // The checker's evidence would be from the time before or after the fault that the scenario is about.
        if matches!(
            checker,
            checker::MAJORITY_PROGRESS | checker::CERTIFICATE_PROGRESS
        ) {
            if self.had_unsupported_line() {
                return Verdict::NotChecked("the network was worse than GridSeal supports".into());
            }
            if self.report.counts.contains_key(BEYOND_TIMING) {
                return Verdict::NotChecked(
                    "the network was worse than the cluster's timing supports".into(),
                );
            }
        }
        match (
            self.evidence.describe(checker),
            &self.evidence.left_out_of(checker)[..],
        ) {
            // Equal journals without a seal say nothing about the nodes' results.
            (Ok(_), _) if checker == checker::AGREEMENT && self.has_compared_no_seal() => {
                Verdict::NotChecked("no seal was compared between nodes".into())
            }
            (Ok(counts), []) => Verdict::Met(counts),
            (Ok(counts), nodes) => Verdict::Met(format!("{counts}; {} left out", wording::nodes(nodes))),
            (Err(why), _) => Verdict::NotChecked(why.to_string()),
        }
    }

    fn has_compared_no_seal(&self) -> bool {
        self.report.has_ledger() && self.evidence.seals_compared == 0
    }

    fn had_unsupported_line(&self) -> bool {
        self.report.timeline.events.iter().any(|event| match &event.what {
            EventKind::Fault(fault) => fault
                .line_value()
                .is_some_and(|(property, value)| !property.is_supported(value)),
            _ => false,
        })
    }

    /// The verdict on all guarantees except the `expected` violations. Those that were not checked don't fail
    /// it.
    pub(crate) fn all_except(&self, expected: &[&str]) -> Verdict {
        let mut violations = self.report.violations.iter();
        if let Some(first) = violations.find(|violation| !expected.contains(&violation.checker)) {
            return Verdict::wrong(format!("{}: {}", first.checker, first.what));
        }
        let mut names = self.names();
        names.retain(|name| !expected.contains(name));
        let met = names.iter().filter(|name| self.verdict(name).is_met()).count();
        Verdict::Met(counted(met as u64, "guarantee(s) checked"))
    }
}

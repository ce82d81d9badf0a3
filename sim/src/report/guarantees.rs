//! The verdict on each guarantee, from the violations and the evidence of a run.

use std::collections::BTreeSet;

use checkers::Checker;
use checkers::evidence::Evidence;
use checkers::wording::{counted, nodes};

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

    /// The checkers that took part in the run, in alphabetical order.
    pub(crate) fn checkers(&self) -> BTreeSet<Checker> {
        let violated = self.report.violations.iter().map(|violation| violation.checker);
        self.evidence.checkers().chain(violated).collect()
    }

    /// The verdict on one guarantee.
    pub(crate) fn verdict(&self, checker: Checker) -> Verdict {
        let mut violations = self.report.violations.iter();
        if let Some(first) = violations.find(|violation| violation.checker == checker) {
            return Verdict::wrong(first.what.clone());
        }
        if let Some(why) = self.why_suspended(checker) {
            return Verdict::NotChecked(why);
        }
        let counts = match self.evidence.describe(checker) {
            Ok(counts) => counts,
            Err(why) => return Verdict::NotChecked(why.to_string()),
        };

        // Equal journals without a seal say nothing about the nodes' results.
        if checker == Checker::Agreement && self.report.has_ledger() && self.evidence.seals_compared == 0 {
            return Verdict::NotChecked("no seal was compared between nodes".into());
        }

        // The seals from before the others dropped out say nothing about the later ones.
        let left_out = self.evidence.left_out_of(checker);
        if checker == Checker::Agreement && !left_out.is_empty() && self.nodes_besides(&left_out) < 2 {
            let why = format!("without {}, no two nodes are left to compare", nodes(&left_out));
            return Verdict::NotChecked(why);
        }
        Verdict::met_without(counts, &left_out)
    }

    /// The number of nodes that have run, and are not `left_out`.
    fn nodes_besides(&self, left_out: &[u64]) -> usize {
        let mut nodes = BTreeSet::from_iter(self.report.timeline.begun.iter().map(|(node, _)| node));
        nodes.retain(|node| !left_out.contains(node));
        nodes.len()
    }

    /// Why this run can't show that a guarantee holds, whatever its checker has examined.
    fn why_suspended(&self, checker: Checker) -> Option<String> {
        if self.report.is_real() && only_simulated::CHECKERS.contains(&checker) {
            return Some("only the simulator can observe it".into());
        }
        if let Some(shortage) = self.shortage
            && shortage.suspends(checker)
        {
            return Some(shortage.describe());
        }

        // The checker's evidence would be from the time before or after the fault that the scenario is about.
        let is_of_progress = [Checker::MajorityProgress, Checker::CertificateProgress].contains(&checker);
        if is_of_progress && self.had_unsupported_line() {
            return Some("the network was worse than GridSeal supports".into());
        }
        if is_of_progress && self.report.counts.contains_key(BEYOND_TIMING) {
            return Some("the network was worse than the cluster's timing supports".into());
        }
        None
    }

    fn had_unsupported_line(&self) -> bool {
        self.report.timeline.events.iter().any(|event| match &event.what {
            EventKind::Step(step) => step
                .line_value()
                .is_some_and(|(property, value)| !property.is_supported(value)),
            _ => false,
        })
    }

    /// The verdict on all guarantees except the `expected` violations. Those that were not checked don't fail
    /// it.
    pub(crate) fn all_except(&self, expected: &[Checker]) -> Verdict {
        let mut violations = self.report.violations.iter();
        if let Some(first) = violations.find(|violation| !expected.contains(&violation.checker)) {
            return Verdict::wrong(format!("{}: {}", first.checker, first.what));
        }

        let mut checkers = self.checkers();
        checkers.retain(|checker| !expected.contains(checker));
        let met = checkers
            .iter()
            .filter(|checker| self.verdict(**checker).is_met())
            .count();
        Verdict::Met(counted(met as u64, "guarantee(s) checked"))
    }
}

//! The faults that `--steps` injects, and the scenario of each.

use crate::faults::{Fault, Loss, Partition, Step};
use crate::scenario::RunSpec;

/// How long a fault lasts with the default timing, which is long enough for several elections.
const FAULT_MS: u64 = 2_000;

/// A column of the table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StepFault {
    CutOff(u64),
    /// The node also loses its unsynced data.
    PowerCut(u64),
    Blackout,
}

/// How long each fault lasts with a case's timing.
pub(super) fn fault_ms(case: &RunSpec) -> u64 {
    FAULT_MS + case.grace_ms()
}

impl StepFault {
    pub(super) fn all(nodes: u64) -> Vec<StepFault> {
        let cuts = (1..=nodes).map(StepFault::CutOff);
        let power_cuts = (1..=nodes).map(StepFault::PowerCut);
        cuts.chain(power_cuts).chain([StepFault::Blackout]).collect()
    }

    /// The node that it affects, or `None` for all.
    pub(super) fn node(self) -> Option<u64> {
        match self {
            StepFault::CutOff(node) | StepFault::PowerCut(node) => Some(node),
            StepFault::Blackout => None,
        }
    }

    /// The heading above all columns of its kind.
    pub(super) fn kind(self) -> &'static str {
        match self {
            StepFault::CutOff(_) => "cut off",
            StepFault::PowerCut(_) | StepFault::Blackout => "loses power",
        }
    }

    /// Its name in JSON and in file names.
    pub(super) fn name(self) -> String {
        match self {
            StepFault::CutOff(node) => format!("cut-off-{node}"),
            StepFault::PowerCut(node) => format!("power-cut-{node}"),
            StepFault::Blackout => "power-cut-all".to_owned(),
        }
    }

    /// The name of its run at one step.
    pub(super) fn name_at(self, at_ms: u64) -> String {
        format!("{}-at-{at_ms}ms", self.name())
    }

    fn faults(self, nodes: u64) -> Vec<Step> {
        let power_cut = |node| Step::Inject(Fault::power_cut(node, Loss::Everything));
        match self {
            StepFault::CutOff(node) => vec![Step::from(Partition::around(node))],
            StepFault::PowerCut(node) => vec![power_cut(node)],
            StepFault::Blackout => (1..=nodes).map(power_cut).collect(),
        }
    }

    /// Adds the fault and its end to a case without faults.
    pub(super) fn scenario(self, calm: &RunSpec, at_ms: u64) -> RunSpec {
        let faults = self.faults(calm.nodes);
        let until_ms = at_ms + fault_ms(calm);
        let begins = faults.iter().map(|fault| (at_ms, fault.clone()));
        let ends = faults
            .iter()
            .filter_map(Step::undone_by)
            .map(|end| (until_ms, end));

        RunSpec {
            title: format!("{}, with {} at {at_ms} ms", calm.title, self.name()),
            steps: begins.chain(ends).collect(),
            ..calm.clone()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_fault_is_written_as_a_scenario_that_reads_back_the_same() {
        let calm = RunSpec::parse("s.toml", include_str!("../../../../scenarios/lesson.toml")).unwrap();
        let faults = StepFault::all(calm.nodes);
        assert_eq!(faults.len(), 7);
        for fault in faults {
            let case = fault.scenario(&calm, 2_503);
            assert_eq!(RunSpec::parse("failed.toml", &case.to_toml()), Ok(case));
        }
    }
}

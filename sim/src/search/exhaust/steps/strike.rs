//! The faults that `--steps` injects, and the scenario of each.

use crate::faults::{Fault, Loss};
use crate::scenario::RunSpec;

/// How long a fault lasts with the default timing, which is long enough for several elections.
const FAULT_MS: u64 = 2_000;

/// A column of the table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Strike {
    CutOff(u64),
    /// The node also loses its unsynced data.
    PowerCut(u64),
    Blackout,
}

/// How long each fault lasts with a case's timing.
pub(super) fn fault_ms(case: &RunSpec) -> u64 {
    FAULT_MS + case.grace_ms()
}

impl Strike {
    pub(super) fn all(nodes: u64) -> Vec<Strike> {
        let cuts = (1..=nodes).map(Strike::CutOff);
        let power_cuts = (1..=nodes).map(Strike::PowerCut);
        cuts.chain(power_cuts).chain([Strike::Blackout]).collect()
    }

    /// The node that it strikes, or `None` for all.
    pub(super) fn node(self) -> Option<u64> {
        match self {
            Strike::CutOff(node) | Strike::PowerCut(node) => Some(node),
            Strike::Blackout => None,
        }
    }

    /// The heading above all columns of its kind.
    pub(super) fn kind(self) -> &'static str {
        match self {
            Strike::CutOff(_) => "cut off",
            Strike::PowerCut(_) | Strike::Blackout => "loses power",
        }
    }

    /// Its name in JSON and in file names.
    pub(super) fn name(self) -> String {
        match self {
            Strike::CutOff(node) => format!("cut-off-{node}"),
            Strike::PowerCut(node) => format!("power-cut-{node}"),
            Strike::Blackout => "power-cut-all".to_owned(),
        }
    }

    fn faults(self, nodes: u64) -> Vec<Fault> {
        let power_cut = |node| Fault::power_cut(node, Loss::Everything);
        match self {
            Strike::CutOff(node) => vec![Fault::Partition([node].into())],
            Strike::PowerCut(node) => vec![power_cut(node)],
            Strike::Blackout => (1..=nodes).map(power_cut).collect(),
        }
    }

    /// Adds the fault and its end to a case without faults.
    pub(super) fn scenario(self, calm: &RunSpec, at_ms: u64) -> RunSpec {
        let faults = self.faults(calm.nodes);
        let until_ms = at_ms + fault_ms(calm);
        let begins = faults.iter().map(|fault| (at_ms, fault.clone()));
        let ends = faults
            .iter()
            .filter_map(Fault::undone_by)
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
        let strikes = Strike::all(calm.nodes);
        assert_eq!(strikes.len(), 7);
        for strike in strikes {
            let case = strike.scenario(&calm, 2_503);
            assert_eq!(RunSpec::parse("failed.toml", &case.to_toml()), Ok(case));
        }
    }
}

//! The key `drawn`: the faults that the seed adds to a scenario.

use serde::Deserialize;

use crate::faults::syntax::{self, TimedStep};
use crate::faults::{Fault, Order, Plan, Step, schedule};
use crate::support::rng::Rng;

/// How many plans are searched for a kind of fault. The rarest kind is in about one plan of thirty.
const MAX_PLANS: usize = 1_000;

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(from = "Written")]
pub(crate) enum Drawn {
    Nothing,
    /// The seed also chooses the kinds.
    Anything,
    /// At least one fault with each of these names.
    Kinds(Vec<String>),
}

#[derive(Deserialize)]
#[serde(
    untagged,
    expecting = "`drawn` must be true, false or a list of faults, such as [\"partition\", \"kill\"]"
)]
enum Written {
    Switch(bool),
    Kinds(Vec<String>),
}

impl From<Written> for Drawn {
    fn from(written: Written) -> Self {
        match written {
            Written::Switch(is_on) => is_on.into(),
            Written::Kinds(kinds) if kinds.is_empty() => Drawn::Nothing,
            Written::Kinds(kinds) => Drawn::Kinds(kinds),
        }
    }
}

impl From<bool> for Drawn {
    fn from(is_on: bool) -> Self {
        if is_on { Drawn::Anything } else { Drawn::Nothing }
    }
}

impl Drawn {
    pub(crate) fn is_on(&self) -> bool {
        *self != Drawn::Nothing
    }

    pub(super) fn steps(&self, seed: u64, nodes: u64, end_ms: u64) -> Vec<(u64, Step)> {
        match self {
            Drawn::Nothing => Vec::new(),
            Drawn::Anything => Plan::draw_with_operations(seed, nodes, end_ms).steps,
            Drawn::Kinds(kinds) => syntax::steps(&faults_of_kinds(kinds, seed, nodes, end_ms)),
        }
    }
}

/// Draws faults of each kind. A seed's own plan lacks most kinds, so each kind takes its faults from the first
/// of a series of plans that has some. A kind's series doesn't depend on the other kinds.
pub(crate) fn faults_of_kinds(kinds: &[String], seed: u64, nodes: u64, end_ms: u64) -> Vec<TimedStep> {
    let mut faults: Vec<TimedStep> = Vec::new();
    for kind in syntax::generated_names().filter(|name| kinds.iter().any(|kind| kind == name)) {
        // The quorum may not survive a second damaged node.
        let damaged = faults.iter().find_map(|timed| timed.step.risks());
        let is_wanted = |timed: &TimedStep| {
            let step = &timed.step;
            let damages_another = damaged.zip(step.risks()).is_some_and(|(first, own)| first != own);
            step.name() == kind && timed.at_ms < end_ms && stands_alone(step, nodes) && !damages_another
        };

        let rng = &mut Rng::fork(seed, &format!("faults of kind {kind}"));
        for _ in 0..MAX_PLANS {
            let plan = Plan::draw_with_operations(rng.next(), nodes, end_ms);
            let mut found = schedule::faults(&plan.steps);
            found.retain(is_wanted);
            if !found.is_empty() {
                faults.extend(found);
                break;
            }
        }
    }
    faults
}

/// Whether a step makes sense without the others of its plan. Changes of the members depend on each other.
fn stands_alone(step: &Step, founders: u64) -> bool {
    let changes_members = match step {
        Step::Order(Order::Transfer { .. } | Order::Snapshot { .. }) => false,
        Step::Inject(Fault::CrashAtChange) => true,
        other => other.is_order(),
    };
    let names_joiner = step.nodes().iter().any(|node| *node > founders);
    !step.is_ending() && !changes_members && !names_joiner
}

/// Refuses a kind that is not among the `drawn` faults, since the scenario wouldn't test what it says.
pub(crate) fn check_kinds(kinds: &[String], drawn: &[TimedStep]) -> Result<(), String> {
    for kind in kinds {
        if syntax::names().all(|name| name != kind) {
            return Err(format!(
                "`drawn`: `{kind}` is not a fault; expected names such as partition, isolate-leader, kill, power-cut or pause"
            ));
        }
        if drawn.iter().all(|timed| timed.step.name() != kind) {
            return Err(format!(
                "the seed can't draw `{kind}` for this scenario; remove it from `drawn`, and list it under `fault`"
            ));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::scenario::RunSpec;

    #[test]
    fn every_seed_draws_each_listed_kind_and_no_other() {
        let text = "nodes = 3\nduration = '8s'\ndrawn = ['partition', 'kill', 'pause']";
        let mut case = RunSpec::parse("s.toml", text).unwrap();
        assert_eq!(RunSpec::parse("s.toml", &case.to_toml()).as_ref(), Ok(&case));

        let mut plans = BTreeSet::new();
        for seed in 0..30 {
            case.seed = seed;
            let steps = case.plan().steps;
            let faults = steps.iter().filter(|(_, step)| !step.is_ending());
            let kinds = BTreeSet::from_iter(faults.map(|(_, step)| step.name()));
            assert_eq!(kinds, ["kill", "partition", "pause"].into(), "seed {seed}");
            plans.insert(format!("{steps:?}"));
        }
        assert_eq!(plans.len(), 30);
    }

    #[test]
    fn several_kinds_of_damage_strike_one_node() {
        let kinds = ["rot", "latent", "empty-disk"].map(str::to_owned);
        for seed in 0..5 {
            let faults = faults_of_kinds(&kinds, seed, 3, 30_000);
            assert_eq!(check_kinds(&kinds, &faults), Ok(()));
            let damaged = BTreeSet::from_iter(faults.iter().map(|timed| timed.step.risks()));
            assert_eq!(damaged.len(), 1, "{faults:?}");
        }
    }
}

//! A case: the complete input of one run and its expectations, as a TOML file with one `[[fault]]` per step.
//!
//! Scenarios, regression seeds and shrunk failures are all cases. The file determines the run exactly. See also [`expect`].

pub mod expect;
mod read;
pub mod report;
mod write;

use std::collections::{BTreeMap, BTreeSet};

pub use self::expect::Expect;
pub use self::read::{CaseError, load, parse};
use server::byzantine::{ByzantineConfig, Misbehaviour};

use crate::case::report::Report;
use crate::faults::{Fault, Plan};
use crate::support::rng::{PerMillion, Rng};
use crate::workload::Mix;

/// One run, and what is expected of it.
#[derive(Clone, Debug, PartialEq)]
pub struct Case {
    /// What it shows, in a few words.
    pub title: String,
    /// What one should know about it.
    pub about: String,
    /// Decides everything that the rest leaves open.
    pub seed: u64,
    /// How many nodes.
    pub nodes: u64,
    /// How many clients work at once.
    pub clients: u64,
    /// Virtual milliseconds until the clients end their work and all faults are over.
    pub duration_ms: u64,
    /// Whether links and clocks are as the seed draws them; else perfect.
    pub rough: bool,
    /// Whether the seed draws faults as well.
    pub drawn: bool,
    /// Every disk says that it synced, and did not.
    pub lying_disks: bool,
    /// Whether three parties found the cluster jointly. Its clients sign, and `mix` doesn't apply.
    pub parties: bool,
    /// Nodes that are wrong, each in what, and from which log index on.
    pub corrupt: BTreeMap<u64, ByzantineConfig>,
    /// How often clients do what.
    pub mix: Mix,
    /// Operations that are left out, by their key.
    pub mute: BTreeSet<String>,
    /// What goes wrong, and when in virtual milliseconds; in order of time.
    pub steps: Vec<(u64, Fault)>,
    /// What it is expected to show, beside that every promise holds.
    pub expect: Vec<Expect>,
}

impl Default for Case {
    /// Half a virtual minute in which nothing goes wrong.
    fn default() -> Self {
        Case {
            title: String::new(),
            about: String::new(),
            seed: 0,
            nodes: 5,
            clients: 4,
            duration_ms: 30_000,
            rough: false,
            drawn: false,
            lying_disks: false,
            parties: false,
            corrupt: BTreeMap::new(),
            mix: Mix::default(),
            mute: BTreeSet::new(),
            steps: Vec::new(),
            expect: Vec::new(),
        }
    }
}

impl Case {
    /// How many founders a seed draws where nobody says it: five, or in two of five seeds three to seven.
    pub fn founders(seed: u64) -> u64 {
        let rng = &mut Rng::fork(seed, "founders");
        match rng.chance(PerMillion::percent(60)) {
            true => 5,
            false => *rng.pick(&[3, 3, 4, 6, 7]),
        }
    }

    /// How many of `nodes` may be Byzantine: `b` in docs/reference/rules.md, section 7, and one of three, where two are a quorum.
    pub(crate) fn tolerated_faulty(nodes: u64) -> usize {
        match nodes {
            ..3 => 0,
            3..7 => 1,
            7.. => 2,
        }
    }

    /// All that a seed draws for so many nodes and so long a time, written out, so that parts can be taken away.
    pub fn of_seed(seed: u64, nodes: u64, duration_ms: u64) -> Self {
        let rng = &mut Rng::fork(seed, "a wrong ledger");
        let plan = Plan::draw_with_operations(seed, nodes, duration_ms);
        let leaves = |(_, order): &&(u64, Fault)| match order {
            Fault::Remove(node) => *node <= nodes,
            order => *order == Fault::RemoveLeader,
        };
        let left = nodes.saturating_sub(plan.orders().iter().filter(leaves).count() as u64);
        let drawn = rng.chance(PerMillion::percent(40)) && plan.at_risk().is_empty();
        let many = if drawn { Self::tolerated_faulty(left) } else { 0 };
        let mut corrupt = BTreeMap::new();
        while corrupt.len() < many {
            let (node, from) = (rng.within(1..=nodes), rng.within(20..=200));
            let what = *rng.pick(&[
                Misbehaviour::Books,
                Misbehaviour::Seals,
                Misbehaviour::Signs,
                Misbehaviour::Withholds,
            ]);
            corrupt.entry(node).or_insert(ByzantineConfig { from, what });
        }
        Case {
            title: format!("seed {seed}"),
            seed,
            nodes,
            duration_ms,
            rough: true,
            corrupt,
            mix: Mix::of_seed(seed),
            steps: plan.steps,
            ..Case::default()
        }
    }

    /// The same for a jointly founded cluster. Without a number of nodes, the seed draws three to five.
    pub fn of_parties(seed: u64, nodes: Option<u64>, duration_ms: u64) -> Self {
        let nodes = nodes.unwrap_or_else(|| *Rng::fork(seed, "founders").pick(&[3, 3, 3, 4, 5]));
        let mut steps = Plan::draw_with_operations(seed, nodes, duration_ms).steps;
        // Under TLS a node with a key that its peers don't know is cut off, which the checkers of progress don't model.
        steps.retain(|(_, fault)| !matches!(fault, Fault::RotateKey(_)));
        Case {
            title: format!("seed {seed} with several parties"),
            seed,
            nodes,
            clients: 3,
            duration_ms,
            rough: true,
            parties: true,
            steps,
            ..Case::default()
        }
    }

    /// Whether it describes lines between sites, so that its cluster runs with `network = "wan"`.
    pub(crate) fn is_wide_area(&self) -> bool {
        self.steps
            .iter()
            .any(|(_, fault)| matches!(fault, Fault::Line(..)))
    }

    /// Nodes that are no founders.
    pub(crate) fn joiners(&self) -> BTreeSet<u64> {
        crate::faults::joiners(&self.steps)
    }

    /// All that goes wrong: its own steps, what the seed draws beside them, and what makes everything well at the end.
    pub(crate) fn plan(&self) -> Plan {
        let mut plan = Plan {
            steps: self.steps.clone(),
            quiet_from_ms: self.duration_ms,
        };
        if self.drawn {
            let mut drawn = Plan::draw_with_operations(self.seed, self.nodes, self.duration_ms);
            // A second node that is lost, or can't sign, would be more than a quorum does without.
            if !self.corrupt.is_empty() || !plan.at_risk().is_empty() {
                drawn.steps.retain(|(_, fault)| fault.risks().is_none());
            }
            plan.steps.extend(drawn.steps);
        }
        plan.finish(self.nodes);
        plan
    }

    /// The expectations that are not met, each with the reason; promises, which are expected always, aside.
    pub fn unmet(&self, report: &Report) -> Vec<String> {
        let verdicts = self.judge(report).into_iter().skip(1);
        verdicts
            .filter_map(|(what, met)| Some(format!("{what}: {}", met.err()?)))
            .collect()
    }

    /// What became of each expectation: itself, and why it is not met, if it isn't.
    pub fn judge(&self, report: &Report) -> Vec<(String, Result<(), String>)> {
        let breaks: Vec<&str> = self.expect.iter().filter_map(Expect::broken).collect();
        let mut verdicts = Vec::new();
        let unexpected: Vec<String> = report
            .violations
            .iter()
            .filter(|violation| !breaks.contains(&violation.checker))
            .map(|violation| format!("{}: {}", violation.checker, violation.what))
            .collect();
        let promises = if breaks.is_empty() {
            "every promise holds"
        } else {
            "every other promise holds"
        };
        verdicts.push((
            promises.to_owned(),
            unexpected.first().map_or(Ok(()), |why| Err(why.clone())),
        ));
        verdicts.extend(
            self.expect
                .iter()
                .map(|expect| (expect.to_string(), expect.judge(self, report))),
        );
        verdicts
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_written_out_reads_back_as_itself() {
        for seed in 0..50 {
            let all = [
                Misbehaviour::Books,
                Misbehaviour::Seals,
                Misbehaviour::Signs,
                Misbehaviour::Withholds,
            ];
            let wrong = (2..).zip(all.map(|what| ByzantineConfig { from: 77, what }));
            let case = Case {
                about: "Two lines,\nand a \"quote\".".into(),
                corrupt: wrong.take(seed as usize % 5).collect(),
                mute: [format!("c1-{seed}")].into(),
                expect: vec![Expect::Breaks("durability".into()), Expect::Alarm(2)],
                ..Case::of_seed(seed, 5, 30_000)
            };
            let text = case.to_toml();
            let read = parse("case.toml", &text).unwrap_or_else(|e| panic!("{e}\n{text}"));
            assert_eq!(read, case, "{text}");
            let drawn = Plan::draw_with_operations(seed, 5, 30_000).steps;
            assert_eq!(read.plan().steps, drawn, "the same plan is run");
        }
    }

    #[test]
    fn clusters_of_three_to_seven_are_founded_and_most_are_of_five() {
        let drawn: Vec<u64> = (0..200).map(Case::founders).collect();
        let count = |nodes| drawn.iter().filter(|drawn| **drawn == nodes).count();
        assert_eq!((3..=7).map(count).sum::<usize>(), drawn.len());
        assert!((3..=7).all(|nodes| count(nodes) > 0), "{drawn:?}");
        assert!(count(5) > 100, "{drawn:?}");
    }
}

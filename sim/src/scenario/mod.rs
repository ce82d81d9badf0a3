//! The input of a run: reads, writes and generates scenarios, with their trades and [expectations](expect).
//!
//! A *case* is the complete input of one run, as a TOML file with one `[[fault]]` per step. Scenarios,
//! regression seeds and shrunk failures are all cases. The file determines the run exactly.
//!
//! `read` and `write` convert between that file and a [`RunSpec`]. The built-in scenarios are in [`examples`].
//! The reader of [communities](crate::community) shares `mistake`, `nodes` and `parameters`. Nothing here
//! knows a run's result: [`crate::report`] judges the expectations.

pub(crate) mod drawn;
pub(crate) mod examples;
pub(crate) mod expect;
mod forger;
pub(crate) mod mistake;
pub(crate) mod mix;
pub(crate) mod nodes;
pub(crate) mod parameters;
pub(crate) mod program_spec;
mod read;
pub(crate) mod settings;
mod star;
mod steady_phase;
pub(crate) mod timing;
pub(crate) mod trade;
#[cfg(test)]
mod trade_tests;
mod write;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use ledger::state::rules_version::NEWEST;
use server::byzantine::{ByzantineConfig, Misbehaviour};

pub(crate) use self::drawn::Drawn;
pub(crate) use self::expect::Expect;
pub(crate) use self::mistake::CaseError;
pub(crate) use self::mix::Mix;
pub(crate) use self::program_spec::ProgramSpec;
pub(crate) use self::read::UNTITLED;
use crate::faults::moments::Moments;
use crate::faults::timeline::{self, EventKind};
use crate::faults::{Fault, Order, Plan, Step};
use crate::scenario::settings::NodeSettings;
use crate::scenario::timing::OwnTiming;
use crate::scenario::trade::Trade;
use crate::support::rng::{PerMillion, Rng};
use crate::support::trace::Origin;

/// The input of one run, and the expectations for it.
#[derive(Clone, Debug, PartialEq)]
pub struct RunSpec {
    /// A short description of what the case tests.
    pub(crate) title: String,
    /// A longer explanation for the reader.
    pub(crate) about: String,
    /// The seed, which determines everything that the other fields leave open.
    pub seed: u64,
    /// The number of founding nodes.
    pub(crate) nodes: u64,
    /// The number of concurrent clients.
    pub(crate) clients: u64,
    /// Virtual milliseconds until the workload and all faults end.
    pub(crate) duration_ms: u64,
    /// Whether the seed chooses link quality and clock skew. Otherwise links and clocks are perfect.
    pub(crate) rough: bool,
    /// Which faults the seed adds to `steps`.
    pub(crate) drawn: Drawn,
    /// Whether every disk acknowledges syncs without performing them.
    pub lying_disks: bool,
    /// Whether three parties found the cluster jointly. Its clients sign, and of `mix` only the market
    /// applies.
    pub(crate) parties: bool,
    /// The Byzantine nodes, each with its misbehaviour and the log index at which that starts.
    pub(crate) corrupt: BTreeMap<u64, ByzantineConfig>,
    /// The relative frequency of each kind of client operation.
    pub(crate) mix: Mix,
    /// The keys of the client operations to skip.
    pub(crate) mute: BTreeSet<String>,
    /// The faults, each with its time in virtual milliseconds, in chronological order.
    pub steps: Vec<(u64, Step)>,
    /// The expectations, in addition to the implicit one that all guarantees hold.
    pub expect: Vec<Expect>,
    /// The rules version with which the cluster starts.
    pub(crate) rules: u32,
    /// The user's programs that take part.
    pub(crate) programs: Vec<ProgramSpec>,
    /// Without one, the cluster has the default timing of its network, and `settings` decides the request
    /// timeout.
    pub(crate) timing: Option<OwnTiming>,
    /// Where the nodes' other settings come from.
    pub(crate) settings: NodeSettings,
    /// The scenario's own meters and PPAs, whose clients replace all others.
    pub(crate) trade: Option<Trade>,
    /// Which seal of the trade the run reports step by step. That changes no event, so no file has it.
    pub(crate) follows: Option<SealChoice>,
}

/// Which seal to follow. It is always the first seal of its epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SealChoice {
    /// That of the first epoch after epoch 1 in which a PPA delivers. Epoch 1 also waits for the nodes' first
    /// connections.
    FirstDelivery,
    Epoch(u64),
}

impl SealChoice {
    /// The meaning of an option whose epoch is optional.
    pub(crate) fn of(epoch: Option<u64>) -> Self {
        epoch.map_or(SealChoice::FirstDelivery, SealChoice::Epoch)
    }
}

impl Default for RunSpec {
    /// Returns a case of 30 virtual seconds without faults, with the newest rules and a real node's settings.
    fn default() -> Self {
        RunSpec {
            title: String::new(),
            about: String::new(),
            seed: 0,
            nodes: 5,
            clients: 4,
            duration_ms: 30_000,
            rough: false,
            drawn: Drawn::Nothing,
            lying_disks: false,
            parties: false,
            corrupt: BTreeMap::new(),
            mix: Mix::default(),
            mute: BTreeSet::new(),
            steps: Vec::new(),
            expect: Vec::new(),
            rules: NEWEST,
            programs: Vec::new(),
            timing: None,
            settings: NodeSettings::Default,
            trade: None,
            follows: None,
        }
    }
}

impl RunSpec {
    /// Returns the default number of founding nodes for a seed: five in 60 % of seeds, otherwise three, four,
    /// six or seven.
    pub(crate) fn founders(seed: u64) -> u64 {
        let rng = &mut Rng::fork(seed, "founders");
        if rng.chance(PerMillion::percent(60)) {
            5
        } else {
            *rng.pick(&[3, 3, 4, 6, 7])
        }
    }

    /// Returns how many of `nodes` may be Byzantine. This is `b` in docs/internals/rules.md, section 7,
    /// except that three nodes tolerate one, because two of them are a quorum.
    pub(crate) fn tolerated_faulty(nodes: u64) -> usize {
        match nodes {
            ..3 => 0,
            3..7 => 1,
            7.. => 2,
        }
    }

    /// Generates the case for a seed, with every fault listed explicitly so that shrinking can remove it.
    pub fn of_seed(seed: u64, nodes: u64, duration_ms: u64) -> Self {
        let plan = Plan::draw_with_operations(seed, nodes, duration_ms);
        RunSpec {
            title: format!("seed {seed}"),
            seed,
            nodes,
            duration_ms,
            rough: true,
            corrupt: Self::draw_corrupt(seed, nodes, &plan),
            mix: Mix::of_seed(seed),
            rules: mix::initial_rules(seed),
            settings: NodeSettings::Drawn,
            steps: plan.steps,
            ..RunSpec::default()
        }
        .with_forger()
        .with_star()
    }

    /// Gives some seeds as many Byzantine nodes as their cluster tolerates after the plan's removals.
    fn draw_corrupt(seed: u64, nodes: u64, plan: &Plan) -> BTreeMap<u64, ByzantineConfig> {
        let rng = &mut Rng::fork(seed, "a wrong ledger");
        let mut corrupt = BTreeMap::new();
        // The quorum may not survive a second node that is lost or can't sign.
        if !rng.chance(PerMillion::percent(40)) || !plan.at_risk().is_empty() {
            return corrupt;
        }

        let removes_founder = |(_, order): &&(u64, Step)| match order {
            Step::Order(Order::Remove { node }) => *node <= nodes,
            order => *order == Step::Order(Order::RemoveLeader),
        };
        let removed = plan.orders().iter().filter(removes_founder).count() as u64;
        while corrupt.len() < Self::tolerated_faulty(nodes.saturating_sub(removed)) {
            let node = rng.within(1..=nodes);
            let from = rng.within(20..=200);
            let what = *rng.pick(&[
                Misbehaviour::Books,
                Misbehaviour::Seals,
                Misbehaviour::Signs,
                Misbehaviour::Withholds,
            ]);
            corrupt.entry(node).or_insert(ByzantineConfig { from, what });
        }
        corrupt
    }

    /// Like [`RunSpec::of_seed`], for a jointly founded cluster. If `nodes` is `None`, the seed chooses three
    /// to five.
    pub(crate) fn of_parties(seed: u64, nodes: Option<u64>, duration_ms: u64) -> Self {
        let nodes = nodes.unwrap_or_else(|| *Rng::fork(seed, "founders").pick(&[3, 3, 3, 4, 5]));
        let mut steps = Plan::draw_with_operations(seed, nodes, duration_ms).steps;
        // Under TLS, a node whose key its peers don't know is cut off, which the liveness checkers don't
        // model.
        steps.retain(|(_, step)| !matches!(step, Step::Order(Order::RotateKey { .. })));

        RunSpec {
            title: format!("seed {seed} with several parties"),
            seed,
            nodes,
            clients: 3,
            duration_ms,
            rough: true,
            parties: true,
            mix: Mix::of_parties(),
            settings: NodeSettings::Drawn,
            steps,
            ..RunSpec::default()
        }
        .with_forger()
        .with_star()
    }

    /// Whether the case describes links between sites, in which case its cluster runs with `network = "wan"`
    /// by default.
    pub(crate) fn is_wide_area(&self) -> bool {
        let mut lines = self.steps.iter().filter_map(|(_, step)| step.line_value());
        lines.any(|(property, _)| property.is_wide_area())
    }

    /// Returns the nodes that join after the cluster was founded.
    pub(crate) fn joiners(&self) -> BTreeSet<u64> {
        crate::faults::joiners(&self.steps)
    }

    /// Returns the complete fault plan: the case's own steps, those generated from the seed, and the final
    /// steps that heal all faults.
    pub(crate) fn plan(&self) -> Plan {
        let mut plan = Plan {
            steps: self.steps.clone(),
            quiet_from_ms: self.duration_ms,
        };
        let mut drawn = self.drawn.steps(self.seed, self.nodes, self.duration_ms);
        // The quorum may not survive a second node that is lost or can't sign.
        if !self.corrupt.is_empty() || !plan.at_risk().is_empty() {
            drawn.retain(|(_, step)| step.risks().is_none());
        }
        plan.steps.extend(drawn);

        plan.finish(self.nodes);
        plan
    }

    /// The time that the final checks get in addition for the trade.
    pub(crate) fn trade_work_ms(&self) -> u64 {
        self.trade
            .as_ref()
            .map_or(0, |trade| trade.final_work_ms(self.nodes))
    }

    /// The number of clients, including those of a trade or the probes, of which each node has one.
    pub(crate) fn all_clients(&self) -> u64 {
        if self.trade.is_some() || self.mix.probes_from_ms.is_some() {
            return self.clients + self.nodes;
        }
        self.clients
    }

    /// The nodes with the fault `wrong`, and its time. They are also in `corrupt`.
    pub(crate) fn wrong_from_ms(&self) -> BTreeMap<u64, u64> {
        let wrong = self.steps.iter().filter_map(|(at_ms, step)| match step {
            Step::Inject(Fault::Wrong { node }) => Some((*node, *at_ms)),
            _ => None,
        });
        wrong.collect()
    }

    /// The dishonest nodes, except those that stay honest until their fault `wrong` is injected.
    pub(crate) fn corrupt_from_start(&self) -> BTreeMap<u64, ByzantineConfig> {
        let wrong = self.wrong_from_ms();
        let mut corrupt = self.corrupt.clone();
        corrupt.retain(|node, _| !wrong.contains_key(node));
        corrupt
    }

    /// Those of [`RunSpec::corrupt_from_start`] whose ledgers compute wrongly.
    pub(crate) fn corrupt_ledgers(&self) -> BTreeSet<u64> {
        let mut corrupt = self.corrupt_from_start();
        corrupt.retain(|_, how| how.is_of_ledger());
        corrupt.into_keys().collect()
    }

    /// The files that the programs and the meters read, which no output may replace.
    pub(crate) fn input_files(&self) -> Vec<PathBuf> {
        let of_programs = self.programs.iter().flat_map(ProgramSpec::input_files);
        let of_meters = self.trade.iter().flat_map(|trade| trade.sources.files.clone());
        of_programs.chain(of_meters).collect()
    }

    /// Prints how the meter files were read, for the commands whose report has no notes of single runs.
    pub(crate) fn print_source_notes(&self) {
        for note in self.trade.iter().flat_map(|trade| &trade.sources.notes) {
            server::errln!("{note}");
        }
    }

    pub(crate) fn moments(&self) -> Moments {
        let of_trade = self.trade.as_ref().map(|trade| trade.sources.moments.clone());
        of_trade.unwrap_or_default()
    }

    /// Begins the timeline with the case's day, if it has one; see [`Moments::of`].
    pub(crate) fn note_day(&self) {
        let moments = self.moments();
        if moments.has_day() {
            timeline::add(0, Origin::World, EventKind::Day(moments));
        }
    }

    /// Whether a node may forge the log, in which case the run has no final checks.
    pub(crate) fn has_log_forger(&self) -> bool {
        !self.log_forgers().is_empty()
    }

    pub(crate) fn log_forgers(&self) -> BTreeSet<u64> {
        let forgers = self.corrupt.iter().filter(|(_, how)| how.what.forges_log());
        forgers.map(|(node, _)| *node).collect()
    }

    pub(crate) fn has_programs(&self) -> bool {
        !self.programs.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_generated_case_round_trips_through_toml() {
        for seed in 0..50 {
            let all = [
                Misbehaviour::Books,
                Misbehaviour::Seals,
                Misbehaviour::Signs,
                [Misbehaviour::Withholds, Misbehaviour::ForgedGrant][seed as usize % 2],
            ];
            let byzantine = (2..).zip(all.map(|what| ByzantineConfig { from: 77, what }));
            let case = RunSpec {
                about: "Two lines,\nand a \"quote\".".into(),
                corrupt: byzantine.take(seed as usize % 5).collect(),
                mute: [format!("c1-{seed}")].into(),
                expect: vec![Expect::Breaks(checkers::Checker::Durability), Expect::Alarm(2)],
                ..RunSpec::of_seed(seed, 5, 30_000)
            };
            let text = case.to_toml();
            let read = RunSpec::parse("case.toml", &text).unwrap_or_else(|e| panic!("{e}\n{text}"));
            assert_eq!(read, case, "{text}");
            assert_eq!(read.plan().steps, case.steps, "the same plan is run");
        }
    }

    #[test]
    fn clusters_have_three_to_seven_founders_and_usually_five() {
        let drawn: Vec<u64> = (0..200).map(RunSpec::founders).collect();
        let count = |nodes| drawn.iter().filter(|drawn| **drawn == nodes).count();
        assert_eq!((3..=7).map(count).sum::<usize>(), drawn.len());
        assert!((3..=7).all(|nodes| count(nodes) > 0), "{drawn:?}");
        assert!(count(5) > 100, "{drawn:?}");
    }
}

//! The public form of a case, which can't gain fields, and its conversion from and to the [`RunSpec`] that
//! the simulator works with.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use server::byzantine::ByzantineConfig;

use super::mistake::read_file;
use super::read::{self, PlainDefaults};
use super::{CaseError, Expect, RunSpec};
use crate::faults::Fault;
use crate::scenario::{Mix, ProgramSpec};

/// The input of one run, and the expectations for it.
#[derive(Clone, Debug, PartialEq)]
pub struct Case {
    /// A short description of what the case tests.
    pub title: String,
    /// A longer explanation for the reader.
    pub about: String,
    /// The seed, which determines everything that the other fields leave open.
    pub seed: u64,
    /// The number of founding nodes.
    pub nodes: u64,
    /// The number of concurrent clients.
    pub clients: u64,
    /// Virtual milliseconds until the workload and all faults end.
    pub duration_ms: u64,
    /// Whether the seed chooses link quality and clock skew. Otherwise links and clocks are perfect.
    pub rough: bool,
    /// Whether faults generated from the seed are added to `steps`.
    pub drawn: bool,
    /// Whether every disk acknowledges syncs without performing them.
    pub lying_disks: bool,
    /// Whether three parties found the cluster jointly. Its clients sign, and of `mix` only the rules and the
    /// market apply.
    pub parties: bool,
    /// The Byzantine nodes, each with its misbehaviour and the log index at which that starts.
    pub corrupt: BTreeMap<u64, ByzantineConfig>,
    /// The relative frequency of each kind of client operation. It also holds the initial rules and the nodes'
    /// settings.
    pub mix: Mix,
    /// The keys of the client operations to skip.
    pub mute: BTreeSet<String>,
    /// The faults, each with its time in virtual milliseconds, in chronological order.
    pub steps: Vec<(u64, Fault)>,
    /// The expectations, in addition to the implicit one that all guarantees hold, and then the programs.
    pub expect: Vec<Expect>,
}

impl From<&Case> for RunSpec {
    fn from(case: &Case) -> Self {
        let programs = case.programs().cloned().collect();
        let mut case = case.clone();
        case.expect.retain(|expect| !matches!(expect, Expect::Program(_)));

        let (mix, rules) = case.mix.split_rules();
        let (mix, settings) = mix.split_settings();
        RunSpec {
            title: case.title,
            about: case.about,
            seed: case.seed,
            nodes: case.nodes,
            clients: case.clients,
            duration_ms: case.duration_ms,
            rough: case.rough,
            drawn: case.drawn,
            lying_disks: case.lying_disks,
            parties: case.parties,
            corrupt: case.corrupt,
            mute: case.mute,
            steps: case.steps,
            expect: case.expect,
            mix,
            rules,
            settings,
            programs,
            ..RunSpec::default()
        }
    }
}

impl Case {
    /// Converts the case of a file, unless that would lose a setting.
    pub(crate) fn of_file(file: &str, case: RunSpec) -> Result<Self, CaseError> {
        let lost = if case.trade.is_some() {
            "`meter`, `ppa` or `change`"
        } else if case.timing.is_some() {
            "`network` or `[timing]`"
        } else {
            return Ok(Case::of(case));
        };
        Err(CaseError {
            file: file.to_owned(),
            line: 0,
            what: format!("a `Case` can't hold {lost}; run the file with `commands::scenario`"),
        })
    }

    /// Converts a case without a timing or a trade of its own.
    pub(crate) fn of(case: RunSpec) -> Self {
        let programs = case.programs.into_iter().map(Box::new).map(Expect::Program);
        Case {
            title: case.title,
            about: case.about,
            seed: case.seed,
            nodes: case.nodes,
            clients: case.clients,
            duration_ms: case.duration_ms,
            rough: case.rough,
            drawn: case.drawn,
            lying_disks: case.lying_disks,
            parties: case.parties,
            corrupt: case.corrupt,
            mute: case.mute,
            steps: case.steps,
            expect: case.expect.into_iter().chain(programs).collect(),
            mix: case.mix.with_rules(case.rules).with_settings(case.settings),
        }
    }

    /// Returns the default number of founding nodes for a seed: five in 60 % of seeds, otherwise three, four,
    /// six or seven.
    pub fn founders(seed: u64) -> u64 {
        RunSpec::founders(seed)
    }

    /// Generates the case for a seed, with every fault listed explicitly so that shrinking can remove it.
    pub fn of_seed(seed: u64, nodes: u64, duration_ms: u64) -> Self {
        Case::of(RunSpec::of_seed(seed, nodes, duration_ms))
    }

    /// Like [`Case::of_seed`], for a jointly founded cluster. If `nodes` is `None`, the seed chooses three to
    /// five.
    pub fn of_parties(seed: u64, nodes: Option<u64>, duration_ms: u64) -> Self {
        Case::of(RunSpec::of_parties(seed, nodes, duration_ms))
    }

    /// The user's programs that take part.
    pub fn programs(&self) -> impl Iterator<Item = &ProgramSpec> {
        self.expect.iter().filter_map(|expect| match expect {
            Expect::Program(program) => Some(&**program),
            _ => None,
        })
    }

    /// Returns the case as the text of a TOML file.
    pub fn to_toml(&self) -> String {
        RunSpec::from(self).to_toml()
    }
}

impl Default for Case {
    /// Returns a case of 30 virtual seconds without faults.
    fn default() -> Self {
        Case::of(RunSpec::default())
    }
}

/// Reads and parses a case file; see [`parse`].
pub fn load(path: &Path) -> Result<Case, CaseError> {
    parse(&path.display().to_string(), &read_file(path)?)
}

/// Parses a case from `text`. `file` is the name to use in errors. Unlike the commands, it gives every file
/// without `rules` the oldest ones, and every file without `settings` drawn ones.
pub fn parse(file: &str, text: &str) -> Result<Case, CaseError> {
    let case = read::parse(file, text, None, &[], PlainDefaults::Released)?;
    Case::of_file(file, case)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_public_form_keeps_the_rules_and_the_programs() {
        let text = "title = 't'\nrules = 4\nexpect = ['alarm on node 1']\n[[program]]\ncommand = ['true']";
        let spec = RunSpec::parse("s.toml", text).unwrap();
        let case = parse("s.toml", text).unwrap();
        assert_eq!(
            (spec.rules, spec.expect.len(), spec.programs.len()),
            (Some(4), 1, 1)
        );
        assert!(matches!(case.expect[..], [Expect::Alarm(1), Expect::Program(_)]));
        assert_eq!(RunSpec::from(&case), spec);
        for seed in 0..20 {
            let spec = RunSpec::of_seed(seed, 5, 30_000);
            assert_eq!(RunSpec::from(&Case::of(spec.clone())), spec);
        }
    }

    #[test]
    fn the_public_form_keeps_the_settings() {
        for settings in ["default", "drawn", "archiving", "correctable"] {
            let text = format!("settings = '{settings}'");
            let case = parse("s.toml", &text).unwrap();

            assert_eq!(Ok(RunSpec::from(&case)), RunSpec::parse("s.toml", &text));
            assert_eq!(parse("s.toml", &case.to_toml()), Ok(case));
        }
    }

    /// The shrinker's public functions return this form of what the commands have read.
    #[test]
    fn the_public_form_holds_a_plain_file_as_the_commands_read_it() {
        let spec = RunSpec::parse("s.toml", "nodes = 3").unwrap();
        let case = Case::of_file("s.toml", spec.clone()).unwrap();
        assert_eq!(RunSpec::from(&case), spec);
    }
}

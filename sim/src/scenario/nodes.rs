//! Reads what a scenario says about its nodes, with or without a community: how many found the cluster, which
//! join it, and which are dishonest.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;
use server::byzantine::{ByzantineConfig, Misbehaviour};
use toml::Spanned;

use super::mistake::Mistake;
use super::{Expect, RunSpec};
use crate::faults::syntax::{TimedStep, WrittenStep};
use crate::faults::{Fault, Step};

const MAX_FOUNDERS: u64 = 9;

/// An entry of `corrupt`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Corrupt {
    node: u64,
    from_entry: u64,
    pub(crate) what: Option<Misbehaviour>,
}

/// The nodes that a scenario's faults, expectations and programs may name.
pub(crate) struct Nodes {
    founders: u64,
    joiners: BTreeSet<u64>,
    pub(crate) corrupt: BTreeMap<u64, ByzantineConfig>,
}

impl Nodes {
    /// `default` is the misbehaviour of an entry of `corrupt` without `what`.
    pub(crate) fn read(
        founders: u64,
        faults: &[Spanned<WrittenStep>],
        corrupt: &[Spanned<Corrupt>],
        default: Misbehaviour,
    ) -> Result<Self, Mistake> {
        let mut nodes = Nodes {
            founders,
            joiners: faults.iter().flat_map(|step| step.get_ref().joiners()).collect(),
            corrupt: BTreeMap::new(),
        };

        for entry in corrupt {
            let Corrupt {
                node,
                from_entry,
                what,
            } = *entry.get_ref();
            if !(1..=founders).contains(&node) || nodes.corrupt.contains_key(&node) {
                let what = format!("`node` is {node}; expected one from 1 to {founders}, each once");
                return Err(Mistake::at(entry, what));
            }

            let what = what.unwrap_or(default);
            nodes.corrupt.insert(
                node,
                ByzantineConfig {
                    from: from_entry,
                    what,
                },
            );
        }
        Ok(nodes)
    }

    pub(crate) fn contains(&self, node: u64) -> bool {
        (1..=self.founders).contains(&node) || self.joiners.contains(&node)
    }

    /// Parses a fault whose times are virtual.
    pub(crate) fn read_step(&self, step: &WrittenStep) -> Result<Vec<TimedStep>, String> {
        step.read(self.founders, &self.joiners)
    }

    /// Parses an expectation that any scenario can state.
    pub(crate) fn read_expectation(&self, sentence: &str) -> Result<Expect, String> {
        Expect::read(sentence, self.founders, &|node| self.contains(node))
    }

    /// Adds the nodes that have the fault `wrong` to the dishonest ones.
    pub(crate) fn add_wrong(&mut self, faults: &[TimedStep]) -> Result<(), String> {
        let founders = self.founders;
        for timed in faults {
            let Step::Inject(Fault::Wrong { node }) = timed.step else {
                continue;
            };
            if node > founders || self.corrupt.contains_key(&node) {
                return Err(format!(
                    "`wrong` names node {node}; expected one from 1 to {founders} that isn't `wrong` or in `corrupt` already"
                ));
            }

            // As with `gridseal break wrong`, the restarted node also miscalculates the log that it replays.
            let what = Misbehaviour::Seals;
            self.corrupt.insert(node, ByzantineConfig { from: 0, what });
        }
        Ok(())
    }
}

/// Reads the key `nodes`. It must be valid even if the option `--nodes` replaces it.
pub(crate) fn read_founders(key: Option<&Spanned<u64>>, option: Option<u64>) -> Result<u64, Mistake> {
    let in_file = match key {
        Some(given) => read_count("nodes", given, MAX_FOUNDERS)?,
        None => RunSpec::default().nodes,
    };
    Ok(option.unwrap_or(in_file))
}

pub(super) fn read_count(key: &str, given: &Spanned<u64>, max: u64) -> Result<u64, Mistake> {
    let count = *given.get_ref();
    if !(1..=max).contains(&count) {
        return Err(Mistake::at(
            given,
            format!("`{key}` is {count}; expected 1 to {max}"),
        ));
    }
    Ok(count)
}

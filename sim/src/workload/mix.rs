//! The workload mix: the relative frequency of each kind of client operation.

use std::collections::BTreeMap;
use std::ops::{Index, IndexMut};

use serde::Deserialize;

use crate::support::rng::Rng;

/// The kinds of operation, each with its default weight.
const KINDS: [(&str, u64); 15] = [
    // Settlements, alone and in batches.
    ("settle", 50),
    // Seals of one asset, and of a whole epoch.
    ("seal", 10),
    ("seal_epoch", 15),
    ("correct", 7),
    // Changes of contracts, upstreams and audit rules.
    ("trade", 8),
    // Reads of journals.
    ("read", 12),
    // Batches of up to 8,000 settlements.
    ("large", 0),
    // Quarter-hours of the community week, 170 meters each.
    ("week", 0),
    // Auditors' approvals.
    ("approve", 4),
    // Many small settlements at once, without keys.
    ("crowd", 3),
    // Settlements that are read back as soon as they are acknowledged, on a node under constant read load.
    ("chase", 0),
    // Values that arrive just after their epoch was sealed, while it is being archived.
    ("tardy", 0),
    // Invalid requests, which must be refused.
    ("blunder", 2),
    // Features of rules 2: totals, dated terms and shared pools. The cluster starts with these rules, unless `adopt` is enabled too.
    ("newer", 0),
    // Adoptions of rules 2 or 3.
    ("adopt", 0),
];

/// The weight of each kind of operation. In a scenario file, a kind that is not listed has weight 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "BTreeMap<Kind, u64>")]
pub struct Mix([u64; KINDS.len()]);

/// An index into [`KINDS`].
#[derive(PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(try_from = "String")]
struct Kind(usize);

impl Default for Mix {
    fn default() -> Self {
        Mix(KINDS.map(|(_, weight)| weight))
    }
}

fn position(kind: &str) -> Option<usize> {
    KINDS.iter().position(|(name, _)| *name == kind)
}

fn names() -> String {
    KINDS.map(|(name, _)| name).join(", ")
}

impl TryFrom<String> for Kind {
    type Error = String;

    fn try_from(kind: String) -> Result<Self, String> {
        let position = position(&kind).map(Kind);
        position.ok_or_else(|| format!("unknown field `{kind}`, expected one of {}", names()))
    }
}

impl TryFrom<BTreeMap<Kind, u64>> for Mix {
    type Error = String;

    fn try_from(weights: BTreeMap<Kind, u64>) -> Result<Self, String> {
        let mut mix = Mix([0; KINDS.len()]);
        weights.iter().for_each(|(kind, weight)| mix.0[kind.0] = *weight);
        match mix.0.iter().max() {
            Some(1..=1_000) => Ok(mix),
            _ => Err(format!(
                "expected weights up to 1000, at least one of {} above 0",
                names()
            )),
        }
    }
}

impl Index<&str> for Mix {
    type Output = u64;

    fn index(&self, kind: &str) -> &u64 {
        &self.0[position(kind).expect("a kind of the list")]
    }
}

impl IndexMut<&str> for Mix {
    fn index_mut(&mut self, kind: &str) -> &mut u64 {
        &mut self.0[position(kind).expect("a kind of the list")]
    }
}

impl Mix {
    /// The mix for a seed: the default weights, plus large batches (10% of seeds), the community week (10%), occasional (30%) or
    /// constant (20%) reads after writes, late values (20%), or many concurrent settlements without keys (10%). Half of the seeds stay
    /// with rules 1. The others start with newer rules or adopt them during the run.
    pub fn of_seed(seed: u64) -> Self {
        let extra: &[(&str, u64)] = match Rng::fork(seed, "mix").below(10) {
            0 => &[("large", 1)],
            1 => &[("week", 4)],
            2..5 => &[("chase", 4)],
            // A stale read is possible only just after a leader has been partitioned off.
            5..7 => &[("chase", 100), ("read", 40)],
            7..9 => &[("tardy", 4)],
            // Many requests queue up together while there is no leader.
            _ => &[("crowd", 40)],
        };
        let rules: &[(&str, u64)] = match Rng::fork(seed, "rules").below(4) {
            0 => &[("newer", 20)],
            1 => &[("newer", 15), ("adopt", 1)],
            _ => &[],
        };
        let mut mix = Mix::default();
        extra
            .iter()
            .chain(rules)
            .for_each(|(kind, weight)| mix[kind] = *weight);
        mix
    }

    /// Whether the mix includes requests of more than a few kilobytes.
    pub fn is_large(&self) -> bool {
        self["large"] + self["week"] > 0
    }

    /// Whether rules 2 or 3 are adopted before anything else.
    pub fn begins_with_newer_rules(&self) -> bool {
        self["newer"] > 0 && self["adopt"] == 0
    }

    /// Each kind's name and weight.
    pub fn weights(&self) -> impl Iterator<Item = (&'static str, u64)> {
        KINDS
            .iter()
            .zip(self.0)
            .map(|((name, _), weight)| (*name, weight))
    }

    /// Draws the name of the next kind of operation.
    pub(super) fn draw(&self, rng: &mut Rng) -> &'static str {
        let mut n = rng.below(self.0.iter().sum());
        let drawn = self.weights().find(|(_, weight)| {
            let is_hit = n < *weight;
            n = n.saturating_sub(*weight);
            is_hit
        });
        drawn.map_or("settle", |(name, _)| name)
    }
}

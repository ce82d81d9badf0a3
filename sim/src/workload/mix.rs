//! The workload mix: the relative frequency of each kind of client operation.

use std::collections::BTreeMap;
use std::ops::{Index, IndexMut};

use serde::Deserialize;

use crate::support::rng::Rng;

/// What clients can do, and how often they usually do, as weights.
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
    // Settlements that are read as soon as they are acknowledged, by a node that is read from all the time.
    ("chase", 0),
    // Values that come just after their epoch was sealed, while it is archived.
    ("tardy", 0),
    // What must be refused.
    ("blunder", 2),
    // What rules 2 brought: totals, dated terms, shared pools. The cluster begins with these rules, unless they are adopted meanwhile.
    ("newer", 0),
    // Adoptions of rules 2 or 3.
    ("adopt", 0),
];

/// How often clients do each. In a file, what is not named does not happen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "BTreeMap<Kind, u64>")]
pub struct Mix([u64; KINDS.len()]);

/// Its place in the list.
#[derive(PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(try_from = "String")]
struct Kind(usize);

impl Default for Mix {
    fn default() -> Self {
        Mix(KINDS.map(|(_, usual)| usual))
    }
}

fn place(kind: &str) -> Option<usize> {
    KINDS.iter().position(|(name, _)| *name == kind)
}

fn names() -> String {
    KINDS.map(|(name, _)| name).join(", ")
}

impl TryFrom<String> for Kind {
    type Error = String;

    fn try_from(kind: String) -> Result<Self, String> {
        let place = place(&kind).map(Kind);
        place.ok_or_else(|| format!("unknown field `{kind}`, expected one of {}", names()))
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
        &self.0[place(kind).expect("a kind of the list")]
    }
}

impl IndexMut<&str> for Mix {
    fn index_mut(&mut self, kind: &str) -> &mut u64 {
        &mut self.0[place(kind).expect("a kind of the list")]
    }
}

impl Mix {
    /// What clients do in the runs of a seed: the usual, and in one run of ten large batches, in another of ten the
    /// community week as well, in half of them what is settled is chased, in two of these all the time, in two of ten some come late,
    /// and in the last of ten most come in crowds, without keys. Half of the seeds stay with rules 1, the others begin with newer ones, or adopt
    /// them in the middle.
    pub fn of_seed(seed: u64) -> Self {
        let more: &[(&str, u64)] = match Rng::fork(seed, "mix").below(10) {
            0 => &[("large", 1)],
            1 => &[("week", 4)],
            2..5 => &[("chase", 4)],
            // Old answers pass for new ones only in the moment after a leader was cut off.
            5..7 => &[("chase", 100), ("read", 40)],
            7..9 => &[("tardy", 4)],
            // Many wait together where nobody leads.
            _ => &[("crowd", 40)],
        };
        let rules: &[(&str, u64)] = match Rng::fork(seed, "rules").below(4) {
            0 => &[("newer", 20)],
            1 => &[("newer", 15), ("adopt", 1)],
            _ => &[],
        };
        let mut mix = Mix::default();
        more.iter()
            .chain(rules)
            .for_each(|(kind, weight)| mix[kind] = *weight);
        mix
    }

    /// Whether requests of more than a few kilobytes are among it.
    pub fn is_large(&self) -> bool {
        self["large"] + self["week"] > 0
    }

    /// Whether rules 2 or 3 are adopted before anything else.
    pub fn begins_with_newer_rules(&self) -> bool {
        self["newer"] > 0 && self["adopt"] == 0
    }

    /// The weights by their names.
    pub fn weights(&self) -> impl Iterator<Item = (&'static str, u64)> {
        KINDS
            .iter()
            .zip(self.0)
            .map(|((name, _), weight)| (*name, weight))
    }

    /// Draws what is done next, by its name.
    pub(super) fn draw(&self, rng: &mut Rng) -> &'static str {
        let mut n = rng.below(self.0.iter().sum());
        let drawn = self.weights().find(|(_, weight)| {
            let here = n < *weight;
            n = n.saturating_sub(*weight);
            here
        });
        drawn.map_or("settle", |(name, _)| name)
    }
}

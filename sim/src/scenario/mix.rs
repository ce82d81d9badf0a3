//! The workload mix: the relative frequency of each kind of client operation, and the services in use.

use std::collections::BTreeMap;
use std::ops::{Index, IndexMut};

use ledger::state::rules_version::NEWEST;
use serde::Deserialize;

use crate::support::rng::Rng;

/// The kinds of operation and then the services, each with its default weight.
const KINDS: [(&str, u64); OPERATIONS + SERVICES.len()] = [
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
    // Features of rules 2: totals, dated terms and shared pools. A cluster without initial rules adopts newer
    // ones first, unless `adopt` is enabled too.
    ("newer", 0),
    // Adoptions of newer rules.
    ("adopt", 0),
    ("bills", 0),
    ("events", 0),
    ("readings", 0),
    ("audit", 0),
    ("billing", 0),
    ("market", 0),
    ("forward", 0),
    ("isolation", 0),
];

/// How many of [`KINDS`] are operations, which clients draw by weight.
const OPERATIONS: usize = 15;

/// The services, each with the oldest initial rules that it needs. Any weight above 0 adds one client for a
/// service.
const SERVICES: [(&str, Option<u32>); 8] = [
    ("bills", None),
    ("events", None),
    ("readings", Some(2)),
    // Only a genesis that names its rules can keep the log.
    ("audit", Some(1)),
    ("billing", Some(3)),
    ("market", Some(4)),
    ("forward", Some(5)),
    ("isolation", None),
];

/// The weight of each kind of operation. In a scenario file, a kind that is not listed has weight 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "BTreeMap<Kind, u64>")]
pub struct Mix {
    weights: [u64; KINDS.len()],
    /// The initial rules of a public [`Case`](crate::scenario::Case), which has no field for them. Always
    /// `None` within the simulator.
    rules: Option<u32>,
    /// Whether the run also tests the ledger alone on generated logs, as random seeds do.
    pub(crate) generated_logs: bool,
    /// Whether the final checks may cut power, keep a node down and leave the cluster idle, as those of
    /// random seeds do.
    pub(crate) thorough: bool,
    /// The virtual time at which probes replace the other clients, if they do.
    pub(crate) probes_from_ms: Option<u64>,
}

/// An index into [`KINDS`].
#[derive(PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(try_from = "String")]
struct Kind(usize);

impl Default for Mix {
    fn default() -> Self {
        Mix {
            weights: KINDS.map(|(_, weight)| weight),
            rules: None,
            generated_logs: false,
            thorough: false,
            probes_from_ms: None,
        }
    }
}

fn position(kind: &str) -> Option<usize> {
    KINDS.iter().position(|(name, _)| *name == kind)
}

/// The names of the first `count` kinds.
fn names(count: usize) -> String {
    KINDS.map(|(name, _)| name)[..count].join(", ")
}

impl TryFrom<String> for Kind {
    type Error = String;

    fn try_from(kind: String) -> Result<Self, String> {
        let position = position(&kind).map(Kind);
        position.ok_or_else(|| format!("unknown field `{kind}`, expected one of {}", names(KINDS.len())))
    }
}

impl TryFrom<BTreeMap<Kind, u64>> for Mix {
    type Error = String;

    fn try_from(weights: BTreeMap<Kind, u64>) -> Result<Self, String> {
        let mut mix = Mix::default();
        mix.weights.fill(0);
        weights
            .iter()
            .for_each(|(kind, weight)| mix.weights[kind.0] = *weight);
        let has_operation = mix.weights[..OPERATIONS].iter().any(|weight| *weight > 0);
        if has_operation && mix.weights.iter().all(|weight| *weight <= 1_000) {
            Ok(mix)
        } else {
            Err(format!(
                "expected weights up to 1000, at least one of {} above 0",
                names(OPERATIONS)
            ))
        }
    }
}

impl Index<&str> for Mix {
    type Output = u64;

    fn index(&self, kind: &str) -> &u64 {
        &self.weights[position(kind).expect("a kind of the list")]
    }
}

impl IndexMut<&str> for Mix {
    fn index_mut(&mut self, kind: &str) -> &mut u64 {
        &mut self.weights[position(kind).expect("a kind of the list")]
    }
}

impl Mix {
    /// The mix for a seed: the default weights, plus large batches (10% of seeds), the community week (10%),
    /// occasional (30%) or constant (20%) reads after writes, late values (20%), or many concurrent
    /// settlements without keys (10%). Seven in ten seeds have the newest rules; the others adopt newer rules
    /// first, adopt them during the run, or stay with rules 1. All use bills and events, and three in ten the
    /// other services too, except `isolation`. All that can reach rules 4 have a market.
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
        let (rules, features): (_, &[(&str, u64)]) = match Rng::fork(seed, "rules").below(10) {
            0..3 => (
                Some(NEWEST),
                &[
                    ("newer", 20),
                    ("readings", 1),
                    ("audit", 1),
                    ("billing", 1),
                    ("forward", 1),
                ],
            ),
            3..6 => (Some(NEWEST), &[("newer", 20)]),
            6 => (Some(NEWEST), &[]),
            7 => (None, &[("newer", 20)]),
            8 => (None, &[("newer", 15), ("adopt", 1)]),
            _ => (None, &[]),
        };
        let mut mix = Mix::standard();
        mix.generated_logs = true;
        mix.thorough = true;
        extra
            .iter()
            .chain(features)
            .for_each(|(kind, weight)| mix[kind] = *weight);
        mix["market"] = mix.may_have_rules_4(rules).into();
        mix.with_rules(rules)
    }

    /// The public form, which holds the initial rules.
    pub(crate) fn with_rules(self, rules: Option<u32>) -> Self {
        Mix { rules, ..self }
    }

    /// Takes the initial rules out of the public form.
    pub(crate) fn split_rules(self) -> (Self, Option<u32>) {
        (self.with_rules(None), self.rules)
    }

    /// The default operations with bills and events. The other services book far newer epochs, so that the
    /// nodes archive all others at once, or keep the log, which slows snapshots down.
    pub(crate) fn standard() -> Self {
        let mut mix = Mix::default();
        mix["bills"] = 1;
        mix["events"] = 1;
        mix
    }

    /// The mix of a scenario with its own trade. It has no service, and nothing that shrinking could remove.
    pub(crate) fn of_trade() -> Self {
        let mut mix = Mix::default();
        mix.weights.fill(0);
        mix["settle"] = 1;
        mix
    }

    /// The mix of a seed with several parties, which has a market.
    pub(crate) fn of_parties() -> Self {
        let mut mix = Mix {
            thorough: true,
            ..Mix::default()
        };
        mix["market"] = 1;
        mix
    }

    pub(crate) fn may_have_rules_4(&self, rules: Option<u32>) -> bool {
        rules >= Some(4) || self.adopts_first(rules) || self["adopt"] > 0
    }

    /// Disables a kind, and the market if it depends on that.
    pub(crate) fn disable(&mut self, kind: &str, rules: Option<u32>) {
        self[kind] = 0;
        if !self.may_have_rules_4(rules) {
            self["market"] = 0;
        }
    }

    /// The mix of a scenario file, from its `[workload]` and `rules`. A file without either has the default
    /// operations only.
    pub(crate) fn of_scenario(listed: Option<Mix>, rules: Option<u32>) -> Result<Self, String> {
        let mix = match (listed, rules) {
            (Some(listed), _) => listed,
            (None, Some(_)) => Mix::standard(),
            (None, None) => Mix::default(),
        };
        let mut unsupported = SERVICES
            .iter()
            .filter(|(service, needs)| mix[service] > 0 && rules < *needs)
            .filter(|(service, _)| *service != "market" || !mix.may_have_rules_4(rules));
        match unsupported.next() {
            Some((service, _)) => Err(format!(
                "`{service}` needs newer rules; write `rules = {NEWEST}` at the top of the file"
            )),
            None => Ok(mix),
        }
    }

    /// The enabled services. Each has the name of its checker.
    pub(crate) fn services(&self) -> impl Iterator<Item = &'static str> {
        let names = SERVICES.into_iter().map(|(service, _)| service);
        names.filter(|service| self[service] > 0)
    }

    /// Whether the mix includes requests of more than a few kilobytes.
    pub fn is_large(&self) -> bool {
        self["large"] + self["week"] > 0
    }

    /// Whether newer rules are adopted before anything else.
    pub fn begins_with_newer_rules(&self) -> bool {
        self.adopts_first(self.rules)
    }

    /// Like [`Mix::begins_with_newer_rules`], in a cluster whose genesis names these rules.
    pub(crate) fn adopts_first(&self, rules: Option<u32>) -> bool {
        rules.is_none() && self["newer"] > 0 && self["adopt"] == 0
    }

    /// Each kind's name and weight.
    pub fn weights(&self) -> impl Iterator<Item = (&'static str, u64)> {
        KINDS
            .iter()
            .zip(self.weights)
            .map(|((name, _), weight)| (*name, weight))
    }

    /// Draws the name of the next kind of operation.
    pub(crate) fn draw(&self, rng: &mut Rng) -> &'static str {
        let mut n = rng.below(self.weights[..OPERATIONS].iter().sum());
        let drawn = self.weights().find(|(_, weight)| {
            let is_hit = n < *weight;
            n = n.saturating_sub(*weight);
            is_hit
        });
        drawn.map_or("settle", |(name, _)| name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::parse;

    #[test]
    fn most_seeds_have_the_newest_rules_and_clients_draw_no_service() {
        let mixes: Vec<Mix> = (0..200).map(Mix::of_seed).collect();
        let newest = mixes.iter().filter(|mix| mix.rules == Some(NEWEST)).count();
        assert!((120..160).contains(&newest), "{newest}");
        assert!(mixes.iter().any(|mix| mix.rules.is_none() && mix["newer"] == 0));
        // Seeds test isolation with `chase` instead.
        for (service, _) in SERVICES
            .into_iter()
            .filter(|(service, _)| *service != "isolation")
        {
            let mix = mixes.iter().find(|mix| mix[service] > 0).expect(service);
            let rng = &mut Rng::new(0);
            assert!((0..2_000).all(|_| mix.draw(rng) != service));
        }
    }

    #[test]
    fn a_scenario_has_the_rules_that_it_names() {
        let mix = |text: &str| parse("my.toml", &format!("title = 'x'\n{text}")).map(|case| case.mix);
        assert_eq!(mix(""), Ok(Mix::default()));
        assert_eq!(mix("rules = 2"), Ok(Mix::standard().with_rules(Some(2))));
        let listed = mix("rules = 3\n[workload]\nnewer = 1\nbilling = 1").unwrap();
        assert_eq!(
            (listed.rules, listed["bills"], listed["billing"]),
            (Some(3), 0, 1)
        );
        assert!(!listed.begins_with_newer_rules());
        for (text, line, message) in [
            ("rules = 6", 2, "`rules` is 6; expected 1 to 5"),
            (
                "rules = 1\nparties = true",
                2,
                "a cluster with `parties` has rules 3",
            ),
            (
                "rules = 2\n[workload]\nsettle = 1\nbilling = 1",
                3,
                "`billing` needs newer rules",
            ),
            ("[workload]\nsettle = 1\naudit = 1", 2, "write `rules = 5`"),
            ("[workload]\nsettle = 1\nmarket = 1", 2, "`market` needs newer"),
            ("[workload]\nbills = 1", 2, "at least one of settle"),
        ] {
            let error = mix(text).unwrap_err();
            assert!(error.line == line && error.what.contains(message), "{error}");
        }
    }
}

//! The workload mix: the relative frequency of each kind of client operation, and the services in use.

use std::collections::BTreeMap;
use std::ops::{Index, IndexMut};

use checkers::Checker;
use ledger::state::rules_version::NEWEST;
use serde::Deserialize;

use super::settings::NodeSettings;
use crate::support::rng::Rng;

/// A kind of operation, which clients draw by weight.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Operation {
    /// Settlements, alone and in batches.
    Settle,
    /// The seal of one asset.
    Seal,
    SealEpoch,
    Correct,
    /// A change of contracts, upstreams or audit rules.
    Trade,
    /// A read of a journal or a balance.
    Read,
    /// A batch of up to 8,000 settlements.
    LargeBatch,
    /// Quarter-hours of the community week, 170 meters each.
    Week,
    /// An auditor's approval.
    Approve,
    /// Many small settlements at once, without keys.
    ConcurrentSettlements,
    /// A settlement that is read back as soon as it is acknowledged, on a node under constant read load.
    ReadAfterWrite,
    /// Values that arrive just after their epoch was sealed, while it is being archived.
    LateSettlements,
    /// A request that must be refused.
    InvalidRequest,
    /// Features of rules 2: totals, dated terms and shared pools. A cluster without initial rules adopts
    /// newer ones first, unless [`Operation::Adopt`] is enabled too.
    RulesV2,
    /// An adoption of newer rules.
    Adopt,
}

/// Each operation with its name in a scenario file and its default weight, in the order of the enum.
const OPERATIONS: [(Operation, &str, u64); 15] = [
    (Operation::Settle, "settle", 50),
    (Operation::Seal, "seal", 10),
    (Operation::SealEpoch, "seal_epoch", 15),
    (Operation::Correct, "correct", 7),
    (Operation::Trade, "trade", 8),
    (Operation::Read, "read", 12),
    (Operation::LargeBatch, "large", 0),
    (Operation::Week, "week", 0),
    (Operation::Approve, "approve", 4),
    (Operation::ConcurrentSettlements, "crowd", 3),
    (Operation::ReadAfterWrite, "chase", 0),
    (Operation::LateSettlements, "tardy", 0),
    (Operation::InvalidRequest, "blunder", 2),
    (Operation::RulesV2, "newer", 0),
    (Operation::Adopt, "adopt", 0),
];

/// A service that builds on the ledger. Any weight above 0 adds one client for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Service {
    Bills,
    Events,
    Readings,
    Audit,
    Billing,
    Market,
    Forward,
    Isolation,
}

/// Each service with its checker, whose name it has in a scenario file, in the order of the enum.
const SERVICES: [(Service, Checker); 8] = [
    (Service::Bills, Checker::Bills),
    (Service::Events, Checker::Events),
    (Service::Readings, Checker::Readings),
    (Service::Audit, Checker::Audit),
    (Service::Billing, Checker::Billing),
    (Service::Market, Checker::Market),
    (Service::Forward, Checker::Forward),
    (Service::Isolation, Checker::Isolation),
];

impl Service {
    pub(crate) fn name(self) -> &'static str {
        Kind::from(self).name()
    }

    pub(crate) fn checker(self) -> Checker {
        SERVICES[self as usize].1
    }
}

const KINDS: usize = OPERATIONS.len() + SERVICES.len();
const MAX_WEIGHT: u64 = 1_000;

/// An operation or a service, as its index among the weights. The operations come first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(try_from = "String")]
pub(crate) struct Kind(usize);

impl Kind {
    pub(crate) fn all() -> impl Iterator<Item = Kind> {
        (0..KINDS).map(Kind)
    }

    fn named(name: &str) -> Option<Kind> {
        Kind::all().find(|kind| kind.name() == name)
    }

    pub(crate) fn name(self) -> &'static str {
        let operations = OPERATIONS.iter().map(|(_, name, _)| *name);
        let services = SERVICES.iter().map(|(_, checker)| checker.name());
        operations
            .chain(services)
            .nth(self.0)
            .expect("a kind of the list")
    }
}

impl From<Operation> for Kind {
    fn from(operation: Operation) -> Self {
        Kind(operation as usize)
    }
}

impl From<Service> for Kind {
    fn from(service: Service) -> Self {
        Kind(OPERATIONS.len() + service as usize)
    }
}

impl TryFrom<String> for Kind {
    type Error = String;

    fn try_from(name: String) -> Result<Self, String> {
        Kind::named(&name).ok_or_else(|| {
            let names = Vec::from_iter(Kind::all().map(Kind::name)).join(", ");
            format!("unknown field `{name}`, expected one of {names}")
        })
    }
}

/// The weight of each kind of operation. In a scenario file, a kind that is not listed has weight 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "BTreeMap<Kind, u64>")]
pub struct Mix {
    weights: [u64; KINDS],
    /// The initial rules of a public [`Case`](crate::scenario::Case), which has no field for them. Always
    /// `None` within the simulator.
    rules: Option<u32>,
    /// The nodes' settings of a public case, for the same reason. Always `Drawn` within the simulator.
    settings: NodeSettings,
    /// Whether the run also tests the ledger alone on generated logs, as random seeds do.
    pub(crate) generated_logs: bool,
    /// Whether the final checks may cut power, keep a node down and leave the cluster idle, as those of
    /// random seeds do.
    pub(crate) thorough: bool,
    /// The virtual time at which probes replace the other clients, if they do.
    pub(crate) probes_from_ms: Option<u64>,
}

impl Default for Mix {
    fn default() -> Self {
        let mut mix = Mix::EMPTY;
        for (operation, _, weight) in OPERATIONS {
            mix.set(operation, weight);
        }
        mix
    }
}

impl TryFrom<BTreeMap<Kind, u64>> for Mix {
    type Error = String;

    fn try_from(weights: BTreeMap<Kind, u64>) -> Result<Self, String> {
        let mut mix = Mix::EMPTY;
        for (kind, weight) in weights {
            mix.set(kind, weight);
        }

        let has_operation = OPERATIONS.iter().any(|(operation, ..)| mix.has(*operation));
        if !has_operation || mix.weights.iter().any(|weight| *weight > MAX_WEIGHT) {
            let names = OPERATIONS.map(|(_, name, _)| name).join(", ");
            return Err(format!(
                "expected weights up to {MAX_WEIGHT}, at least one of {names} above 0"
            ));
        }
        Ok(mix)
    }
}

/// The released form, by the names of a scenario file. Our own code uses the enums.
impl Index<&str> for Mix {
    type Output = u64;

    fn index(&self, name: &str) -> &u64 {
        let Kind(index) = Kind::named(name).expect("a kind of the list");
        &self.weights[index]
    }
}

impl IndexMut<&str> for Mix {
    fn index_mut(&mut self, name: &str) -> &mut u64 {
        let Kind(index) = Kind::named(name).expect("a kind of the list");
        &mut self.weights[index]
    }
}

impl Mix {
    const EMPTY: Mix = Mix {
        weights: [0; KINDS],
        rules: None,
        settings: NodeSettings::Drawn,
        generated_logs: false,
        thorough: false,
        probes_from_ms: None,
    };

    /// The mix for a seed: the default weights, plus large batches (10% of seeds), the community week (10%),
    /// occasional (30%) or constant (20%) reads after writes, late values (20%), or many concurrent
    /// settlements without keys (10%). Seven in ten seeds have the newest rules; the others adopt newer rules
    /// first, adopt them during the run, or stay with rules 1. All use bills and events, and three in ten the
    /// other services too, except `isolation`. All that can reach rules 4 have a market.
    pub fn of_seed(seed: u64) -> Self {
        let mut mix = Mix::standard();
        mix.generated_logs = true;
        mix.thorough = true;

        match Rng::fork(seed, "mix").below(10) {
            0 => mix.set(Operation::LargeBatch, 1),
            1 => mix.set(Operation::Week, 4),
            2..5 => mix.set(Operation::ReadAfterWrite, 4),
            // A stale read is possible only just after a leader has been partitioned off.
            5..7 => {
                mix.set(Operation::ReadAfterWrite, 100);
                mix.set(Operation::Read, 40);
            }
            7..9 => mix.set(Operation::LateSettlements, 4),
            // Many requests queue up together while there is no leader.
            _ => mix.set(Operation::ConcurrentSettlements, 40),
        }

        let rules = match Rng::fork(seed, "rules").below(10) {
            0..3 => {
                mix.set(Operation::RulesV2, 20);
                for service in [
                    Service::Readings,
                    Service::Audit,
                    Service::Billing,
                    Service::Forward,
                ] {
                    mix.set(service, 1);
                }
                Some(NEWEST)
            }
            3..6 => {
                mix.set(Operation::RulesV2, 20);
                Some(NEWEST)
            }
            6 => Some(NEWEST),
            7 => {
                mix.set(Operation::RulesV2, 20);
                None
            }
            8 => {
                mix.set(Operation::RulesV2, 15);
                mix.set(Operation::Adopt, 1);
                None
            }
            _ => None,
        };

        if mix.may_have_rules_4(rules) {
            mix.set(Service::Market, 1);
        }
        mix.with_rules(rules)
    }

    pub(crate) fn weight(&self, kind: impl Into<Kind>) -> u64 {
        let Kind(index) = kind.into();
        self.weights[index]
    }

    pub(crate) fn has(&self, kind: impl Into<Kind>) -> bool {
        self.weight(kind) > 0
    }

    fn set(&mut self, kind: impl Into<Kind>, weight: u64) {
        let Kind(index) = kind.into();
        self.weights[index] = weight;
    }

    /// The public form, which holds the initial rules.
    pub(crate) fn with_rules(self, rules: Option<u32>) -> Self {
        Mix { rules, ..self }
    }

    /// Takes the initial rules out of the public form.
    pub(crate) fn split_rules(self) -> (Self, Option<u32>) {
        (self.with_rules(None), self.rules)
    }

    /// The public form, which holds the nodes' settings.
    pub(super) fn with_settings(self, settings: NodeSettings) -> Self {
        Mix { settings, ..self }
    }

    /// Takes the nodes' settings out of the public form.
    pub(super) fn split_settings(self) -> (Self, NodeSettings) {
        (self.with_settings(NodeSettings::Drawn), self.settings)
    }

    /// The default operations with bills and events. The other services book far newer epochs, so that the
    /// nodes archive all others at once, or keep the log, which slows snapshots down.
    pub(crate) fn standard() -> Self {
        let mut mix = Mix::default();
        mix.set(Service::Bills, 1);
        mix.set(Service::Events, 1);
        mix
    }

    /// The mix of a scenario with its own trade. It has no service, and nothing that shrinking could remove.
    pub(crate) fn of_trade() -> Self {
        let mut mix = Mix::EMPTY;
        mix.set(Operation::Settle, 1);
        mix
    }

    /// The mix of a seed with several parties, which has a market.
    pub(crate) fn of_parties() -> Self {
        let mut mix = Mix {
            thorough: true,
            ..Mix::default()
        };
        mix.set(Service::Market, 1);
        mix
    }

    pub(crate) fn may_have_rules_4(&self, rules: Option<u32>) -> bool {
        rules >= Some(4) || self.adopts_first(rules) || self.has(Operation::Adopt)
    }

    /// Disables a kind, and the market if it depends on that.
    pub(crate) fn disable(&mut self, kind: Kind, rules: Option<u32>) {
        self.set(kind, 0);
        if !self.may_have_rules_4(rules) {
            self.set(Service::Market, 0);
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

        if let Some(service) = mix.services().find(|service| !mix.can_run(*service, rules)) {
            return Err(format!(
                "`{}` needs newer rules; write `rules = {NEWEST}` at the top of the file",
                service.name()
            ));
        }
        Ok(mix)
    }

    /// Whether a cluster with these initial rules offers the service.
    fn can_run(&self, service: Service, rules: Option<u32>) -> bool {
        match service {
            Service::Bills | Service::Events | Service::Isolation => true,
            // Only a genesis that names its rules can keep the log.
            Service::Audit => rules >= Some(1),
            Service::Readings => rules >= Some(2),
            Service::Billing => rules >= Some(3),
            Service::Market => self.may_have_rules_4(rules),
            Service::Forward => rules >= Some(5),
        }
    }

    /// The enabled services.
    pub(crate) fn services(&self) -> impl Iterator<Item = Service> {
        let all = SERVICES.into_iter().map(|(service, _)| service);
        all.filter(|service| self.has(*service))
    }

    /// Whether the mix includes requests of more than a few kilobytes.
    pub fn is_large(&self) -> bool {
        self.has(Operation::LargeBatch) || self.has(Operation::Week)
    }

    /// Whether newer rules are adopted before anything else.
    pub fn begins_with_newer_rules(&self) -> bool {
        self.adopts_first(self.rules)
    }

    /// Like [`Mix::begins_with_newer_rules`], in a cluster whose genesis names these rules.
    pub(crate) fn adopts_first(&self, rules: Option<u32>) -> bool {
        rules.is_none() && self.has(Operation::RulesV2) && !self.has(Operation::Adopt)
    }

    /// Each kind's name and weight.
    pub fn weights(&self) -> impl Iterator<Item = (&'static str, u64)> {
        Kind::all().map(Kind::name).zip(self.weights)
    }

    /// Draws the next kind of operation.
    pub(crate) fn draw(&self, rng: &mut Rng) -> Operation {
        let mut remaining = rng.below(self.weights[..OPERATIONS.len()].iter().sum());
        for (operation, ..) in OPERATIONS {
            if remaining < self.weight(operation) {
                return operation;
            }
            remaining -= self.weight(operation);
        }
        Operation::Settle
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::parse;

    #[test]
    fn the_tables_have_the_order_of_the_enums() {
        for (operation, name, _) in OPERATIONS {
            assert_eq!(Kind::from(operation).name(), name);
        }
        for (service, checker) in SERVICES {
            assert_eq!(service.checker(), checker);
            assert_eq!(Kind::from(service).name(), checker.name());
        }
    }

    #[test]
    fn most_seeds_have_the_newest_rules_and_some_have_each_service() {
        let mixes: Vec<Mix> = (0..200).map(Mix::of_seed).collect();
        let newest = mixes.iter().filter(|mix| mix.rules == Some(NEWEST)).count();
        assert!((120..160).contains(&newest), "{newest}");
        assert!(
            mixes
                .iter()
                .any(|mix| mix.rules.is_none() && !mix.has(Operation::RulesV2))
        );

        for (service, name) in SERVICES {
            // Seeds test isolation with reads after writes instead.
            if service != Service::Isolation {
                assert!(mixes.iter().any(|mix| mix.has(service)), "{name}");
            }
        }
    }

    #[test]
    fn a_scenario_has_the_rules_that_it_names() {
        let mix = |text: &str| parse("my.toml", &format!("title = 'x'\n{text}")).map(|case| case.mix);
        assert_eq!(mix(""), Ok(Mix::default()));
        assert_eq!(mix("rules = 2"), Ok(Mix::standard().with_rules(Some(2))));
        let listed = mix("rules = 3\n[workload]\nnewer = 1\nbilling = 1").unwrap();
        // The released form, by name, still works.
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

//! The workload mix: the relative frequency of each kind of client operation, and the services in use.

use std::collections::BTreeMap;

use checkers::Checker;
use ledger::state::rules_version::NEWEST;
use serde::Deserialize;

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
    /// Features of rules 2: totals, dated terms and shared pools. A cluster with rules 1 adopts newer
    /// ones first, unless [`Operation::Adopt`] is enabled too.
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
pub(crate) struct Mix {
    weights: [u64; KINDS],
    /// Whether a client adopts the newest rules half-way through the workload.
    pub(crate) adopts_newest: bool,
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

/// The rules with which the cluster of a seed starts.
pub(crate) fn initial_rules(seed: u64) -> u32 {
    let mix = Mix::of_seed(seed);
    if !mix.adopts_newest {
        NEWEST
    } else if mix.has(Operation::Adopt) {
        1
    } else {
        NEWEST - 1
    }
}

impl Mix {
    const EMPTY: Mix = Mix {
        weights: [0; KINDS],
        adopts_newest: false,
        generated_logs: false,
        thorough: false,
        probes_from_ms: None,
    };

    /// The mix for a seed: the default weights, plus large batches (10% of seeds), the community week (10%),
    /// occasional (30%) or constant (20%) reads after writes, late values (20%), or many concurrent
    /// settlements without keys (10%). One in ten seeds starts with rules 1, and adopts newer rules and at
    /// last the newest. Another starts with the previous rules, and adopts the newest midway. All use bills,
    /// events and a market, and three in ten the other services too, except `isolation`.
    pub(crate) fn of_seed(seed: u64) -> Self {
        let mut mix = Mix::standard();
        mix.set(Service::Market, 1);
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

        match Rng::fork(seed, "rules").below(10) {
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
            }
            3..=5 => mix.set(Operation::RulesV2, 20),
            7 => {
                mix.set(Operation::RulesV2, 20);
                mix.adopts_newest = true;
            }
            8 => {
                mix.set(Operation::RulesV2, 15);
                mix.set(Operation::Adopt, 1);
                mix.adopts_newest = true;
            }
            _ => {}
        }
        mix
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

    pub(crate) fn may_have_rules_4(&self, rules: u32) -> bool {
        rules >= 4 || self.adopts_newest || self.adopts_first(rules) || self.has(Operation::Adopt)
    }

    /// Disables a kind, and the market if it depends on that.
    pub(crate) fn disable(&mut self, kind: Kind, rules: u32) {
        self.set(kind, 0);
        self.disable_unusable_market(rules);
    }

    /// Disables the market if a cluster with these initial rules never gets one.
    pub(crate) fn disable_unusable_market(&mut self, rules: u32) {
        if !self.may_have_rules_4(rules) {
            self.set(Service::Market, 0);
        }
    }

    /// Refuses a service that a cluster with these initial rules doesn't offer.
    pub(super) fn check_services(&self, rules: u32) -> Result<(), String> {
        match self.services().find(|service| !self.can_run(*service, rules)) {
            Some(service) => Err(format!("`{}` needs newer rules; remove `rules`", service.name())),
            None => Ok(()),
        }
    }

    /// Whether a cluster with these initial rules offers the service.
    fn can_run(&self, service: Service, rules: u32) -> bool {
        match service {
            Service::Bills | Service::Events | Service::Isolation | Service::Audit => true,
            Service::Readings => rules >= 2,
            Service::Billing => rules >= 3,
            Service::Market => self.may_have_rules_4(rules),
            Service::Forward => rules >= 5,
        }
    }

    /// The enabled services.
    pub(crate) fn services(&self) -> impl Iterator<Item = Service> {
        let all = SERVICES.into_iter().map(|(service, _)| service);
        all.filter(|service| self.has(*service))
    }

    /// Whether the mix includes requests of more than a few kilobytes.
    pub(crate) fn is_large(&self) -> bool {
        self.has(Operation::LargeBatch) || self.has(Operation::Week)
    }

    /// Whether a cluster with these initial rules adopts newer ones before anything else.
    pub(crate) fn adopts_first(&self, rules: u32) -> bool {
        rules == 1 && self.has(Operation::RulesV2) && !self.has(Operation::Adopt)
    }

    /// Each kind's name and weight.
    pub(crate) fn weights(&self) -> impl Iterator<Item = (&'static str, u64)> {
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
    use phrases::{Says as _, phrase};

    use super::*;
    use crate::scenario::RunSpec;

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
        let older = Vec::from_iter((0..200).filter(|seed| initial_rules(*seed) < NEWEST));
        assert!((25..55).contains(&older.len()), "{older:?}");
        for rules in [1, NEWEST - 1] {
            assert!(older.iter().any(|seed| initial_rules(*seed) == rules), "{rules}");
        }
        assert!(older.iter().all(|seed| Mix::of_seed(*seed).adopts_newest));

        for (service, name) in SERVICES {
            // Seeds test isolation with reads after writes instead.
            if service != Service::Isolation {
                assert!(mixes.iter().any(|mix| mix.has(service)), "{name}");
            }
        }
    }

    #[test]
    fn a_scenario_has_the_rules_that_it_names() {
        let parse = |text: &str| RunSpec::parse("my.toml", &format!("title = 'x'\n{text}"));
        assert_eq!(parse("").unwrap().mix, Mix::standard());
        assert_eq!(parse("rules = 2").unwrap().mix, Mix::standard());

        let listed = parse("rules = 3\n[workload]\nnewer = 1\nbilling = 1").unwrap();
        assert_eq!(listed.rules, 3);
        assert_eq!(Vec::from_iter(listed.mix.services()), [Service::Billing]);
        assert!(!listed.mix.adopts_first(listed.rules));

        for (text, line, message) in [
            ("rules = 7", 2, phrase!("`rules` is 7; expected 1 to 6")),
            (
                "rules = 1\nparties = true",
                2,
                phrase!("a cluster with `parties` has rules 3"),
            ),
            (
                "rules = 2\n[workload]\nsettle = 1\nbilling = 1",
                3,
                phrase!("`billing` needs newer rules"),
            ),
            (
                "rules = 4\n[workload]\nsettle = 1\nforward = 1",
                3,
                phrase!("remove `rules`"),
            ),
            (
                "rules = 1\n[workload]\nsettle = 1\nmarket = 1",
                3,
                phrase!("`market` needs newer"),
            ),
            ("[workload]\nbills = 1", 2, phrase!("at least one of settle")),
        ] {
            let error = parse(text).unwrap_err();
            assert!(error.line == line && error.what.says(message), "{error}");
        }
    }
}

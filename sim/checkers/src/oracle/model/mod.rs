//! Assets, terms, statements and seals, and the logic that all rules versions share.
//!
//! It keeps one list of statements and scans an epoch for every query. It shares no code with the ledger, not
//! even types.

mod delivery;
mod journals;
mod seals;
mod terms;

use std::collections::{BTreeMap, BTreeSet};

pub use self::delivery::DeliveryKind;
use super::allocation::{Delivered, Mix, round_div};
use super::by_epoch::ByEpoch;
use super::orders::{BookId, Clearing, Market, OpenBook};

/// The root of the upstream relation.
pub const ROOT: &str = "eaf_generic_balancegroup";
/// The largest magnitude of any figure: 2^53 − 1.
pub(super) const LIMIT: i128 = 9_007_199_254_740_991;
/// The last epoch, and the longest notice period.
pub(super) const MAX_EPOCH: u64 = (1 << 40) - 1;
/// A share of 1, in millionths.
pub(super) const WHOLE_SHARE: u64 = 1_000_000;
pub(super) const HOUR_MS: u64 = 3_600_000;
pub(super) const DAY_MS: u64 = 24 * HOUR_MS;

/// A version of the rules.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rules {
    /// Contracts are served as each asset is sealed.
    #[default]
    One,
    /// Each owner serves all its contracts in one turn.
    Two,
    /// Priorities hold across owners.
    Three,
    /// Keys with roles have limits.
    Four,
    /// Energy that a contract delivered backs a fill.
    Five,
    /// Lifetime caps go to the earliest epochs, leaves are salted, and pools stay whole.
    Six,
}

impl Rules {
    /// The version with this number, if there is one.
    pub fn from_number(number: u64) -> Option<Rules> {
        let all = [
            Rules::One,
            Rules::Two,
            Rules::Three,
            Rules::Four,
            Rules::Five,
            Rules::Six,
        ];
        all.into_iter().find(|rules| rules.number() == number)
    }

    pub(super) fn number(self) -> u64 {
        match self {
            Rules::One => 1,
            Rules::Two => 2,
            Rules::Three => 3,
            Rules::Four => 4,
            Rules::Five => 5,
            Rules::Six => 6,
        }
    }
}

/// One booking.
#[derive(Clone, Debug, PartialEq)]
pub struct Statement {
    /// The asset that the energy comes from.
    pub from: String,
    /// The asset that the energy goes to.
    pub to: String,
    /// The epoch that it is booked in.
    pub epoch: u64,
    /// The energy, in watt-hours.
    pub energy: i128,
    /// The CO2 equivalent, in grams.
    pub co2: i128,
    /// Whether it reverses an amount that was booked in the opposite direction.
    pub back: bool,
    /// `metered`, `residual`, `contract`, `counter` or `market`.
    pub kind: &'static str,
    /// The meter operator's label, or `.end`, `.net`, `.ppa` or `.market`.
    pub label: String,
    /// The meter, for a metered statement.
    pub meter: Option<String>,
    /// The asset whose sealing booked it, for a residual under rules 2 or later; the member, for a market
    /// statement.
    pub closing: Option<String>,
    /// The contract's id, for a contract or counter statement.
    pub contract: Option<String>,
    /// The monetary value, for a contract or counter statement.
    pub value: Option<i128>,
}

impl Statement {
    /// Returns (from, to, energy, CO2) in the posting's direction: a statement marked `back` counts as a
    /// negative amount the other way.
    pub fn counts(&self) -> (&str, &str, i128, i128) {
        if self.back {
            (&self.to, &self.from, -self.energy, -self.co2)
        } else {
            (&self.from, &self.to, self.energy, self.co2)
        }
    }
}

impl std::fmt::Display for Statement {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Statement {
            from,
            to,
            epoch,
            energy,
            co2,
            kind,
            label,
            ..
        } = self;
        let what = if self.back { "reversal" } else { "statement" };
        write!(
            f,
            "the {kind} {what} {label} of {energy} Wh and {co2} g from {from} to {to} in epoch {epoch}"
        )?;

        let details = [
            ("meter", self.meter.clone()),
            ("closing", self.closing.clone()),
            ("contract", self.contract.clone()),
            ("value", self.value.map(|value| value.to_string())),
        ];
        for (name, value) in details {
            if let Some(value) = value {
                write!(f, ", {name} {value}")?;
            }
        }
        Ok(())
    }
}

/// A contract's entry in a seal.
#[derive(Clone, Debug, PartialEq)]
pub struct Served {
    /// The contract's id.
    pub contract: String,
    /// The energy booked since the previous version.
    pub energy: i128,
    /// From rules 2 on, the contract's total delivery in the epoch.
    pub total: Option<i128>,
    /// The reason, if the contract delivers nothing.
    pub reason: Option<&'static str>,
}

/// An immutable balance.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Seal {
    /// The sealed asset.
    pub asset: String,
    /// The sealed epoch.
    pub epoch: u64,
    /// Starts at 0, and increases with each correction.
    pub version: usize,
    /// How many statements of the journal it covers.
    pub watermark: usize,
    /// The residual `R` (foreign inflow minus foreign outflow) of the statements since the previous version.
    pub residual: i128,
    /// What the asset could sell (+) or had to buy (−), over the same statements.
    pub position: i128,
    /// From rules 2 on, the position over the whole journal.
    pub standing: Option<i128>,
    /// The incoming energy up to the watermark, in watt-hours.
    pub energy_in: i128,
    /// The outgoing energy up to the watermark, in watt-hours.
    pub energy_out: i128,
    /// The incoming CO2 up to the watermark, in grams.
    pub co2_in: i128,
    /// The outgoing CO2 up to the watermark, in grams.
    pub co2_out: i128,
    /// The upstream that a deficit is drawn from.
    pub upstream_from: String,
    /// The upstream that a surplus is delivered to.
    pub upstream_to: String,
    /// The visited contracts, in order.
    pub contracts: Vec<Served>,
    /// The auditors who approved.
    pub approvals: Vec<String>,
    /// How many statements sealing booked. They are the last ones before the watermark.
    pub booked: usize,
}

/// A contract's terms.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Terms {
    /// Its id.
    pub id: String,
    /// Its owner.
    pub asset: String,
    /// The other side.
    pub partner: String,
    /// `to` or `from`.
    pub direction: String,
    /// How its quantity is determined.
    pub delivery: DeliveryKind,
    /// The share in millionths, for a shared contract with a fixed key.
    pub share: Option<u64>,
    /// The energy per epoch, in watt-hours.
    pub energy: i64,
    /// The minimum delivery, in watt-hours.
    pub load_min: i64,
    /// The maximum delivery per epoch, in watt-hours.
    pub load_max: Option<i64>,
    /// The maximum delivery over the contract's lifetime, in watt-hours.
    pub energy_total: Option<i64>,
    /// The first epoch in which it can be valid.
    pub valid_from: Option<u64>,
    /// The last epoch in which it can be valid.
    pub valid_until: Option<u64>,
    /// The price, in millionths of the currency per kWh.
    pub price: i64,
}

/// An unmetered trade between an asset and a partner.
#[derive(Clone, Debug)]
pub struct Contract {
    /// The terms of its first version.
    pub terms: Terms,
    /// Its other versions, in order of creation.
    pub(super) later: Vec<Terms>,
    /// Its sequence number in order of creation.
    pub age: u64,
    /// Whether only earlier epochs count against its `energy_total`, because it was added under rules 6.
    pub(super) caps_in_order_of_time: bool,
    /// Its priority in the merit order.
    pub priority: ByEpoch<i64>,
    /// Its status apart from any cancellation, which is kept in `end` because it can be moved.
    status: ByEpoch<String>,
    /// The first epoch in which it is cancelled.
    end: Option<u64>,
}

impl Contract {
    /// Its status in an epoch.
    pub fn status(&self, epoch: u64) -> &str {
        match self.end {
            Some(end) if end <= epoch => "cancelled",
            _ => self.status.at(epoch),
        }
    }

    /// Whether its last status is `proposed`.
    pub(super) fn is_proposed(&self) -> bool {
        self.status(MAX_EPOCH) == "proposed"
    }

    /// Whether it is valid in an epoch.
    pub(crate) fn is_valid(&self, epoch: u64) -> bool {
        self.status(epoch) == "active" && self.terms.covers(epoch)
    }

    /// Whether its terms cover an epoch, and it isn't cancelled in it.
    pub(super) fn runs_in(&self, epoch: u64) -> bool {
        self.status(epoch) != "cancelled" && self.terms.covers(epoch)
    }

    /// The epochs with which its validity, status or priority may change.
    pub(super) fn turning_points(&self) -> impl Iterator<Item = u64> {
        let statuses = self.status.values().map(|(from, _)| from);
        let priorities = self.priority.values().map(|(from, _)| from);
        let expiry = self.terms.valid_until.map(|last| last + 1);
        let bounds = [self.terms.valid_from, expiry, self.end].into_iter().flatten();
        statuses.chain(priorities).chain(bounds)
    }

    /// Whether it is valid in this epoch or a later one.
    pub(super) fn is_valid_since(&self, epoch: u64) -> bool {
        // It can only become valid where its status changes or its terms begin.
        let changes = self.status.values().map(|(from, _)| from);
        let mut candidates = changes.chain(self.terms.valid_from).chain([epoch]);
        candidates.any(|from| from >= epoch && self.is_valid(from))
    }

    /// The last epoch before this one in which it is valid.
    pub(super) fn last_valid_before(&self, epoch: u64) -> Option<u64> {
        // Its validity can only end just before a change of status or `epoch`, or with its terms.
        let changes = self
            .status
            .values()
            .map(|(from, _)| from)
            .chain(self.end)
            .chain([epoch]);
        let candidates = changes
            .filter_map(|from| from.checked_sub(1))
            .chain(self.terms.valid_until);
        candidates
            .filter(|last| *last < epoch && self.is_valid(*last))
            .max()
    }

    /// Returns the current end, if moving it to `cancellation` would revive the contract in some epoch.
    pub(super) fn revived_by(&self, cancellation: u64) -> Option<u64> {
        self.end.filter(|end| {
            self.status
                .since(*end)
                .any(|(from, status)| from < cancellation && status == "active")
        })
    }

    pub(super) fn sells(&self) -> bool {
        self.terms.direction == "to"
    }

    pub(super) fn seller_and_buyer(&self) -> [&String; 2] {
        let Terms { asset, partner, .. } = &self.terms;
        if self.sells() {
            [asset, partner]
        } else {
            [partner, asset]
        }
    }

    pub(super) fn was_never_confirmed(&self) -> bool {
        self.status.values().all(|(_, status)| status == "proposed")
    }
}

impl Terms {
    /// The owner and the partner.
    pub(super) fn sides(&self) -> [&String; 2] {
        [&self.asset, &self.partner]
    }

    pub(super) fn is_firm(&self) -> bool {
        self.delivery == DeliveryKind::Firm
    }

    pub(super) fn is_shared(&self) -> bool {
        self.delivery == DeliveryKind::Shared
    }

    pub(super) fn first_epoch(&self) -> u64 {
        self.valid_from.unwrap_or(0)
    }

    pub(super) fn last_epoch(&self) -> u64 {
        self.valid_until.unwrap_or(u64::MAX)
    }

    pub(super) fn covers(&self, epoch: u64) -> bool {
        (self.first_epoch()..=self.last_epoch()).contains(&epoch)
    }

    /// The contract's cap in an epoch. `used_in_epoch` counts against the lesser of `energy` and `load_max`,
    /// and `used_of_total` against `energy_total`.
    pub(super) fn cap(&self, used_in_epoch: i128, used_of_total: i128) -> i128 {
        let per_epoch = i128::from(self.energy.min(self.load_max.unwrap_or(self.energy))) - used_in_epoch;
        let remaining = self.energy_total.map(|total| i128::from(total) - used_of_total);
        per_epoch.min(remaining.unwrap_or(per_epoch)).max(0)
    }

    /// The value of `energy` at the contract's price.
    pub(super) fn value(&self, energy: i128) -> i128 {
        round_div(energy * i128::from(self.price), 1000)
    }
}

/// An asset's balancing rule.
#[derive(Clone, Debug, Default)]
pub struct Rule {
    /// The upstream that the asset draws a deficit from.
    pub from: Option<String>,
    /// The upstream that the asset delivers a surplus to.
    pub to: Option<String>,
}

impl Rule {
    /// The upstreams that the rule names.
    pub(crate) fn names(&self) -> impl Iterator<Item = &String> {
        [&self.from, &self.to].into_iter().flatten()
    }
}

/// A refusal's code, followed by its details.
pub type Refused = String;

/// Refuses with `code` if the condition holds.
pub(super) fn refuse_if(condition: bool, code: &str) -> Result<(), Refused> {
    if condition { Err(code.to_owned()) } else { Ok(()) }
}

/// The result of sealing a whole epoch: the seals in order, and the held assets with their refusal codes.
pub type Sealed = (Vec<Seal>, Vec<(String, String)>);

/// An epoch's deliveries. It is `None` under rules 1, which compute deliveries as each asset is sealed.
pub(super) type Allocation = Option<Deliveries>;

#[derive(Default)]
pub(super) struct Deliveries {
    /// By contract id.
    pub(super) contracts: BTreeMap<String, Delivered>,
    /// The backed part of each member's fill.
    pub(super) backed: BTreeMap<String, Mix>,
}

/// A meter's last accepted reading.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Reading {
    /// Milliseconds since 1970.
    pub time: u64,
    /// The register's value, in watt-hours.
    pub value: i128,
    /// Watt-hours since the first reading, by day and by night.
    pub totals: [i128; 2],
    /// Watt-hours since the last reading that was not an intermediate stage.
    pub energy: i128,
    /// The CO2 of `energy`, in grams.
    pub co2: i128,
    /// Whether this is an intermediate stage of a reading that spans too many epochs for one entry.
    pub stage: bool,
}

/// The direction of a meter's energy.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Direction {
    Drawn,
    FedIn,
}

/// States that a total has a meter's own flow in one epoch and direction ("Marked totals").
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Mark {
    pub(super) meter: String,
    pub(super) direction: Direction,
    pub(super) epoch: u64,
}

/// The oracle's settlement state: assets, terms, statements and seals.
#[derive(Clone, Default)]
pub struct Oracle {
    /// The rules for epochs without a seal.
    pub in_force: Rules,
    /// The ledger's time and the length of an epoch, both in milliseconds.
    pub clock: (u64, u64),
    /// All assets except the root.
    pub assets: BTreeSet<String>,
    /// The balancing rules, by asset.
    pub rules: BTreeMap<String, ByEpoch<Rule>>,
    /// The PPAs, by the ids of their first versions.
    pub contracts: BTreeMap<String, Contract>,
    /// The ids of all versions, in order of creation.
    pub(super) created: Vec<String>,
    pub(super) markets: BTreeMap<String, Market>,
    pub(super) books: BTreeMap<BookId, OpenBook>,
    pub(crate) clearings: BTreeMap<BookId, Clearing>,
    /// Lists of meters, by their digest.
    pub rosters: BTreeMap<[u8; 32], Vec<String>>,
    /// The last reading of each meter.
    pub(super) readings: BTreeMap<String, Reading>,
    /// The marks of all totals so far.
    pub(super) marked: BTreeSet<Mark>,
    /// For a meter whose direction is fixed: a rule that has this direction.
    pub(super) directions: BTreeMap<String, Rule>,
    /// Whether a meter's first value fixes its direction.
    pub(super) fixes_directions: bool,
    /// All statements, in booking order.
    pub statements: Vec<Statement>,
    /// All seals, in order of creation.
    pub seals: Vec<Seal>,
    /// Each asset's audit rule: the number of approvals that a seal needs, and the auditors.
    pub audit: BTreeMap<String, (usize, BTreeSet<String>)>,
    /// The approvals that no seal has used yet, as (asset, epoch, auditor).
    pub approvals: BTreeSet<(String, u64, String)>,
    /// The rules that were in force at each epoch's first seal.
    epoch_rules: BTreeMap<u64, Rules>,
    /// Violations of the [laws](super::laws), found as epochs were sealed.
    pub(super) law_violations: Vec<String>,
    /// How many contracts were checked against the laws, each time that an epoch was completely sealed.
    pub(super) law_checks: u64,
    /// Indexes into `statements`, by epoch.
    by_epoch: BTreeMap<u64, Vec<usize>>,
    /// Indexes into `seals`, by epoch and asset.
    sealed: BTreeMap<u64, BTreeMap<String, Vec<usize>>>,
}

impl Oracle {
    /// The ledger's time, in milliseconds since 1970.
    pub(super) fn now_ms(&self) -> u64 {
        self.clock.0
    }

    /// The length of an epoch.
    pub(super) fn epoch_ms(&self) -> u64 {
        self.clock.1
    }

    /// The epoch of the ledger's time.
    pub(super) fn current_epoch(&self) -> u64 {
        self.now_ms() / self.epoch_ms()
    }

    /// The first epoch that hasn't begun.
    pub(super) fn next_epoch(&self) -> u64 {
        self.current_epoch() + 1
    }
}

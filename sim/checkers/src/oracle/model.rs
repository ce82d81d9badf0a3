//! Assets, terms, statements and seals, and the logic that all rules versions share.
//!
//! It keeps one list of statements and scans an epoch for every query. It shares no code with the ledger, not even types.

use std::collections::{BTreeMap, BTreeSet};

use super::allocation::{Delivered, Mix, round_div};
use super::by_epoch::ByEpoch;
use super::orders::{BookId, Clearing, Market, OpenBook};

/// The root of the upstream relation.
pub const ROOT: &str = "eaf_generic_balancegroup";
/// The largest magnitude of any figure: 2^53 − 1.
pub(super) const LIMIT: i128 = 9_007_199_254_740_991;
/// How late readings may arrive, in milliseconds: 45 days.
const LATE_MS: u64 = 45 * 24 * 3_600_000;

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
    /// The asset whose sealing booked it, for a residual under rules 2 or later; the member, for a market statement.
    pub closing: Option<String>,
    /// The contract's id, for a contract or counter statement.
    pub contract: Option<String>,
    /// The monetary value, for a contract or counter statement.
    pub value: Option<i128>,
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
        let mut details = details
            .into_iter()
            .filter_map(|(name, value)| Some((name, value?)));
        details.try_for_each(|(name, value)| write!(f, ", {name} {value}"))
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
    /// `as_available`, `matched`, `firm` or `shared`.
    pub delivery: String,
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
    /// Its priority in the merit order.
    pub priority: ByEpoch<i64>,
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

    /// Whether it is valid in an epoch.
    pub fn is_valid(&self, epoch: u64) -> bool {
        self.status(epoch) == "active"
            && self.terms.valid_from.is_none_or(|first| first <= epoch)
            && self.terms.valid_until.is_none_or(|last| epoch <= last)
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
    /// The contract's cap in an epoch. `used_in_epoch` counts against the lesser of `energy` and `load_max`, and `used_of_total`
    /// against `energy_total`.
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

impl Statement {
    /// Returns (from, to, energy, CO2) in the posting's direction: a statement marked `back` counts as a negative amount the other
    /// way.
    pub fn counts(&self) -> (&str, &str, i128, i128) {
        if self.back {
            (&self.to, &self.from, -self.energy, -self.co2)
        } else {
            (&self.from, &self.to, self.energy, self.co2)
        }
    }
}

impl Rule {
    /// The upstreams that the rule names.
    pub fn names(&self) -> impl Iterator<Item = &String> {
        [&self.from, &self.to].into_iter().flatten()
    }
}

/// A refusal's code, followed by its details.
pub type Refused = String;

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
    /// The meter, direction and epoch of each marked total so far.
    pub(super) marked: BTreeSet<(String, &'static str, u64)>,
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

/// Terms.
impl Oracle {
    /// The rules that an epoch follows: those of its first seal.
    pub fn rules_of(&self, epoch: u64) -> Rules {
        self.epoch_rules.get(&epoch).copied().unwrap_or(self.in_force)
    }

    /// An asset's rule in an epoch.
    pub fn rule(&self, asset: &str, epoch: u64) -> Rule {
        let dated = self.rules.get(asset);
        dated.map(|dated| dated.at(epoch).clone()).unwrap_or_default()
    }

    /// An asset's `upstream_from` and `upstream_to` in an epoch.
    pub fn upstreams(&self, asset: &str, epoch: u64) -> (String, String) {
        let Rule { from, to } = self.rule(asset, epoch);
        let (from, to) = match self.rules_of(epoch) {
            Rules::One => (from, to),
            Rules::Two | Rules::Three | Rules::Four | Rules::Five => {
                (from.clone().or(to.clone()), to.or(from))
            }
        };
        let or_root = |upstream: Option<String>| upstream.unwrap_or_else(|| ROOT.to_owned());
        (or_root(from), or_root(to))
    }

    /// The assets whose rules name this one in an epoch.
    pub fn downstream(&self, asset: &str, epoch: u64) -> Vec<String> {
        let names = |dated: &ByEpoch<Rule>| dated.at(epoch).names().any(|upstream| upstream == asset);
        let below = self.rules.iter().filter(|(_, dated)| names(dated));
        below.map(|(id, _)| id.clone()).collect()
    }

    /// Whether `target` is `asset` itself or above it in an epoch.
    pub(super) fn leads_to(&self, asset: &str, target: &str, epoch: u64) -> bool {
        let is_target = |upstream: &String| self.leads_to(upstream, target, epoch);
        asset == target || self.rule(asset, epoch).names().any(is_target)
    }

    /// Whether there is such an asset.
    pub fn known(&self, asset: &str) -> bool {
        asset == ROOT || self.assets.contains(asset)
    }

    /// Creates the asset if this is the first time that its id is named.
    pub fn name(&mut self, asset: &str) {
        if asset != ROOT {
            self.assets.insert(asset.to_owned());
        }
    }

    /// The default `valid_from` of a new contract or a first rule: the epoch after the newest that the asset has sealed, else 0.
    pub fn after_sealed(&self, asset: &str) -> u64 {
        let newest = self
            .sealed
            .iter()
            .rev()
            .find(|(_, by_asset)| by_asset.contains_key(asset));
        newest.map_or(0, |(epoch, _)| epoch + 1)
    }

    /// The default `valid_from` of an update: the epoch after the asset's newest with a statement, else 0. It is not before the
    /// current epoch if the asset has statements in the last 45 days.
    pub fn after_booked(&self, asset: &str) -> u64 {
        let has_statement = |epoch: &&u64| self.of_epoch(**epoch).any(|s| s.from == asset || s.to == asset);
        let Some(newest) = self.by_epoch.keys().rev().find(has_statement) else {
            return 0;
        };
        let (now, epoch_ms) = self.clock;
        let is_recent = *newest >= now.saturating_sub(LATE_MS) / epoch_ms;
        (newest + 1).max(if is_recent { now / epoch_ms } else { 0 })
    }

    /// The first epoch to which a change of terms applies. Under rules 1, changes apply to all epochs.
    pub(super) fn valid_from(&self, given: Option<u64>, default: impl FnOnce(&Self) -> u64) -> u64 {
        match self.in_force {
            Rules::One => 0,
            Rules::Two | Rules::Three | Rules::Four | Rules::Five => given.unwrap_or_else(|| default(self)),
        }
    }

    /// The first epoch to which a new rule of the asset applies.
    pub fn rule_from(&self, asset: &str, given: Option<u64>) -> u64 {
        let rules = self.rules.get(asset).into_iter().flat_map(ByEpoch::values);
        let is_first = rules.flat_map(|(_, rule)| rule.names()).next().is_none();
        self.valid_from(given, |oracle| {
            if is_first {
                oracle.after_sealed(asset)
            } else {
                oracle.after_booked(asset)
            }
        })
    }

    /// Sets a rule from an epoch on.
    ///
    /// # Errors
    /// `root_has_no_rule`, `rule_cycle`.
    pub fn upsert(&mut self, asset: &str, rule: Rule, valid_from: u64) -> Result<(), Refused> {
        if asset == ROOT {
            return Err("root_has_no_rule".into());
        }
        // Rules change only at these epochs, so it is enough to look for cycles in them.
        let changes = self
            .rules
            .values()
            .flat_map(ByEpoch::values)
            .map(|(from, _)| from);
        let epochs: BTreeSet<u64> = changes
            .filter(|from| *from > valid_from)
            .chain([valid_from])
            .collect();
        for upstream in rule.names() {
            if epochs.iter().any(|epoch| self.leads_to(upstream, asset, *epoch)) {
                return Err("rule_cycle".into());
            }
        }
        self.name(asset);
        rule.names().for_each(|upstream| self.name(upstream));
        let entry = self.rules.entry(asset.to_owned());
        entry
            .or_insert_with(|| ByEpoch::always(Rule::default()))
            .set(valid_from, rule);
        Ok(())
    }

    /// Replaces an upstream with the root in an asset's rules, from an epoch on.
    pub(super) fn unlink(&mut self, asset: &str, upstream: &str, valid_from: u64) {
        let Some(dated) = self.rules.get_mut(asset) else {
            return;
        };
        for (epoch, rule) in dated.clone().since(valid_from) {
            let [from, to] = [&rule.from, &rule.to].map(|side| {
                side.as_deref()
                    .map(|name| if name == upstream { ROOT } else { name }.to_owned())
            });
            dated.set(epoch, Rule { from, to });
        }
    }

    /// Adds a contract, and returns the first epoch to which it applies.
    ///
    /// # Errors
    /// `root_is_no_party`, `contract_exists`, `same_party`, `out_of_range`.
    pub fn add_contract(&mut self, mut terms: Terms, status: &str, priority: i64) -> Result<u64, Refused> {
        if terms.asset == ROOT || terms.partner == ROOT {
            return Err("root_is_no_party".into());
        }
        if self.ppa(&terms.id).is_some() {
            return Err("contract_exists".into());
        }
        if terms.asset == terms.partner {
            return Err("same_party".into());
        }
        let figures = [
            Some(terms.energy),
            Some(terms.load_min),
            terms.load_max,
            terms.energy_total,
        ];
        if figures.into_iter().flatten().any(|figure| figure < 0)
            || terms.share.is_some_and(|share| share > 1_000_000)
            || i128::from(priority).abs() > LIMIT
        {
            return Err("out_of_range".into());
        }
        self.name(&terms.asset);
        self.name(&terms.partner);
        let valid_from = self.valid_from(terms.valid_from, |oracle| oracle.after_sealed(&terms.asset));
        if self.in_force >= Rules::Two {
            terms.valid_from = Some(valid_from);
        }
        let cancelled = status == "cancelled";
        let contract = Contract {
            age: self.contracts.len() as u64,
            priority: ByEpoch::always(priority),
            // A contract that is added as cancelled must stay inactive if its end is moved later.
            status: ByEpoch::always(if cancelled { "suspended" } else { status }.to_owned()),
            end: cancelled.then_some(0),
            terms,
            later: Vec::new(),
        };
        self.created.push(contract.terms.id.clone());
        self.contracts.insert(contract.terms.id.clone(), contract);
        Ok(valid_from)
    }

    /// Confirms, suspends, activates or cancels a contract, and returns the first epoch to which the change applies.
    ///
    /// # Errors
    /// `unknown_contract`, `contract_status`.
    pub fn change_contract(&mut self, id: &str, change: &str, given: Option<u64>) -> Result<u64, Refused> {
        let id = &self.ppa_id(id);
        let contract = self.contracts.get(id).ok_or("unknown_contract")?;
        let valid_from = self.valid_from(given, |oracle| oracle.after_booked(&contract.terms.asset));
        let status = match (change, contract.status(valid_from)) {
            ("confirm", "proposed" | "active") | ("activate", "suspended" | "active") => "active",
            ("suspend", "active" | "suspended") => "suspended",
            ("cancel", _) => "cancelled",
            _ => return Err("contract_status".into()),
        };
        let for_all_epochs = self.in_force == Rules::One;
        if let Some(contract) = self.contracts.get_mut(id) {
            if status != "cancelled" {
                contract.status.set(valid_from, status.to_owned());
            } else {
                contract.end = Some(valid_from);
                if for_all_epochs {
                    contract.status.set(0, "suspended".to_owned());
                }
            }
        }
        Ok(valid_from)
    }

    /// Sets a merit order, and returns the first epoch to which it applies.
    ///
    /// # Errors
    /// `unknown_asset`, `unknown_contract`, `foreign_contract`, `repeated_contract`.
    pub fn set_merit_order(
        &mut self,
        asset: &str,
        contracts: &[String],
        given: Option<u64>,
    ) -> Result<u64, Refused> {
        if !self.known(asset) {
            return Err("unknown_asset".into());
        }
        let contracts: Vec<String> = contracts.iter().map(|id| self.ppa_id(id)).collect();
        for (position, id) in contracts.iter().enumerate() {
            match self.contracts.get(id) {
                None => return Err("unknown_contract".into()),
                Some(contract) if contract.terms.asset != asset => return Err("foreign_contract".into()),
                Some(_) if contracts[..position].contains(id) => return Err("repeated_contract".into()),
                Some(_) => {}
            }
        }
        let valid_from = self.valid_from(given, |oracle| oracle.after_booked(asset));
        for (id, position) in contracts.iter().zip(1..) {
            if let Some(contract) = self.contracts.get_mut(id) {
                contract.priority.set(valid_from, position);
            }
        }
        Ok(valid_from)
    }

    /// An asset's contracts in merit order, valid or not.
    pub fn merit_order(&self, owner: &str, epoch: u64) -> Vec<&Contract> {
        let all = self.contracts.values();
        let mut order: Vec<&Contract> = all.filter(|c| c.terms.asset == owner).collect();
        match self.rules_of(epoch) {
            // The sort is stable, so ties stay ordered by id.
            Rules::One => order.sort_by_key(|c| *c.priority.at(epoch)),
            Rules::Two | Rules::Three | Rules::Four | Rules::Five => {
                order.sort_by_key(|c| (c.sells(), *c.priority.at(epoch), c.age))
            }
        }
        order
    }

    /// An asset's valid contracts in merit order.
    pub(super) fn valid_merit_order(&self, owner: &str, epoch: u64) -> Vec<&Contract> {
        let mut order = self.merit_order(owner, epoch);
        order.retain(|c| c.is_valid(epoch));
        order
    }
}

/// Journals.
impl Oracle {
    pub(super) fn append(&mut self, statement: Statement) {
        let indexes = self.by_epoch.entry(statement.epoch).or_default();
        indexes.push(self.statements.len());
        self.statements.push(statement);
    }

    /// Removes all statements after the first `len`.
    fn truncate_statements(&mut self, len: usize) {
        for removed in self.statements.drain(len..) {
            self.by_epoch.entry(removed.epoch).or_default().pop();
        }
    }

    /// The epochs that have statements.
    pub(super) fn epochs(&self) -> impl Iterator<Item = u64> {
        self.by_epoch.keys().copied()
    }

    /// The statements of an epoch, in booking order.
    pub fn of_epoch(&self, epoch: u64) -> impl Iterator<Item = &Statement> {
        let indexes = self.by_epoch.get(&epoch).into_iter().flatten();
        indexes.map(|index| &self.statements[*index])
    }

    /// The statements that have an asset on either side.
    pub fn journal(&self, asset: &str, epoch: u64) -> Vec<Statement> {
        let involves_asset = |s: &&Statement| s.from == asset || s.to == asset;
        self.of_epoch(epoch).filter(involves_asset).cloned().collect()
    }

    pub(super) fn versions(&self, asset: &str, epoch: u64) -> Vec<&Seal> {
        let indexes = self.sealed.get(&epoch).and_then(|by_asset| by_asset.get(asset));
        let indexes = indexes.into_iter().flatten();
        indexes.map(|index| &self.seals[*index]).collect()
    }

    fn watermark(&self, asset: &str, epoch: u64) -> usize {
        let versions = self.versions(asset, epoch);
        versions.last().map_or(0, |seal| seal.watermark)
    }

    /// The statements of a journal that are past its watermark.
    pub fn unsealed(&self, asset: &str, epoch: u64) -> Vec<Statement> {
        self.journal(asset, epoch).split_off(self.watermark(asset, epoch))
    }

    /// Whether a journal has statements past its watermark.
    pub fn is_open(&self, asset: &str, epoch: u64) -> bool {
        let all = self.of_epoch(epoch).filter(|s| s.from == asset || s.to == asset);
        all.count() > self.watermark(asset, epoch)
    }

    /// The net energy that all versions of a PPA have booked in an epoch, or in all epochs if `epoch` is `None`.
    pub(super) fn booked(&self, contract: &str, epoch: Option<u64>) -> i128 {
        let ppa = self.ppa(contract);
        let is_own = |id: &str| ppa.is_some_and(|ppa| ppa.version(id).is_some());
        let signed = |s: &Statement| match s.kind == "contract" && s.contract.as_deref().is_some_and(is_own) {
            true if s.back => -s.energy,
            true => s.energy,
            false => 0,
        };
        match epoch {
            Some(epoch) => self.of_epoch(epoch).map(signed).sum(),
            None => self.statements.iter().map(signed).sum(),
        }
    }

    /// The energy that a contract has booked over its lifetime.
    pub fn balanced(&self, contract: &str) -> i128 {
        self.booked(contract, None)
    }
}

/// Settlements and seals.
impl Oracle {
    /// The rule that decides the direction of a meter's value. The first value may fix it.
    pub(super) fn direction(&mut self, meter: &str, epoch: u64) -> Rule {
        let rule = self
            .directions
            .get(meter)
            .cloned()
            .unwrap_or_else(|| self.rule(meter, epoch));
        if self.fixes_directions {
            self.directions.insert(meter.to_owned(), rule.clone());
        }
        rule
    }

    /// Books a settlement.
    pub fn settle(&mut self, meter: &str, epoch: u64, consumption: i128, co2: i128, label: &str) {
        self.name(meter);
        let rule = self.direction(meter, epoch);
        let (from, to) = match self.rules_of(epoch) {
            _ if self.directions.contains_key(meter) => {
                self.flow(meter, epoch, rule.to.is_some() == (consumption >= 0))
            }
            // Under rules 1, a negative consumption only swaps the sides, so both directions use the same upstream.
            Rules::One => {
                let (from, to) = match (rule.to, rule.from) {
                    (Some(to), _) => (meter.to_owned(), to),
                    (None, from) => (from.unwrap_or_else(|| ROOT.to_owned()), meter.to_owned()),
                };
                if consumption < 0 { (to, from) } else { (from, to) }
            }
            Rules::Two | Rules::Three | Rules::Four | Rules::Five => {
                self.flow(meter, epoch, rule.to.is_some() == (consumption >= 0))
            }
        };
        self.append(Statement {
            from,
            to,
            epoch,
            energy: consumption.abs(),
            co2,
            back: false,
            kind: "metered",
            label: label.to_owned(),
            meter: Some(meter.to_owned()),
            closing: None,
            contract: None,
            value: None,
        });
    }

    /// Creates version 0 of a seal.
    ///
    /// # Errors
    /// Returns the first refusal that applies, in the order of section 6.
    pub fn seal(&mut self, asset: &str, epoch: u64) -> Result<Seal, Refused> {
        self.sealable(asset)?;
        if !self.versions(asset, epoch).is_empty() {
            return Err("already_sealed".into());
        }
        self.close_due(asset, epoch, "nothing_to_seal")
    }

    /// Creates the next version of a seal.
    ///
    /// # Errors
    /// Returns the first refusal that applies, in the order of section 6.
    pub fn correct(&mut self, asset: &str, epoch: u64) -> Result<Seal, Refused> {
        self.sealable(asset)?;
        if self.versions(asset, epoch).is_empty() {
            return Err("not_sealed".into());
        }
        self.close_due(asset, epoch, "nothing_late")
    }

    fn sealable(&self, asset: &str) -> Result<(), Refused> {
        match asset {
            ROOT => Err("root_not_sealable".into()),
            _ if !self.known(asset) => Err("unknown_asset".into()),
            _ => Ok(()),
        }
    }

    fn close_due(&mut self, asset: &str, epoch: u64, not_due_code: &str) -> Result<Seal, Refused> {
        let allocated = self.allocated(epoch);
        if !self.is_due(asset, epoch, &allocated) {
            return Err(not_due_code.into());
        }
        self.close(asset, epoch, &allocated)
    }

    /// The auditors who have approved an asset's next seal.
    ///
    /// # Errors
    /// `approval_missing`.
    pub(super) fn approved(&self, asset: &str, epoch: u64) -> Result<Vec<String>, Refused> {
        let (required, auditors) = self.audit.get(asset).cloned().unwrap_or_default();
        let has_approved = |auditor: &String| {
            let approval = (asset.to_owned(), epoch, auditor.clone());
            self.approvals.contains(&approval)
        };
        let approvals: Vec<String> = auditors.into_iter().filter(has_approved).collect();
        if approvals.len() < required {
            Err("approval_missing".into())
        } else {
            Ok(approvals)
        }
    }

    /// Books the statements that close an asset's balance, and seals it. A refusal has no effect.
    pub(super) fn close(&mut self, asset: &str, epoch: u64, allocated: &Allocation) -> Result<Seal, Refused> {
        let below = self.downstream(asset, epoch).into_iter();
        let open: Vec<String> = below.filter(|d| self.is_open(d, epoch)).take(16).collect();
        if !open.is_empty() {
            return Err(format!("downstream_open {}", open.join(" ")));
        }
        let approvals = self.approved(asset, epoch)?;
        let before = self.statements.len();
        let closed = match allocated {
            None => self.close_v1(asset, epoch),
            Some(allocated) => self.close_v2(asset, epoch, allocated),
        };
        let booked = self.statements.len() - before;
        let sealed = |closed| Seal {
            approvals,
            booked,
            ..closed
        };
        let result = closed.and_then(|closed| self.create_seal(asset, epoch, sealed(closed)));
        result.inspect_err(|_| self.truncate_statements(before))
    }

    /// Creates a seal over the whole journal, whose closing statements are already booked.
    fn create_seal(&mut self, asset: &str, epoch: u64, closed: Seal) -> Result<Seal, Refused> {
        let journal = self.journal(asset, epoch);
        let sum = |incoming: bool, figure: fn(&Statement) -> i128| -> i128 {
            let matching = journal.iter().filter(|s| (s.to == asset) == incoming);
            matching.map(figure).sum()
        };
        let (upstream_from, upstream_to) = self.upstreams(asset, epoch);
        let seal = Seal {
            asset: asset.to_owned(),
            epoch,
            version: self.versions(asset, epoch).len(),
            watermark: journal.len(),
            energy_in: sum(true, |s| s.energy),
            energy_out: sum(false, |s| s.energy),
            co2_in: sum(true, |s| s.co2),
            co2_out: sum(false, |s| s.co2),
            upstream_from,
            upstream_to,
            ..closed
        };
        let figures = [
            seal.residual,
            seal.position,
            seal.standing.unwrap_or_default(),
            seal.energy_in,
            seal.energy_out,
            seal.co2_in,
            seal.co2_out,
        ];
        let served = seal.contracts.iter().map(|served| served.energy);
        if figures
            .into_iter()
            .chain(served)
            .any(|figure| figure.abs() > LIMIT)
        {
            return Err("out_of_range".into());
        }
        self.approvals
            .retain(|(a, e, _)| (a.as_str(), *e) != (asset, epoch));
        self.epoch_rules.entry(epoch).or_insert(self.in_force);
        let by_asset = self.sealed.entry(epoch).or_default();
        by_asset
            .entry(asset.to_owned())
            .or_default()
            .push(self.seals.len());
        self.seals.push(seal.clone());
        Ok(seal)
    }

    /// Seals everything that is due in an epoch. Returns the seals in order, and the held assets with their refusal codes.
    ///
    /// # Errors
    /// `unknown_asset`.
    pub fn seal_epoch(&mut self, epoch: u64, under: Option<&str>) -> Result<Sealed, Refused> {
        if under.is_some_and(|under| !self.known(under)) {
            return Err("unknown_asset".into());
        }
        Ok(match self.allocated(epoch) {
            None => self.seal_epoch_v1(epoch, under),
            allocated => self.seal_epoch_v2(epoch, under, &allocated),
        })
    }

    /// Whether `asset` is in the scope of sealing an epoch under `under`.
    pub(super) fn is_inside(&self, asset: &str, under: Option<&str>, epoch: u64) -> bool {
        asset != ROOT && under.is_none_or(|under| under == ROOT || self.leads_to(asset, under, epoch))
    }
}

//! Assets, terms, statements and seals, and the logic that all rules versions share.
//!
//! It keeps one list of statements and scans an epoch for every query. It shares no code with the ledger, not even types.

use std::collections::{BTreeMap, BTreeSet};

use super::allocation::{Delivered, round_div};
use super::by_epoch::ByEpoch;

/// The root of the upstream relation.
pub const ROOT: &str = "eaf_generic_balancegroup";
pub(super) const LIMIT: i128 = 9_007_199_254_740_991;
/// Readings come so late, in milliseconds: 45 days.
const LATE_MS: u64 = 45 * 24 * 3_600_000;

/// A version of the rules.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rules {
    /// Sections 2 to 5.
    #[default]
    One,
    /// Section 10.
    Two,
    /// The current rules.
    Three,
}

/// One booking.
#[derive(Clone, Debug, PartialEq)]
pub struct Statement {
    /// Where the energy comes from.
    pub from: String,
    /// Where it goes.
    pub to: String,
    /// When.
    pub epoch: u64,
    /// Watt-hours.
    pub energy: i128,
    /// Grams.
    pub co2: i128,
    /// Whether it takes back what was booked the other way.
    pub back: bool,
    /// `metered`, `residual`, `contract` or `counter`.
    pub kind: &'static str,
    /// As given, `.end`, `.net` or `.ppa`.
    pub label: String,
    /// Whose own it is, if it is metered.
    pub meter: Option<String>,
    /// Whose closing booked it, if it is a residual of rules 2.
    pub closing: Option<String>,
    /// Of which contract, if of one.
    pub contract: Option<String>,
    /// What it costs, if it is of a contract.
    pub value: Option<i128>,
}

/// What a contract did in a seal.
#[derive(Clone, Debug, PartialEq)]
pub struct Served {
    /// Which.
    pub contract: String,
    /// What was booked since the version before.
    pub energy: i128,
    /// Under rules 2: what it delivers in the epoch.
    pub total: Option<i128>,
    /// Why nothing.
    pub reason: Option<&'static str>,
}

/// An immutable balance.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Seal {
    /// Whose.
    pub asset: String,
    /// When.
    pub epoch: u64,
    /// 0, then one more with each correction.
    pub version: usize,
    /// How many statements of the journal it covers.
    pub watermark: usize,
    /// What others moved, of what came since the version before.
    pub residual: i128,
    /// What there was to sell or to buy, likewise.
    pub position: i128,
    /// Under rules 2: the same over all.
    pub standing: Option<i128>,
    /// What came in over the whole watermark, in watt-hours.
    pub energy_in: i128,
    /// What went out.
    pub energy_out: i128,
    /// What came in, in grams.
    pub co2_in: i128,
    /// What went out.
    pub co2_out: i128,
    /// Whom a deficit is drawn from.
    pub upstream_from: String,
    /// Whom a surplus is delivered to.
    pub upstream_to: String,
    /// The contracts walked, in order.
    pub contracts: Vec<Served>,
    /// The auditors who approved.
    pub approvals: Vec<String>,
    /// How many statements its closing booked, the last of the watermark.
    pub booked: usize,
}

/// What is agreed in a contract.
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
    /// In millionths, if it is shared by a key.
    pub share: Option<u64>,
    /// Watt-hours an epoch.
    pub energy: i64,
    /// The least of one booking.
    pub load_min: i64,
    /// The most of one epoch.
    pub load_max: Option<i64>,
    /// The most of its life.
    pub energy_total: Option<i64>,
    /// The first epoch.
    pub valid_from: Option<u64>,
    /// The last epoch.
    pub valid_until: Option<u64>,
    /// Millionths of the currency per kWh.
    pub price: i64,
}

/// A trade that no meter sees.
#[derive(Clone, Debug)]
pub struct Contract {
    /// What was agreed.
    pub terms: Terms,
    /// Its number in the order in which contracts were added.
    pub age: u64,
    /// Its place in the merit order.
    pub priority: ByEpoch<i64>,
    status: ByEpoch<String>,
    /// From here on it is cancelled.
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

    /// Its end, if it would be active after that once it is cancelled from this epoch instead.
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

    /// The most that it may deliver in an epoch, with what counts against the least of `energy` and `load_max`, and against its total.
    pub(super) fn cap(&self, of_epoch: i128, of_total: i128) -> i128 {
        let terms = &self.terms;
        let most = i128::from(terms.energy.min(terms.load_max.unwrap_or(terms.energy))) - of_epoch;
        let left = terms.energy_total.map(|total| i128::from(total) - of_total);
        most.min(left.unwrap_or(most)).max(0)
    }

    /// What so much of it costs.
    pub(super) fn value(&self, energy: i128) -> i128 {
        round_div(energy * i128::from(self.terms.price), 1000)
    }
}

/// An asset's upstreams.
#[derive(Clone, Debug, Default)]
pub struct Rule {
    /// Whom it draws a deficit from.
    pub from: Option<String>,
    /// Whom it delivers a surplus to.
    pub to: Option<String>,
}

impl Statement {
    /// From whom to whom it counts, with energy and CO2: what takes back is less of what went the other way.
    pub fn counts(&self) -> (&str, &str, i128, i128) {
        match self.back {
            false => (&self.from, &self.to, self.energy, self.co2),
            true => (&self.to, &self.from, -self.energy, -self.co2),
        }
    }
}

impl Rule {
    /// Whom it names.
    pub fn names(&self) -> impl Iterator<Item = &String> {
        [&self.from, &self.to].into_iter().flatten()
    }
}

/// A refusal's code, with what it names.
pub type Refused = String;

/// The seals of a whole epoch in order, and what is held with its code.
pub type Sealed = (Vec<Seal>, Vec<(String, String)>);

/// What an epoch's contracts deliver, by name; none under rules 1, which find that as each asset is sealed.
pub(super) type Allocation = Option<BTreeMap<String, Delivered>>;

/// A meter's last accepted reading.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Reading {
    /// Milliseconds since 1970.
    pub time: u64,
    /// The counter's value, in watt-hours.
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

/// All there is.
#[derive(Clone, Default)]
pub struct Oracle {
    /// The rules for epochs without a seal.
    pub in_force: Rules,
    /// The ledger's time, and how long an epoch is, in milliseconds.
    pub clock: (u64, u64),
    /// The assets, the root aside.
    pub assets: BTreeSet<String>,
    /// Their rules.
    pub rules: BTreeMap<String, ByEpoch<Rule>>,
    /// The contracts, by id.
    pub contracts: BTreeMap<String, Contract>,
    /// Lists of meters, by their digest.
    pub rosters: BTreeMap<[u8; 32], Vec<String>>,
    /// The last reading of each meter.
    pub(super) readings: BTreeMap<String, Reading>,
    /// For a meter whose direction is fixed: a rule that has this direction.
    pub(super) directions: BTreeMap<String, Rule>,
    /// Whether a meter's first value fixes it.
    pub(super) fixes_directions: bool,
    /// In booking order.
    pub statements: Vec<Statement>,
    /// In the order in which they were made.
    pub seals: Vec<Seal>,
    /// How many of which auditors must approve an asset's next seal.
    pub audit: BTreeMap<String, (usize, BTreeSet<String>)>,
    /// Who has approved what.
    pub approvals: BTreeSet<(String, u64, String)>,
    /// The places of an epoch's statements in the list.
    by_epoch: BTreeMap<u64, Vec<usize>>,
    /// The places of an epoch's seals in their list, by asset.
    sealed: BTreeMap<u64, BTreeMap<String, Vec<usize>>>,
}

/// Terms.
impl Oracle {
    /// The rules that an epoch follows: those of its first seal.
    pub fn rules_of(&self, epoch: u64) -> Rules {
        let first = self
            .sealed
            .get(&epoch)
            .and_then(|by_asset| by_asset.values().flatten().min());
        match first.map(|place| self.seals[*place].standing) {
            None => self.in_force,
            Some(None) => Rules::One,
            Some(Some(_)) => Rules::Two,
        }
    }

    /// An asset's rule in an epoch.
    pub fn rule(&self, asset: &str, epoch: u64) -> Rule {
        let dated = self.rules.get(asset);
        dated.map(|dated| dated.at(epoch).clone()).unwrap_or_default()
    }

    /// Whom an asset draws from in an epoch, and whom it delivers to.
    pub fn upstreams(&self, asset: &str, epoch: u64) -> (String, String) {
        let Rule { from, to } = self.rule(asset, epoch);
        let (from, to) = match self.rules_of(epoch) {
            Rules::One => (from, to),
            Rules::Two | Rules::Three => (from.clone().or(to.clone()), to.or(from)),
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

    pub(super) fn leads_to(&self, asset: &str, target: &str, epoch: u64) -> bool {
        let is_target = |upstream: &String| self.leads_to(upstream, target, epoch);
        asset == target || self.rule(asset, epoch).names().any(is_target)
    }

    /// Whether there is such an asset.
    pub fn known(&self, asset: &str) -> bool {
        asset == ROOT || self.assets.contains(asset)
    }

    /// An asset was named.
    pub fn name(&mut self, asset: &str) {
        if asset != ROOT {
            self.assets.insert(asset.to_owned());
        }
    }

    /// From when on something new of an asset holds, if nothing is said.
    pub fn after_sealed(&self, asset: &str) -> u64 {
        let newest = self
            .sealed
            .iter()
            .rev()
            .find(|(_, by_asset)| by_asset.contains_key(asset));
        newest.map_or(0, |(epoch, _)| epoch + 1)
    }

    /// From when on a change of an asset holds, if nothing is said.
    pub fn after_booked(&self, asset: &str) -> u64 {
        let has_any = |epoch: &&u64| self.of_epoch(**epoch).any(|s| s.from == asset || s.to == asset);
        let Some(newest) = self.by_epoch.keys().rev().find(has_any) else {
            return 0;
        };
        let (now, epoch_ms) = self.clock;
        let is_late = *newest >= now.saturating_sub(LATE_MS) / epoch_ms;
        (newest + 1).max(if is_late { now / epoch_ms } else { 0 })
    }

    /// From when on what is said of terms holds: under rules 1 for all epochs.
    pub(super) fn valid_from(&self, given: Option<u64>, usual: impl FnOnce(&Self) -> u64) -> u64 {
        match self.in_force {
            Rules::One => 0,
            Rules::Two | Rules::Three => given.unwrap_or_else(|| usual(self)),
        }
    }

    /// From when on another rule of an asset holds.
    pub fn rule_from(&self, asset: &str, given: Option<u64>) -> u64 {
        let rules = self.rules.get(asset).into_iter().flat_map(ByEpoch::values);
        let is_first = rules.flat_map(|(_, rule)| rule.names()).next().is_none();
        self.valid_from(given, |oracle| match is_first {
            true => oracle.after_sealed(asset),
            false => oracle.after_booked(asset),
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
        // Between these epochs no rule changes.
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
        let known = self.rules.entry(asset.to_owned());
        known
            .or_insert_with(|| ByEpoch::always(Rule::default()))
            .set(valid_from, rule);
        Ok(())
    }

    /// Puts the root in the place of an upstream, from an epoch on.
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

    /// Adds a contract; the answer is from when on it holds.
    ///
    /// # Errors
    /// `root_is_no_party`, `contract_exists`, `same_party`, `out_of_range`.
    pub fn add_contract(&mut self, mut terms: Terms, status: &str, priority: i64) -> Result<u64, Refused> {
        if terms.asset == ROOT || terms.partner == ROOT {
            return Err("root_is_no_party".into());
        }
        if self.contracts.contains_key(&terms.id) {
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
            // Should its end ever be moved, it isn't served before that either.
            status: ByEpoch::always(if cancelled { "suspended" } else { status }.to_owned()),
            end: cancelled.then_some(0),
            terms,
        };
        self.contracts.insert(contract.terms.id.clone(), contract);
        Ok(valid_from)
    }

    /// Confirms, suspends, activates or cancels a contract; the answer is from when on that holds.
    ///
    /// # Errors
    /// `unknown_contract`, `contract_status`.
    pub fn change_contract(&mut self, id: &str, change: &str, given: Option<u64>) -> Result<u64, Refused> {
        let known = self.contracts.get(id).ok_or("unknown_contract")?;
        let valid_from = self.valid_from(given, |oracle| oracle.after_booked(&known.terms.asset));
        let status = match (change, known.status(valid_from)) {
            ("confirm", "proposed" | "active") | ("activate", "suspended" | "active") => "active",
            ("suspend", "active" | "suspended") => "suspended",
            ("cancel", _) => "cancelled",
            _ => return Err("contract_status".into()),
        };
        let for_ever = self.in_force == Rules::One;
        if let Some(known) = self.contracts.get_mut(id) {
            if status != "cancelled" {
                known.status.set(valid_from, status.to_owned());
            } else {
                known.end = Some(valid_from);
                if for_ever {
                    known.status.set(0, "suspended".to_owned());
                }
            }
        }
        Ok(valid_from)
    }

    /// Sets a merit order; the answer is from when on it holds.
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
        for (place, id) in contracts.iter().enumerate() {
            match self.contracts.get(id) {
                None => return Err("unknown_contract".into()),
                Some(contract) if contract.terms.asset != asset => return Err("foreign_contract".into()),
                Some(_) if contracts[..place].contains(id) => return Err("repeated_contract".into()),
                Some(_) => {}
            }
        }
        let valid_from = self.valid_from(given, |oracle| oracle.after_booked(asset));
        for (id, place) in contracts.iter().zip(1..) {
            if let Some(contract) = self.contracts.get_mut(id) {
                contract.priority.set(valid_from, place);
            }
        }
        Ok(valid_from)
    }

    /// An asset's contracts in merit order, valid or not.
    pub fn merit_order(&self, owner: &str, epoch: u64) -> Vec<&Contract> {
        let all = self.contracts.values();
        let mut order: Vec<&Contract> = all.filter(|c| c.terms.asset == owner).collect();
        match self.rules_of(epoch) {
            // They stand in the order of their names.
            Rules::One => order.sort_by_key(|c| *c.priority.at(epoch)),
            Rules::Two | Rules::Three => order.sort_by_key(|c| (c.sells(), *c.priority.at(epoch), c.age)),
        }
        order
    }

    /// Those that are valid.
    pub(super) fn served(&self, owner: &str, epoch: u64) -> Vec<&Contract> {
        let mut order = self.merit_order(owner, epoch);
        order.retain(|c| c.is_valid(epoch));
        order
    }
}

/// Journals.
impl Oracle {
    pub(super) fn append(&mut self, statement: Statement) {
        let places = self.by_epoch.entry(statement.epoch).or_default();
        places.push(self.statements.len());
        self.statements.push(statement);
    }

    /// Takes back what was booked since there were so many statements.
    fn take_back(&mut self, len: usize) {
        for gone in self.statements.drain(len..) {
            self.by_epoch.entry(gone.epoch).or_default().pop();
        }
    }

    /// The epochs that have statements.
    pub(super) fn epochs(&self) -> impl Iterator<Item = u64> {
        self.by_epoch.keys().copied()
    }

    /// The statements of an epoch, in booking order.
    pub fn of_epoch(&self, epoch: u64) -> impl Iterator<Item = &Statement> {
        let places = self.by_epoch.get(&epoch).into_iter().flatten();
        places.map(|place| &self.statements[*place])
    }

    /// The statements that have an asset on either side.
    pub fn journal(&self, asset: &str, epoch: u64) -> Vec<Statement> {
        let has_it = |s: &&Statement| s.from == asset || s.to == asset;
        self.of_epoch(epoch).filter(has_it).cloned().collect()
    }

    pub(super) fn versions(&self, asset: &str, epoch: u64) -> Vec<&Seal> {
        let places = self.sealed.get(&epoch).and_then(|by_asset| by_asset.get(asset));
        let places = places.into_iter().flatten();
        places.map(|place| &self.seals[*place]).collect()
    }

    fn watermark(&self, asset: &str, epoch: u64) -> usize {
        let versions = self.versions(asset, epoch);
        versions.last().map_or(0, |seal| seal.watermark)
    }

    /// Those past the watermark.
    pub fn unsealed(&self, asset: &str, epoch: u64) -> Vec<Statement> {
        self.journal(asset, epoch).split_off(self.watermark(asset, epoch))
    }

    /// Whether there are any past the watermark.
    pub fn is_open(&self, asset: &str, epoch: u64) -> bool {
        let all = self.of_epoch(epoch).filter(|s| s.from == asset || s.to == asset);
        all.count() > self.watermark(asset, epoch)
    }

    pub(super) fn booked(&self, contract: &str, epoch: Option<u64>) -> i128 {
        let signed = |s: &Statement| match s.kind == "contract" && s.contract.as_deref() == Some(contract) {
            true if s.back => -s.energy,
            true => s.energy,
            false => 0,
        };
        match epoch {
            Some(epoch) => self.of_epoch(epoch).map(signed).sum(),
            None => self.statements.iter().map(signed).sum(),
        }
    }

    /// What a contract booked in its life.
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
            // Section 2: a deficit comes from the same upstream to which a surplus would go.
            Rules::One => {
                let (from, to) = match (rule.to, rule.from) {
                    (Some(to), _) => (meter.to_owned(), to),
                    (None, from) => (from.unwrap_or_else(|| ROOT.to_owned()), meter.to_owned()),
                };
                if consumption < 0 { (to, from) } else { (from, to) }
            }
            Rules::Two | Rules::Three => self.flow(meter, epoch, rule.to.is_some() == (consumption >= 0)),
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

    /// Makes version 0.
    ///
    /// # Errors
    /// As listed in section 3.
    pub fn seal(&mut self, asset: &str, epoch: u64) -> Result<Seal, Refused> {
        self.sealable(asset)?;
        if !self.versions(asset, epoch).is_empty() {
            return Err("already_sealed".into());
        }
        self.close_due(asset, epoch, "nothing_to_seal")
    }

    /// Makes the next version.
    ///
    /// # Errors
    /// As listed in section 5.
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

    fn close_due(&mut self, asset: &str, epoch: u64, otherwise: &str) -> Result<Seal, Refused> {
        let allocated = self.allocated(epoch);
        if !self.is_due(asset, epoch, &allocated) {
            return Err(otherwise.into());
        }
        self.close(asset, epoch, &allocated)
    }

    /// The auditors who have approved an asset's next seal.
    ///
    /// # Errors
    /// `approval_missing`.
    pub(super) fn approved(&self, asset: &str, epoch: u64) -> Result<Vec<String>, Refused> {
        let (wanted, auditors) = self.audit.get(asset).cloned().unwrap_or_default();
        let has = |auditor: &String| {
            let approval = (asset.to_owned(), epoch, auditor.clone());
            self.approvals.contains(&approval)
        };
        let approvals: Vec<String> = auditors.into_iter().filter(has).collect();
        match approvals.len() < wanted {
            true => Err("approval_missing".into()),
            false => Ok(approvals),
        }
    }

    /// Closes a balance and seals it, all or nothing.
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
        let made = closed.and_then(|closed| self.make(asset, epoch, sealed(closed)));
        made.inspect_err(|_| self.take_back(before))
    }

    /// Seals all of the journal, which is closed.
    fn make(&mut self, asset: &str, epoch: u64, closed: Seal) -> Result<Seal, Refused> {
        let journal = self.journal(asset, epoch);
        let sum = |incoming: bool, figure: fn(&Statement) -> i128| -> i128 {
            let these = journal.iter().filter(|s| (s.to == asset) == incoming);
            these.map(figure).sum()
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
        let of_epoch = self.sealed.entry(epoch).or_default();
        of_epoch
            .entry(asset.to_owned())
            .or_default()
            .push(self.seals.len());
        self.seals.push(seal.clone());
        Ok(seal)
    }

    /// Seals all that an epoch has open: the seals in order, and what is held with its code.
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

    /// Whether a whole-epoch sealing under an asset may touch this one.
    pub(super) fn is_inside(&self, asset: &str, under: Option<&str>, epoch: u64) -> bool {
        asset != ROOT && under.is_none_or(|under| under == ROOT || self.leads_to(asset, under, epoch))
    }
}

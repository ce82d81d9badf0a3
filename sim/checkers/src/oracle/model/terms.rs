//! Rules, contracts and merit orders, each with a value for every epoch (docs/internals/rules.md, section 3).

use std::collections::BTreeSet;

use super::{Contract, DAY_MS, LIMIT, Oracle, ROOT, Refused, Rule, Rules, Terms, WHOLE_SHARE, refuse_if};
use crate::oracle::by_epoch::ByEpoch;

/// An asset with statements in this period gets no backdated updates by default.
const RECENT_MS: u64 = 45 * DAY_MS;

impl Oracle {
    /// The rules that an epoch follows: those of its first seal.
    pub(crate) fn rules_of(&self, epoch: u64) -> Rules {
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
            // A rule that names only one upstream uses it in both directions.
            Rules::Two | Rules::Three | Rules::Four | Rules::Five | Rules::Six => {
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
    pub(in crate::oracle) fn leads_to(&self, asset: &str, target: &str, epoch: u64) -> bool {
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

    /// The default `valid_from` of a new contract or a first rule: the epoch after the newest that the asset
    /// has sealed, else 0.
    pub(crate) fn after_sealed(&self, asset: &str) -> u64 {
        let newest = self
            .sealed
            .iter()
            .rev()
            .find(|(_, by_asset)| by_asset.contains_key(asset));
        newest.map_or(0, |(epoch, _)| epoch + 1)
    }

    /// The default `valid_from` of an update: the epoch after the asset's newest with a statement, else 0. It
    /// is not before the current epoch if the asset has statements in the last 45 days.
    pub(crate) fn after_booked(&self, asset: &str) -> u64 {
        let has_statement = |epoch: &&u64| self.of_epoch(**epoch).any(|s| s.from == asset || s.to == asset);
        let Some(newest) = self.by_epoch.keys().rev().find(has_statement) else {
            return 0;
        };

        let is_recent = *newest >= self.now_ms().saturating_sub(RECENT_MS) / self.epoch_ms();
        if is_recent {
            (newest + 1).max(self.current_epoch())
        } else {
            newest + 1
        }
    }

    /// The first epoch to which a change of terms applies. Under rules 1, changes apply to all epochs.
    pub(in crate::oracle) fn valid_from(
        &self,
        given: Option<u64>,
        default: impl FnOnce(&Self) -> u64,
    ) -> u64 {
        match self.in_force {
            Rules::One => 0,
            Rules::Two | Rules::Three | Rules::Four | Rules::Five | Rules::Six => {
                given.unwrap_or_else(|| default(self))
            }
        }
    }

    /// The first epoch to which a new rule of the asset applies.
    pub(crate) fn rule_from(&self, asset: &str, given: Option<u64>) -> u64 {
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
        refuse_if(asset == ROOT, "root_has_no_rule")?;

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
            let closes_cycle = epochs.iter().any(|epoch| self.leads_to(upstream, asset, *epoch));
            refuse_if(closes_cycle, "rule_cycle")?;
        }

        self.name(asset);
        for upstream in rule.names() {
            self.name(upstream);
        }
        let entry = self.rules.entry(asset.to_owned());
        entry
            .or_insert_with(|| ByEpoch::always(Rule::default()))
            .set(valid_from, rule);
        Ok(())
    }

    /// Replaces an upstream with the root in an asset's rules, from an epoch on.
    pub(in crate::oracle) fn unlink(&mut self, asset: &str, upstream: &str, valid_from: u64) {
        let Some(dated) = self.rules.get_mut(asset) else {
            return;
        };

        let replace = |name: &str| if name == upstream { ROOT } else { name }.to_owned();
        for (epoch, rule) in dated.clone().since(valid_from) {
            let from = rule.from.as_deref().map(replace);
            let to = rule.to.as_deref().map(replace);
            dated.set(epoch, Rule { from, to });
        }
    }

    /// Adds a contract, and returns the first epoch to which it applies.
    ///
    /// # Errors
    /// `root_is_no_party`, `contract_exists`, `same_party`, `out_of_range`.
    pub fn add_contract(&mut self, mut terms: Terms, status: &str, priority: i64) -> Result<u64, Refused> {
        refuse_if(terms.asset == ROOT || terms.partner == ROOT, "root_is_no_party")?;
        refuse_if(self.ppa(&terms.id).is_some(), "contract_exists")?;
        refuse_if(terms.asset == terms.partner, "same_party")?;
        let figures = [
            Some(terms.energy),
            Some(terms.load_min),
            terms.load_max,
            terms.energy_total,
        ];
        let is_out_of_range = figures.into_iter().flatten().any(|figure| figure < 0)
            || terms.share.is_some_and(|share| share > WHOLE_SHARE)
            || i128::from(priority).abs() > LIMIT;
        refuse_if(is_out_of_range, "out_of_range")?;

        self.name(&terms.asset);
        self.name(&terms.partner);
        let valid_from = self.valid_from(terms.valid_from, |oracle| oracle.after_sealed(&terms.asset));
        if self.in_force >= Rules::Two {
            terms.valid_from = Some(valid_from);
        }

        let cancelled = status == "cancelled";
        let contract = Contract {
            age: self.contracts.len() as u64,
            caps_in_order_of_time: self.in_force >= Rules::Six,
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

    /// Confirms, suspends, activates or cancels a contract, and returns the first epoch to which the change
    /// applies.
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

        if let Some(contract) = self.contracts.get_mut(id) {
            if status == "cancelled" {
                contract.end = Some(valid_from);
                // Rules 1 cancel it in all epochs, so it must stay inactive if later rules move its end.
                if self.in_force == Rules::One {
                    contract.status.set(0, "suspended".to_owned());
                }
            } else {
                contract.status.set(valid_from, status.to_owned());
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
        refuse_if(!self.known(asset), "unknown_asset")?;
        let contracts: Vec<String> = contracts.iter().map(|id| self.ppa_id(id)).collect();
        for (position, id) in contracts.iter().enumerate() {
            let contract = self.contracts.get(id).ok_or("unknown_contract")?;
            refuse_if(contract.terms.asset != asset, "foreign_contract")?;
            refuse_if(contracts[..position].contains(id), "repeated_contract")?;
        }

        let valid_from = self.valid_from(given, |oracle| oracle.after_booked(asset));
        for (id, priority) in contracts.iter().zip(1..) {
            if let Some(contract) = self.contracts.get_mut(id) {
                contract.priority.set(valid_from, priority);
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
            Rules::Two | Rules::Three | Rules::Four | Rules::Five | Rules::Six => {
                // Purchases come before sales.
                order.sort_by_key(|c| (c.sells(), *c.priority.at(epoch), c.age))
            }
        }
        order
    }

    /// An asset's valid contracts in merit order.
    pub(in crate::oracle) fn valid_merit_order(&self, owner: &str, epoch: u64) -> Vec<&Contract> {
        let mut order = self.merit_order(owner, epoch);
        order.retain(|c| c.is_valid(epoch));
        order
    }
}

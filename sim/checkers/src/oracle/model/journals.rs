//! Statements, the journals that they form, and settlements (docs/internals/rules.md, section 4).

use super::{Oracle, ROOT, Rule, Rules, Seal, Statement};

impl Oracle {
    pub(in crate::oracle) fn append(&mut self, statement: Statement) {
        let indexes = self.by_epoch.entry(statement.epoch).or_default();
        indexes.push(self.statements.len());
        self.statements.push(statement);
    }

    /// Removes all statements after the first `len`.
    pub(super) fn truncate_statements(&mut self, len: usize) {
        for removed in self.statements.drain(len..) {
            self.by_epoch.entry(removed.epoch).or_default().pop();
        }
    }

    /// The epochs that have statements.
    pub(in crate::oracle) fn epochs(&self) -> impl Iterator<Item = u64> {
        self.by_epoch.keys().copied()
    }

    /// The statements of an epoch, in booking order.
    pub(crate) fn of_epoch(&self, epoch: u64) -> impl Iterator<Item = &Statement> {
        let indexes = self.by_epoch.get(&epoch).into_iter().flatten();
        indexes.map(|index| &self.statements[*index])
    }

    /// The statements that have an asset on either side.
    pub fn journal(&self, asset: &str, epoch: u64) -> Vec<Statement> {
        let involves_asset = |s: &&Statement| s.from == asset || s.to == asset;
        self.of_epoch(epoch).filter(involves_asset).cloned().collect()
    }

    /// The versions of an asset's seal, oldest first.
    pub(in crate::oracle) fn versions(&self, asset: &str, epoch: u64) -> Vec<&Seal> {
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
    pub(crate) fn is_open(&self, asset: &str, epoch: u64) -> bool {
        let all = self.of_epoch(epoch).filter(|s| s.from == asset || s.to == asset);
        all.count() > self.watermark(asset, epoch)
    }

    /// The net energy that all versions of a PPA have booked in an epoch, or in all epochs if `epoch` is
    /// `None`.
    pub(in crate::oracle) fn booked(&self, contract: &str, epoch: Option<u64>) -> i128 {
        match epoch {
            Some(epoch) => self.booked_among(contract, self.of_epoch(epoch)),
            None => self.booked_among(contract, self.statements.iter()),
        }
    }

    /// The net energy that all versions of a PPA have booked in the epochs that count.
    pub(in crate::oracle) fn booked_where(&self, contract: &str, counts: impl Fn(u64) -> bool) -> i128 {
        self.booked_among(contract, self.statements.iter().filter(|s| counts(s.epoch)))
    }

    fn booked_among<'a>(&self, contract: &str, statements: impl Iterator<Item = &'a Statement>) -> i128 {
        let ppa = self.ppa(contract);
        let is_own = |id: &str| ppa.is_some_and(|ppa| ppa.version(id).is_some());
        let signed = |s: &Statement| {
            if s.kind != "contract" || !s.contract.as_deref().is_some_and(is_own) {
                return 0;
            }
            if s.back { -s.energy } else { s.energy }
        };
        statements.map(signed).sum()
    }

    /// The energy that a contract has booked over its lifetime.
    pub fn balanced(&self, contract: &str) -> i128 {
        self.booked(contract, None)
    }

    /// The rule that decides the direction of a meter's values in an epoch.
    pub(in crate::oracle) fn direction_rule(&self, meter: &str, epoch: u64) -> Rule {
        let fixed = self.directions.get(meter).cloned();
        fixed.unwrap_or_else(|| self.rule(meter, epoch))
    }

    /// Returns the [rule](Self::direction_rule) for a new value, which may fix the meter's direction.
    pub(in crate::oracle) fn fix_direction(&mut self, meter: &str, epoch: u64) -> Rule {
        let rule = self.direction_rule(meter, epoch);
        if self.fixes_directions {
            self.directions.insert(meter.to_owned(), rule.clone());
        }
        rule
    }

    /// Books a settlement.
    pub fn settle(&mut self, meter: &str, epoch: u64, consumption: i128, co2: i128, label: &str) {
        self.name(meter);
        let rule = self.fix_direction(meter, epoch);

        let (from, to) = if self.rules_of(epoch) == Rules::One && !self.directions.contains_key(meter) {
            // A negative consumption only swaps the sides, so both directions use the same upstream.
            let (from, to) = match (rule.to, rule.from) {
                (Some(to), _) => (meter.to_owned(), to),
                (None, from) => (from.unwrap_or_else(|| ROOT.to_owned()), meter.to_owned()),
            };
            if consumption < 0 { (to, from) } else { (from, to) }
        } else {
            // Under a rule with a `to`, it is the positive consumption that is fed in.
            let is_fed_in = rule.to.is_some() == (consumption >= 0);
            self.flow(meter, epoch, is_fed_in)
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
}

//! Finds the members whose orders or fills a change would put below a non-firm contract, which would take
//! their energy first (docs/internals/rules.md, "Protected orders").

use crate::base::units::Epoch;
use crate::crypto::key::PublicKey;
use crate::log::action::Action;
use crate::model::asset::{AssetId, ROOT};
use crate::model::balancing_rule::Rule;
use crate::model::contract::{Change, ContractId, Delivery, Status};
use crate::state::ledger::Ledger;
use crate::state::rules_version::Rules;
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// How far ahead orders are protected, in milliseconds: two days.
const PROTECTED_MS: u64 = 2 * 24 * 60 * 60 * 1000;

/// The epochs in which each asset is a side of a valid non-firm contract.
type NonFirmSides = BTreeMap<AssetId, Vec<Range<u64>>>;

/// The terms that an action would lay over the ledger's.
#[derive(Default)]
struct Overlay {
    /// Each asset's new rules with their first epochs, in the action's order.
    rules: BTreeMap<AssetId, Vec<(Epoch, Rule)>>,
    sides: NonFirmSides,
}

/// A member whose orders or fills a change puts at risk.
pub(super) struct Exposed {
    pub(super) member: AssetId,
    /// The epoch after the last one in which it is exposed.
    pub(super) until: Epoch,
}

/// Which items of an action count.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Items {
    /// Those that name their first epoch.
    Dated,
    All,
}

fn add_sides(sides: &mut NonFirmSides, assets: [&AssetId; 2], epochs: &Range<u64>) {
    for asset in assets {
        let ranges = sides.entry(asset.clone()).or_default();
        // A pool has thousands of contracts with the same validity.
        if ranges.last() != Some(epochs) {
            ranges.push(epochs.clone());
        }
    }
}

impl Ledger {
    /// The members that these items expose and that none of the keys operates.
    pub(super) fn exposed_members<'a>(
        &self,
        action: &Action,
        items: Items,
        keys: impl Iterator<Item = &'a PublicKey>,
    ) -> Vec<Exposed> {
        if self.in_force.rules < Rules::Five || self.markets.all.is_empty() {
            return Vec::new();
        }

        let mut overlay = Overlay::default();
        self.add_change(&mut overlay, action, items);
        for item in action.items() {
            self.add_change(&mut overlay, &item, items);
        }

        // Whoever proposed a contract has consented to its confirmation.
        let mut keys: Vec<PublicKey> = keys.copied().collect();
        if let Action::ConfirmContract { contract, .. } = action
            && let Some(agreement) = self.access.agreement(contract)
        {
            keys.push(agreement.proposal.signer);
        }

        // Only the changed assets and those below them can get a new contract above them.
        let changed = overlay.rules.keys().chain(overlay.sides.keys());
        let mut to_visit = Vec::from_iter(changed.filter_map(|id| self.assets.handle(id.as_str())));
        let existing = LazyCell::new(|| self.non_firm_sides());
        let mut seen = BTreeSet::new();
        let mut exposed = Vec::new();
        while let Some(asset) = to_visit.pop() {
            if !seen.insert(asset) {
                continue;
            }
            to_visit.extend(&self.assets.get(asset).downstream);
            if self.one_operates(&keys, &[asset]) {
                continue;
            }

            let member = self.assets.id(asset);
            let last_exposed = self.committed_epochs(member).into_iter().rfind(|epoch| {
                self.is_below_contract(member, *epoch, &existing, &overlay)
                    && !self.is_below_contract(member, *epoch, &existing, &Overlay::default())
            });
            if let Some(last) = last_exposed {
                exposed.push(Exposed {
                    member: member.clone(),
                    until: Epoch::new(last.get() + 1).unwrap_or(last),
                });
            }
        }
        exposed
    }

    /// The epochs that haven't begun, and end within two days.
    fn protected_epochs(&self) -> Range<u64> {
        let next = self.epoch_after(0).get();
        let end = self.now.get().saturating_add(PROTECTED_MS) / self.epoch_ms().unwrap_or(1);
        next..next.max(end)
    }

    /// The protected epochs in which an asset has orders or may have a fill. A cleared book may be archived,
    /// so it isn't read.
    fn committed_epochs(&self, asset: &AssetId) -> BTreeSet<Epoch> {
        if !self.markets().any(|(_, market)| market.is_member(asset)) {
            return BTreeSet::new();
        }

        let protected = self.protected_epochs();
        let books = self
            .markets
            .books
            .range(self.epoch_after(0)..)
            .map(|(epoch, _)| *epoch);
        books
            .take_while(|epoch| protected.contains(&epoch.get()))
            .filter(|epoch| self.has_open_orders(asset, epoch.get()..epoch.get() + 1))
            .chain(self.fill_epochs(asset, protected.clone()))
            .collect()
    }

    fn non_firm_sides(&self) -> NonFirmSides {
        let mut sides = NonFirmSides::new();
        for record in self.contracts.ppas().filter(|record| !record.is_firm()) {
            for epochs in record.served_within(self.protected_epochs()) {
                add_sides(
                    &mut sides,
                    record.sides().map(|side| self.assets.id(side)),
                    &epochs,
                );
            }
        }
        sides
    }

    /// Whether the market would refuse the member with the code `contract_above`. The overlay may have a
    /// cycle, because it isn't validated yet.
    fn is_below_contract(
        &self,
        member: &AssetId,
        epoch: Epoch,
        existing: &NonFirmSides,
        overlay: &Overlay,
    ) -> bool {
        let mut to_visit = vec![member.clone()];
        let mut above = BTreeSet::new();
        while let Some(asset) = to_visit.pop() {
            let mut new_rules = overlay.rules.get(&asset).into_iter().flatten();
            let rule = match new_rules.rfind(|(first, _)| *first <= epoch) {
                Some((_, rule)) => rule.clone(),
                None => self.rule_in(&asset, epoch),
            };
            for upstream in rule.from.into_iter().chain(rule.to) {
                if upstream != *ROOT && above.insert(upstream.clone()) {
                    to_visit.push(upstream);
                }
            }
        }

        let is_side = |sides: &NonFirmSides, asset: &AssetId| {
            let mut ranges = sides.get(asset).into_iter().flatten();
            ranges.any(|epochs| epochs.contains(&epoch.get()))
        };
        above
            .iter()
            .any(|asset| is_side(existing, asset) || is_side(&overlay.sides, asset))
    }

    /// Adds a single action, if it can link assets or make a contract valid. Without a date, it applies from
    /// the next epoch.
    fn add_change(&self, overlay: &mut Overlay, action: &Action, items: Items) {
        let next = self.epoch_after(0);
        let counts_undated = items == Items::All;
        let mut add_rule = |asset: &AssetId, first: Epoch, rule: &Rule| {
            overlay
                .rules
                .entry(asset.clone())
                .or_default()
                .push((first, rule.clone()));
        };
        let sides = &mut overlay.sides;

        match action {
            Action::UpsertAsset {
                asset,
                rule: Some(rule),
                ..
            } if counts_undated => add_rule(asset, next, rule),
            Action::UpsertAssetFrom {
                asset,
                rule: Some(rule),
                valid_from,
                ..
            } => add_rule(asset, *valid_from, rule),
            Action::AddContract {
                terms,
                status: Status::Active,
                ..
            } if terms.delivery != Delivery::Firm && (counts_undated || terms.valid_from.is_some()) => {
                add_sides(sides, [&terms.asset, &terms.partner], &terms.validity());
            }
            Action::ChangeContractFrom {
                contract,
                change,
                valid_from,
            } => self.add_status(sides, contract, *change, *valid_from),
            // A revival counts from the old end, so it is always dated.
            Action::ChangeContract {
                contract,
                change: Change::Cancel,
            } => {
                let notice = self.notice_of(contract);
                self.add_status(sides, contract, Change::Cancel, self.epoch_after(notice));
            }
            Action::ChangeContract { contract, change } if counts_undated => {
                self.add_status(sides, contract, *change, next)
            }
            Action::ConfirmContract { contract, terms } => {
                let agreement = self.access.agreement(contract);
                let is_dated = agreement.is_none_or(|agreement| agreement.is_dated());
                if (counts_undated || is_dated)
                    && let Ok((_, first)) = self.check_confirmation(contract, terms)
                {
                    self.add_status(sides, contract, Change::Confirm, first);
                }
            }
            _ => {}
        }
    }

    /// Adds the epochs in which a contract would be valid after a change.
    fn add_status(&self, sides: &mut NonFirmSides, id: &ContractId, change: Change, first: Epoch) {
        if let Some(record) = self.contracts.named(id).filter(|record| !record.is_firm())
            && let Some(status) = change.from(record.status_in(first))
        {
            let mut changed = record.clone();
            changed.set_status(status, first);
            for epochs in changed.served_within(self.protected_epochs()) {
                add_sides(sides, record.sides().map(|side| self.assets.id(side)), &epochs);
            }
        }
    }
}

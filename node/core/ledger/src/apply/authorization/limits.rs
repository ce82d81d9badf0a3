//! Keeps a party's contracts from blocking others: by figures too large to seal, or by taking their ids
//! (docs/internals/rules.md, "Bounds on contracts").

use crate::base::units::Epoch;
use crate::crypto::key::PublicKey;
use crate::log::action::Action;
use crate::log::refusal::Refusal;
use crate::model::asset::AssetId;
use crate::model::contract::{Change, Delivery, Terms};
use crate::model::merit_order::{cap, value};
use crate::model::role::{Role, Scope};
use crate::state::ledger::Ledger;
use std::collections::BTreeSet;

/// The maximum watt-hours per epoch in a party's firm contracts. It is per party, because a group's assets
/// add up in its seal.
const MAX_FIRM_WH: i128 = 1 << 40;
/// The same limit for as-available contracts among a party's own assets, which can pass one amount around
/// many times.
const MAX_CIRCULATING_WH: i128 = 1 << 50;
/// The maximum value per epoch of one contract, or of all firm ones, in millionths of the currency.
const MAX_VALUE: i128 = 1 << 52;
/// The watt-hours to which a contract's cap is clamped: more than a meter and firm contracts can supply
/// together.
const MAX_SUPPLY_WH: i128 = 1 << 41;

/// The maximum that a contract delivers in one epoch.
struct Size {
    energy_wh: i128,
    /// The magnitude of that energy's value, in millionths of the currency.
    value: i128,
}

impl Size {
    fn of(terms: &Terms) -> Size {
        let energy_wh = cap(terms, 0, 0).min(MAX_SUPPLY_WH);
        Size {
            energy_wh,
            value: value(terms, energy_wh).abs(),
        }
    }
}

/// The sums over a party's contracts that are bounded.
#[derive(Default)]
struct Load {
    firm_wh: i128,
    firm_value: i128,
    circulating_wh: i128,
}

impl Load {
    fn add(&mut self, more: &Load) {
        self.firm_wh += more.firm_wh;
        self.firm_value += more.firm_value;
        self.circulating_wh += more.circulating_wh;
    }

    /// Whether one of the sums to which `added` contributed is beyond its bound.
    fn is_exceeded_by(&self, added: &Load) -> bool {
        (added.firm_wh > 0 && self.firm_wh > MAX_FIRM_WH)
            || (added.firm_value > 0 && self.firm_value > MAX_VALUE)
            || (added.circulating_wh > 0 && self.circulating_wh > MAX_CIRCULATING_WH)
    }
}

impl Ledger {
    /// Checks the contracts that an action creates or puts in force.
    #[deny(clippy::wildcard_enum_match_arm)]
    pub(super) fn check_limits(&self, author: &PublicKey, action: &Action) -> Result<(), Refusal> {
        if !self.has_safeguards() {
            return Ok(());
        }

        match action {
            Action::AddContract { terms, .. } | Action::ProposeContract { terms, .. } => {
                self.check_id(author, terms, &self.operated_prefixes())?;
                self.check_size(author, &[terms])
            }
            Action::AddContracts { contracts } => {
                let all = Vec::from_iter(contracts.iter().map(|item| &item.terms));
                let prefixes = self.operated_prefixes();
                for (terms, place) in all.iter().zip(0..) {
                    self.check_id(author, terms, &prefixes)
                        .map_err(|why| why.of_item(place))?;
                }
                self.check_size(author, &all)
            }
            Action::ConfirmContract { contract, .. } => {
                let record = self.contracts.get(self.contracts.known(contract)?);
                if self.has_undisclosed_supply(author, record) {
                    return Err(Refusal::UndisclosedSupply {
                        contract: contract.clone(),
                    });
                }
                self.check_size(author, &[&record.contract.terms])
            }
            Action::ChangeContractFrom {
                contract,
                change,
                valid_from,
            } => {
                let record = self.contracts.get(self.contracts.known(contract)?);
                let revived = record.revived_from(*valid_from);
                if matches!(change, Change::Suspend | Change::Cancel) && revived.is_none() {
                    return Ok(());
                }

                let terms = self
                    .contracts
                    .view(record)
                    .largest_since(revived.unwrap_or(*valid_from));
                self.check_size(author, &[&terms])
            }
            Action::ReplaceContract { replacement } => {
                let (record, version) = self.check_replacement(replacement)?;
                let id = record.contract.terms.id.clone();

                // Both sides sign, and either may be the author, so each may use the other's prefix.
                let name = id.as_str().parse::<AssetId>().ok();
                let own = || name.iter().chain([&version.asset, &version.partner]);
                let mut prefixes = self.operated_prefixes();
                prefixes.retain(|scope| !own().any(|name| scope.contains(name)));
                self.check_id(author, &version, &prefixes)?;

                // Under the PPA's id, the new version counts in place of the PPA.
                self.check_size(author, &[&Terms { id, ..version }])
            }
            Action::Settle { .. }
            | Action::SettleRoster { .. }
            | Action::UpsertAsset { .. }
            | Action::ChangeContract { .. }
            | Action::SetMeritOrder { .. }
            | Action::AddRoster { .. }
            | Action::Seal { .. }
            | Action::Correct { .. }
            | Action::SealEpoch { .. }
            | Action::SealEpochs { .. }
            | Action::SetAuditRule { .. }
            | Action::Approve { .. }
            | Action::RegisterNode { .. }
            | Action::PromoteNode { .. }
            | Action::RevokeNode { .. }
            | Action::KnowRules { .. }
            | Action::AdoptRules { .. }
            | Action::SetTotals { .. }
            | Action::SetRosterTotals { .. }
            | Action::UpdateReading { .. }
            | Action::SetMarkedTotals { .. }
            | Action::UpsertAssetFrom { .. }
            | Action::SetMeritOrderFrom { .. }
            | Action::UpsertAssets { .. }
            | Action::Endorse { .. }
            | Action::Grant { .. }
            | Action::Revoke { .. }
            | Action::SetAdmins { .. }
            | Action::ReplaceKey { .. }
            | Action::SetSealPolicy { .. }
            | Action::Withdraw { .. }
            | Action::SetMeterDirection { .. }
            | Action::ExchangeMeter { .. }
            | Action::AllowValues { .. }
            | Action::Record { .. }
            | Action::Cosign { .. }
            | Action::SetLimits { .. }
            | Action::OpenMarket { .. }
            | Action::CloseMarket { .. }
            | Action::AdmitMembers { .. }
            | Action::SetOrders { .. }
            | Action::SuspendMembers { .. } => Ok(()),
        }
    }

    /// The prefixes on which any key has the role `operator`.
    fn operated_prefixes(&self) -> BTreeSet<&Scope> {
        let operators = self
            .access
            .grants
            .iter()
            .filter(|grant| grant.role == Role::Operator);
        operators
            .map(|grant| &grant.scope)
            .filter(|scope| matches!(scope, Scope::Prefix { .. }))
            .collect()
    }

    /// Refuses an id under an operator's prefix, unless the author operates that name or a party under that
    /// prefix.
    fn check_id(
        &self,
        author: &PublicKey,
        terms: &Terms,
        prefixes: &BTreeSet<&Scope>,
    ) -> Result<(), Refusal> {
        let Ok(name) = terms.id.as_str().parse::<AssetId>() else {
            return Ok(());
        };
        let is_foreign = |scope: &Scope| {
            let is_own = |id: &AssetId| scope.contains(id) && self.access.holds(author, Role::Operator, id);
            scope.contains(&name) && ![&name, &terms.asset, &terms.partner].into_iter().any(is_own)
        };

        match prefixes.iter().copied().find(|scope| is_foreign(scope)) {
            None => Ok(()),
            Some(scope) => Err(Refusal::ForeignId {
                contract: terms.id.clone(),
                scope: scope.clone(),
            }),
        }
    }

    /// Checks the new contracts together with the author's others that are served during any of their time.
    fn check_size(&self, author: &PublicKey, new: &[&Terms]) -> Result<(), Refusal> {
        // A contract without a start makes `first` epoch 0, and one without an end makes `last` `None`.
        let starts = new.iter().map(|terms| terms.valid_from.unwrap_or_default());
        let first = starts.min().unwrap_or_default();
        let last = new
            .iter()
            .try_fold(Epoch::default(), |last, terms| Some(last.max(terms.valid_until?)));

        let new_ids: BTreeSet<_> = new.iter().map(|terms| &terms.id).collect();
        let served = self.contracts.ppas().filter(|record| record.served_since(first));
        let others = served
            .map(|record| self.contracts.view(record).largest_since(first))
            .filter(|terms| !new_ids.contains(&terms.id) && (last.is_none() || terms.valid_from <= last));
        let mut total = Load::default();
        for terms in others {
            total.add(&self.load_of(author, &terms));
        }

        for terms in new {
            let added = self.load_of(author, terms);
            total.add(&added);
            if Size::of(terms).value > MAX_VALUE || total.is_exceeded_by(&added) {
                return Err(Refusal::ContractTooLarge {
                    contract: terms.id.clone(),
                });
            }
        }
        Ok(())
    }

    /// What a contract adds to the author's sums.
    fn load_of(&self, author: &PublicKey, terms: &Terms) -> Load {
        let operates = |side| self.access.holds(author, Role::Operator, side);
        let size = Size::of(terms);
        match terms.delivery {
            Delivery::Firm if operates(&terms.asset) || operates(&terms.partner) => Load {
                firm_wh: size.energy_wh,
                firm_value: size.value,
                ..Load::default()
            },
            Delivery::AsAvailable if operates(&terms.asset) && operates(&terms.partner) => Load {
                circulating_wh: size.energy_wh,
                ..Load::default()
            },
            _ => Load::default(),
        }
    }
}

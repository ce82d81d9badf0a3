//! Keeps a party's contracts from blocking others: by figures too large to seal, or by taking their ids.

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

/// The maximum watt-hours per epoch in a party's firm contracts. It is per party, because a group's assets add up in its seal.
const FIRM_ENERGY: i128 = 1 << 40;
/// The same limit for as-available contracts among a party's own assets, which can pass one amount around many times.
const CIRCULATING_ENERGY: i128 = 1 << 50;
/// The maximum value per epoch of one contract, or of all firm ones, in millionths of the currency.
const VALUE: i128 = 1 << 52;
/// The watt-hours to which a contract's cap is clamped: more than a meter and firm contracts can supply together.
const SUPPLY: i128 = 1 << 41;

/// The maximum energy and value of a contract in one epoch.
fn size(terms: &Terms) -> (i128, i128) {
    let energy = cap(terms, 0, 0).min(SUPPLY);
    (energy, value(terms, energy).abs())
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

    /// Refuses an id under an operator's prefix, unless the author operates that name or a party under that prefix.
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
        let operated = |terms: &Terms| {
            [&terms.asset, &terms.partner].map(|side| self.access.holds(author, Role::Operator, side))
        };
        let load = |terms: &Terms| match (terms.delivery, size(terms)) {
            (Delivery::Firm, (energy, value)) if operated(terms).contains(&true) => [energy, value, 0],
            (Delivery::AsAvailable, (energy, _)) if operated(terms) == [true; 2] => [0, 0, energy],
            _ => [0; 3],
        };
        let ids: BTreeSet<_> = new.iter().map(|terms| &terms.id).collect();
        let first = new
            .iter()
            .map(|terms| terms.valid_from)
            .min()
            .flatten()
            .unwrap_or_default();
        let last = new
            .iter()
            .try_fold(Epoch::default(), |last, terms| Some(last.max(terms.valid_until?)));
        let served = self.contracts.ppas().filter(|record| record.served_since(first));
        let others = served
            .map(|record| self.contracts.view(record).largest_since(first))
            .filter(|terms| !ids.contains(&terms.id) && (last.is_none() || terms.valid_from <= last));
        let plus = |sums: [i128; 3], more: [i128; 3]| [0, 1, 2].map(|n| sums[n] + more[n]);
        let mut sums = others.map(|terms| load(&terms)).fold([0; 3], plus);
        for terms in new {
            let more = load(terms);
            sums = plus(sums, more);
            let exceeds = |n: usize| more[n] > 0 && sums[n] > [FIRM_ENERGY, VALUE, CIRCULATING_ENERGY][n];
            if size(terms).1 > VALUE || (0..3).any(exceeds) {
                return Err(Refusal::ContractTooLarge {
                    contract: terms.id.clone(),
                });
            }
        }
        Ok(())
    }
}

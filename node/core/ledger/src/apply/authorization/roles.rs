//! The role that each action needs (docs/internals/rules.md, "Roles").

use crate::base::units::Epoch;
use crate::crypto::key::PublicKey;
use crate::log::action::Action;
use crate::log::refusal::Refusal;
use crate::model::asset::{AssetId, ROOT};
use crate::model::contract::{Change, ContractId, Terms};
use crate::model::role::{Role, Scope};
use crate::state::ledger::Ledger;

impl Ledger {
    /// Whether the key's own roles allow the action. Being an admin is not a role.
    pub(crate) fn check_role(&self, key: &PublicKey, action: &Action) -> Result<(), Refusal> {
        let operates = |asset| self.require(key, Role::Operator, asset);
        let meters = |asset| self.require(key, Role::Metering, asset);

        match action {
            Action::UpsertAsset { asset, rule, .. } | Action::UpsertAssetFrom { asset, rule, .. } => {
                operates(asset)?;

                // Linking to another party's asset needs the role `member` on it.
                let upstreams = rule.iter().flat_map(|rule| [&rule.from, &rule.to]).flatten();
                let mut foreign =
                    upstreams.filter(|upstream| **upstream != *ROOT && operates(upstream).is_err());
                foreign.try_for_each(|upstream| self.require(key, Role::Member, upstream))
            }
            Action::UpsertAssets { .. } | Action::AddContracts { .. } => (0..)
                .zip(action.items())
                .try_for_each(|(place, item)| self.check_role(key, &item).map_err(|why| why.of_item(place))),
            Action::AddContract { terms, .. } => {
                self.require_either_side(key, terms)?;
                self.require_both_sides(key, terms)
            }
            Action::ProposeContract { terms, .. } => self.require_either_side(key, terms),
            Action::ConfirmContract { contract, .. } => {
                let terms = self.contract_of_party(key, contract)?;
                match self.access.agreement(&terms.id) {
                    Some(agreement) => operates(&agreement.offered_to).map_err(|_| Refusal::NeedsBothSides {
                        contract: contract.clone(),
                        other: agreement.offered_to.clone(),
                    }),
                    None => self.require_both_sides(key, terms),
                }
            }
            Action::ChangeContract { contract, change }
            | Action::ChangeContractFrom { contract, change, .. } => {
                let terms = self.contract_of_party(key, contract)?;
                match change {
                    // This form of confirmation doesn't name the terms, so only an operator of both sides may
                    // use it.
                    Change::Confirm => self.require_both_sides(key, terms),
                    _ => Ok(()),
                }
            }
            Action::ReplaceContract { replacement } => {
                self.contract_of_party(key, &replacement.contract).map(drop)
            }
            Action::SetMeritOrder { asset, .. }
            | Action::SetMeritOrderFrom { asset, .. }
            | Action::Record { asset, .. } => operates(asset),
            Action::OpenMarket { market, .. }
            | Action::CloseMarket { market }
            | Action::AdmitMembers { market, .. }
            | Action::SuspendMembers { market, .. } => operates(market),
            Action::SetOrders { lists } => (0..).zip(lists).try_for_each(|(position, list)| {
                operates(&list.asset).map_err(|why| why.of_list(position, lists.len()))
            }),
            Action::Settle { settlements }
            | Action::SetTotals { totals: settlements }
            | Action::SetMarkedTotals {
                totals: settlements, ..
            } => settlements.iter().try_for_each(|settlement| {
                meters(&settlement.meter)?;
                if let Some(epoch) = settlement
                    .autoseal
                    .and_then(|back| settlement.epoch.earlier(back))
                {
                    operates(&settlement.meter)?;
                    self.require_ended(epoch)?;
                }
                Ok(())
            }),
            Action::AddRoster { meters: listed } => listed.iter().try_for_each(meters),
            Action::SettleRoster { batch } | Action::SetRosterTotals { batch } => {
                self.meters_of(batch).try_for_each(meters)
            }
            Action::UpdateReading { meter, .. }
            | Action::SetMeterDirection { meter, .. }
            | Action::ExchangeMeter { meter, .. } => meters(meter),
            Action::AllowValues { allowances } => allowances
                .iter()
                .try_for_each(|allowance| meters(&allowance.meter)),
            Action::SealEpoch { epoch, under: None } if self.is_node(key) => self.require_due(*epoch),
            Action::SealEpoch { epoch, under } => {
                match under.as_ref().filter(|asset| **asset != *ROOT) {
                    Some(asset) => operates(asset)?,
                    None => self.require_on(key, Role::Operator, &Scope::All {})?,
                }
                self.require_ended(*epoch)
            }
            // An epoch is due no later than those after it.
            Action::SealEpochs { range } if self.has_rules_6() && self.is_node(key) => {
                self.require_due(range.last)
            }
            Action::SealEpochs { range } => {
                self.require_on(key, Role::Operator, &Scope::All {})?;
                self.require_ended(range.last)
            }
            Action::Seal { asset, epoch } | Action::Correct { asset, epoch } => {
                operates(asset).and_then(|()| self.require_ended(*epoch))
            }
            Action::Approve { asset, .. } => {
                if self.audits(key, asset) {
                    Ok(())
                } else {
                    Err(Refusal::NotAuditor { asset: asset.clone() })
                }
            }
            Action::Grant { grant } | Action::Revoke { grant } if grant.role.is_granted_by_operator() => {
                self.require_on(key, Role::Operator, &grant.scope)
            }
            // These check their signer when they are executed.
            Action::KnowRules { .. }
            | Action::Withdraw { .. }
            | Action::Endorse { .. }
            | Action::Cosign { .. } => Ok(()),
            Action::SetAuditRule { .. }
            | Action::AdoptRules { .. }
            | Action::RegisterNode { .. }
            | Action::PromoteNode { .. }
            | Action::RevokeNode { .. }
            | Action::Grant { .. }
            | Action::Revoke { .. }
            | Action::SetAdmins { .. }
            | Action::ReplaceKey { .. }
            | Action::SetSealPolicy { .. }
            | Action::SetLimits { .. } => Err(Refusal::NotAdmin {}),
        }
    }

    /// The meters that a batch books. Execution refuses an unknown roster or position.
    pub(crate) fn meters_of<'a>(
        &'a self,
        batch: &'a crate::RosterBatch,
    ) -> impl Iterator<Item = &'a AssetId> {
        let roster = self.roster(&batch.roster);
        batch
            .rows
            .iter()
            .filter_map(move |row| roster?.get(row.place as usize))
    }

    /// Whether the asset's audit rule lists the key.
    pub fn audits(&self, key: &PublicKey, asset: &AssetId) -> bool {
        let handle = self.assets.handle(asset.as_str());
        handle.is_some_and(|handle| self.assets.get(handle).asset.audit.auditors.contains(key))
    }

    /// Whether a node signs with this key.
    pub fn is_node(&self, key: &PublicKey) -> bool {
        self.membership.keys().values().any(|own| own == key)
    }

    fn require(&self, key: &PublicKey, role: Role, asset: &AssetId) -> Result<(), Refusal> {
        self.require_on(key, role, &Scope::Asset { asset: asset.clone() })
    }

    fn require_on(&self, key: &PublicKey, role: Role, scope: &Scope) -> Result<(), Refusal> {
        if self.access.holds_on(key, role, scope) {
            Ok(())
        } else {
            Err(Refusal::MissingRole {
                role,
                scope: scope.clone(),
            })
        }
    }

    /// If the key operates neither side, the refusal names the owner.
    fn require_either_side(&self, key: &PublicKey, terms: &Terms) -> Result<(), Refusal> {
        let operates = |side| self.require(key, Role::Operator, side);
        operates(&terms.asset).or_else(|refusal| operates(&terms.partner).map_err(|_| refusal))
    }

    fn require_both_sides(&self, key: &PublicKey, terms: &Terms) -> Result<(), Refusal> {
        let foreign = |side: &&AssetId| !self.access.holds(key, Role::Operator, side);
        match [&terms.asset, &terms.partner].into_iter().find(foreign) {
            None => Ok(()),
            Some(other) => Err(Refusal::NeedsBothSides {
                contract: terms.id.clone(),
                other: other.clone(),
            }),
        }
    }

    fn require_ended(&self, epoch: Epoch) -> Result<(), Refusal> {
        let now = self.epoch_now();
        if epoch < now {
            Ok(())
        } else {
            Err(Refusal::EpochNotEnded { epoch, now })
        }
    }

    /// A node may seal only the epochs that are due under the sealing policy.
    fn require_due(&self, epoch: Epoch) -> Result<(), Refusal> {
        match self.access.policy {
            Some(policy) if policy.is_due(epoch, self.epoch_now()) => Ok(()),
            _ => Err(Refusal::NotDue { epoch }),
        }
    }

    /// The terms of a contract of which the key operates a side.
    fn contract_of_party(&self, key: &PublicKey, id: &ContractId) -> Result<&Terms, Refusal> {
        let terms = &self.contracts.get(self.contracts.known(id)?).contract.terms;
        let operates = |side| self.access.holds(key, Role::Operator, side);
        if operates(&terms.asset) || operates(&terms.partner) {
            Ok(terms)
        } else {
            Err(Refusal::NotAParty { contract: id.clone() })
        }
    }
}

//! The consent that an action needs besides its author's role: nobody changes a contract or the past alone
//! (docs/internals/rules.md, "Contracts between two parties", "The past" and "Versions and consent").

use super::counterparties::Changed;
use crate::base::units::Epoch;
use crate::crypto::key::PublicKey;
use crate::log::action::Action;
use crate::log::batch::{AssetUpsert, NewContract};
use crate::log::refusal::Refusal;
use crate::model::asset::AssetId;
use crate::model::balancing_rule::Rule;
use crate::model::contract::{Change, ContractId, Delivery, Status, Terms};
use crate::model::role::Role;
use crate::model::seal_policy::SealPolicy;
use crate::state::ledger::Ledger;
use std::collections::BTreeSet;

/// The consent that an action requires.
#[derive(Debug, Default)]
pub(super) struct Consent {
    /// The sides of a contract, whose operators must sign.
    pub(super) sides: BTreeSet<AssetId>,
    /// The assets whose past the action may change. Either their operators or the admins must sign.
    pub(super) counterparties: BTreeSet<AssetId>,
    /// The action with `valid_from` filled in, where the usual default would reach into the past.
    pub(super) dated: Option<Action>,
}

impl Ledger {
    /// The consent required for an action that its author's role allows.
    #[deny(clippy::wildcard_enum_match_arm)]
    pub(super) fn consent(&self, author: &PublicKey, action: &Action) -> Result<Consent, Refusal> {
        Ok(match action {
            Action::UpsertAssets { .. } | Action::AddContracts { .. } => {
                self.terms_consent(author, action, &action.items().collect::<Vec<_>>())
            }
            Action::UpsertAsset { .. }
            | Action::UpsertAssetFrom { .. }
            | Action::AddContract { .. }
            | Action::SetMeritOrder { .. }
            | Action::SetMeritOrderFrom { .. } => {
                self.terms_consent(author, action, std::slice::from_ref(action))
            }
            // No side is missing: the author operates the one that got the offer or, without an offer, both.
            Action::ConfirmContract { contract, terms } => {
                let (terms, valid_from) = self.check_confirmation(contract, terms)?;
                Consent {
                    counterparties: self.counterparties_if_begun(terms, valid_from),
                    ..Consent::default()
                }
            }
            Action::ReplaceContract { replacement } => {
                let (record, terms) = self.check_replacement(replacement)?;
                let counterparties = if self.may_move_energy(record, &terms) {
                    self.counterparties_if_begun(&terms, terms.valid_from.unwrap_or_default())
                } else {
                    BTreeSet::new()
                };
                Consent {
                    sides: [terms.asset, terms.partner].into(),
                    counterparties,
                    dated: None,
                }
            }
            Action::ChangeContract { contract, change } => self.change_consent(contract, *change, None)?,
            Action::ChangeContractFrom {
                contract,
                change,
                valid_from,
            } => self.change_consent(contract, *change, Some(*valid_from))?,
            // The consent to these totals was given in advance, with the allowances.
            Action::SetTotals { totals } | Action::SetMarkedTotals { totals, .. }
                if self.allowances_after(totals).is_some() =>
            {
                Consent::default()
            }
            Action::AllowValues { allowances } => {
                let meters = allowances
                    .iter()
                    .map(|allowance| (Changed::only(&allowance.meter), allowance.first));
                Consent {
                    counterparties: self.counterparties_since_first(&meters.collect::<Vec<_>>()),
                    ..Consent::default()
                }
            }
            Action::Settle { settlements }
            | Action::SetTotals { totals: settlements }
            | Action::SetMarkedTotals {
                totals: settlements, ..
            } => self.values_consent(settlements.iter().map(|value| (&value.meter, value.epoch))),
            Action::SettleRoster { batch } | Action::SetRosterTotals { batch } => {
                self.values_consent(self.meters_of(batch).map(|meter| (meter, batch.epoch)))
            }
            Action::UpdateReading { meter, .. } => {
                // A reading books energy back to the meter's last one.
                let since = self
                    .last_reading(meter)
                    .map(|last| last.time.get() / self.epoch_ms().unwrap_or(1));
                self.values_consent(since.map(|epoch| (meter, Epoch::new(epoch).unwrap_or_default())))
            }
            Action::AddRoster { .. }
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
            | Action::Endorse { .. }
            | Action::ProposeContract { .. }
            | Action::Grant { .. }
            | Action::Revoke { .. }
            | Action::SetAdmins { .. }
            | Action::ReplaceKey { .. }
            | Action::SetSealPolicy { .. }
            | Action::Withdraw { .. }
            | Action::SetMeterDirection { .. }
            | Action::ExchangeMeter { .. }
            | Action::Record { .. }
            | Action::Cosign { .. }
            | Action::SetLimits { .. }
            | Action::OpenMarket { .. }
            | Action::CloseMarket { .. }
            | Action::AdmitMembers { .. }
            | Action::SetOrders { .. }
            | Action::SuspendMembers { .. } => Consent::default(),
        })
    }

    /// The consent needed for rules, merit orders and contracts within one operator's assets.
    fn terms_consent(&self, author: &PublicKey, action: &Action, items: &[Action]) -> Consent {
        let mut backdated = Vec::new();
        let mut undated = Vec::new();
        for TermsChange { assets, valid_from } in items.iter().filter_map(changed_terms) {
            match valid_from {
                None => undated.extend(assets),
                Some(epoch) if epoch <= self.epoch_now() => {
                    backdated.extend(assets.into_iter().map(|asset| (asset, epoch)))
                }
                Some(_) => {}
            }
        }

        // The usual default of `valid_from` can be as early as epoch 0. If that could affect another party,
        // the undated items start with the next epoch instead, and so leave the past alone.
        let is_foreign = |party: &AssetId| !self.access.holds(author, Role::Operator, party);
        let affects_others = self
            .counterparties(undated, Epoch::default())
            .iter()
            .any(is_foreign);
        Consent {
            counterparties: self.counterparties_since_first(&backdated),
            dated: affects_others.then(|| with_valid_from(action, self.epoch_after(0))),
            ..Consent::default()
        }
    }

    /// The consent needed to change a contract's status. One side alone may only end it, and with notice.
    fn change_consent(
        &self,
        id: &ContractId,
        change: Change,
        requested_from: Option<Epoch>,
    ) -> Result<Consent, Refusal> {
        let record = self.contracts.get(self.contracts.known(id)?);
        let terms = &record.contract.terms;
        let is_ending = matches!(change, Change::Suspend | Change::Cancel);
        let drops_proposal = change == Change::Cancel
            && record.contract.status == Status::Proposed
            && !record.served_since(Epoch::default());

        let default_from = if drops_proposal {
            Epoch::default()
        } else if is_ending {
            let agreement = self.access.agreement(&terms.id);
            self.epoch_after(agreement.map_or(0, |agreement| agreement.notice))
        } else {
            self.epoch_after(0)
        };
        let valid_from = requested_from.unwrap_or(default_from);

        // An impossible change is refused at once, and doesn't wait for signatures first.
        let old_status = record.status_in(valid_from);
        if change.from(old_status).is_none() {
            return Err(Refusal::ContractStatus {
                contract: id.clone(),
                status: old_status,
            });
        }

        let mut consent = Consent {
            dated: Some(Action::ChangeContractFrom {
                contract: id.clone(),
                change,
                valid_from,
            }),
            ..Consent::default()
        };

        // Either side may drop a proposal, which never bound anybody.
        if drops_proposal {
            return Ok(consent);
        }

        let shortens_notice = valid_from < default_from;
        let cuts_firm_term =
            terms.delivery == Delivery::Firm && terms.valid_until.is_some_and(|last| valid_from <= last);
        // Cancelling from a later epoch than before moves the end, which revives the contract in between.
        let moves_end = old_status == Status::Cancelled;
        if !is_ending || shortens_notice || cuts_firm_term || moves_end {
            consent.sides = [terms.asset.clone(), terms.partner.clone()].into();
        }

        // From rules 3 on, a revival counts from the old end.
        let first_changed = match record.revived_from(valid_from) {
            Some(old_end) if self.has_safeguards() => old_end,
            _ => valid_from,
        };
        consent.counterparties = self.counterparties_if_begun(terms, first_changed);
        Ok(consent)
    }

    /// The consent needed for values: those older than the correction window change the past.
    fn values_consent<'a>(&self, values: impl IntoIterator<Item = (&'a AssetId, Epoch)>) -> Consent {
        let initial = || SealPolicy::initial(self.epoch_ms().unwrap_or(1));
        let policy = self.access.policy.unwrap_or_else(initial);
        let current_epoch = self.epoch_now();
        let old = values
            .into_iter()
            .filter(|(_, epoch)| !policy.is_correctable(*epoch, current_epoch))
            .map(|(meter, epoch)| (Changed::only(meter), epoch));
        Consent {
            counterparties: self.counterparties_since_first(&old.collect::<Vec<_>>()),
            ..Consent::default()
        }
    }

    /// The counterparties of a contract's change from this epoch on. There are none unless it has begun.
    fn counterparties_if_begun(&self, terms: &Terms, epoch: Epoch) -> BTreeSet<AssetId> {
        if epoch <= self.epoch_now() {
            self.counterparties(changed_by_contract(terms), epoch)
        } else {
            BTreeSet::new()
        }
    }

    /// The counterparties of all these changes, since the earliest of their epochs.
    fn counterparties_since_first(&self, changes: &[(Changed<'_>, Epoch)]) -> BTreeSet<AssetId> {
        let first = changes.iter().map(|(_, epoch)| *epoch).min().unwrap_or_default();
        self.counterparties(changes.iter().map(|(changed, _)| *changed), first)
    }
}

/// The assets whose terms a single action changes, and the first epoch that it names.
struct TermsChange<'a> {
    assets: Vec<Changed<'a>>,
    valid_from: Option<Epoch>,
}

fn changed_terms(action: &Action) -> Option<TermsChange<'_>> {
    let (assets, valid_from) = match action {
        Action::UpsertAsset { asset, rule, .. } => (changed_by_rule(asset, rule.as_ref()?), None),
        Action::UpsertAssetFrom {
            asset,
            rule,
            valid_from,
            ..
        } => (changed_by_rule(asset, rule.as_ref()?), Some(*valid_from)),
        Action::AddContract { terms, .. } => (changed_by_contract(terms), terms.valid_from),
        Action::SetMeritOrder { asset, .. } => (vec![Changed::only(asset)], None),
        Action::SetMeritOrderFrom {
            asset, valid_from, ..
        } => (vec![Changed::only(asset)], Some(*valid_from)),
        _ => return None,
    };
    Some(TermsChange { assets, valid_from })
}

fn changed_by_rule<'a>(asset: &'a AssetId, rule: &'a Rule) -> Vec<Changed<'a>> {
    let upstreams = rule.from.iter().chain(&rule.to).map(Changed::only);
    upstreams.chain([Changed::and_below(asset)]).collect()
}

fn changed_by_contract(terms: &Terms) -> Vec<Changed<'_>> {
    vec![
        Changed::and_below(&terms.asset),
        Changed::and_below(&terms.partner),
    ]
}

/// The same action with this `valid_from` wherever it has none. An action that has no dated form, such as
/// `Revoke`, is returned as it is.
pub(super) fn with_valid_from(action: &Action, valid_from: Epoch) -> Action {
    let date_asset = |item: AssetUpsert| AssetUpsert {
        valid_from: item.valid_from.or(Some(valid_from)),
        ..item
    };
    let date_contract = |item: NewContract| NewContract {
        terms: Terms {
            valid_from: item.terms.valid_from.or(Some(valid_from)),
            ..item.terms
        },
        ..item
    };

    match action.clone() {
        Action::UpsertAssets { assets } => Action::UpsertAssets {
            assets: assets.into_iter().map(date_asset).collect(),
        },
        Action::AddContracts { contracts } => Action::AddContracts {
            contracts: contracts.into_iter().map(date_contract).collect(),
        },
        Action::UpsertAsset {
            asset,
            kind,
            rule,
            metadata,
        } => Action::UpsertAssetFrom {
            asset,
            kind,
            rule,
            metadata,
            valid_from,
        },
        Action::AddContract {
            terms,
            status,
            priority,
        } => date_contract(NewContract {
            terms,
            status,
            priority,
        })
        .into(),
        Action::SetMeritOrder { asset, contracts } => Action::SetMeritOrderFrom {
            asset,
            contracts,
            valid_from,
        },
        Action::ChangeContract { contract, change } => Action::ChangeContractFrom {
            contract,
            change,
            valid_from,
        },
        other => other,
    }
}

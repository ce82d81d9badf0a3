//! Read-only checks with which a node keeps useless envelopes out of the log. Applying an entry never uses
//! them.

use crate::crypto::key::PublicKey;
use crate::log::action::Action;
use crate::log::envelope::Envelope;
use crate::log::outcome::Outcome;
use crate::log::refusal::Refusal;
use crate::model::asset::AssetId;
use crate::model::role::{Role, Scope};
use crate::state::ledger::Ledger;

impl Ledger {
    /// If the envelope's nonce is in use: the outcome that it would get, and whether applying it would extend
    /// the nonce's lifetime.
    pub fn outcome_of_retry(&self, envelope: &Envelope) -> Option<(Outcome, bool)> {
        let known = self.nonces.entries().get(&envelope.id())?;
        Some(if known.action == envelope.action_digest() {
            (known.outcome.to_outcome(), envelope.not_after > known.not_after)
        } else {
            (Refusal::NonceReused {}.into(), false)
        })
    }

    /// Refuses an action that a key with roles may neither take nor consent to.
    pub fn check_permission(&self, key: &PublicKey, action: &Action) -> Result<(), Refusal> {
        match self.check_role(key, action) {
            Ok(()) => self.check_without_asset(key, action),
            // The entry's time decides, and an idle ledger's time lags.
            Err(Refusal::EpochNotEnded { .. } | Refusal::NotDue { .. }) => Ok(()),
            // A key without the role may still consent. If it may not, `authorize` repeats the refusal.
            Err(missing) => match self.authorize(key, action, &action.digest()) {
                Err(refusal) if refusal == missing => Err(refusal),
                _ => Ok(()),
            },
        }
    }

    /// Where reads are private: refuses meter values from a key that may neither book nor read them, whether
    /// or not they are pending. It would otherwise find withheld values by signing guesses, so it must consent
    /// with `Cosign`.
    pub fn check_consent_to_values(&self, key: &PublicKey, action: &Action) -> Result<(), Refusal> {
        if !self.has_rules_6() || !action.has_values() {
            return Ok(());
        }
        let Err(missing) = self.check_role(key, action) else {
            return Ok(());
        };

        let reads = |meter: &AssetId| {
            let holds = |role: &Role| self.access.holds(key, *role, meter);
            Role::READING_VALUES.iter().any(holds) || self.audits(key, meter)
        };
        if self.all_meters(action, reads) {
            Ok(())
        } else {
            Err(missing)
        }
    }

    /// Whether the action has meter values, and all their meters pass the test.
    pub fn all_meters(&self, action: &Action, passes: impl Fn(&AssetId) -> bool) -> bool {
        match action {
            Action::Settle { settlements }
            | Action::SetTotals { totals: settlements }
            | Action::SetMarkedTotals {
                totals: settlements, ..
            } => settlements.iter().all(|settlement| passes(&settlement.meter)),
            Action::SettleRoster { batch } | Action::SetRosterTotals { batch } => {
                self.meters_of(batch).all(passes)
            }
            Action::UpdateReading { meter, .. } => passes(meter),
            Action::AllowValues { allowances } => allowances.iter().all(|allowance| passes(&allowance.meter)),
            _ => false,
        }
    }

    /// Checks the actions that pass the role check for any key, because they name no asset.
    fn check_without_asset(&self, key: &PublicKey, action: &Action) -> Result<(), Refusal> {
        let holds_anywhere = |role| match self.access.scopes(key, role).next() {
            Some(_) => Ok(()),
            None => Err(Refusal::MissingRole {
                role,
                scope: Scope::All {},
            }),
        };

        match action {
            Action::UpsertAssets { .. } | Action::AddContracts { .. } | Action::SetOrders { .. } => {
                holds_anywhere(Role::Operator)
            }
            Action::SettleRoster { batch } | Action::SetRosterTotals { batch }
                if self.roster(&batch.roster).is_none() =>
            {
                Err(Refusal::UnknownRoster { roster: batch.roster })
            }
            Action::AddRoster { .. } => holds_anywhere(Role::Metering),
            _ if action.has_values() => holds_anywhere(Role::Metering),
            Action::Endorse { .. } if !self.is_node(key) && !self.access.admins.contains(key) => {
                Err(Refusal::NotAdmin {})
            }
            Action::KnowRules { node, .. } => match self.membership.keys().get(node) {
                None => Err(Refusal::UnknownNode { node: *node }),
                Some(registered) if registered != key => Err(Refusal::BadSignature {}),
                Some(_) => Ok(()),
            },
            Action::Cosign { action: name } => match self.pending_named(name) {
                Some((_, pending)) if pending.action.has_values() => {
                    self.check_permission(key, &pending.action)
                }
                _ => Err(Refusal::UnknownPending { action: *name }),
            },
            Action::Withdraw { action: name } => match self.pending_named(name) {
                Some((_, pending))
                    if pending.signatures.contains_key(key)
                        || self.check_role(key, &pending.action).is_ok() =>
                {
                    Ok(())
                }
                _ => Err(Refusal::UnknownPending { action: *name }),
            },
            _ => Ok(()),
        }
    }
}

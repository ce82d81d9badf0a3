//! Executes an authorized action. Those that concern only the model are passed on to [`answer`].

use super::{Applied, Book, RuleChange};
use crate::oracle::answer::{self, Answer};
use crate::oracle::entry::{Action, Key};
use crate::oracle::grant::{AccessChange, Grant};
use crate::oracle::model::{Refused, Rules, refuse_if};
use crate::oracle::parties::Allowed;

/// The maximum size of an asset's metadata and type.
const MAX_METADATA_BYTES: usize = 4_096;

impl Book {
    /// Executes an action that may be deferred, or brought forward ("The future"). `signature` is its
    /// envelope's.
    pub(super) fn execute_allowed(
        &mut self,
        index: u64,
        allowed: &Allowed,
        signature: &[u8],
        applied: &mut Applied,
    ) -> Result<Answer, Refused> {
        let action = &allowed.action;
        if let Action::Market(action) = action {
            return self.oracle.execute_market(action, signature, &self.parties);
        }
        refuse_if(self.view().misuses_market(action), "market_asset")?;

        let deferred_to = allowed.deferral.as_ref().map(|deferral| deferral.from);
        let adds_contracts = matches!(action.items(), [Action::AddContract { .. }, ..]);
        match action {
            // A confirmation has no `valid_from` that could carry the later date.
            Action::Confirm { contract, .. } if deferred_to.is_some() => self.keeping_pools(action, |book| {
                let valid_from = book.oracle.change_contract(contract, "confirm", deferred_to)?;
                Ok(Answer::From(valid_from))
            }),
            Action::Access(AccessChange::Revoke(grant)) => {
                // A revocation takes the grant away at once. Only the end of its links is deferred.
                if !allowed.brought_forward {
                    self.execute(index, action, &allowed.author, signature, applied)?;
                }
                self.end_links(grant, deferred_to, applied);
                Ok(Answer::Done)
            }
            _ if adds_contracts && allowed.brought_forward => {
                self.keeping_pools(action, |book| Ok(book.bring_contracts_forward(action)))
            }
            // Each item is checked at its turn.
            Action::Batch { .. } => self.execute(index, action, &allowed.author, signature, applied),
            _ => self.keeping_pools(action, |book| {
                book.execute(index, action, &allowed.author, signature, applied)
            }),
        }
    }

    /// Makes the action's change, and takes it back if that breaks a pool ("Whole pools").
    fn keeping_pools(
        &mut self,
        action: &Action,
        change: impl FnOnce(&mut Book) -> Result<Answer, Refused>,
    ) -> Result<Answer, Refused> {
        let is_shared = |id: &String| {
            let contract = self.oracle.contracts.get(&self.oracle.ppa_id(id));
            contract.is_some_and(|contract| contract.terms.is_shared())
        };
        let mut ids = Vec::new();
        for item in action.items() {
            match item {
                Action::AddContract { terms, .. } if terms.is_shared() => ids.push(terms.id.clone()),
                Action::Confirm { contract, .. } | Action::ChangeContract { contract, .. }
                    if is_shared(contract) =>
                {
                    ids.push(contract.clone());
                }
                Action::SetMeritOrder { contracts, .. } => {
                    ids.extend(contracts.iter().filter(|id| is_shared(id)).cloned());
                }
                _ => {}
            }
        }
        if self.oracle.in_force < Rules::Six || ids.is_empty() {
            return change(self);
        }

        let before = self.oracle.clone();
        let answer = change(self)?;
        if let Err(code) = self.view().check_pools(&before, &ids) {
            self.oracle = before;
            return Err(code);
        }
        Ok(answer)
    }

    /// Ends the links that depended on a revoked grant.
    fn end_links(&mut self, grant: &Grant, deferred_to: Option<u64>, applied: &mut Applied) {
        let next = self.oracle.next_epoch();
        for (asset, upstream) in self.view().links_ended_by(grant) {
            self.oracle.unlink(&asset, &upstream, deferred_to.unwrap_or(next));
            self.record_rule_change(next);
            applied.reached.push("a member's link ended");
        }
    }

    /// Gives new contracts their earlier date. They were already added when they were deferred.
    fn bring_contracts_forward(&mut self, action: &Action) -> Answer {
        for item in action.items() {
            if let Action::AddContract { terms, .. } = item
                && let Some(contract) = self.oracle.contracts.get_mut(&terms.id)
            {
                contract.terms = terms.clone();
            }
        }

        match action {
            Action::Batch { .. } => Answer::Done,
            _ => Answer::From(self.oracle.next_epoch()),
        }
    }

    fn execute(
        &mut self,
        index: u64,
        action: &Action,
        signer: &Key,
        signature: &[u8],
        applied: &mut Applied,
    ) -> Result<Answer, Refused> {
        match action {
            Action::Access(change) => {
                let node_keys = self.all_keys.iter().map(|(_, key)| *key).collect();
                self.parties
                    .change(change, signer, &node_keys, self.oracle.in_force, self.now)?;
                Ok(Answer::Done)
            }
            Action::Propose {
                terms,
                priority,
                notice,
            } => {
                let valid_from =
                    self.parties
                        .propose(&mut self.oracle, signer, signature, terms, *priority, *notice)?;
                Ok(Answer::From(valid_from))
            }
            Action::Confirm { contract, terms } => {
                let from = self.view().confirmed_from(contract, terms)?;
                let valid_from = self.oracle.change_contract(contract, "confirm", Some(from))?;
                Ok(Answer::From(valid_from))
            }
            Action::Allow(allowances) => {
                self.parties.allowances.grant(allowances, self.now)?;
                Ok(Answer::Done)
            }
            Action::Record(asset, record) => {
                refuse_if(!self.oracle.known(asset), "unknown_asset")?;
                self.parties.records.check(index, asset, record)?;
                refuse_if(!self.is_confirmed(asset, record), "run_unconfirmed")?;
                self.parties.records.add(index, asset, record);
                Ok(Answer::Done)
            }

            Action::RegisterNode { node, key, .. } => self.register_node(*node, *key),
            Action::PromoteNode { node } => self.promote_node(*node),
            Action::RevokeNode { node } => self.revoke_node(*node),
            Action::KnowRules { node, rules } => self.announce_rules(*node, *rules, signer),
            Action::Endorse { voters, admins } => self.endorse(voters, admins, signer),
            Action::AdoptRules { rules } => self.adopt_rules(*rules),

            Action::Batch { items } => self.execute_batch(index, items, signer, signature, applied),
            Action::UpsertAsset {
                asset,
                kind,
                metadata,
                rule,
                valid_from,
            } => {
                let valid_from = self.oracle.rule_from(asset, *valid_from);
                // The refusal of an invalid rule takes precedence over `metadata_too_large`.
                let mut draft = self.oracle.clone();
                let answer = answer::answer(&mut draft, action, signer)?;

                let mut merged = self.fields.metadata.get(asset).cloned().unwrap_or_default();
                merged.extend(metadata.clone());
                let field_bytes: usize = merged.iter().map(|(name, value)| name.len() + value.len()).sum();
                let type_bytes = kind.as_ref().map_or(0, String::len);
                refuse_if(
                    field_bytes + type_bytes > MAX_METADATA_BYTES,
                    "metadata_too_large",
                )?;

                self.oracle = draft;
                self.fields.upsert(asset, kind.as_ref(), metadata);
                if rule.is_some() {
                    self.record_rule_change(valid_from);
                }
                Ok(answer)
            }
            _ => {
                let statements_before = self.oracle.statements.len();
                let seals_before = self.oracle.seals.len();
                let answer = answer::answer(&mut self.oracle, action, signer);
                self.record_digests(index, statements_before, seals_before, applied);
                answer
            }
        }
    }

    /// Executes the items one by one on a copy, which replaces the book if none is refused.
    fn execute_batch(
        &mut self,
        index: u64,
        items: &[Action],
        signer: &Key,
        signature: &[u8],
        applied: &mut Applied,
    ) -> Result<Answer, Refused> {
        let mut draft = self.clone();
        for (position, item) in items.iter().enumerate() {
            if let Err(code) =
                draft.keeping_pools(item, |book| book.execute(index, item, signer, signature, applied))
            {
                return Err(format!("{code} in item {position}"));
            }
        }
        *self = draft;
        Ok(Answer::Done)
    }

    fn record_rule_change(&mut self, valid_from: u64) {
        self.rule_changes.push(RuleChange {
            valid_from,
            statements_before: self.oracle.statements.len(),
        });
    }
}

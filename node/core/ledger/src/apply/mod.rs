//! Applies log entries, the only way to change a ledger. Each kind of action has a file here.
//!
//! [`Ledger::apply`] takes entries in log order. It is total and deterministic, and never panics: a refusal is an ordinary
//! outcome, and so is an undecodable entry ([`Ledger::apply_raw`]).

mod access;
mod agreement;
mod allowance;
mod asset;
mod audit;
pub(crate) mod authorization;
mod batch;
mod block;
mod budget;
mod contract;
mod deferral;
pub(crate) mod dry_run;
mod endorsement;
mod envelope;
mod market;
mod metering;
mod pending;
mod record;
mod recovery;
mod replacement;
pub(crate) mod restore;
mod roster;
mod rules_version;
mod settlement;
mod terms;

use crate::base::canonical::Canonical;
use crate::base::units::{Epoch, Timestamp};
use crate::crypto::digest::{Digest, digest_each, finish, hasher};
use crate::log::action::Action;
use crate::log::entry::{Body, Entry};
use crate::log::envelope::Envelope;
use crate::log::genesis::Genesis;
use crate::log::outcome::Outcome;
use crate::log::refusal::Refusal;
use crate::log::voters::NodeId;
use crate::model::audit::AuditRule;
use crate::state::access::Access;
use crate::state::ledger::{Applied, ApplyContext, EnvelopeResult, Ledger};
use crate::state::nonce::NonceEntry;
use crate::state::rules_version::Rules;
use authorization::Decision;
use std::collections::BTreeSet;

/// How consent for the future affects an execution.
#[derive(Clone, Copy)]
struct Timing {
    /// The later date, for the actions that have no field for it.
    deferred_until: Option<Epoch>,
    /// The action was deferred, and is now brought forward.
    advances: bool,
}

impl Ledger {
    /// Applies the entry at `index`. Indices must increase; an entry at an index that was already reached is ignored.
    pub fn apply(&mut self, index: u64, entry: &Entry) -> Applied {
        if matches!(entry.body, Body::Jump {}) && self.applied < Some(index) {
            self.nonces
                .postpone(entry.at.get().saturating_sub(self.now.get()));
        }
        let Some(mut work) = self.begin(index, entry.at) else {
            return self.nothing(index);
        };
        match &entry.body {
            Body::Genesis { genesis } => {
                let outcome = self.begin_cluster(index, genesis).unwrap_or_else(Outcome::from);
                self.conclude_alone(&mut work, outcome);
            }
            Body::GenesisWithRules { genesis, rules } => {
                let outcome = self.begin_with_rules(&mut work, genesis, *rules);
                self.conclude_alone(&mut work, outcome.unwrap_or_else(Outcome::from));
            }
            Body::Envelopes { envelopes } => {
                self.clear_due_books(&mut work);
                let actions = digest_each(envelopes, |envelope, out| envelope.action.write_preimage(out));
                for (envelope, action) in envelopes.iter().zip(actions) {
                    self.answer(&mut work, envelope, action);
                }
                self.fold(&mut work);
            }
            Body::Attestations { attestations } => {
                for attestation in attestations {
                    let answer = self.attest(attestation);
                    work.applied.attestations.push(answer);
                }
                work.applied.certified = self.chain.certify();
            }
            Body::Tick {} | Body::Jump {} => {
                if self.clear_due_books(&mut work) {
                    self.fold(&mut work);
                }
            }
            Body::Checkpoint {} => {}
            Body::CompactArchive {} => {
                // A later entry must not change the layout of groups that some nodes have already written.
                self.compact_since.get_or_insert(index);
            }
            Body::EmptyBlock {} => {
                if self.needs_empty_block() {
                    work.applied.block = Some(self.make_block(index, Vec::new()));
                }
            }
        }

        self.epochs.update_indexes();
        self.doubt_affected_epochs();
        if !work.seals.is_empty() {
            let header = self.make_block(index, std::mem::take(&mut work.seals));
            work.applied.block = Some(header);
        }
        work.applied
    }

    /// Applies an encoded entry. Undecodable bytes are refused as a whole, identically on every node.
    pub fn apply_raw(&mut self, index: u64, bytes: &[u8]) -> Applied {
        match Entry::decode(bytes) {
            Ok(entry) => self.apply(index, &entry),
            Err(error) => {
                let Some(mut work) = self.begin(index, Timestamp::ZERO) else {
                    return self.nothing(index);
                };
                let refusal = Refusal::Undecodable {
                    fault: error.to_string(),
                };
                self.conclude_alone(&mut work, refusal.into());
                work.applied
            }
        }
    }

    /// Applies the Raft membership entry at `index`: one voter set, or two in a joint configuration.
    pub fn apply_membership(&mut self, index: u64, mut configs: Vec<BTreeSet<NodeId>>) {
        if self.begin(index, Timestamp::ZERO).is_some() {
            // The entry isn't signed, so a dishonest leader could otherwise lower the quorum.
            if self.in_force.rules >= Rules::Four {
                for config in &mut configs {
                    config.extend(self.membership.established());
                }
            }
            self.membership.set(configs);
        }
    }

    /// Applies the blank Raft entry at `index`.
    pub fn apply_blank(&mut self, index: u64) {
        self.begin(index, Timestamp::ZERO);
    }

    fn begin(&mut self, index: u64, at: Timestamp) -> Option<ApplyContext> {
        if self.applied.is_some_and(|applied| index <= applied) {
            return None;
        }
        self.applied = Some(index);
        self.now = self.now.max(at);
        self.nonces.forget_before(self.now);
        Some(ApplyContext::new(index, self.now))
    }

    fn nothing(&self, index: u64) -> Applied {
        Applied {
            index,
            now: self.now,
            ..Applied::default()
        }
    }

    fn begin_cluster(&mut self, index: u64, genesis: &Genesis) -> Result<Outcome, Refusal> {
        if self.genesis.is_some() {
            return Err(Refusal::GenesisExists {});
        }
        if let Some(fault) = genesis.fault() {
            return Err(Refusal::GenesisInvalid {
                fault: fault.to_owned(),
            });
        }
        self.cluster = genesis.cluster();
        self.membership.begin(&genesis.nodes);
        *self.access = Access::of(genesis);
        self.genesis = Some(genesis.clone());
        Ok(Outcome::Began {
            cluster: self.cluster,
            index,
        })
    }

    /// Admits and executes one envelope, and records its outcome. `action` is the digest of its action.
    fn answer(&mut self, work: &mut ApplyContext, envelope: &Envelope, action: Digest) {
        let id = envelope.id();
        let (outcome, duplicate, let_in) = match self.admit(envelope, action) {
            Err(refusal) => (refusal.into(), false, false),
            Ok(Some(first)) => (first, true, true),
            Ok(None) => match self.perform(work, envelope, action) {
                Err(refusal) if self.forgets(envelope, &refusal) => (refusal.into(), false, false),
                result => {
                    let outcome = result.unwrap_or_else(Outcome::from);
                    let remembered = NonceEntry {
                        not_after: envelope.not_after,
                        action,
                        outcome: outcome.clone(),
                    };
                    self.nonces.remember(id, remembered);
                    (outcome, false, true)
                }
            },
        };
        if let_in {
            self.charge_outcome(envelope, &outcome);
            if matches!(envelope.action, Action::ReplaceContract { .. }) && !self.replacements.in_use {
                self.replacements.in_use = true;
            }
        }
        work.record(0, |out| {
            id.encode(out);
            action.encode(out);
            duplicate.encode(out);
            outcome.encode(out);
        });
        work.applied.answers.push(EnvelopeResult {
            envelope: id,
            action,
            let_in,
            outcome,
            duplicate,
        });
    }

    /// Executes an admitted envelope's action, or records its signature if the action needs more.
    fn perform(
        &mut self,
        work: &mut ApplyContext,
        envelope: &Envelope,
        digest: Digest,
    ) -> Result<Outcome, Refusal> {
        self.check_outcomes(&envelope.signer, &envelope.action)?;
        let (author, dated, deferral) = match self.authorize(&envelope.signer, &envelope.action, &digest)? {
            Decision::Wait(missing) => {
                self.check_budget(&envelope.signer, &envelope.action)?;
                return self.add_signature(work.index, envelope, digest, missing);
            }
            Decision::Execute {
                author,
                dated,
                deferral,
            } => (author, dated, deferral),
        };
        let cost = self.affordable(&author, &envelope.action)?;
        let pending = self.access.pending(&digest, self.now);
        if deferral.is_some() && pending.is_none() {
            // Refuse a signer with too many pending actions before anything changes.
            self.start_pending(envelope)?;
        }
        let authors = pending
            .filter(|_| author != envelope.signer)
            .and_then(|pending| pending.envelope(&author));
        let timing = Timing {
            deferred_until: deferral.as_ref().map(|(epoch, _)| *epoch),
            advances: self.deferred_until(&digest).is_some() && !self.access.is_unrestricted(&author),
        };
        let lapsing = self.lapsing_proposals(&author, &envelope.action);
        let action = dated.as_deref().unwrap_or(&envelope.action);
        let ranked = self.with_last_priority(action);
        let signatures = self.signatures_of_sides(envelope, &digest);
        let earlier_events = work.applied.events.len();
        let outcome = self.execute(
            work,
            authors.as_ref().unwrap_or(envelope),
            ranked.as_ref().unwrap_or(action),
            timing,
        )?;
        if let Some(cost) = cost {
            self.charge(author, action, cost, &work.applied.events[earlier_events..]);
        }
        if let Some(signatures) = signatures {
            let version = self.bounds().contracts - 1;
            self.replacements.signatures.insert(version, signatures);
        }
        self.release_sealed(&outcome);
        for proposal in lapsing {
            self.safeguards.proposals.remove(&proposal);
        }
        if matches!(
            action,
            Action::Revoke { .. } | Action::ReplaceKey { .. } | Action::SetAdmins { .. }
        ) {
            self.lapse_orphaned_proposals();
        }
        self.supersede_deferred(action);
        if let Some(deferral) = deferral {
            return self.defer(work.index, envelope, digest, deferral);
        }
        self.access.pending.remove(&digest);
        Ok(outcome)
    }

    /// Executes an action on behalf of the signer of `envelope`.
    fn execute(
        &mut self,
        work: &mut ApplyContext,
        envelope: &Envelope,
        action: &Action,
        timing: Timing,
    ) -> Result<Outcome, Refusal> {
        let index = work.index;
        let changed = |()| Outcome::Access { index };
        self.check_market_assets(action)?;
        match action {
            Action::OpenMarket { market, terms } => self.set_market(work, market, Some(*terms)),
            Action::CloseMarket { market } => self.set_market(work, market, None),
            Action::AdmitMembers { market, assets } => self.admit_members(work, market, assets),
            Action::SuspendMembers { market, assets } => self.suspend_members(work, market, assets),
            Action::SetOrders { lists } => self.set_orders(work, lists, &envelope.signature),
            Action::ProposeContract {
                terms,
                priority,
                notice,
            } => self.propose_contract(work, envelope, terms, *priority, *notice),
            Action::ConfirmContract { contract, terms } => {
                self.confirm_contract(work, envelope, contract, terms, timing.deferred_until)
            }
            Action::ReplaceContract { replacement } => self.replace_contract(work, replacement),
            Action::Grant { grant } => self.grant(grant).map(changed),
            Action::Revoke { grant } => {
                if !timing.advances {
                    self.revoke(grant)?;
                }
                self.end_links(work, grant, timing.deferred_until.unwrap_or(self.epoch_after(0)));
                Ok(Outcome::Access { index })
            }
            Action::AllowValues { allowances } => self.allow_values(allowances).map(changed),
            Action::Record { asset, record } => self.add_record(index, asset, record).map(changed),
            Action::Cosign { action } => self.cosign(index, envelope, *action),
            Action::SetMeterDirection { meter, fed_in } => self.set_direction(work, meter, *fed_in),
            Action::ExchangeMeter { meter, time, reading } => {
                self.exchange_meter(work, meter, *time, *reading)
            }
            Action::SetAdmins { admins } => self.set_admins(admins).map(changed),
            Action::ReplaceKey { old, new } => self.replace_key(old, new.as_ref()).map(changed),
            Action::SetSealPolicy { policy } => {
                self.access.policy = Some(*policy);
                Ok(Outcome::Access { index })
            }
            Action::SetLimits { key, reset, limits } => self.set_limits(*key, *reset, limits).map(changed),
            Action::Withdraw { action } => self.withdraw(&envelope.signer, action).map(changed),
            Action::Endorse { voters, admins } => self.endorse(envelope, voters, admins).map(changed),
            Action::UpsertAsset {
                asset,
                kind,
                rule,
                metadata,
            } => self.upsert_asset(work, asset, kind.as_ref(), rule.as_ref(), metadata, None),
            Action::UpsertAssetFrom {
                asset,
                kind,
                rule,
                metadata,
                valid_from,
            } => {
                let (kind, rule) = (kind.as_ref(), rule.as_ref());
                self.upsert_asset(work, asset, kind, rule, metadata, Some(*valid_from))
            }
            Action::AddContract { terms, .. } if timing.advances => self.advance_contract(work, terms),
            Action::AddContracts { contracts } if timing.advances => {
                for item in contracts {
                    self.advance_contract(work, &item.terms)?;
                }
                Ok(batch::accepted(work, contracts.len()))
            }
            Action::AddContract {
                terms,
                status,
                priority,
            } => self.add_contract(work, terms, *status, *priority),
            Action::UpsertAssets { assets } => self.upsert_assets(work, assets),
            Action::AddContracts { contracts } => self.add_contracts(work, contracts),
            Action::ChangeContract { contract, change } => {
                self.change_contract(work, contract, *change, None)
            }
            Action::ChangeContractFrom {
                contract,
                change,
                valid_from,
            } => self.change_contract(work, contract, *change, Some(*valid_from)),
            Action::SetMeritOrder { asset, contracts } => self.set_merit_order(work, asset, contracts, None),
            Action::SetMeritOrderFrom {
                asset,
                contracts,
                valid_from,
            } => self.set_merit_order(work, asset, contracts, Some(*valid_from)),
            Action::SetTotals { totals } => self
                .set_totals(work, totals)
                .inspect(|_| self.spend_allowances(totals)),
            Action::SetMarkedTotals { totals, flows } => self
                .set_marked_totals(work, totals, flows)
                .inspect(|_| self.spend_allowances(totals)),
            Action::SetRosterTotals { batch } => self.set_roster_totals(work, batch),
            Action::UpdateReading {
                meter,
                time,
                reading,
                stage,
            } => self.update_reading(work, meter, *time, *reading, *stage),
            Action::KnowRules { node, rules } => self.know_rules(work, &envelope.signer, *node, *rules),
            Action::AdoptRules { rules } => self.adopt_rules(work, *rules),
            Action::Settle { settlements } => self.settle(work, settlements),
            Action::AddRoster { meters } => self.add_roster(work, meters),
            Action::SettleRoster { batch } => self.settle_roster(work, batch),
            Action::Seal { asset, epoch } => self
                .seal(work, asset, *epoch)
                .map(|seal| Outcome::Sealed { index, seal }),
            Action::Correct { asset, epoch } => self
                .correct(work, asset, *epoch)
                .map(|seal| Outcome::Sealed { index, seal }),
            Action::SealEpoch { epoch, under } => self.seal_epoch(work, *epoch, under.as_ref()),
            Action::SetAuditRule {
                asset,
                approvals,
                auditors,
            } => {
                let rule = AuditRule {
                    approvals: *approvals,
                    auditors: auditors.clone(),
                };
                self.set_audit_rule(work, asset, rule)
            }
            Action::Approve { asset, epoch } => self.approve(work, envelope.signer, asset, *epoch),
            Action::RegisterNode { key, .. }
                if self.access.revoked.contains(key) || self.is_taken_by_grants(key) =>
            {
                Err(Refusal::KeyTaken {})
            }
            Action::RegisterNode { node, key, peer } => {
                self.membership.register(*node, *key, peer.as_ref())?;
                self.access.grants.retain(|grant| grant.key != *key);
                Ok(Outcome::Node { index })
            }
            Action::PromoteNode { node } => self.membership.promote(*node).map(|()| Outcome::Node { index }),
            Action::RevokeNode { node } => self.membership.revoke(*node).map(|()| Outcome::Node { index }),
        }
    }

    /// Finishes an entry that has a single outcome.
    fn conclude_alone(&mut self, work: &mut ApplyContext, outcome: Outcome) {
        work.record(8, |out| outcome.encode(out));
        work.applied.outcome = Some(outcome);
        self.fold(work);
    }

    /// Hashes an entry's transcript into the running digest.
    fn fold(&mut self, work: &mut ApplyContext) {
        let mut hash = hasher("state");
        hash.update(self.state.0);
        hash.update(work.index.to_be_bytes());
        hash.update(self.now.get().to_be_bytes());
        hash.update(std::mem::take(&mut work.transcript).finalize());
        self.state = finish(hash);
    }
}

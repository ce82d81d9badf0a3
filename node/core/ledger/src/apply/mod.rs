//! Applies log entries, the only way to change a ledger. Each kind of action has a file here.
//!
//! [`Ledger::apply`] takes entries in log order. It is total and deterministic, and never panics: a refusal
//! is an ordinary outcome, and so is an undecodable entry ([`Ledger::apply_raw`]).
//!
//! A client's request arrives as an *envelope*, and takes three steps:
//!
//! 1. `answer`, in `envelope.rs`, checks the signature and the expiry. A retried request ends there, with its
//!    first outcome.
//! 2. `perform` checks rights and limits. An action that needs further signatures ends there, as pending.
//! 3. `execute` passes the action to the file for its kind. Nothing is rolled back, so an action makes its
//!    checks before its changes.
//!
//! Outcomes and events are hashed into the state digest, so their content and order are part of the rules.
//! Even the order of two checks is, because it decides which refusal a request gets.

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
mod pools;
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
use crate::log::block::Attestation;
use crate::log::entry::{Body, Entry};
use crate::log::envelope::Envelope;
use crate::log::genesis::Genesis;
use crate::log::outcome::Outcome;
use crate::log::refusal::Refusal;
use crate::log::voters::NodeId;
use crate::model::audit::AuditRule;
use crate::model::contract::ContractId;
use crate::state::access::Access;
use crate::state::ledger::{Applied, ApplyContext, Ledger};
use crate::state::rules_version::Rules;
use authorization::Decision;
use std::collections::BTreeSet;

/// Marks the outcome of an entry without envelopes in its transcript. The tags of events are in
/// [`ApplyContext::event`].
const ENTRY_OUTCOME_TAG: u8 = 8;

/// Marks the secret in the transcript of an entry of envelopes.
const SECRET_TAG: u8 = 0x20;

/// How consent for the future affects an execution.
#[derive(Clone, Copy)]
struct Timing {
    /// The later date, for the actions that have no field for it.
    deferred_until: Option<Epoch>,
    /// The action was deferred, and is now brought forward.
    advances: bool,
}

impl Ledger {
    /// Applies the entry at `index`. Indices must increase; an entry at an index that was already reached is
    /// ignored.
    pub fn apply(&mut self, index: u64, entry: &Entry) -> Applied {
        // This must precede `begin`, which advances the time and would drop the stored outcomes that expired
        // during the outage.
        if matches!(entry.body, Body::Jump {}) && self.applied < Some(index) {
            self.nonces
                .postpone(entry.at.get().saturating_sub(self.now.get()));
        }
        let Some(mut work) = self.begin(index, entry.at) else {
            return self.ignored(index);
        };

        self.apply_body(&mut work, &entry.body);

        self.epochs.update_indexes();
        self.doubt_affected_epochs();

        // The block comes last, because its header has the state digest after this entry.
        if !work.seals.is_empty() {
            let header = self.make_block(index, std::mem::take(&mut work.seals));
            work.applied.block = Some(header);
        }
        work.applied
    }

    fn apply_body(&mut self, work: &mut ApplyContext, body: &Body) {
        let index = work.index;
        match body {
            // This entry names no rules, so the ledger stays under rules 1.
            Body::Genesis { genesis } => {
                let outcome = self.begin_cluster(index, genesis).unwrap_or_else(Outcome::from);
                self.finish_with_outcome(work, outcome);
            }
            Body::GenesisWithRules { genesis, rules } => {
                let outcome = self.begin_with_rules(work, genesis, *rules);
                self.finish_with_outcome(work, outcome.unwrap_or_else(Outcome::from));
            }
            Body::Envelopes { envelopes } => self.apply_envelopes(work, envelopes),
            Body::Attestations { attestations } => self.apply_attestations(work, attestations),
            Body::Tick {} | Body::Jump {} => {
                if self.clear_due_books(work) {
                    self.update_state_digest(work);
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
    }

    fn apply_envelopes(&mut self, work: &mut ApplyContext, envelopes: &[Envelope]) {
        // Auctions whose gate has passed are cleared first, so that the requests in this entry see their
        // results.
        self.clear_due_books(work);

        let digests = digest_each(envelopes, |envelope, out| envelope.action.write_preimage(out));
        for (envelope, digest) in envelopes.iter().zip(digests) {
            self.answer(work, envelope, digest);
        }

        if self.has_rules_6() {
            let signatures = envelopes.iter().map(|envelope| &envelope.signature);
            self.salts.secret = self.salts.secret.after(signatures);
            // Every header has the running digest, and all else in a transcript may be predictable.
            work.record(SECRET_TAG, |out| self.salts.secret.encode(out));
        }
        self.update_state_digest(work);
    }

    fn apply_attestations(&mut self, work: &mut ApplyContext, attestations: &[Attestation]) {
        for attestation in attestations {
            let answer = self.attest(attestation);
            work.applied.attestations.push(answer);
        }
        work.applied.certified = self.chain.certify();
    }

    /// Applies an encoded entry. Undecodable bytes are refused as a whole, identically on every node.
    pub fn apply_raw(&mut self, index: u64, bytes: &[u8]) -> Applied {
        match Entry::decode(bytes) {
            Ok(entry) => self.apply(index, &entry),
            Err(error) => {
                let Some(mut work) = self.begin(index, Timestamp::ZERO) else {
                    return self.ignored(index);
                };
                let refusal = Refusal::Undecodable {
                    fault: error.to_string(),
                };
                self.finish_with_outcome(&mut work, refusal.into());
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

    /// Advances the ledger to an entry's index and time. Returns `None` if that index was already reached.
    fn begin(&mut self, index: u64, at: Timestamp) -> Option<ApplyContext> {
        if self.applied.is_some_and(|applied| index <= applied) {
            return None;
        }

        self.applied = Some(index);
        // Time never goes back, even if a new leader's clock is behind. Otherwise an expired envelope could
        // become valid again.
        self.now = self.now.max(at);
        self.nonces.forget_before(self.now);
        Some(ApplyContext::new(index, self.now))
    }

    /// The result of an entry that was ignored.
    fn ignored(&self, index: u64) -> Applied {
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

        // If the last signature only consents, the action is executed with the envelope that its author sent
        // earlier.
        let authors_envelope = if author == envelope.signer {
            None
        } else {
            pending.and_then(|pending| pending.envelope(&author))
        };
        let timing = Timing {
            deferred_until: deferral.as_ref().map(|(epoch, _)| *epoch),
            advances: self.deferred_until(&digest).is_some() && !self.access.is_unrestricted(&author),
        };
        let action = dated.as_deref().unwrap_or(&envelope.action);
        let ranked = self.with_priorities(action)?;

        // These describe the state before the action, but are used only if it succeeds.
        let lapsing = self.lapsing_proposals(&author, &envelope.action);
        let signatures = self.signatures_of_sides(envelope, &digest);
        let earlier_events = work.applied.events.len();

        let outcome = self.execute(
            work,
            authors_envelope.as_ref().unwrap_or(envelope),
            ranked.as_ref().unwrap_or(action),
            timing,
        )?;

        if let Some(cost) = cost {
            self.charge(author, action, cost, &work.applied.events[earlier_events..]);
        }
        if let Some(signatures) = signatures {
            // The new version is the newest of all contracts.
            let version = self.bounds().contracts - 1;
            self.replacements.signatures.insert(version, signatures);
        }
        self.release_sealed(&outcome);
        self.drop_outdated(action, lapsing);

        // A deferred action stays pending, so that further signatures can bring it forward. It must be
        // recorded after `drop_outdated`, which would take it for an earlier change of the same subject.
        if let Some(deferral) = deferral {
            return self.defer(work.index, envelope, digest, deferral);
        }
        self.access.pending.remove(&digest);
        Ok(outcome)
    }

    /// Drops the proposals and deferred changes that an executed action has made obsolete.
    fn drop_outdated(&mut self, action: &Action, lapsing: Vec<ContractId>) {
        for proposal in lapsing {
            self.safeguards.proposals.remove(&proposal);
        }

        let may_remove_rights = matches!(
            action,
            Action::Revoke { .. } | Action::ReplaceKey { .. } | Action::SetAdmins { .. }
        );
        if may_remove_rights {
            self.lapse_orphaned_proposals();
        }
        self.supersede_deferred(action);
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
        let access_changed = |()| Outcome::Access { index };
        self.check_market_assets(action)?;

        match action {
            // Markets.
            Action::OpenMarket { market, terms } => self.set_market(work, market, Some(*terms)),
            Action::CloseMarket { market } => self.set_market(work, market, None),
            Action::AdmitMembers { market, assets } => self.admit_members(work, market, assets),
            Action::SuspendMembers { market, assets } => self.suspend_members(work, market, assets),
            Action::SetOrders { lists } => self.set_orders(work, lists, &envelope.signature),

            // Contracts that two parties sign.
            Action::ProposeContract {
                terms,
                priority,
                notice,
            } => self.propose_contract(work, envelope, terms, *priority, *notice),
            Action::ConfirmContract { contract, terms } => {
                self.confirm_contract(work, envelope, contract, terms, timing.deferred_until)
            }
            Action::ReplaceContract { replacement } => self.replace_contract(work, replacement),

            // Rights, consent and settings.
            Action::Grant { grant } => self.grant(grant).map(access_changed),
            Action::Revoke { grant } => {
                // A revocation that is brought forward has removed its grant already.
                if !timing.advances {
                    self.revoke(grant)?;
                }
                self.end_links(work, grant, timing.deferred_until.unwrap_or(self.epoch_after(0)));
                Ok(Outcome::Access { index })
            }
            Action::AllowValues { allowances } => self.allow_values(allowances).map(access_changed),
            Action::Record { asset, record } => self.add_record(index, asset, record).map(access_changed),
            Action::Cosign { action } => self.cosign(index, envelope, *action),
            Action::SetMeterDirection { meter, fed_in } => self.set_direction(work, meter, *fed_in),
            Action::ExchangeMeter { meter, time, reading } => {
                self.exchange_meter(work, meter, *time, *reading)
            }
            Action::SetAdmins { admins } => self.set_admins(admins).map(access_changed),
            Action::ReplaceKey { old, new } => self.replace_key(old, new.as_ref()).map(access_changed),
            Action::SetSealPolicy { policy } => {
                self.access.policy = Some(*policy);
                Ok(Outcome::Access { index })
            }
            Action::SetLimits { key, reset, limits } => {
                self.set_limits(*key, *reset, limits).map(access_changed)
            }
            Action::Withdraw { action } => self.withdraw(&envelope.signer, action).map(access_changed),
            Action::Endorse { voters, admins } => self.endorse(envelope, voters, admins).map(access_changed),

            // Assets and contracts.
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
            } => self.upsert_asset(
                work,
                asset,
                kind.as_ref(),
                rule.as_ref(),
                metadata,
                Some(*valid_from),
            ),
            Action::AddContract { terms, .. } if timing.advances => {
                self.check_pools_of_advanced([terms])?;
                self.advance_contract(work, terms)
            }
            Action::AddContracts { contracts } if timing.advances => {
                self.check_pools_of_advanced(contracts.iter().map(|item| &item.terms))?;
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

            // Meter values.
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
            Action::Settle { settlements } => self.settle(work, settlements),
            Action::AddRoster { meters } => self.add_roster(work, meters),
            Action::SettleRoster { batch } => self.settle_roster(work, batch),

            // Seals and audits.
            Action::Seal { asset, epoch } => self
                .seal(work, asset, *epoch)
                .map(|seal| Outcome::Sealed { index, seal }),
            Action::Correct { asset, epoch } => self
                .correct(work, asset, *epoch)
                .map(|seal| Outcome::Sealed { index, seal }),
            Action::SealEpoch { epoch, under } => self.seal_epoch(work, *epoch, under.as_ref()),
            Action::SealEpochs { range } => self.seal_epochs(work, *range),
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

            // Nodes and the rules that they follow.
            Action::KnowRules { node, rules } => self.know_rules(work, &envelope.signer, *node, *rules),
            Action::AdoptRules { rules } => self.adopt_rules(work, *rules),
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
    fn finish_with_outcome(&mut self, work: &mut ApplyContext, outcome: Outcome) {
        work.record(ENTRY_OUTCOME_TAG, |out| outcome.encode(out));
        work.applied.outcome = Some(outcome);
        self.update_state_digest(work);
    }

    /// Hashes an entry's transcript into the running digest.
    fn update_state_digest(&mut self, work: &mut ApplyContext) {
        let mut hash = hasher("state");
        hash.update(self.state.0);
        hash.update(work.index.to_be_bytes());
        hash.update(self.now.get().to_be_bytes());
        hash.update(std::mem::take(&mut work.transcript).finalize());
        self.state = finish(hash);
    }
}

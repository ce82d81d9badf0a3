//! The oracle's state machine: authorization, expiry and deduplication (docs/reference/rules.md, section 8) and blocks (section 7), around
//! [`super::model`].
//!
//! A header's running digest `state` is taken from the ledger, since its input is unspecified. Other checkers compare it across nodes.

use std::collections::{BTreeMap, BTreeSet};

use super::answer::{self, Answer};
use super::digest::{self, Hash};
use super::entry::{self, Action, Attestation, Body, Envelope, Genesis, Key, Nonce, Record};
use super::grant::AccessChange;
use super::market::results::Results;
use super::model::{Oracle, Rules, Seal, Statement};
use super::orders::Clearing;
use super::parties::{Allowed, Decision, Parties, Past, View};

/// How far ahead `not_after` may be, in milliseconds.
const LIFETIME_MS: u64 = 15 * 60 * 1_000;
/// The maximum size of an asset's metadata, in bytes.
const MAX_METADATA: usize = 4_096;

/// The oracle's ledger.
#[derive(Clone, Default)]
pub struct Book {
    /// Assets, terms, statements and seals.
    pub oracle: Oracle,
    /// The cluster's id, once the genesis is applied.
    pub cluster: Option<Hash>,
    /// The ledger's time.
    pub now: u64,
    /// Keys, roles and pending actions.
    pub parties: Parties,
    /// Describes each past delivery that an action changed without the signatures of both sides.
    pub unconsented: Vec<String>,
    genesis: Option<Genesis>,
    nonces: BTreeMap<(Key, Nonce), NonceEntry>,
    metadata: BTreeMap<String, BTreeMap<String, String>>,
    types: BTreeMap<String, String>,
    journals: BTreeMap<(String, u64), Vec<Hash>>,
    seals: BTreeMap<(String, u64), Vec<Hash>>,
    /// For each statement: the index of its log entry, and its position in that entry.
    statement_ids: Vec<(u64, u64)>,
    configs: Vec<BTreeSet<u64>>,
    keys: BTreeMap<u64, Key>,
    /// Every key that a node ever had.
    pub all_keys: BTreeSet<(u64, Key)>,
    revoked: BTreeSet<Key>,
    removed: BTreeSet<u64>,
    voters: BTreeSet<u64>,
    /// The newest version of the rules that each node has announced.
    known_rules: BTreeMap<u64, u64>,
    /// For each change of a balancing rule: its first epoch, and the number of statements at that time.
    rule_changes: Vec<(u64, usize)>,
    /// For each asset, the index of the last entry that booked a statement on it.
    pub booked_last: BTreeMap<String, u64>,
    /// For each entry that certified blocks, the newest of them.
    pub(crate) certified_by: BTreeMap<u64, u64>,
    /// The seal blocks, by log index.
    pub blocks: BTreeMap<u64, Block>,
    /// The books that the newest entry cleared, in order; `None` if that kind of entry clears none.
    pub(super) cleared: Option<Vec<Clearing>>,
    /// What the markets of the ledger under test did, as a comparison records it.
    pub markets: Results,
}

#[derive(Clone)]
struct NonceEntry {
    not_after: u64,
    action: Hash,
    answer: Answer,
    index: u64,
}

/// A seal block.
#[derive(Clone, Debug)]
pub struct Block {
    /// The header's bytes, as they are signed.
    pub header: String,
    /// The header's digest.
    pub digest: Hash,
    /// The digests of its seals.
    pub seals: Vec<Hash>,
    /// The voters at its index and their keys, for each configuration.
    pub voters: Vec<Vec<(u64, Option<Key>)>>,
    /// The nodes whose signatures count.
    pub signers: BTreeSet<u64>,
    /// Whether it is certified, which makes its seals final.
    pub certified: bool,
}

/// The outcome of an envelope.
#[derive(Clone, Debug, PartialEq)]
pub struct Answered {
    /// The envelope's signer.
    pub signer: Key,
    /// The envelope's nonce.
    pub nonce: Nonce,
    /// The outcome of its action.
    pub answer: Answer,
    /// The index of the entry that first produced this outcome.
    pub index: u64,
    /// Whether it is a retry, which has no effect.
    pub duplicate: bool,
    /// Whether it was admitted. A rejected envelope doesn't use up its nonce, and may be sent again.
    pub let_in: bool,
}

/// The effects of an entry on the oracle.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Applied {
    /// One outcome per envelope.
    pub answers: Vec<Answered>,
    /// The action of each envelope.
    pub asked: Vec<Action>,
    /// The booked statements, each with its position in the entry.
    pub booked: Vec<(u64, Statement)>,
    /// The digests of the created seals, in order.
    pub seals: Vec<Hash>,
    /// One result per attestation: `None` if it counts, else its refusal code.
    pub attested: Vec<Option<&'static str>>,
    /// The blocks that it certified.
    pub certified: Vec<u64>,
    /// The number of attestations that were refused because their node's key was replaced while they were in flight.
    pub overtaken: u64,
    /// The cases of section 8 that the entry exercised, for coverage counters.
    pub reached: Vec<&'static str>,
}

impl Book {
    /// Applies an encoded entry. `state` is the ledger's running digest after that entry.
    pub fn apply(&mut self, index: u64, bytes: &[u8], state: Hash) -> Applied {
        let mut applied = Applied::default();
        self.cleared = None;
        let Some(entry) = entry::decode(bytes) else {
            return applied;
        };
        if entry.body == Body::Jump {
            let skipped = entry.at.saturating_sub(self.now);
            for remembered in self.nonces.values_mut() {
                remembered.not_after += skipped;
            }
        }
        self.now = self.now.max(entry.at);
        let now = self.now;
        self.nonces.retain(|_, remembered| remembered.not_after >= now);
        self.oracle.clock.0 = now;
        let mut leaves = Vec::new();
        if matches!(entry.body, Body::Envelopes(_) | Body::Tick | Body::Jump) {
            let cleared = self.cleared.insert(Vec::new());
            for (clearing, leaf) in self.oracle.clear_due(index, &self.cluster.unwrap_or_default()) {
                self.parties.usage.settle(None, &self.oracle);
                cleared.push(clearing);
                leaves.push(leaf);
            }
        }
        match entry.body {
            Body::Genesis(genesis) => self.apply_genesis(genesis),
            Body::Envelopes(envelopes) => {
                for envelope in &envelopes {
                    let answered = self.envelope(index, envelope, &mut applied);
                    let signer = &envelope.signer;
                    let action = &envelope.action;
                    if answered.let_in && self.view().is_limited(signer, action) {
                        self.parties
                            .usage
                            .add_outcome(signer, action, &answered.answer, now);
                    }
                    applied.answers.push(answered);
                }
                applied.asked = envelopes.into_iter().map(|envelope| envelope.action).collect();
            }
            Body::Attestations(attestations) => {
                applied.attested = attestations
                    .iter()
                    .map(|attestation| self.attest(attestation).err())
                    .collect();
                let overtaken =
                    attestations
                        .iter()
                        .zip(&applied.attested)
                        .filter(|(attestation, refused)| {
                            **refused == Some("key_revoked") && !self.removed.contains(&attestation.node)
                        });
                applied.overtaken = overtaken.count() as u64;
                applied.certified = self.certify();
                self.certified_by
                    .extend(applied.certified.last().map(|block| (index, *block)));
            }
            Body::Tick | Body::Jump => {}
            Body::EmptyBlock => {
                let newest = self.blocks.values().next_back();
                if newest.is_some_and(|block| !block.certified && block.voters != self.voters_with_keys()) {
                    self.create_block(index, &[], Vec::new(), state);
                }
            }
        }
        leaves.extend_from_slice(&applied.seals);
        if !leaves.is_empty() {
            self.create_block(index, &leaves, applied.seals.clone(), state);
        }
        applied
    }

    /// Whether a rule was set for an epoch after something had been booked in it.
    pub fn rules_changed_since(&self, epoch: u64) -> bool {
        let first = self.oracle.statements.iter().position(|s| s.epoch == epoch);
        let mut changes = self.rule_changes.iter();
        changes.any(|(from, statements_before)| {
            *from <= epoch && first.is_some_and(|first| first < *statements_before)
        })
    }

    /// Whether a block exists, and its voters or their keys differ from those of the genesis.
    pub(crate) fn has_other_voters(&self, block: u64) -> bool {
        let founders = self.genesis.iter().flat_map(|genesis| &genesis.nodes);
        let founders = Vec::from_iter(founders.map(|(node, key)| (*node, Some(*key))));
        self.blocks
            .get(&block)
            .is_some_and(|block| block.voters != [founders])
    }

    /// Applies a Raft membership change.
    pub fn membership(&mut self, configs: Vec<BTreeSet<u64>>) {
        let mut kept = self.voters.clone();
        kept.retain(|node| {
            self.oracle.in_force >= Rules::Four && self.configs.iter().all(|set| set.contains(node))
        });
        self.configs = configs.into_iter().map(|set| &set | &kept).collect();
    }

    /// The voters: one configuration, or two during a joint configuration.
    pub fn configs(&self) -> &[BTreeSet<u64>] {
        &self.configs
    }

    /// The (signer, nonce) pairs that are currently in the nonce table.
    pub fn nonces(&self) -> impl Iterator<Item = &(Key, Nonce)> {
        self.nonces.keys()
    }

    /// All statements in booking order, each with the index of its log entry and its position in that entry.
    pub fn booked(&self) -> impl Iterator<Item = ((u64, u64), &Statement)> {
        self.statement_ids.iter().copied().zip(&self.oracle.statements)
    }

    /// The digests of the versions of a seal.
    pub fn versions(&self, asset: &str, epoch: u64) -> &[Hash] {
        self.seals
            .get(&(asset.to_owned(), epoch))
            .map_or(&[], Vec::as_slice)
    }

    /// An asset's metadata fields, as they were given.
    pub fn metadata(&self, asset: &str) -> impl Iterator<Item = (&str, &str)> {
        let fields = self.metadata.get(asset).into_iter().flatten();
        fields.map(|(name, text)| (name.as_str(), text.as_str()))
    }

    /// An asset's type, if one was ever set.
    pub fn type_of(&self, asset: &str) -> Option<&str> {
        self.types.get(asset).map(String::as_str)
    }

    /// When an epoch begins, in milliseconds since 1970.
    pub fn time(&self, epoch: u64) -> u64 {
        epoch * self.genesis.as_ref().map_or(0, |genesis| genesis.epoch_ms)
    }

    fn apply_genesis(&mut self, genesis: Genesis) {
        if self.genesis.is_some() {
            return;
        }
        self.cluster = Some(digest::digest("genesis", &genesis.bytes));
        self.keys = genesis.nodes.iter().copied().collect();
        self.all_keys.extend(genesis.nodes.iter().copied());
        self.voters = self.keys.keys().copied().collect();
        self.oracle.clock.1 = genesis.epoch_ms;
        if self.configs.is_empty() {
            self.configs = vec![self.voters.clone()];
        }
        match genesis.rules {
            2 => self.oracle.in_force = Rules::Two,
            3 => self.oracle.in_force = Rules::Three,
            4 => self.oracle.in_force = Rules::Four,
            5 => self.oracle.in_force = Rules::Five,
            _ => {}
        }
        self.parties = Parties::of(&genesis);
        self.genesis = Some(genesis);
    }

    fn envelope(&mut self, index: u64, envelope: &Envelope, applied: &mut Applied) -> Answered {
        let answered = |answer, index, duplicate| Answered {
            signer: envelope.signer,
            nonce: envelope.nonce,
            answer,
            index,
            duplicate,
            let_in: true,
        };
        let rejected = |code: &str| Answered {
            let_in: false,
            ..answered(Answer::Refused(code.to_owned()), index, false)
        };
        if let Err(code) = self.admissible(envelope) {
            return rejected(&code);
        }
        let action = digest::digest("action", &envelope.action_bytes);
        if let Some(previous) = self.nonces.get_mut(&(envelope.signer, envelope.nonce)) {
            if previous.action != action {
                return rejected("nonce_reused");
            }
            previous.not_after = previous.not_after.max(envelope.not_after);
            return answered(previous.answer.clone(), previous.index, true);
        }
        let answer = self.perform(index, envelope, &action, applied);
        if let (Answer::Refused(refusal), Some(code)) = (&answer, answer.code())
            && self.view().forgets(&envelope.signer, &envelope.action, code)
        {
            return rejected(refusal);
        }
        let remembered = NonceEntry {
            not_after: envelope.not_after,
            action,
            answer: answer.clone(),
            index,
        };
        self.nonces.insert((envelope.signer, envelope.nonce), remembered);
        answered(answer, index, false)
    }

    /// Checks that an envelope may be admitted: its signer (or its nonce) is known, the rules in force support its action, its
    /// signature is valid, and `not_after` is in range.
    fn admissible(&self, envelope: &Envelope) -> Result<(), String> {
        let Some(cluster) = &self.cluster else {
            return Err("no_genesis".into());
        };
        let signer = &envelope.signer;
        let view = self.view();
        let is_signed = || {
            let message = [b"gridseal/envelope/v1\0", &cluster[..], &envelope.signed].concat();
            digest::verifies(signer, &message, &envelope.signature)
        };
        // A signer that has since lost its rights still gets the original outcome when it retries.
        if !view.admits(signer, &envelope.action) && !self.nonces.contains_key(&(*signer, envelope.nonce)) {
            return Err(view.refuse_unknown_key(signer, &envelope.action, is_signed));
        }
        let is_exempt = matches!(
            envelope.action,
            Action::KnowRules { .. }
                | Action::AdoptRules { .. }
                | Action::Endorse { .. }
                | Action::SealEpochs { .. }
        );
        if envelope.newer && !is_exempt && self.oracle.in_force == Rules::One {
            return Err("rules_too_old".into());
        }
        if (34..=46).contains(&envelope.action_bytes[0]) && self.oracle.in_force <= Rules::Two {
            return Err("rules_too_old".into());
        }
        if (39..=43).contains(&envelope.action_bytes[0]) && self.oracle.in_force < Rules::Four {
            return Err("rules_too_old".into());
        }
        if (44..=45).contains(&envelope.action_bytes[0]) && self.oracle.in_force < Rules::Five {
            return Err("rules_too_old".into());
        }
        if !is_signed() {
            return Err("bad_signature".into());
        }
        if envelope.not_after < self.now {
            return Err("expired".into());
        }
        if envelope.not_after > self.now.saturating_add(LIFETIME_MS) {
            return Err("not_after_too_far".into());
        }
        Ok(())
    }

    fn view(&self) -> View<'_> {
        View {
            parties: &self.parties,
            oracle: &self.oracle,
            nodes: &self.keys,
        }
    }

    /// Executes an admitted action with this digest, or records its signature.
    fn perform(&mut self, index: u64, envelope: &Envelope, action: &Hash, applied: &mut Applied) -> Answer {
        let signer = &envelope.signer;
        if self.view().is_limited(signer, &envelope.action)
            && let Err(code) = self.parties.usage.check_outcomes(signer, self.now)
        {
            return Answer::Refused(code);
        }
        if let Action::Cosign(digest) = &envelope.action {
            return self.cosign(envelope, digest).unwrap_or_else(Answer::Refused);
        }
        let quote = |key| {
            self.view()
                .quote(key, &envelope.action, (&self.metadata, &self.types))
        };
        let allowed = match self.view().decide(signer, &envelope.action, action) {
            Err(code) => return Answer::Refused(code),
            Ok(Decision::Wait(parties, admins)) => {
                let signed = quote(signer).and_then(|_| self.parties.sign(envelope, action, &self.oracle));
                return signed.map_or_else(Answer::Refused, |()| Answer::Pending(parties, admins));
            }
            Ok(Decision::Execute(allowed)) => allowed,
        };
        let quote = match quote(&allowed.author) {
            Ok(quote) => quote,
            Err(code) => return Answer::Refused(code),
        };
        let past = Past::before(&self.view(), &allowed);
        if allowed.deferral.is_some()
            && let Err(code) = self.parties.clone().sign(envelope, action, &self.oracle)
        {
            return Answer::Refused(code);
        }
        let lapsing = self.view().lapsing(&allowed.author, &envelope.action);
        let rules = self.oracle.in_force;
        let has_metering = self.parties.grants.iter().any(|grant| grant.role == "metering");
        self.oracle.fixes_directions = rules > Rules::Two && (self.parties.joint || has_metering);
        let mut answer = match &allowed.action {
            Action::Market(action) => self
                .oracle
                .execute_market(action, &envelope.signature, &self.parties),
            action if self.view().misuses_market(action) => Answer::Refused("market_asset".into()),
            _ => self.execute_with_deferral(index, &allowed, applied),
        };
        if answer.code().is_none() {
            self.parties.usage.settle(quote, &self.oracle);
            self.parties.after_execution(
                &envelope.action,
                &lapsing,
                rules < Rules::Three && self.oracle.in_force > rules,
                &self.oracle,
            );
            if let Action::Confirm { contract, .. } = &envelope.action {
                self.parties.confirmed(contract, allowed.author);
            }
            match allowed.deferral.clone() {
                Some((parties, from)) if self.parties.sign(envelope, action, &self.oracle).is_ok() => {
                    self.parties
                        .defer(action, (from - 1).saturating_mul(self.oracle.clock.1));
                    answer = Answer::Deferred(parties, from);
                }
                _ => self.parties.remove_pending(action),
            }
            applied.reached.extend(&allowed.reached);
            for (contract, unsigned) in past.changed(&self.view(), &allowed) {
                applied.reached.push("a past delivery changed");
                let describe = |side| {
                    format!(
                        "entry {index} changes a past delivery of {contract} without the operator of {side}"
                    )
                };
                self.unconsented.extend(unsigned.map(describe));
            }
        }
        answer
    }

    fn cosign(&mut self, envelope: &Envelope, digest: &Hash) -> Result<Answer, String> {
        let action = match self.parties.pending_action(digest, self.now) {
            Some(
                action @ (Action::Settle { .. }
                | Action::SetTotals { .. }
                | Action::SettleRoster { .. }
                | Action::UpdateReading { .. }
                | Action::Allow(_)),
            ) => action.clone(),
            _ => return Err("unknown_pending".into()),
        };
        let answer = match (self.view().decide(&envelope.signer, &action, digest)?, &action) {
            (Decision::Wait(parties, admins), _) => Answer::Pending(parties, admins),
            (_, Action::Allow(all)) => {
                self.parties.allowances.grant(all, self.now)?;
                self.parties.remove_pending(digest);
                return Ok(Answer::Done);
            }
            _ => Answer::Pending(Vec::new(), 0),
        };
        self.parties.sign(envelope, digest, &self.oracle).map(|()| answer)
    }

    /// Executes an action that may be deferred, or brought forward.
    fn execute_with_deferral(&mut self, index: u64, allowed: &Allowed, applied: &mut Applied) -> Answer {
        let later = allowed.deferral.as_ref().map(|(_, from)| *from);
        let next = self.now / self.oracle.clock.1 + 1;
        match (&allowed.action, allowed.action.items()) {
            (Action::Confirm { contract, .. }, _) if later.is_some() => self
                .oracle
                .change_contract(contract, "confirm", later)
                .map_or_else(Answer::Refused, Answer::From),
            (action @ Action::Access(AccessChange::Revoke(grant)), _) => {
                let answer = if allowed.brought_forward {
                    Answer::Done
                } else {
                    self.execute(index, action, &allowed.author, applied)
                };
                for (asset, upstream) in self
                    .view()
                    .links_of(grant)
                    .iter()
                    .filter(|_| answer == Answer::Done)
                {
                    self.oracle.unlink(asset, upstream, later.unwrap_or(next));
                    self.rule_changes.push((next, self.oracle.statements.len()));
                    applied.reached.push("a member's link ended");
                }
                answer
            }
            (action, items @ [Action::AddContract { .. }, ..]) if allowed.brought_forward => {
                for item in items {
                    if let Action::AddContract { terms, .. } = item {
                        self.oracle
                            .contracts
                            .entry(terms.id.clone())
                            .and_modify(|contract_entry| contract_entry.terms = terms.clone());
                    }
                }
                if matches!(action, Action::Batch { .. }) {
                    Answer::Done
                } else {
                    Answer::From(next)
                }
            }
            (action, _) => self.execute(index, action, &allowed.author, applied),
        }
    }

    fn execute(&mut self, index: u64, action: &Action, signer: &Key, applied: &mut Applied) -> Answer {
        let refused = |code: &str| Answer::Refused(code.to_owned());
        match action {
            Action::Access(change) => {
                let node_keys = self.all_keys.iter().map(|(_, key)| *key).collect();
                let changed = self
                    .parties
                    .change(change, signer, &node_keys, self.oracle.in_force, self.now);
                return changed.map_or_else(Answer::Refused, |()| Answer::Done);
            }
            Action::Propose {
                terms,
                priority,
                notice,
            } => {
                let proposed = self
                    .parties
                    .propose(&mut self.oracle, signer, terms, *priority, *notice);
                return proposed.map_or_else(Answer::Refused, Answer::From);
            }
            Action::Confirm { contract, terms } => {
                let from = self.view().confirmed_from(contract, terms);
                let active =
                    from.and_then(|from| self.oracle.change_contract(contract, "confirm", Some(from)));
                return active.map_or_else(Answer::Refused, Answer::From);
            }
            Action::Allow(all) => {
                return self
                    .parties
                    .allowances
                    .grant(all, self.now)
                    .map_or_else(Answer::Refused, |()| Answer::Done);
            }
            Action::Record(asset, _) if !self.oracle.known(asset) => return refused("unknown_asset"),
            Action::Record(asset, record) => {
                let is_confirmed = self.is_confirmed(asset, record);
                let added = self.parties.records.add(index, asset, record, is_confirmed);
                return added.map_or_else(Answer::Refused, |()| Answer::Done);
            }
            Action::RegisterNode { node, key, .. } => return self.register(*node, *key),
            Action::PromoteNode { node } => {
                if !self.keys.contains_key(node) {
                    return refused("unknown_node");
                }
                self.voters.insert(*node);
                return Answer::Done;
            }
            Action::RevokeNode { node } => return self.revoke(*node),
            Action::KnowRules { node, rules } => return self.announce_rules(*node, *rules, signer),
            Action::Endorse { voters, admins } => return self.endorse(voters, admins, signer),
            Action::AdoptRules { rules } => return self.adopt(*rules),
            Action::Batch { items } => return self.batch(index, items, signer, applied),
            _ => {}
        }
        let statements_before = self.oracle.statements.len();
        let seals_before = self.oracle.seals.len();
        let oracle = &mut self.oracle;
        let answer = match action {
            Action::UpsertAsset {
                asset,
                kind,
                metadata,
                rule,
                valid_from,
            } => {
                let valid_from = oracle.rule_from(asset, *valid_from);
                let mut merged = self.metadata.get(asset).cloned().unwrap_or_default();
                merged.extend(metadata.clone());
                let fields: usize = merged.iter().map(|(name, value)| name.len() + value.len()).sum();
                let too_large = fields + kind.as_ref().map_or(0, String::len) > MAX_METADATA;
                // The refusal of an invalid rule takes precedence over `metadata_too_large`.
                let mut draft = oracle.clone();
                let answer = answer::answer(&mut draft, action, signer);
                match answer {
                    Answer::Refused(_) if rule.is_some() => answer,
                    _ if too_large => refused("metadata_too_large"),
                    _ => {
                        if rule.is_some() {
                            self.rule_changes.push((valid_from, statements_before));
                        }
                        *oracle = draft;
                        self.metadata.insert(asset.clone(), merged);
                        self.types.extend(kind.clone().map(|kind| (asset.clone(), kind)));
                        answer
                    }
                }
            }
            action => answer::answer(oracle, action, signer),
        };
        self.record_digests(index, statements_before, seals_before, applied);
        answer
    }

    /// Whether a record has the voters' signatures that it needs, and no others.
    fn is_confirmed(&self, asset: &str, record: &Record) -> bool {
        let (Record::Run(run), Some(cluster)) = (record, &self.cluster) else {
            return true;
        };
        let length = &(asset.len() as u64).to_be_bytes()[6..];
        let message = [
            b"gridseal/run-signature/v1\0",
            &cluster[..],
            length,
            asset.as_bytes(),
            &run.header,
        ]
        .concat();
        let has_signed = |node: &u64| {
            run.signatures.iter().any(|(key, signature)| {
                self.keys.get(node) == Some(key) && digest::verifies(key, &message, signature)
            })
        };
        let signers: BTreeSet<u64> = self
            .configs
            .iter()
            .flatten()
            .copied()
            .filter(has_signed)
            .collect();
        signers.len() == run.signatures.len()
            && self
                .configs
                .iter()
                .all(|config| (config & &signers).len() >= quorum(config.len()))
    }

    /// Executes the items one by one on a copy, which replaces the book if none is refused.
    fn batch(&mut self, index: u64, items: &[Action], signer: &Key, applied: &mut Applied) -> Answer {
        let mut draft = self.clone();
        for (position, item) in items.iter().enumerate() {
            if let Answer::Refused(code) = draft.execute(index, item, signer, applied) {
                return Answer::Refused(format!("{code} in item {position}"));
            }
        }
        *self = draft;
        Answer::Done
    }

    /// Records the digests of the statements and seals that an action added.
    fn record_digests(
        &mut self,
        index: u64,
        statements_before: usize,
        seals_before: usize,
        applied: &mut Applied,
    ) {
        for s in &self.oracle.statements[statements_before..] {
            let position = applied.booked.len() as u64;
            let hash = digest::statement(index, position, s);
            for side in [&s.from, &s.to] {
                self.journals
                    .entry((side.clone(), s.epoch))
                    .or_default()
                    .push(hash);
                match self.booked_last.get_mut(side) {
                    Some(last) => *last = index,
                    None => drop(self.booked_last.insert(side.clone(), index)),
                }
            }
            self.statement_ids.push((index, position));
            applied.booked.push((position, s.clone()));
        }
        for seal in &self.oracle.seals[seals_before..] {
            let hash = self.seal_digest(seal);
            self.seals
                .entry((seal.asset.clone(), seal.epoch))
                .or_default()
                .push(hash);
            applied.seals.push(hash);
        }
    }

    fn seal_digest(&self, seal: &Seal) -> Hash {
        let key = (seal.asset.clone(), seal.epoch);
        let previous = self
            .seals
            .get(&key)
            .and_then(|versions| versions.last())
            .copied()
            .unwrap_or_default();
        let journal = self
            .journals
            .get(&key)
            .map_or(&[][..], |journal| &journal[..seal.watermark.min(journal.len())]);
        let approvals: Vec<Key> = seal
            .approvals
            .iter()
            .filter_map(|key| hex::decode(key).ok()?.try_into().ok())
            .collect();
        digest::seal(
            &self.cluster.unwrap_or_default(),
            &previous,
            &digest::root(journal),
            seal,
            &approvals,
        )
    }

    fn register(&mut self, node: u64, key: Key) -> Answer {
        if self.parties.revoked.contains(&key) || self.parties.is_taken(&key, self.oracle.in_force) {
            return Answer::Refused("key_taken".to_owned());
        }
        if self.removed.contains(&node) {
            return Answer::Refused("node_removed".to_owned());
        }
        let belongs_to_other = self
            .keys
            .iter()
            .any(|(other, other_key)| *other != node && *other_key == key);
        if belongs_to_other || self.revoked.contains(&key) {
            return Answer::Refused("key_taken".to_owned());
        }
        self.all_keys.insert((node, key));
        self.parties.grants.retain(|grant| grant.key != key);
        if let Some(old) = self.keys.insert(node, key).filter(|old| *old != key) {
            self.revoked.insert(old);
        }
        Answer::Done
    }

    fn revoke(&mut self, node: u64) -> Answer {
        if self.voters.iter().all(|voter| *voter == node) {
            return Answer::Refused("last_voter".to_owned());
        }
        let Some(key) = self.keys.remove(&node) else {
            return Answer::Refused("unknown_node".to_owned());
        };
        self.voters.remove(&node);
        self.removed.insert(node);
        self.revoked.insert(key);
        Answer::Done
    }

    fn endorse(&self, voters: &[(u64, Option<Key>)], admins: &[Key], signer: &Key) -> Answer {
        if !self.parties.admins.contains(signer) && !self.keys.values().any(|key| key == signer) {
            return Answer::Refused("not_admin".to_owned());
        }
        let keyed = |node: &u64| (*node, self.keys.get(node).copied());
        let are_current = self
            .configs
            .iter()
            .any(|nodes| nodes.iter().map(keyed).eq(voters.iter().copied()));
        let are_of_a_block = self
            .blocks
            .values()
            .flat_map(|block| &block.voters)
            .any(|config| config == voters);
        if (are_current || are_of_a_block) && self.parties.admins.iter().eq(admins) {
            Answer::Done
        } else {
            Answer::Refused("not_in_force".to_owned())
        }
    }

    fn announce_rules(&mut self, node: u64, rules: u64, signer: &Key) -> Answer {
        match self.keys.get(&node) {
            None => Answer::Refused("unknown_node".to_owned()),
            Some(key) if key != signer => Answer::Refused("bad_signature".to_owned()),
            Some(_) => {
                self.known_rules.insert(node, rules);
                self.in_force()
            }
        }
    }

    fn adopt(&mut self, rules: u64) -> Answer {
        let requested = match rules {
            1 => Rules::One,
            2 => Rules::Two,
            3 => Rules::Three,
            4 => Rules::Four,
            5 => Rules::Five,
            _ => return Answer::Refused("out_of_range".to_owned()),
        };
        if requested < self.oracle.in_force {
            return Answer::Refused("rules_go_forward".to_owned());
        }
        let mut voters = self.configs.iter().flatten();
        let lacks_support = |node: &u64| self.known_rules.get(node).is_none_or(|known| *known < rules);
        if requested > self.oracle.in_force && voters.any(lacks_support) {
            let code = if requested == Rules::Two {
                "rules_unknown_to"
            } else {
                "out_of_range"
            };
            return Answer::Refused(code.to_owned());
        }
        self.oracle.in_force = requested;
        self.in_force()
    }

    fn in_force(&self) -> Answer {
        Answer::Rules(match self.oracle.in_force {
            Rules::One => 1,
            Rules::Two => 2,
            Rules::Three => 3,
            Rules::Four => 4,
            Rules::Five => 5,
        })
    }

    fn voters_with_keys(&self) -> Vec<Vec<(u64, Option<Key>)>> {
        let config = |nodes: &BTreeSet<u64>| {
            nodes
                .iter()
                .map(|node| (*node, self.keys.get(node).copied()))
                .collect()
        };
        self.configs.iter().map(config).collect()
    }

    fn create_block(&mut self, index: u64, leaves: &[Hash], seals: Vec<Hash>, state: Hash) {
        let previous = self
            .blocks
            .last_key_value()
            .map_or([0; 32], |(_, block)| block.digest);
        let voters = self.voters_with_keys();
        let hex = |hash: &Hash| digest::hex(hash);
        let header = format!(
            r#"{{"cluster":"{}","count":{},"index":{index},"previous":"{}","root":"{}","state":"{}","voters":"{}"}}"#,
            hex(&self.cluster.unwrap_or_default()),
            leaves.len(),
            hex(&previous),
            hex(&digest::root(leaves)),
            hex(&state),
            hex(&digest::voters(&voters)),
        );
        let digest = digest::digest("header", header.as_bytes());
        let block = Block {
            header,
            digest,
            seals,
            voters,
            signers: BTreeSet::new(),
            certified: false,
        };
        self.blocks.insert(index, block);
    }

    fn attest(&mut self, attestation: &Attestation) -> Result<(), &'static str> {
        let block = self.blocks.get_mut(&attestation.index).ok_or("unknown_block")?;
        let voter = block
            .voters
            .iter()
            .flatten()
            .find(|(node, _)| *node == attestation.node);
        let key = voter.and_then(|(_, key)| *key).ok_or("not_a_voter")?;
        if self.revoked.contains(&key) {
            return Err("key_revoked");
        }
        if attestation.header != block.digest {
            return Err("header_differs");
        }
        if block.signers.contains(&attestation.node) {
            return Err("already_attested");
        }
        if !digest::signs_header(&key, &block.header, &attestation.signature) {
            return Err("bad_signature");
        }
        block.signers.insert(attestation.node);
        Ok(())
    }

    fn certify(&mut self) -> Vec<u64> {
        let newest = self
            .blocks
            .iter()
            .rev()
            .find(|(_, block)| !block.certified && block.has_quorum())
            .map(|(i, _)| *i);
        let Some(newest) = newest else { return Vec::new() };
        let certified = self
            .blocks
            .range_mut(..=newest)
            .filter(|(_, block)| !block.certified);
        certified
            .map(|(index, block)| {
                block.certified = true;
                *index
            })
            .collect()
    }
}

impl Block {
    /// Whether its own signatures are a quorum of every configuration.
    pub fn has_quorum(&self) -> bool {
        !self.voters.is_empty()
            && self.voters.iter().all(|config| {
                let signed = config
                    .iter()
                    .filter(|(node, _)| self.signers.contains(node))
                    .count();
                !config.is_empty() && signed >= quorum(config.len())
            })
    }
}

/// The number of signatures that certify a block among `n` voters. It is the smallest size at which any two quorums share more voters
/// than can be Byzantine, which is fewer than a third of `n`.
pub fn quorum(n: usize) -> usize {
    let byzantine = n.saturating_sub(1) / 3;
    (0..=n).find(|q| 2 * q > n + byzantine).unwrap_or(n)
}

//! Keys, grants, proposals and pending actions, and the actions that change them.

use std::collections::{BTreeMap, BTreeSet};

use super::allowances::Allowances;
use super::records::Records;
use super::usage::Usage;
use crate::oracle::digest::{self, Hash, Key};
use crate::oracle::entry::{Action, Envelope, Genesis};
use crate::oracle::grant::{AccessChange, Grant, Policy, Scope};
use crate::oracle::model::{DAY_MS, HOUR_MS, MAX_EPOCH, Oracle, Refused, Rules, Terms, refuse_if};

const PROPOSAL_LIFETIME_MS: u64 = 30 * DAY_MS;
const PENDING_LIFETIME_MS: u64 = 30 * DAY_MS;
const MAX_PENDING_PER_KEY: usize = 256;
const MAX_PENDING_BYTES_PER_KEY: usize = 16 << 20;
/// What an upserted asset, a metadata field or a contract of a merit order adds to a pending action's size.
const PENDING_ITEM_BYTES: usize = 256;

/// The keys' rights, and the proposals, pending actions, allowances and records.
#[derive(Clone, Debug, Default)]
pub struct Parties {
    /// Whether the cluster was founded jointly.
    pub joint: bool,
    /// The admins in force.
    pub admins: BTreeSet<Key>,
    /// The grants in force.
    pub grants: BTreeSet<Grant>,
    /// The keys that were replaced or revoked, except those of nodes.
    pub revoked: BTreeSet<Key>,
    pub(super) development: bool,
    pub(super) gateways: BTreeSet<Key>,
    pub(super) policy: Option<Policy>,
    /// The correction window while there is no policy.
    default_window: u64,
    pub(super) proposals: BTreeMap<String, Proposal>,
    pending: BTreeMap<Hash, Pending>,
    pub(in crate::oracle) allowances: Allowances,
    pub(in crate::oracle) records: Records,
    pub(in crate::oracle) usage: Usage,
}

/// The state of a proposal, beyond that of its contract.
#[derive(Clone, Debug)]
pub(super) struct Proposal {
    /// The notice period, in epochs.
    pub(super) notice: u64,
    /// Under rules 6, a confirmation may name the alias of the terms with this salt.
    pub(super) salt: Vec<u8>,
    /// Whether it named a `valid_from`.
    pub(super) dated: bool,
    /// The side for which it was proposed.
    pub(super) offered_by: String,
    /// The side whose operator can confirm it.
    pub(super) offered_to: String,
    pub(super) proposed_by: Key,
    pub(super) confirmed_by: Option<Key>,
    /// Under rules 3: the last moment at which it can be confirmed, unless it has lapsed.
    open_until: Option<u64>,
}

impl Proposal {
    pub(super) fn has_lapsed(&self, now_ms: u64) -> bool {
        self.open_until.is_none_or(|last_ms| last_ms < now_ms)
    }
}

/// An action that lacks signatures ("Pending actions").
#[derive(Clone, Debug)]
struct Pending {
    /// Its alias, or else its digest.
    name: Hash,
    action: Action,
    expires_ms: u64,
    /// Whether it was executed with a later date, which the missing signatures can bring forward.
    deferred: bool,
    bytes: usize,
    signers: BTreeSet<Key>,
}

impl Pending {
    fn is_open(&self, now_ms: u64) -> bool {
        now_ms <= self.expires_ms && !self.signers.is_empty()
    }
}

/// Whether an action has values, a reading or allowances.
pub(in crate::oracle) fn has_values(action: &Action) -> bool {
    matches!(
        action,
        Action::Settle { .. }
            | Action::SetTotals { .. }
            | Action::SettleRoster { .. }
            | Action::UpdateReading { .. }
            | Action::Allow(_)
    )
}

/// The name of the action with this digest, if this envelope makes it pending.
fn pending_name(envelope: &Envelope, action: &Hash, rules: Rules) -> Hash {
    if rules < Rules::Six || !has_values(&envelope.action) {
        return *action;
    }
    let salt = digest::salt("action-salt", &envelope.signature);
    digest::digest("alias", &[&action[..], &salt].concat())
}

/// The size with which an action counts towards a key's pending ones ("Limits").
fn pending_bytes(envelope: &Envelope, rules: Rules) -> usize {
    let encoded_bytes = envelope.action_bytes.len();
    if rules < Rules::Four {
        return encoded_bytes;
    }

    let counted_items = envelope.action.items().iter().map(|item| match item {
        Action::UpsertAsset { metadata, .. } => 1 + metadata.len(),
        Action::SetMeritOrder { contracts, .. } => contracts.len(),
        _ => 0,
    });
    encoded_bytes + PENDING_ITEM_BYTES * counted_items.sum::<usize>()
}

/// The rules, contracts and grants that an action changes.
fn subjects(action: &Action, oracle: &Oracle) -> BTreeSet<(&'static str, String)> {
    let of_item = |item: &Action| match item {
        Action::UpsertAsset {
            asset, rule: Some(_), ..
        } => vec![("rule", asset.clone())],
        Action::AddContract { terms, .. } => vec![("contract", terms.id.clone())],
        Action::Confirm { contract, .. } | Action::ChangeContract { contract, .. } => {
            vec![("contract", oracle.ppa_id(contract))]
        }
        Action::Replace(new) => vec![("contract", oracle.ppa_id(&new.contract))],
        Action::SetMeritOrder { contracts, .. } => contracts
            .iter()
            .map(|id| ("contract", oracle.ppa_id(id)))
            .collect(),
        Action::Access(AccessChange::Grant(grant) | AccessChange::Revoke(grant)) => {
            vec![("grant", format!("{grant:?}"))]
        }
        _ => Vec::new(),
    };
    action.items().iter().flat_map(of_item).collect()
}

impl Parties {
    pub(in crate::oracle) fn of(genesis: &Genesis) -> Parties {
        // The defaults of "Sealing policy". Other clusters start without a policy, but have the same window.
        let epochs = |ms: u64| ms.div_ceil(genesis.epoch_ms.max(1));
        let policy = Policy {
            auto: true,
            grace: epochs(HOUR_MS),
            window: epochs(90 * DAY_MS),
        };
        Parties {
            joint: genesis.joint,
            admins: genesis.admins.iter().copied().collect(),
            development: genesis.development,
            gateways: genesis.gateways.iter().copied().collect(),
            policy: genesis.joint.then_some(policy),
            default_window: policy.window,
            ..Parties::default()
        }
    }

    /// Whether a key has a role on all of a scope.
    pub fn holds(&self, key: &Key, role: &str, scope: &Scope) -> bool {
        let mut grants = self.grants.iter();
        grants.any(|grant| grant.key == *key && grant.role == role && grant.scope.includes(scope))
    }

    pub(super) fn operates(&self, key: &Key, asset: &str) -> bool {
        self.holds(key, "operator", &Scope::Asset(asset.to_owned()))
    }

    /// Whether a key has any grant.
    pub fn has_grants(&self, key: &Key) -> bool {
        self.grants.iter().any(|grant| grant.key == *key)
    }

    /// Whether a key is an admin or a gateway, or has a grant.
    pub(crate) fn has_rights(&self, key: &Key) -> bool {
        self.admins.contains(key) || self.gateways.contains(key) || self.has_grants(key)
    }

    /// Whether a key may sign every action of a gateway.
    pub(super) fn is_gateway(&self, key: &Key) -> bool {
        self.gateways.contains(key) || (!self.joint && self.admins.contains(key))
    }

    fn may_propose_for(&self, key: &Key, side: &str) -> bool {
        self.is_gateway(key) || self.operates(key, side)
    }

    /// How many more admins must sign an admin action that has these signers.
    pub(super) fn admins_missing(&self, signers: &BTreeSet<Key>) -> usize {
        let signed = signers.iter().filter(|key| self.admins.contains(*key)).count();
        let needed = if self.joint { self.admins.len() / 2 + 1 } else { 1 };
        needed.saturating_sub(signed)
    }

    /// Whether values of an epoch are older than the correction window.
    pub(super) fn is_beyond_window(&self, epoch: u64, current: u64) -> bool {
        let window = self.policy.map_or(self.default_window, |policy| policy.window);
        epoch.saturating_add(window) < current
    }

    /// The signers of the pending action with this digest.
    pub(super) fn signers(&self, action: &Hash, now_ms: u64) -> BTreeSet<Key> {
        let open = self.pending.get(action).filter(|pending| pending.is_open(now_ms));
        open.map(|pending| pending.signers.clone()).unwrap_or_default()
    }

    /// The signers of this action, if it is pending.
    pub(super) fn signers_of(&self, action: &Action, now_ms: u64) -> impl Iterator<Item = &Key> {
        let open = self
            .pending
            .values()
            .filter(move |pending| pending.is_open(now_ms) && pending.action == *action);
        open.flat_map(|pending| &pending.signers)
    }

    /// Records a signature of an action with this digest.
    pub(in crate::oracle) fn sign(
        &mut self,
        envelope: &Envelope,
        action: &Hash,
        oracle: &Oracle,
    ) -> Result<(), Refused> {
        let bytes = pending_bytes(envelope, oracle.in_force);
        let key = &envelope.signer;
        let now_ms = oracle.now_ms();
        self.pending.retain(|_, pending| pending.is_open(now_ms));

        // The bounds apply only to starting a pending action, and not to joining one.
        if !self.pending.contains_key(action) {
            let own = || self.pending.values().filter(|own| own.signers.contains(key));
            let all_bytes = bytes + own().map(|own| own.bytes).sum::<usize>();
            let is_full = own().count() >= MAX_PENDING_PER_KEY || all_bytes > MAX_PENDING_BYTES_PER_KEY;
            refuse_if(is_full, "too_many_pending")?;
        }

        let pending = self.pending.entry(*action).or_insert(Pending {
            name: pending_name(envelope, action, oracle.in_force),
            action: envelope.action.clone(),
            expires_ms: now_ms + PENDING_LIFETIME_MS,
            deferred: false,
            bytes,
            signers: BTreeSet::new(),
        });
        pending.signers.insert(*key);
        Ok(())
    }

    /// Removes an executed action from the pending ones, which uses up its signatures.
    pub(in crate::oracle) fn remove_pending(&mut self, action: &Hash) {
        self.pending.remove(action);
    }

    /// Records who confirmed a proposal.
    pub(in crate::oracle) fn confirmed(&mut self, contract: &str, key: Key) {
        if let Some(proposal) = self.proposals.get_mut(contract) {
            proposal.confirmed_by = Some(key);
        }
    }

    /// The digest of the pending action with this name.
    pub(in crate::oracle) fn digest_of(&self, name: &Hash, now_ms: u64) -> Option<Hash> {
        let mut open = self.pending.iter().filter(|(_, pending)| pending.is_open(now_ms));
        open.find(|(_, pending)| pending.name == *name)
            .map(|(digest, _)| *digest)
    }

    /// The pending action with this digest.
    pub(in crate::oracle) fn pending_action(&self, action: &Hash, now_ms: u64) -> Option<&Action> {
        let open = self.pending.get(action).filter(|pending| pending.is_open(now_ms));
        open.map(|pending| &pending.action)
    }

    pub(super) fn is_deferred(&self, action: &Action, now_ms: u64) -> bool {
        self.pending
            .values()
            .any(|pending| pending.deferred && pending.is_open(now_ms) && pending.action == *action)
    }

    /// Marks a pending action as deferred. It can be brought forward until just before the deadline.
    pub(in crate::oracle) fn defer(&mut self, action: &Hash, deadline_ms: u64) {
        if let Some(pending) = self.pending.get_mut(action) {
            pending.deferred = true;
            pending.expires_ms = pending.expires_ms.min(deadline_ms - 1);
        }
    }

    /// Updates proposals, allowances and deferred actions after an action was executed.
    pub(in crate::oracle) fn after_execution(
        &mut self,
        action: &Action,
        lapsing: &[String],
        rules_before: Rules,
        oracle: &Oracle,
    ) {
        let now_ms = oracle.now_ms();

        // Proposals lapse only from rules 3 on, so their lifetime starts anew with the adoption.
        let restarts_lifetimes = rules_before < Rules::Three && oracle.in_force > rules_before;
        let mut proposals = std::mem::take(&mut self.proposals);
        for (id, proposal) in &mut proposals {
            if lapsing.contains(id) || !self.may_propose_for(&proposal.proposed_by, &proposal.offered_by) {
                proposal.open_until = None;
            } else if restarts_lifetimes {
                proposal.open_until = Some(now_ms + PROPOSAL_LIFETIME_MS);
            }
        }
        self.proposals = proposals;

        // A deferred change can't be brought forward once its rule, contract or grant has changed again.
        self.pending.retain(|_, pending| {
            !pending.deferred || subjects(&pending.action, oracle).is_disjoint(&subjects(action, oracle))
        });

        if let Action::SetTotals { totals, .. } = action
            && let Some(remaining) = self.allowances.after(totals, now_ms)
        {
            self.allowances = remaining;
        }
    }

    /// Whether a key's grants prevent it from replacing another key or becoming a node's key.
    pub(in crate::oracle) fn is_taken(&self, key: &Key, rules: Rules) -> bool {
        let counts = |role: &str| rules <= Rules::Two || !["member", "reader"].contains(&role);
        self.grants
            .iter()
            .any(|grant| grant.key == *key && counts(&grant.role))
    }

    /// Executes a change, with the refusals listed in "Keys". `node_keys` are all that any node ever had.
    pub(in crate::oracle) fn change(
        &mut self,
        change: &AccessChange,
        signer: &Key,
        node_keys: &BTreeSet<Key>,
        rules: Rules,
        now_ms: u64,
    ) -> Result<(), Refused> {
        let is_free = |key: &Key| !self.revoked.contains(key) && !node_keys.contains(key);

        match change {
            AccessChange::Grant(grant) => {
                refuse_if(!is_free(&grant.key), "key_taken")?;
                self.grants.insert(grant.clone());
            }
            AccessChange::Revoke(grant) => {
                let was_granted = self.grants.remove(grant);
                refuse_if(!was_granted, "unknown_grant")?;
            }
            AccessChange::SetAdmins(admins) => {
                refuse_if(admins.is_empty(), "last_admin")?;
                refuse_if(!admins.iter().all(is_free), "key_taken")?;
                self.admins = admins.iter().copied().collect();
            }
            AccessChange::ReplaceKey(old, new) => {
                refuse_if(!self.has_rights(old), "unknown_key")?;
                if let Some(new) = new {
                    let is_in_use = new == old
                        || self.admins.contains(new)
                        || self.gateways.contains(new)
                        || self.is_taken(new, rules);
                    refuse_if(is_in_use || !is_free(new), "key_taken")?;
                }
                self.replace(old, *new)?;
            }
            AccessChange::SetPolicy(policy) => self.policy = Some(*policy),
            AccessChange::SetLimits(key, reset, values) => {
                self.check_limits(*key, values)?;
                self.usage.limits = self.usage.limits_after(*key, *reset, values);
            }
            AccessChange::Withdraw(name) => {
                let open = self
                    .pending
                    .values_mut()
                    .find(|pending| pending.is_open(now_ms) && pending.name == *name)
                    .ok_or("unknown_pending")?;
                let had_signed = open.signers.remove(signer);
                refuse_if(!had_signed, "unknown_pending")?;
            }
        }
        Ok(())
    }

    /// Checks new limits for a key, or new defaults.
    fn check_limits(&self, key: Option<Key>, values: &[(String, u64)]) -> Result<(), Refused> {
        let is_valid =
            |(name, value): &(String, u64)| *value < 1 << 53 && (*value > 0 || name == "horizon_epochs");
        refuse_if(!values.iter().all(is_valid), "out_of_range")?;

        if let Some(key) = key {
            let has_settings = self.usage.limits.keys().any(|(holder, _)| *holder == Some(key));
            let is_limited = self.has_grants(&key) && !self.is_gateway(&key);
            refuse_if(!has_settings && !is_limited, "unknown_key")?;
        }
        Ok(())
    }

    /// Revokes a key, and passes its rights to the new one, if there is one.
    fn replace(&mut self, old: &Key, new: Option<Key>) -> Result<(), Refused> {
        let successor = |key: &Key| if key == old { new } else { Some(*key) };
        let admins: BTreeSet<Key> = self.admins.iter().filter_map(successor).collect();
        refuse_if(admins.is_empty(), "last_admin")?;

        self.admins = admins;
        self.gateways = self.gateways.iter().filter_map(successor).collect();
        let passed_on = |grant: &Grant| {
            let key = successor(&grant.key)?;
            Some(Grant { key, ..grant.clone() })
        };
        self.grants = self.grants.iter().filter_map(passed_on).collect();

        for pending in self.pending.values_mut() {
            pending.signers.remove(old);
        }
        self.revoked.insert(*old);
        self.usage.replace(old, new);
        Ok(())
    }

    /// Adds a proposed contract, and returns its `valid_from`.
    pub(in crate::oracle) fn propose(
        &mut self,
        oracle: &mut Oracle,
        signer: &Key,
        signature: &[u8],
        terms: &Terms,
        priority: i64,
        notice: u64,
    ) -> Result<u64, Refused> {
        let (offered_by, offered_to) = if self.may_propose_for(signer, &terms.asset) {
            (&terms.asset, &terms.partner)
        } else {
            (&terms.partner, &terms.asset)
        };
        let stored = Terms {
            valid_from: terms.valid_from.or(Some(oracle.next_epoch())),
            ..terms.clone()
        };

        // The refusals of any new contract come first, so it is added to a copy.
        let mut draft = oracle.clone();
        let valid_from = draft.add_contract(stored, "proposed", priority)?;
        refuse_if(notice > MAX_EPOCH, "out_of_range")?;
        refuse_if(!oracle.known(offered_to), "unknown_asset")?;

        *oracle = draft;
        let proposal = Proposal {
            notice,
            salt: digest::salt("action-salt", signature),
            offered_to: offered_to.clone(),
            proposed_by: *signer,
            confirmed_by: None,
            offered_by: offered_by.clone(),
            open_until: Some(oracle.now_ms() + PROPOSAL_LIFETIME_MS),
            dated: terms.valid_from.is_some(),
        };
        self.proposals.insert(terms.id.clone(), proposal);
        Ok(valid_from)
    }
}

//! Keys, grants, proposals and pending actions, and the actions that change them.

use std::collections::{BTreeMap, BTreeSet};

use super::allowances::Allowances;
use super::records::Records;
use super::usage::Usage;
use crate::oracle::digest::{Hash, Key};
use crate::oracle::entry::{Action, Envelope, Genesis};
use crate::oracle::grant::{AccessChange, Grant, Policy, Scope};
use crate::oracle::model::{Oracle, Refused, Rules, Terms};

const HOUR_MS: u64 = 3_600_000;
const DAY_MS: u64 = 24 * HOUR_MS;
/// The exclusive upper bound of epochs and notice periods.
pub(super) const EPOCHS: u64 = 1 << 40;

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
    first_window: u64,
    pub(super) proposals: BTreeMap<String, Proposal>,
    pending: BTreeMap<Hash, Pending>,
    pub(in crate::oracle) allowances: Allowances,
    pub(in crate::oracle) records: Records,
    pub(in crate::oracle) usage: Usage,
}

/// The state of a proposal, beyond that of its contract.
#[derive(Clone, Debug)]
pub(super) struct Proposal {
    pub(super) notice: u64,
    pub(super) offered_to: String,
    /// Whether it named a `valid_from`.
    pub(super) dated: bool,
    pub(super) key: Key,
    pub(super) confirmed_by: Option<Key>,
    pub(super) offered_by: String,
    /// Under rules 3: the last moment at which it can be confirmed, unless it has lapsed.
    pub(super) open_until: Option<u64>,
}

#[derive(Clone, Debug)]
struct Pending {
    action: Action,
    expires: u64,
    deferred: bool,
    bytes: usize,
    signers: BTreeSet<Key>,
}

impl Pending {
    fn is_open(&self, now: u64) -> bool {
        now <= self.expires && !self.signers.is_empty()
    }
}

/// The epoch of the ledger's time.
pub(super) fn current_epoch(oracle: &Oracle) -> u64 {
    oracle.clock.0 / oracle.clock.1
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

fn require(condition: bool, code: &str) -> Result<(), Refused> {
    condition.then_some(()).ok_or_else(|| code.to_owned())
}

impl Parties {
    pub(in crate::oracle) fn of(genesis: &Genesis) -> Parties {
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
            first_window: policy.window,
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
    pub fn has_rights(&self, key: &Key) -> bool {
        self.admins.contains(key) || self.gateways.contains(key) || self.has_grants(key)
    }

    /// Whether a key may sign every action of a gateway.
    pub(super) fn is_gateway(&self, key: &Key) -> bool {
        self.gateways.contains(key) || (!self.joint && self.admins.contains(key))
    }

    /// How many more admins must sign an admin action that has these signers.
    pub(super) fn admins_missing(&self, signers: &BTreeSet<Key>) -> usize {
        let signed = signers.iter().filter(|key| self.admins.contains(*key)).count();
        let enough = |count: usize| count > 0 && (!self.joint || 2 * count > self.admins.len());
        (0..).find(|more| enough(signed + more)).unwrap_or_default()
    }

    /// Whether values of an epoch are older than the correction window.
    pub(super) fn is_beyond_window(&self, epoch: u64, current: u64) -> bool {
        let window = self.policy.map_or(self.first_window, |policy| policy.window);
        epoch.saturating_add(window) < current
    }

    /// The signers of the pending action with this digest.
    pub(super) fn signers(&self, action: &Hash, now: u64) -> BTreeSet<Key> {
        let open = self.pending.get(action).filter(|pending| pending.is_open(now));
        open.map(|pending| pending.signers.clone()).unwrap_or_default()
    }

    /// The signers of this action, if it is pending.
    pub(super) fn signers_of(&self, action: &Action, now: u64) -> impl Iterator<Item = &Key> {
        let open = self
            .pending
            .values()
            .filter(move |pending| pending.is_open(now) && pending.action == *action);
        open.flat_map(|pending| &pending.signers)
    }

    /// Records a signature of an action with this digest.
    pub(in crate::oracle) fn sign(
        &mut self,
        envelope: &Envelope,
        action: &Hash,
        oracle: &Oracle,
    ) -> Result<(), Refused> {
        let overhead = envelope.action.items().iter().map(|item| match item {
            _ if oracle.in_force < Rules::Four => 0,
            Action::UpsertAsset { metadata, .. } => 256 + 256 * metadata.len(),
            Action::SetMeritOrder { contracts, .. } => 256 * contracts.len(),
            _ => 0,
        });
        let bytes = envelope.action_bytes.len() + overhead.sum::<usize>();
        let key = &envelope.signer;
        let now = oracle.clock.0;
        self.pending.retain(|_, pending| pending.is_open(now));
        if !self.pending.contains_key(action) {
            let own = || self.pending.values().filter(|own| own.signers.contains(key));
            let all_bytes = bytes + own().map(|own| own.bytes).sum::<usize>();
            require(own().count() < 256 && all_bytes <= 16 << 20, "too_many_pending")?;
        }
        let pending = self.pending.entry(*action).or_insert(Pending {
            action: envelope.action.clone(),
            expires: now + 30 * DAY_MS,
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

    /// The pending action with this digest.
    pub(in crate::oracle) fn pending_action(&self, action: &Hash, now: u64) -> Option<&Action> {
        let open = self.pending.get(action).filter(|pending| pending.is_open(now));
        open.map(|pending| &pending.action)
    }

    pub(super) fn is_deferred(&self, action: &Action, now: u64) -> bool {
        self.pending
            .values()
            .any(|pending| pending.deferred && pending.is_open(now) && pending.action == *action)
    }

    /// Marks a pending action as deferred. It can be brought forward until the time `before`, exclusive.
    pub(in crate::oracle) fn defer(&mut self, action: &Hash, before: u64) {
        if let Some(pending) = self.pending.get_mut(action) {
            pending.deferred = true;
            pending.expires = pending.expires.min(before - 1);
        }
    }

    /// Updates proposals, allowances and deferred actions after an action was executed. `adopted` is true if it put rules 3 in force.
    pub(in crate::oracle) fn after_execution(
        &mut self,
        action: &Action,
        lapsing: &[String],
        adopted: bool,
        oracle: &Oracle,
    ) {
        let now = oracle.clock.0;
        let mut proposals = std::mem::take(&mut self.proposals);
        for (id, proposal) in &mut proposals {
            if lapsing.contains(id)
                || !(self.is_gateway(&proposal.key) || self.operates(&proposal.key, &proposal.offered_by))
            {
                proposal.open_until = None;
            } else if adopted {
                proposal.open_until = Some(now + 30 * DAY_MS);
            }
        }
        self.proposals = proposals;
        self.pending.retain(|_, pending| {
            !pending.deferred || subjects(&pending.action, oracle).is_disjoint(&subjects(action, oracle))
        });
        if let Action::SetTotals { totals, .. } = action
            && let Some(left) = self.allowances.after(totals, now)
        {
            self.allowances = left;
        }
    }

    /// Whether a key's grants prevent it from replacing another key or becoming a node's key.
    pub(in crate::oracle) fn is_taken(&self, key: &Key, rules: Rules) -> bool {
        let counts = |role: &str| rules <= Rules::Two || !["member", "reader"].contains(&role);
        self.grants
            .iter()
            .any(|grant| grant.key == *key && counts(&grant.role))
    }

    /// Executes a change. `node_keys` contains every key that a node ever had.
    pub(in crate::oracle) fn change(
        &mut self,
        change: &AccessChange,
        signer: &Key,
        node_keys: &BTreeSet<Key>,
        rules: Rules,
        now: u64,
    ) -> Result<(), Refused> {
        let is_free = |key: &Key| !self.revoked.contains(key) && !node_keys.contains(key);
        match change {
            AccessChange::Grant(grant) => {
                require(is_free(&grant.key), "key_taken")?;
                self.grants.insert(grant.clone());
            }
            AccessChange::Revoke(grant) => require(self.grants.remove(grant), "unknown_grant")?,
            AccessChange::SetAdmins(admins) => {
                require(!admins.is_empty(), "last_admin")?;
                require(admins.iter().all(is_free), "key_taken")?;
                self.admins = admins.iter().copied().collect();
            }
            AccessChange::ReplaceKey(old, new) => {
                require(self.has_rights(old), "unknown_key")?;
                require(
                    new.is_none_or(|new| {
                        is_free(&new)
                            && new != *old
                            && !self.admins.contains(&new)
                            && !self.gateways.contains(&new)
                            && !self.is_taken(&new, rules)
                    }),
                    "key_taken",
                )?;
                self.replace(old, *new)?;
            }
            AccessChange::SetPolicy(policy) => self.policy = Some(*policy),
            AccessChange::SetLimits(key, reset, values) => {
                let is_valid = |(name, value): &(String, u64)| {
                    *value < 1 << 53 && (*value > 0 || name == "horizon_epochs")
                };
                require(values.iter().all(is_valid), "out_of_range")?;
                let has_limits = self.usage.limits.keys().any(|(whose, _)| whose == key);
                require(
                    has_limits || key.is_none_or(|key| self.has_grants(&key) && !self.is_gateway(&key)),
                    "unknown_key",
                )?;
                self.usage.limits = self.usage.limits_after(*key, *reset, values);
            }
            AccessChange::Withdraw(action) => {
                let open = self
                    .pending
                    .get_mut(action)
                    .filter(|pending| pending.is_open(now));
                require(
                    open.is_some_and(|pending| pending.signers.remove(signer)),
                    "unknown_pending",
                )?;
            }
        }
        Ok(())
    }

    fn replace(&mut self, old: &Key, new: Option<Key>) -> Result<(), Refused> {
        let successor = |key: &Key| if key == old { new } else { Some(*key) };
        let admins: BTreeSet<Key> = self.admins.iter().filter_map(successor).collect();
        require(!admins.is_empty(), "last_admin")?;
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
        terms: &Terms,
        priority: i64,
        notice: u64,
    ) -> Result<u64, Refused> {
        let (offered_by, offered_to) = if self.is_gateway(signer) || self.operates(signer, &terms.asset) {
            (&terms.asset, &terms.partner)
        } else {
            (&terms.partner, &terms.asset)
        };
        let stored = Terms {
            valid_from: terms.valid_from.or(Some(current_epoch(oracle) + 1)),
            ..terms.clone()
        };
        let mut draft = oracle.clone();
        let valid_from = draft.add_contract(stored, "proposed", priority)?;
        require(notice < EPOCHS, "out_of_range")?;
        require(oracle.known(offered_to), "unknown_asset")?;
        *oracle = draft;
        let proposal = Proposal {
            notice,
            offered_to: offered_to.clone(),
            key: *signer,
            confirmed_by: None,
            offered_by: offered_by.clone(),
            open_until: Some(oracle.clock.0 + 30 * DAY_MS),
            dated: terms.valid_from.is_some(),
        };
        self.proposals.insert(terms.id.clone(), proposal);
        Ok(valid_from)
    }
}

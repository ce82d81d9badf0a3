//! Access control: admins, gateways and grants, the actions that await signatures, and both sides' signatures
//! of contracts.

use crate::base::canonical::{Canonical, canonical_struct};
use crate::base::units::Timestamp;
use crate::crypto::digest::Digest;
use crate::crypto::key::{PublicKey, Signature};
use crate::log::action::Action;
use crate::log::envelope::{Envelope, Nonce};
use crate::log::genesis::Genesis;
use crate::model::asset::AssetId;
use crate::model::contract::ContractId;
use crate::model::role::{Grant, Role, Scope};
use crate::model::seal_policy::SealPolicy;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// How long an action waits for signatures, in milliseconds: 30 days.
pub const PENDING_MS: u64 = 30 * 24 * 60 * 60 * 1000;

/// The keys' rights.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Access {
    pub(crate) joint: bool,
    pub(crate) admins: BTreeSet<PublicKey>,
    pub(crate) gateways: BTreeSet<PublicKey>,
    pub(crate) grants: BTreeSet<Grant>,
    pub(crate) revoked: BTreeSet<PublicKey>,
    pub(crate) policy: Option<SealPolicy>,
    /// The pending actions, by digest. Expired ones stay until the next one is added.
    pub(crate) pending: BTreeMap<Digest, Pending>,
    pub(crate) agreements: BTreeMap<ContractId, Arc<Agreement>>,
    /// Envelopes with [`Action::Endorse`], oldest first.
    pub(crate) endorsements: Vec<Envelope>,
}

canonical_struct!(Access {
    joint,
    admins,
    gateways,
    grants,
    revoked,
    policy,
    pending,
    agreements,
    endorsements
});

impl Access {
    /// The rights that a cluster begins with.
    pub(crate) fn of(genesis: &Genesis) -> Access {
        Access {
            joint: genesis.is_joint(),
            admins: genesis.admins.iter().copied().collect(),
            gateways: genesis.gateways.iter().copied().collect(),
            policy: genesis.is_joint().then(|| SealPolicy::initial(genesis.epoch_ms)),
            ..Access::default()
        }
    }

    /// Whether the cluster was [founded jointly](Genesis::is_joint).
    pub fn is_joint(&self) -> bool {
        self.joint
    }

    /// The admins in force.
    pub fn admins(&self) -> &BTreeSet<PublicKey> {
        &self.admins
    }

    /// The number of admin signatures that an admin action requires.
    pub fn threshold(&self) -> usize {
        if self.joint { self.admins.len() / 2 + 1 } else { 1 }
    }

    /// The gateway keys in force.
    pub fn gateways(&self) -> &BTreeSet<PublicKey> {
        &self.gateways
    }

    /// All grants, by key, role and scope.
    pub fn grants(&self) -> &BTreeSet<Grant> {
        &self.grants
    }

    /// The revoked keys, except those of nodes.
    pub fn revoked(&self) -> &BTreeSet<PublicKey> {
        &self.revoked
    }

    /// The sealing policy, if the log has one.
    pub fn policy(&self) -> Option<SealPolicy> {
        self.policy
    }

    /// The signatures of a contract that was proposed with [`Action::ProposeContract`].
    pub fn agreement(&self, contract: &ContractId) -> Option<&Agreement> {
        self.agreements.get(contract).map(|agreement| &**agreement)
    }

    /// The signatures of all proposed contracts, confirmed or not, in id order.
    pub fn agreements(&self) -> impl Iterator<Item = (&ContractId, &Agreement)> {
        self.agreements.iter().map(|(id, agreement)| (id, &**agreement))
    }

    /// The number of stored endorsements, which never decreases.
    pub fn endorsement_count(&self) -> usize {
        self.endorsements.len()
    }

    /// Whether the key may act on every asset without a grant: a gateway, or an admin of a cluster that one
    /// party founded.
    pub fn is_unrestricted(&self, key: &PublicKey) -> bool {
        !self.joint && (self.gateways.contains(key) || self.admins.contains(key))
    }

    /// The scopes on which a key has a role: the whole ledger first, then prefixes, then single assets.
    pub fn scopes(&self, key: &PublicKey, role: Role) -> impl Iterator<Item = &Scope> {
        let key = *key;
        let scope = Scope::All {};
        let from = self.grants.range(Grant { key, role, scope }..);
        from.take_while(move |grant| (grant.key, grant.role) == (key, role))
            .map(|grant| &grant.scope)
    }

    /// Whether a key has any grant.
    pub fn has_grants(&self, key: &PublicKey) -> bool {
        Role::ALL
            .iter()
            .any(|role| self.scopes(key, *role).next().is_some())
    }

    /// Whether a key has a role that only the admins can grant.
    pub(crate) fn is_appointed(&self, key: &PublicKey) -> bool {
        let mut roles = Role::ALL.iter().filter(|role| !role.is_granted_by_operator());
        roles.any(|role| self.scopes(key, *role).next().is_some())
    }

    /// Whether a key has a role on all of a scope.
    pub fn holds_on(&self, key: &PublicKey, role: Role, scope: &Scope) -> bool {
        // A key may have many single-asset scopes, so only the wider scopes are scanned.
        let mut wide = self
            .scopes(key, role)
            .take_while(|held| !matches!(held, Scope::Asset { .. }));
        wide.any(|held| held.covers(scope))
            || self.grants.contains(&Grant {
                key: *key,
                role,
                scope: scope.clone(),
            })
    }

    /// Whether a key has a role on an asset.
    pub fn holds(&self, key: &PublicKey, role: Role, asset: &AssetId) -> bool {
        self.holds_on(key, role, &Scope::Asset { asset: asset.clone() })
    }

    /// The pending action with this digest, unless it has expired.
    pub fn pending(&self, action: &Digest, now: Timestamp) -> Option<&Pending> {
        self.pending.get(action).filter(|pending| pending.expires >= now)
    }
}

/// An action that awaits more signatures.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pending {
    pub(crate) action: Arc<Action>,
    pub(crate) bytes: u64,
    pub(crate) expires: Timestamp,
    /// Each signer's nonce, expiry and signature.
    pub(crate) signatures: BTreeMap<PublicKey, ((Nonce, Timestamp), Signature)>,
}

canonical_struct!(Pending {
    action,
    bytes,
    expires,
    signatures
});

impl Pending {
    /// An action that nobody has signed yet.
    pub(crate) fn new(action: &Action, now: Timestamp) -> Pending {
        Pending {
            action: Arc::new(action.clone()),
            bytes: action.to_bytes().len() as u64,
            expires: now.plus(PENDING_MS),
            signatures: BTreeMap::new(),
        }
    }

    /// The action to be signed.
    pub fn action(&self) -> &Action {
        &self.action
    }

    /// The last time at which the action accepts signatures.
    pub fn expires(&self) -> Timestamp {
        self.expires
    }

    /// The keys that have signed.
    pub fn signers(&self) -> impl Iterator<Item = &PublicKey> {
        self.signatures.keys()
    }

    /// Rebuilds a signer's envelope. A cosigner's envelope verifies only if its action is replaced by the
    /// [`Action::Cosign`].
    pub fn envelope(&self, signer: &PublicKey) -> Option<Envelope> {
        let ((nonce, not_after), signature) = *self.signatures.get(signer)?;
        Some(Envelope {
            signer: *signer,
            nonce,
            not_after,
            action: Action::clone(&self.action),
            signature,
        })
    }
}

/// Both sides' signatures of a contract.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Agreement {
    /// The notice period in epochs.
    pub notice: u64,
    /// The side that has to confirm.
    pub offered_to: AssetId,
    /// The envelope with the [`Action::ProposeContract`].
    pub proposal: Envelope,
    /// The envelope with the [`Action::ConfirmContract`], once it has taken effect.
    pub confirmation: Option<Envelope>,
}

impl Agreement {
    /// Whether the proposal named its `valid_from`.
    pub(crate) fn is_dated(&self) -> bool {
        !matches!(&self.proposal.action, Action::ProposeContract { terms, .. } if terms.valid_from.is_none())
    }
}

canonical_struct!(Agreement {
    notice,
    offered_to,
    proposal,
    confirmation
});

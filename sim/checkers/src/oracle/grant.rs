//! Grants, scopes and the sealing policy (docs/internals/rules.md, section 8).

use std::fmt;

use super::digest::{Hash, Key};

/// The assets that a role applies to.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Scope {
    /// Every asset.
    All,
    /// The ids with this prefix.
    Prefix(String),
    /// One asset.
    Asset(String),
}

impl Scope {
    /// Whether every id in `other` is in this scope.
    pub fn includes(&self, other: &Scope) -> bool {
        match (self, other) {
            (Scope::All, _) => true,
            (Scope::Prefix(prefix), Scope::Prefix(id) | Scope::Asset(id)) => id.starts_with(prefix),
            _ => self == other,
        }
    }
}

impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Scope::All => f.write_str("*"),
            Scope::Prefix(prefix) if !prefix.ends_with('/') => write!(f, "{prefix}*"),
            Scope::Prefix(text) | Scope::Asset(text) => f.write_str(text),
        }
    }
}

/// A role that a key holds.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Grant {
    /// The key that holds the role.
    pub key: Key,
    /// `operator`, `metering`, `member`, `reader` or `auditor`.
    pub role: String,
    /// The assets that the role applies to.
    pub scope: Scope,
}

/// The sealing policy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Policy {
    /// Whether nodes seal epochs automatically.
    pub auto: bool,
    /// The grace period before nodes seal, in epochs.
    pub grace: u64,
    /// The correction window, in epochs.
    pub window: u64,
}

/// An action that changes keys, roles, the policy or a pending action.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AccessChange {
    /// Adds a grant.
    Grant(Grant),
    /// Removes a grant.
    Revoke(Grant),
    /// Replaces the admins.
    SetAdmins(Vec<Key>),
    /// Revokes the first key, and passes its rights to the second.
    ReplaceKey(Key, Option<Key>),
    /// Replaces the policy.
    SetPolicy(Policy),
    /// Sets the limits of a key, or the defaults: whether to reset them first, and the new values by name.
    SetLimits(Option<Key>, bool, Vec<(String, u64)>),
    /// Removes the signer's signature of the action with this digest.
    Withdraw(Hash),
}

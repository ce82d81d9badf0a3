//! The keys that are valid in a ledger, in the form that a request for a recovery carries.

use std::collections::{BTreeMap, BTreeSet};

use config::identity::key_x;
use ledger::{Grant, Ledger, PublicKey};
use serde::{Deserialize, Serialize};

/// A role that a key holds on a scope.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HeldRole {
    /// The holder.
    pub key: PublicKey,
    /// The role's name.
    pub role: String,
    /// The assets, as `gridseal role` takes them.
    pub scope: String,
}

impl From<&Grant> for HeldRole {
    fn from(grant: &Grant) -> HeldRole {
        HeldRole {
            key: grant.key,
            role: grant.role.as_str().to_owned(),
            scope: grant.scope.to_string(),
        }
    }
}

/// The rights of all keys but the nodes'.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Rights {
    pub(super) admins: BTreeSet<PublicKey>,
    pub(super) gateways: BTreeSet<PublicKey>,
    pub(super) grants: BTreeSet<HeldRole>,
}

impl Rights {
    pub(super) fn of(ledger: &Ledger) -> Rights {
        let access = ledger.access();
        Rights {
            admins: access.admins().clone(),
            gateways: access.gateways().clone(),
            grants: access.grants().iter().map(HeldRole::from).collect(),
        }
    }

    /// The keys that have any right.
    pub(super) fn keys(&self) -> BTreeSet<PublicKey> {
        let holders = self.grants.iter().map(|grant| &grant.key);
        self.admins
            .iter()
            .chain(&self.gateways)
            .chain(holders)
            .copied()
            .collect()
    }

    /// A heading, and a line for each key.
    pub(super) fn describe(&self) -> Vec<String> {
        let mut by_key: BTreeMap<PublicKey, Vec<String>> = BTreeMap::new();
        for (keys, right) in [(&self.admins, "admin"), (&self.gateways, "gateway")] {
            for key in keys {
                by_key.entry(*key).or_default().push(right.to_owned());
            }
        }
        for HeldRole { key, role, scope } in &self.grants {
            by_key
                .entry(*key)
                .or_default()
                .push(format!("{role} on {scope:?}"));
        }
        if by_key.is_empty() {
            return Vec::new();
        }

        let mut lines = vec!["Keys that will be valid:".to_owned()];
        for (key, rights) in by_key {
            // Another admin's request may have put control characters into a role's name.
            let rights = rights.join(", ").replace(char::is_control, " ");
            lines.push(format!("  {}  {rights}", key_x(&key)));
        }
        lines
    }
}

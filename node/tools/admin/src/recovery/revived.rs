//! Finds the keys and grants that a newer disk has revoked, and that a recovery would make valid again.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use causes::Cause;
use ledger::{Action, Ledger, NodeId, PublicKey};
use serde::Serialize;

use super::rights::{HeldRole, Rights};

/// The rights that a recovery would give back.
#[derive(Debug, Default, PartialEq, Eq, Serialize)]
pub struct RevivedKeys {
    /// The disks that have revoked them.
    pub disks: BTreeSet<PathBuf>,
    /// Grants whose keys are still valid.
    pub grants: BTreeSet<HeldRole>,
    /// Revoked keys, in the order in which to revoke them again. Admins come last, because they sign that.
    pub keys: Vec<RevokedKey>,
    /// Voters whose planned key is revoked, each with its newer key, unless it was removed.
    pub nodes: BTreeMap<NodeId, Option<PublicKey>>,
    /// Keys that are still valid, but no admins any more.
    pub former_admins: BTreeSet<PublicKey>,
    /// The admins of the newer disk, if there are former ones.
    pub admins: BTreeSet<PublicKey>,
}

/// A key that was revoked for good.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct RevokedKey {
    /// The revoked key.
    pub key: PublicKey,
    /// The key that has taken its place.
    pub successor: Option<PublicKey>,
}

impl Cause for RevivedKeys {
    const NAMES: &'static [&'static str] = &["revived-keys"];

    fn name(&self) -> &'static str {
        Self::NAMES[0]
    }
}

/// What the lost actions of one disk tell about its revocations.
#[derive(Debug, Default)]
pub(super) struct Revocations {
    grants: BTreeSet<HeldRole>,
    successors: BTreeMap<PublicKey, PublicKey>,
}

impl Revocations {
    pub(super) fn note(&mut self, action: &Action) {
        match action {
            Action::Revoke { grant } => {
                self.grants.insert(grant.into());
            }
            Action::ReplaceKey { old, new: Some(new) } => {
                self.successors.insert(*old, *new);
            }
            _ => {}
        }
    }

    /// The first of a key's successors that is among the `valid` keys.
    fn successor(&self, key: &PublicKey, valid: &BTreeSet<PublicKey>) -> Option<PublicKey> {
        // Refused replacements are listed too, and may form a circle.
        let chain = std::iter::successors(self.successors.get(key), |key| self.successors.get(*key));
        chain
            .take(self.successors.len())
            .find(|key| valid.contains(*key))
            .copied()
    }
}

/// A disk that has actions which the source lacks.
pub(super) struct Newer<'a> {
    pub(super) disk: &'a Path,
    pub(super) ledger: &'a Ledger,
    pub(super) revocations: &'a Revocations,
    /// Whether it has all that the source has confirmed. Otherwise it may lack a right that it never knew.
    pub(super) extends_source: bool,
}

impl RevivedKeys {
    /// Adds what a disk has revoked of the source's `rights`, and of the new `voters`' keys.
    pub(super) fn add(&mut self, rights: &Rights, voters: &BTreeMap<NodeId, PublicKey>, newer: &Newer<'_>) {
        let current = Rights::of(newer.ledger);
        let revoked = newer.ledger.access().revoked();
        let mut has_revoked = false;

        for grant in rights.grants.difference(&current.grants) {
            let was_revoked = newer.extends_source || newer.revocations.grants.contains(grant);
            if was_revoked && !revoked.contains(&grant.key) {
                self.grants.insert(grant.clone());
                has_revoked = true;
            }
        }

        for key in revoked_keys(rights, &current, newer) {
            if self.keys.iter().all(|known| known.key != key.key) {
                self.keys.push(key);
            }
            has_revoked = true;
        }
        self.keys
            .sort_by_key(|revoked| rights.admins.contains(&revoked.key));

        for admin in rights.admins.difference(&current.admins) {
            if newer.extends_source && !revoked.contains(admin) {
                self.former_admins.insert(*admin);
                self.admins.clone_from(&current.admins);
                has_revoked = true;
            }
        }

        for (node, key) in voters {
            if newer.ledger.revoked_keys().contains(key) {
                self.nodes
                    .insert(*node, newer.ledger.node_keys().get(node).copied());
                has_revoked = true;
            }
        }

        if has_revoked {
            self.disks.insert(newer.disk.to_owned());
        }
    }
}

fn revoked_keys(rights: &Rights, current: &Rights, newer: &Newer<'_>) -> Vec<RevokedKey> {
    let valid = current.keys();
    let mut found = Vec::new();
    for key in rights.keys().intersection(newer.ledger.access().revoked()) {
        found.push(RevokedKey {
            key: *key,
            successor: newer.revocations.successor(key, &valid),
        });
    }

    // The last admin can't be revoked without a successor, which a snapshot doesn't name.
    let taken = BTreeSet::from_iter(found.iter().filter_map(|revoked| revoked.successor));
    let mut new_admins = current
        .admins
        .difference(&rights.admins)
        .filter(|admin| !taken.contains(*admin));
    for revoked in &mut found {
        if revoked.successor.is_none() && rights.admins.contains(&revoked.key) {
            revoked.successor = new_admins.next().copied();
        }
    }
    found
}

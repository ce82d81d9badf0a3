//! Changes grants, admins and keys.

use crate::crypto::key::PublicKey;
use crate::log::refusal::Refusal;
use crate::model::role::Grant;
use crate::state::ledger::Ledger;
use std::collections::BTreeSet;

impl Ledger {
    /// Gives a key a role. Granting it again changes nothing.
    pub(crate) fn grant(&mut self, grant: &Grant) -> Result<(), Refusal> {
        self.check_usable(&grant.key)?;
        self.access.grants.insert(grant.clone());
        Ok(())
    }

    /// Takes back exactly this grant. A mistyped one is refused, so that it can't pass for a revocation.
    pub(crate) fn revoke(&mut self, grant: &Grant) -> Result<(), Refusal> {
        match self.access.grants.remove(grant) {
            true => Ok(()),
            false => Err(Refusal::UnknownGrant {
                role: grant.role,
                scope: grant.scope.clone(),
            }),
        }
    }

    pub(crate) fn set_admins(&mut self, admins: &BTreeSet<PublicKey>) -> Result<(), Refusal> {
        if admins.is_empty() {
            return Err(Refusal::LastAdmin {});
        }
        admins.iter().try_for_each(|key| self.check_usable(key))?;
        self.access.admins.clone_from(admins);
        Ok(())
    }

    /// Revokes a key for good, with its signatures of pending actions, and passes its rights on to the new key.
    pub(crate) fn replace_key(&mut self, old: &PublicKey, new: Option<&PublicKey>) -> Result<(), Refusal> {
        let has_rights = |key| {
            let access = &self.access;
            access.admins.contains(key) || access.gateways.contains(key) || access.has_grants(key)
        };
        if !has_rights(old) {
            return Err(Refusal::UnknownKey {});
        }
        match new {
            // Two admins must not become one by a replacement.
            Some(new) if has_rights(new) => return Err(Refusal::KeyTaken {}),
            Some(new) => self.check_usable(new)?,
            None if self.access.admins.iter().eq([old]) => return Err(Refusal::LastAdmin {}),
            None => {}
        }
        let access = &mut *self.access;
        for keys in [&mut access.admins, &mut access.gateways] {
            if keys.remove(old) {
                keys.extend(new);
            }
        }
        let held: Vec<Grant> = access.grants.extract_if(.., |grant| grant.key == *old).collect();
        let passed = held
            .into_iter()
            .filter_map(|grant| Some(Grant { key: *new?, ..grant }));
        access.grants.extend(passed);
        access.pending.retain(|_, pending| {
            pending.signatures.remove(old);
            !pending.signatures.is_empty()
        });
        access.revoked.insert(*old);
        Ok(())
    }

    /// A revoked key gets no rights again, and a node's key gets none besides its own.
    fn check_usable(&self, key: &PublicKey) -> Result<(), Refusal> {
        match self.access.revoked.contains(key) || self.membership.is_revoked(key) || self.is_node(key) {
            true => Err(Refusal::KeyTaken {}),
            false => Ok(()),
        }
    }
}

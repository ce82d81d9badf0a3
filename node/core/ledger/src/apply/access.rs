//! Changes grants, admins and keys. No change removes the last admin, and a revoked key never gets rights
//! again.

use crate::base::units::{EPOCHS, Epoch};
use crate::crypto::key::PublicKey;
use crate::log::event::Event;
use crate::log::refusal::Refusal;
use crate::model::asset::{Handle, ROOT_HANDLE};
use crate::model::role::{Grant, Role};
use crate::state::ledger::{ApplyContext, Ledger};
use std::collections::BTreeSet;

impl Ledger {
    /// Gives a key a role. Granting it again changes nothing.
    pub(crate) fn grant(&mut self, grant: &Grant) -> Result<(), Refusal> {
        self.check_usable(&grant.key)?;
        self.access.grants.insert(grant.clone());
        Ok(())
    }

    /// Revokes exactly this grant. An unknown grant is refused, so that a typo isn't mistaken for a
    /// revocation.
    pub(crate) fn revoke(&mut self, grant: &Grant) -> Result<(), Refusal> {
        if !self.access.grants.remove(grant) {
            return Err(Refusal::UnknownGrant {
                role: grant.role,
                scope: grant.scope.clone(),
            });
        }
        Ok(())
    }

    /// The pairs of an asset and a future upstream that end with this grant of `member`: its key operates the
    /// asset and not the upstream, and no other grant makes an operator of the asset a member.
    pub(crate) fn links_granted_by(&self, grant: &Grant) -> Vec<(Handle, Handle)> {
        let mut links = Vec::new();
        if !self.has_safeguards() || grant.role != Role::Member {
            return links;
        }

        let future = (self.epoch_after(0).get(), EPOCHS);
        let operates = |key: &PublicKey, asset| self.access.holds(key, Role::Operator, self.assets.id(asset));
        let groups = self.assets.ordered().filter(|(id, group)| {
            *group != ROOT_HANDLE && grant.scope.contains(id) && !operates(&grant.key, *group)
        });

        for (id, group) in groups {
            for &member in &self.assets.get(group).downstream {
                let has_future_link = || {
                    let future_links = self.assets.links_within(member, future);
                    future_links.iter().any(|(links, _)| links.names(group))
                };
                let also_allows = |other: &Grant| {
                    other != grant
                        && other.role == Role::Member
                        && other.scope.contains(id)
                        && operates(&other.key, member)
                };

                if operates(&grant.key, member)
                    && has_future_link()
                    && !self.access.grants.iter().any(also_allows)
                {
                    links.push((member, group));
                }
            }
        }
        links
    }

    /// Replaces the upstreams found by [`Ledger::links_granted_by`] with the root, from an epoch on.
    pub(crate) fn end_links(&mut self, work: &mut ApplyContext, grant: &Grant, valid_from: Epoch) {
        for (member, group) in self.links_granted_by(grant) {
            let replaced = |upstream| if upstream == group { ROOT_HANDLE } else { upstream };
            for (links, (first, _)) in self.assets.links_within(member, (valid_from.get(), EPOCHS)) {
                let first = Epoch::new(first).unwrap_or(valid_from);
                self.assets.link_from(
                    member,
                    links.from().map(replaced),
                    links.to().map(replaced),
                    first,
                );
                self.assets.get_mut(member).asset.rule = self.rule_in(self.assets.id(member), first);
            }

            self.allocations.forget();
            self.seal_progress
                .terms_changed(work.index, valid_from.get()..EPOCHS, &[member, group]);
            let [asset, upstream] = [member, group].map(|handle| self.assets.id(handle).clone());
            work.event(Event::LinkEnded {
                asset,
                upstream,
                valid_from,
            });
        }
    }

    /// Whether a key's grants prevent it from replacing another key or becoming a node key. Under rules 3,
    /// roles that operators can grant are ignored; otherwise any operator could block the admins.
    pub(crate) fn is_taken_by_grants(&self, key: &PublicKey) -> bool {
        if self.has_safeguards() {
            self.access.is_appointed(key)
        } else {
            self.access.has_grants(key)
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

    /// Revokes a key permanently, with its signatures of pending actions, and passes its rights on to the new
    /// key.
    pub(crate) fn replace_key(&mut self, old: &PublicKey, new: Option<&PublicKey>) -> Result<(), Refusal> {
        self.check_key_replacement(old, new)?;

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
        self.budgets.replace_key(old, new);
        Ok(())
    }

    /// Checks that `old` has rights, that `new` may take them over, and that an admin remains.
    fn check_key_replacement(&self, old: &PublicKey, new: Option<&PublicKey>) -> Result<(), Refusal> {
        let is_listed = |key| self.access.admins.contains(key) || self.access.gateways.contains(key);
        if !is_listed(old) && !self.access.has_grants(old) {
            return Err(Refusal::UnknownKey {});
        }

        match new {
            // Replacing a key must not merge two admins into one.
            Some(new) if new == old || is_listed(new) || self.is_taken_by_grants(new) => {
                Err(Refusal::KeyTaken {})
            }
            Some(new) => self.check_usable(new),
            None if self.access.admins.iter().eq([old]) => Err(Refusal::LastAdmin {}),
            None => Ok(()),
        }
    }

    /// Refuses revoked keys and node keys, which can't be given rights.
    fn check_usable(&self, key: &PublicKey) -> Result<(), Refusal> {
        if self.access.revoked.contains(key) || self.membership.is_revoked(key) || self.is_node(key) {
            return Err(Refusal::KeyTaken {});
        }
        Ok(())
    }
}

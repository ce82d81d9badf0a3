//! Keeps pools whole under rules 6 (docs/internals/rules.md, "Whole pools").
//!
//! These checks run when an action is executed, so neither a race nor a wait for signatures gets past them.
//! They judge only what the action changes, so that a pool that earlier rules let break can still be mended.

mod place;

use crate::base::epoch_set::EpochSet;
use crate::base::units::{EPOCHS, Epoch};
use crate::log::batch::NewContract;
use crate::log::refusal::Refusal;
use crate::model::asset::AssetId;
use crate::model::contract::pool::{Crowded, Member, Stay};
use crate::model::contract::{ContractId, Status, Terms};
use crate::state::ledger::Ledger;
use std::collections::BTreeSet;

impl Ledger {
    /// Checks a contract that is to be added.
    pub(super) fn check_pool_of_new(
        &self,
        terms: &Terms,
        status: Status,
        priority: i64,
    ) -> Result<(), Refusal> {
        let new = self.new_member(terms, status, priority);
        self.check_shares(new.as_slice())
    }

    /// Checks the contracts of a batch, each with the earlier ones.
    pub(super) fn check_pools_of_batch(&self, items: &[NewContract]) -> Result<(), Refusal> {
        let mut positions = Vec::new();
        let mut new = Vec::new();
        for (item, position) in items.iter().zip(0..) {
            if let Some(member) = self.new_member(&item.terms, item.status, item.priority) {
                positions.push(position);
                new.push(member);
            }
        }
        if self.check_shares(&new).is_ok() {
            return Ok(());
        }

        // Each item only adds shares, so bisection finds the first that doesn't fit.
        let places = Vec::from_iter(0..new.len());
        let first = places.partition_point(|last| self.check_shares(&new[..=*last]).is_ok());

        // The refusal names the first contract with an excess, which should be this item's.
        let mut refused = new[..=first].to_vec();
        refused.rotate_right(1);
        self.check_shares(&refused)
            .map_err(|refusal| refusal.of_item(positions[first]))
    }

    /// Checks deferred contracts that are to begin earlier, with the `valid_from` of these terms.
    pub(super) fn check_pools_of_advanced<'a>(
        &self,
        terms: impl IntoIterator<Item = &'a Terms>,
    ) -> Result<(), Refusal> {
        let advance = |terms: &Terms| Some(self.member(&terms.id)?.starting(terms.valid_from?));
        self.check_shares(&Vec::from_iter(terms.into_iter().filter_map(advance)))
    }

    /// Checks a contract that is to have this status from an epoch on.
    pub(super) fn check_pool_of_status(
        &self,
        id: &ContractId,
        status: Status,
        valid_from: Epoch,
    ) -> Result<(), Refusal> {
        let Some(before) = self.member(id) else {
            return Ok(());
        };
        let after = before.clone().with_status(status, valid_from);

        self.check_revival(&before, &after)?;
        self.check_shares(&[after])
    }

    /// Checks a merit order of these contracts, which `owner` owns, from an epoch on.
    ///
    /// # Errors
    /// The order would split a pool, or bring together shares of more than 100 %.
    pub fn check_pools_of_order(
        &self,
        owner: &AssetId,
        listed: &[ContractId],
        valid_from: Epoch,
    ) -> Result<(), Refusal> {
        let members = self.members_of(owner);
        let pooled = Crowded::by_members(members.iter());

        let mut changed = Vec::new();
        for (id, priority) in listed.iter().zip(1..) {
            let Some(member) = self.member(id) else {
                continue;
            };
            if self.has_lapsed(&member.terms.id) {
                continue;
            }

            // No two listed contracts get one priority, so a contract that moves leaves all others behind.
            let left = member
                .stays(valid_from.get()..EPOCHS)
                .filter(|stay| stay.pool.priority != priority)
                .find_map(|stay| pooled.during(&stay).next());
            if let Some(epochs) = left {
                return Err(split(&member, epochs.start));
            }
            changed.push(member.with_priority(priority, valid_from));
        }
        self.check_shares(&changed)
    }

    /// Refuses a later end if the contract would come back apart from its pool, which has moved meanwhile.
    fn check_revival(&self, before: &Member<'_>, after: &Member<'_>) -> Result<(), Refusal> {
        let revived = before.lifetime().end..after.lifetime().end;
        if before.lifetime().is_empty() || revived.is_empty() {
            return Ok(());
        }

        let last = revived.start - 1;
        for other in self.members_of(&before.terms.asset) {
            // An order may part a contract from its successor, because the two don't overlap yet.
            let is_of_pool = if other.lifetime().start > last {
                other.ever_has_place_of(before)
            } else {
                other.lifetime().contains(&last) && other.pool_in(last) == before.pool_in(last)
            };
            if !is_of_pool {
                continue;
            }

            for own in after.stays(revived.clone()) {
                if let Some(apart) = other.stays(own.epochs).find(|stay| stay.pool != own.pool) {
                    return Err(split(before, apart.epochs.start));
                }
            }
        }
        Ok(())
    }

    /// Refuses changed contracts if one of them brings its share into a pool that then has more than 100 %.
    fn check_shares(&self, changed: &[Member<'_>]) -> Result<(), Refusal> {
        let mut entered = Vec::new();
        for member in changed.iter().filter(|member| member.least_share() > 0) {
            let before = self.member(&member.terms.id);
            let stays = new_stays(before.as_ref(), member);
            entered.extend(stays.into_iter().map(|stay| (member, stay)));
        }

        let owners = BTreeSet::from_iter(entered.iter().map(|(_, stay)| stay.pool.owner));
        let ids = BTreeSet::from_iter(changed.iter().map(|member| &member.terms.id));
        let mut unchanged = Vec::from_iter(owners.into_iter().flat_map(|owner| self.members_of(owner)));
        unchanged.retain(|member| !ids.contains(&member.terms.id));
        let excess = Crowded::by_shares(unchanged.iter().chain(changed));

        for (member, stay) in &entered {
            if let Some(epochs) = excess.during(stay).next() {
                return Err(Refusal::SharesExceeded {
                    contract: member.terms.id.clone(),
                    epoch: Epoch::new(epochs.start).unwrap_or_default(),
                });
            }
        }
        Ok(())
    }

    /// The PPA with this id. `None` unless it is shared and rules 6 are in force, which exempts it from all
    /// checks.
    fn member(&self, id: &ContractId) -> Option<Member<'_>> {
        if !self.has_rules_6() {
            return None;
        }
        Member::of(self.contracts.named(id)?)
    }

    /// Like [`Ledger::member`], for a contract that is to be added.
    fn new_member<'a>(&self, terms: &'a Terms, status: Status, priority: i64) -> Option<Member<'a>> {
        if !self.has_rules_6() {
            return None;
        }
        let member = Member::new(terms, status, priority)?;
        Some(member.starting(self.first_epoch_of(terms)))
    }

    /// The shared contracts that an asset owns, oldest first, except for lapsed proposals.
    fn members_of(&self, owner: &AssetId) -> Vec<Member<'_>> {
        let Some(owner) = self.assets.handle(owner.as_str()) else {
            return Vec::new();
        };
        let owned = self.assets.get(owner).contracts.iter();
        let members = owned.filter_map(|number| Member::of(self.contracts.get(*number)));
        members
            .filter(|member| !self.has_lapsed(&member.terms.id))
            .collect()
    }
}

/// Where a contract is served after a change, but wasn't served in the same pool before.
fn new_stays<'a>(before: Option<&Member<'_>>, after: &Member<'a>) -> Vec<Stay<'a>> {
    let mut new = Vec::new();
    for Stay { pool, epochs } in after.served() {
        let mut remaining = EpochSet::default();
        remaining.insert(epochs);
        for old in before.into_iter().flat_map(Member::served) {
            if old.pool.priority == pool.priority {
                remaining.remove(old.epochs);
            }
        }
        new.extend(remaining.ranges().map(|epochs| Stay { pool, epochs }));
    }
    new
}

fn split(member: &Member<'_>, epoch: u64) -> Refusal {
    Refusal::PoolSplit {
        contract: member.terms.id.clone(),
        epoch: Epoch::new(epoch).unwrap_or_default(),
    }
}

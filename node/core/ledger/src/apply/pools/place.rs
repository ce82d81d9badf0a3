//! Gives a new contract that asks for it the place of its owner's pool.

use crate::log::action::Action;
use crate::log::refusal::Refusal;
use crate::model::contract::pool::Member;
use crate::model::contract::{LAST_PRIORITY, Status};
use crate::state::ledger::Ledger;
use std::collections::BTreeSet;

impl Ledger {
    /// Replaces the priorities `pool` and `last` with numbers. Returns `None` if the action has neither.
    pub(in crate::apply) fn with_priorities(&self, action: &Action) -> Result<Option<Action>, Refusal> {
        let next = self.epoch_after(0);
        if !self.has_rules_6() || !action.joins_pool() {
            return Ok(self.with_last_priority(action, next));
        }

        let mut placed = action.clone();
        let (first, terms, priority) = match &mut placed {
            Action::AddContract { terms, priority, .. } => (self.first_epoch_of(terms), terms, priority),
            Action::ProposeContract { terms, priority, .. } => {
                (terms.valid_from.unwrap_or(next), terms, priority)
            }
            _ => return Ok(None),
        };
        // Any other contract keeps the placeholder, and is refused as out of range.
        let Some(new) = Member::new(terms, Status::Active, *priority) else {
            return Ok(None);
        };

        if let Some(of_pool) = self.priority_of_pool(&new.starting(first))? {
            *priority = of_pool;
            return Ok(Some(placed));
        }

        // A backdated contract also competes with those that have ended since.
        *priority = LAST_PRIORITY;
        Ok(self.with_last_priority(&placed, first.min(next)))
    }

    /// `None` if the owner has never shared in this direction.
    fn priority_of_pool(&self, new: &Member<'_>) -> Result<Option<i64>, Refusal> {
        let lifetime = new.lifetime();
        let wanted = new.pool_in(lifetime.start);
        let mut members = self.members_of(wanted.owner);
        members.retain(|member| member.terms.direction == wanted.direction && !member.lifetime().is_empty());

        let stays = members.iter().flat_map(|member| member.stays(lifetime.clone()));
        let pools = BTreeSet::from_iter(stays.map(|stay| stay.pool));
        if pools.len() > 1 || pools.iter().any(|pool| pool.is_fixed != wanted.is_fixed) {
            return Err(Refusal::NoSinglePool {
                contract: new.terms.id.clone(),
            });
        }

        // Even if it overlaps none, a later contract may overlap both it and those, and then needs them to
        // have one priority.
        let of_newest = members.last().map(|member| member.pool_in(lifetime.start));
        Ok(pools.first().copied().or(of_newest).map(|pool| pool.priority))
    }
}

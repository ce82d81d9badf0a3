//! Seals a whole epoch under rules 2 and later: books all trades first, then seals each due asset once, from
//! the leaves to the root.

use std::collections::BTreeSet;

use super::Part;
use crate::base::radix_map::RadixMap;
use crate::base::units::Epoch;
use crate::crypto::leaf_cache::LeafHashCache;
use crate::log::event::Event;
use crate::log::outcome::Held;
use crate::log::refusal::Refusal;
use crate::model::asset::{Handle, ROOT_HANDLE};
use crate::model::seal::SealRef;
use crate::sealing::queue::Queue;
use crate::state::allocation_cache::EpochAllocation;
use crate::state::ledger::{ApplyContext, Ledger};

/// The assets to seal, or `None` for all.
type Scope<'a> = Option<&'a BTreeSet<Handle>>;

/// The root is never sealed.
fn within(scope: Scope<'_>, asset: Handle) -> bool {
    asset != ROOT_HANDLE && scope.is_none_or(|scope| scope.contains(&asset))
}

impl Ledger {
    /// Seals all assets that are due in an epoch within a scope.
    pub(crate) fn seal_epoch_under_current_rules(
        &mut self,
        work: &mut ApplyContext,
        epoch: Epoch,
        scope: Scope<'_>,
    ) -> Result<(Vec<SealRef>, Vec<Held>), Refusal> {
        let allocation = self.allocation_of(epoch)?;
        self.leaves = self.take_leaves(epoch, scope.is_none());
        let unsettled = self.allocations.unsettled(epoch, &allocation);

        // A trade is booked to both of its parties, so all trades come first. Otherwise one would reopen a
        // sealed account.
        self.book_trades(work, &allocation, epoch, scope, unsettled.as_ref());

        // A seal may release an asset that was held, so repeat until a pass seals nothing.
        let mut seals = Vec::new();
        let mut due = self.due(&allocation, epoch, scope, unsettled);
        let refused = loop {
            let sealed_before = seals.len();
            let members = self.with_upstreams(due, epoch, scope);
            let refused = self.close_from_leaves(work, epoch, &members, &mut seals);
            if seals.len() == sealed_before {
                break refused;
            }

            // An asset that was just sealed is due again only if something was booked to it since.
            let to_retry = refused.iter().map(|(asset, _)| *asset).collect();
            due = self.due(&allocation, epoch, scope, Some(to_retry));
        };

        // Later seals skip what is settled, so only a complete seal of the whole epoch may mark it.
        if refused.is_empty() && scope.is_none() {
            self.allocations.settle(epoch, &allocation);
        }
        self.leaves = LeafHashCache::default();

        let mut held = Vec::new();
        for (asset, refusal) in refused {
            let asset = self.assets.id(asset).clone();
            held.push(Held { asset, refusal });
        }
        held.sort_by(|a, b| a.asset.cmp(&b.asset));
        Ok((seals, held))
    }

    /// Closes each asset before its upstreams, because closing books its balance to them. Adds the new seals
    /// to `seals`, and returns the assets that couldn't be closed.
    fn close_from_leaves(
        &mut self,
        work: &mut ApplyContext,
        epoch: Epoch,
        members: &[Handle],
        seals: &mut Vec<SealRef>,
    ) -> Vec<(Handle, Refusal)> {
        work.make_room(members.len());
        seals.reserve(members.len());

        // Trades are booked already, so no asset has to wait for its contract partners.
        let mut queue = Queue::new(self, epoch, members, |_| std::iter::empty());
        let mut pending = Vec::new();
        let mut refused = Vec::new();
        while let Some((rank, asset)) = queue.next() {
            match self.close_due(work, &mut pending, asset, epoch) {
                Ok(Some(seal)) => seals.push(seal),
                Ok(None) => {}
                Err(refusal) => refused.push((asset, refusal)),
            }
            queue.done(rank);
        }

        // Seals are hashed in groups, and the last group must be finished before anything reads its seals.
        self.finish_seals(work, &mut pending, epoch);
        debug_assert!(pending.is_empty(), "every closed asset has its seal");
        refused
    }

    /// Books the outstanding contract and counter statements, by owner in order of their oldest contract. If
    /// the affected owners are known, only they are checked. The markets' deliveries follow.
    fn book_trades(
        &mut self,
        work: &mut ApplyContext,
        allocation: &EpochAllocation,
        epoch: Epoch,
        scope: Scope<'_>,
        unsettled: Option<&BTreeSet<Handle>>,
    ) {
        let mut owners = self.owners_by_oldest_contract(unsettled);
        owners.retain(|owner| within(scope, *owner));

        // Reserve capacity for the seals too, because growing the list later would copy it.
        let open = self.epochs.get(&epoch).map_or(0, |book| book.open.len());
        work.make_room(3 * owners.len() + scope.map_or(open, BTreeSet::len));

        // A seal hashes its statements in the order of booking, so this order is part of the rules.
        for owner in owners {
            self.book_part(work, allocation, epoch, owner, Part::Trades);
        }
        for member in &allocation.members {
            if within(scope, *member) {
                self.book_part(work, allocation, epoch, *member, Part::Market);
            }
        }
    }

    /// The owners in `unsettled`, or those of all contracts if that set isn't known.
    fn owners_by_oldest_contract(&self, unsettled: Option<&BTreeSet<Handle>>) -> Vec<Handle> {
        let oldest = |owner: Handle| self.assets.get(owner).contracts.first().copied();

        if let Some(unsettled) = unsettled {
            let mut owners = Vec::from_iter(unsettled.iter().copied());
            owners.sort_by_key(|owner| oldest(*owner));
            return owners;
        }

        // Contracts are numbered by age, so these need no sorting.
        self.contracts
            .numbered()
            .filter(|(number, record)| oldest(record.owner) == Some(*number))
            .map(|(_, record)| record.owner)
            .collect()
    }

    /// Books one part of an owner's outstanding statements. A refusal is ignored here, because closing the
    /// owner reports it.
    fn book_part(
        &mut self,
        work: &mut ApplyContext,
        allocation: &EpochAllocation,
        epoch: Epoch,
        owner: Handle,
        part: Part,
    ) {
        let Ok(plan) = &self.plan(allocation, owner, epoch, part) else {
            return;
        };
        if plan.drafts.is_empty() || self.check_approvals(owner, epoch).is_err() {
            return;
        }

        for draft in &plan.drafts {
            let statement = self.book_draft(work, epoch, draft);
            work.event(Event::Booked { statement });
        }
        self.note_lifetime_use(epoch, &plan.drafts);
    }

    /// The assets that need closing. Of the assets without open statements, only those in `unsettled` are
    /// examined, if that set is known.
    fn due(
        &self,
        allocation: &EpochAllocation,
        epoch: Epoch,
        scope: Scope<'_>,
        unsettled: Option<BTreeSet<Handle>>,
    ) -> Vec<Handle> {
        let mut due = Vec::new();
        if let Some(book) = self.epochs.get(&epoch) {
            due.extend(book.open.handles().filter(|asset| within(scope, *asset)));
        }

        let candidates = unsettled.unwrap_or_else(|| self.assets_without_open_statements(allocation, epoch));
        for asset in candidates {
            if !within(scope, asset) || self.has_open(asset, epoch) {
                continue;
            }

            let is_due = match self.plan(allocation, asset, epoch, Part::All) {
                Ok(plan) => !plan.drafts.is_empty(),
                // Closing it fails too, which reports it as held.
                Err(_) => true,
            };
            if is_due {
                due.push(asset);
            }
        }
        due
    }

    /// The assets that take part in an epoch, and have no open statement in it.
    fn assets_without_open_statements(&self, allocation: &EpochAllocation, epoch: Epoch) -> BTreeSet<Handle> {
        let book = self.epochs.get(&epoch);
        let journals = book.into_iter().flat_map(|book| book.journals.iter());

        // Include the contracts' owners: one whose trades couldn't be booked may have no journal.
        journals
            .map(|(asset, _)| asset)
            .chain(allocation.owners())
            .chain(allocation.members.iter().copied())
            .filter(|asset| book.is_none_or(|book| !book.open.contains(*asset)))
            .collect()
    }

    /// The given assets and all their transitive upstreams, without duplicates.
    fn with_upstreams(&self, due: Vec<Handle>, epoch: Epoch, scope: Scope<'_>) -> Vec<Handle> {
        let mut members = Vec::new();
        let mut seen = RadixMap::<()>::default();
        let mut stack = due;

        while let Some(asset) = stack.pop() {
            if within(scope, asset) && !seen.contains(asset) {
                seen.entry(asset);
                members.push(asset);
                stack.extend(self.links_in(asset, epoch).upstreams());
            }
        }
        members
    }
}

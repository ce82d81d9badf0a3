//! Seals a whole epoch under rules 2: books all trades first, then seals each due asset once, from the leaves to the root.

use super::Part;
use crate::base::radix_map::RadixMap;
use crate::base::units::Epoch;
use crate::crypto::leaf_cache::LeafHashCache;
use crate::log::event::Event;
use crate::log::outcome::Held;
use crate::log::refusal::Refusal;
use crate::model::asset::{Handle, ROOT_HANDLE};
use crate::model::seal::SealRef;
use crate::sealing::v1::epoch::Queue;
use crate::state::allocation_cache::EpochAllocation;
use crate::state::ledger::{ApplyContext, Ledger};
use std::collections::BTreeSet;

type Scope<'a> = Option<&'a BTreeSet<Handle>>;

fn within(scope: Scope<'_>, asset: Handle) -> bool {
    asset != ROOT_HANDLE && scope.is_none_or(|scope| scope.contains(&asset))
}

impl Ledger {
    /// Seals all assets that are due in an epoch within a scope, under rules 2.
    pub(crate) fn seal_epoch_v2(
        &mut self,
        work: &mut ApplyContext,
        epoch: Epoch,
        scope: Scope<'_>,
    ) -> Result<(Vec<SealRef>, Vec<Held>), Refusal> {
        let allocation = self.allocation_of(epoch)?;
        self.leaves = self.take_leaves(epoch, scope.is_none());
        let unsettled = self.allocations.unsettled(epoch, &allocation);
        self.book_trades(work, &allocation, epoch, scope, unsettled.as_ref());
        let mut due = self.due(&allocation, epoch, scope, unsettled);
        let (mut seals, mut pending) = (Vec::new(), Vec::new());
        loop {
            let (mut held, mut again) = (Vec::new(), BTreeSet::new());
            let before = seals.len();
            let members = self.with_upstreams(due, epoch, scope);
            work.make_room(members.len());
            seals.reserve(members.len());
            // Trades are booked already, so no asset has to wait for its contract partners.
            let mut queue = Queue::new(self, epoch, &members, |_| std::iter::empty());
            while let Some((rank, asset)) = queue.next() {
                match self.close_due(work, &mut pending, asset, epoch) {
                    Ok(Some(seal)) => seals.push(seal),
                    Ok(None) => {}
                    Err(refusal) => {
                        again.insert(asset);
                        held.push(Held {
                            asset: self.assets.id(asset).clone(),
                            refusal,
                        });
                    }
                }
                queue.done(rank);
            }
            self.finish_seals(work, &mut pending, epoch);
            if seals.len() == before {
                if held.is_empty() && scope.is_none() {
                    self.allocations.settle(epoch, &allocation);
                }
                held.sort_by(|a, b| a.asset.cmp(&b.asset));
                self.leaves = LeafHashCache::default();
                return Ok((seals, held));
            }
            // An asset that was just sealed is due again only if something was booked to it since.
            due = self.due(&allocation, epoch, scope, Some(again));
        }
    }

    /// Books the outstanding contract and counter statements, by owner in order of their oldest contract. If the affected owners
    /// are known, only they are checked. The markets' deliveries follow.
    fn book_trades(
        &mut self,
        work: &mut ApplyContext,
        allocation: &EpochAllocation,
        epoch: Epoch,
        scope: Scope<'_>,
        unsettled: Option<&BTreeSet<Handle>>,
    ) {
        let oldest = |owner: Handle| self.assets.get(owner).contracts.first().copied();
        let mut owners: Vec<Handle> = match unsettled {
            Some(owners) => {
                let mut owners = Vec::from_iter(owners.iter().copied());
                owners.sort_by_key(|owner| oldest(*owner));
                owners
            }
            None => {
                let records = self.contracts.numbered();
                let owners = records.filter(|(number, record)| oldest(record.owner) == Some(*number));
                owners.map(|(_, record)| record.owner).collect()
            }
        };
        owners.retain(|owner| within(scope, *owner));
        // Reserve capacity for the seals too, because growing the list later would copy it.
        let open = self.epochs.get(&epoch).map_or(0, |book| book.open.len());
        work.make_room(3 * owners.len() + scope.map_or(open, BTreeSet::len));
        let owners = owners.into_iter().map(|owner| (owner, Part::Trades));
        let members = allocation.members.iter().filter(|member| within(scope, **member));
        for (owner, part) in owners.chain(members.map(|member| (*member, Part::Market))) {
            let Ok(plan) = &self.plan(allocation, owner, epoch, part) else {
                continue; // It is held when it is closed.
            };
            if plan.drafts.is_empty() || self.check_approvals(owner, epoch).is_err() {
                continue;
            }
            for draft in &plan.drafts {
                let statement = self.book_draft(work, epoch, draft);
                work.event(Event::Booked { statement });
            }
            self.spend(epoch, &plan.drafts);
        }
    }

    /// The assets that need closing. Of the assets without open statements, only those in `unsettled` are examined, if that set is
    /// known.
    fn due(
        &self,
        allocation: &EpochAllocation,
        epoch: Epoch,
        scope: Scope<'_>,
        unsettled: Option<BTreeSet<Handle>>,
    ) -> Vec<Handle> {
        let book = self.epochs.get(&epoch);
        let suspects = unsettled.unwrap_or_else(|| {
            let booked = book.into_iter().flat_map(|book| book.journals.iter());
            // Include the contracts' owners: one whose trades couldn't be booked may have no journal.
            booked
                .map(|(asset, _)| asset)
                .chain(allocation.owners())
                .chain(allocation.members.iter().copied())
                .filter(|asset| book.is_none_or(|book| !book.open.contains(*asset)))
                .collect()
        });
        let lacks = |asset: &Handle| {
            let plan = || self.plan(allocation, *asset, epoch, Part::All);
            !self.has_open(*asset, epoch) && plan().map_or(true, |plan| !plan.drafts.is_empty())
        };
        let open = book.into_iter().flat_map(|book| book.open.handles());
        let lacking = suspects
            .into_iter()
            .filter(|asset| within(scope, *asset))
            .filter(lacks);
        open.filter(|asset| within(scope, *asset))
            .chain(lacking)
            .collect()
    }

    /// The given assets and all their transitive upstreams, without duplicates.
    fn with_upstreams(&self, due: Vec<Handle>, epoch: Epoch, scope: Scope<'_>) -> Vec<Handle> {
        let (mut members, mut seen, mut stack) = (Vec::new(), RadixMap::<()>::default(), due);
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

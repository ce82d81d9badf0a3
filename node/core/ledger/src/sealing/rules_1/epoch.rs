//! Seals a whole epoch under rules 1: downstream before upstream, and contract owners before their partners.
//!
//! Passes repeat until one produces no seal. A pass is O(n log n) in the epoch's assets with their upstreams,
//! downstreams and contracts; other assets are never visited. The steps are those of docs/internals/rules.md,
//! "Sealing a whole epoch".

use crate::base::radix_map::RadixMap;
use crate::base::units::Epoch;
use crate::crypto::leaf_cache::LeafHashCache;
use crate::log::outcome::Held;
use crate::model::asset::{Handle, ROOT_HANDLE};
use crate::model::seal::SealRef;
use crate::sealing::queue::Queue;
use crate::state::ledger::{ApplyContext, Ledger};
use std::collections::BTreeSet;

impl Ledger {
    /// Seals all open journals of `epoch` within a scope, under rules 1.
    pub(crate) fn seal_epoch_under_rules_1(
        &mut self,
        work: &mut ApplyContext,
        epoch: Epoch,
        scope: Option<&BTreeSet<Handle>>,
    ) -> (Vec<SealRef>, Vec<Held>) {
        self.leaves = self.take_leaves(epoch, scope.is_none());
        let mut seals = Vec::new();
        loop {
            let pass = self.pass(work, epoch, scope);
            if pass.seals.is_empty() {
                self.leaves = LeafHashCache::default();
                return (seals, pass.held);
            }
            seals.extend(pass.seals);
        }
    }

    /// Step 1: finds the open assets and all assets that sealing them can affect.
    fn concerned(&self, epoch: Epoch, scope: Option<&BTreeSet<Handle>>) -> Vec<Handle> {
        let mut members = Vec::new();
        let mut seen = RadixMap::<()>::default();
        let mut stack: Vec<Handle> = self
            .epochs
            .get(&epoch)
            .map(|book| book.open.handles().collect())
            .unwrap_or_default();
        while let Some(handle) = stack.pop() {
            if handle == ROOT_HANDLE || scope.is_some_and(|scope| !scope.contains(&handle)) {
                continue;
            }
            if !seen.contains(handle) {
                seen.entry(handle);
                members.push(handle);
                stack.extend(self.links_in(handle, epoch).upstreams());
                stack.extend(self.partners(handle, epoch));
            }
        }
        members
    }

    /// The partners of an asset's contracts that are active and valid in the epoch.
    fn partners(&self, owner: Handle, epoch: Epoch) -> impl Iterator<Item = Handle> {
        let contracts = self.assets.get(owner).contracts.iter();
        contracts
            .map(|number| self.contracts.get(*number))
            .filter(move |record| record.served_in(epoch))
            .map(|record| record.partner)
    }

    /// Steps 2 and 3: visits every member once, and seals or skips it.
    fn pass(&mut self, work: &mut ApplyContext, epoch: Epoch, scope: Option<&BTreeSet<Handle>>) -> Pass {
        let members = self.concerned(epoch, scope);
        let mut queue = Queue::new(self, epoch, &members, |owner| self.partners(owner, epoch));
        work.make_room(members.len());

        let mut pass = Pass::default();
        while let Some((rank, handle)) = queue.next() {
            if self.has_open(handle, epoch) {
                match self.make_seal(work, handle, epoch) {
                    Ok(seal) => pass.seals.push(seal),
                    Err(refusal) => pass.held.push(Held {
                        asset: self.assets.id(handle).clone(),
                        refusal,
                    }),
                }
            }
            queue.done(rank);
        }

        pass.held.sort_by(|a, b| a.asset.cmp(&b.asset));
        pass
    }
}

/// The result of a pass. If it created no seal, the assets that it held back stay open.
#[derive(Default)]
struct Pass {
    seals: Vec<SealRef>,
    held: Vec<Held>,
}

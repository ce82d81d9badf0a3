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
use crate::state::ledger::{ApplyContext, Ledger};
use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap};
use std::ops::Range;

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

    /// An asset and everything downstream of it in an epoch.
    pub(crate) fn subtree(&self, top: Handle, epoch: Epoch) -> BTreeSet<Handle> {
        let mut found = BTreeSet::new();
        let mut stack = vec![top];
        while let Some(handle) = stack.pop() {
            if found.insert(handle) {
                let downstream = self.assets.get(handle).downstream.iter().copied();
                stack.extend(downstream.filter(|below| self.links_in(*below, epoch).names(handle)));
            }
        }
        found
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

/// A member's index in id order.
pub(crate) type Rank = u32;

/// A member of a pass.
struct Member {
    handle: Handle,
    /// The number of unfinished direct downstream members.
    pending_below: u32,
    /// The number of unfinished members that own a contract with this member as partner.
    pending_owners: u32,
    done: bool,
    /// The member's distinct upstreams and partners among the members, as indices into [`Queue::links`].
    upstreams: Range<usize>,
    partners: Range<usize>,
}

/// The order of a pass: the free ready member with the least id; if none is free, the ready one with the
/// least id. A member is *ready* once those directly below it are done, and *free* once the owners of its
/// contracts are.
pub(crate) struct Queue {
    /// The members, indexed by rank.
    members: Vec<Member>,
    links: Vec<Rank>,
    /// Ready members that no longer wait as a contract partner. Each is added at most once.
    free: BinaryHeap<Reverse<Rank>>,
    /// Members that were still waiting as a contract partner when they became ready.
    bound: BinaryHeap<Reverse<Rank>>,
}

impl Queue {
    /// Queues each asset once. A contract's partner waits for its owner.
    pub(crate) fn new<P: Iterator<Item = Handle>>(
        ledger: &Ledger,
        epoch: Epoch,
        handles: &[Handle],
        partners: impl Fn(Handle) -> P,
    ) -> Queue {
        // Rank the members by id. Most comparisons are decided by the prefixes, without looking the ids up.
        let id = |handle: Handle| ledger.assets.id(handle);
        let mut order: Vec<(u128, Handle)> = handles
            .iter()
            .map(|handle| (sort_prefix(id(*handle).as_str()), *handle))
            .collect();
        order.sort_unstable_by(|(a_prefix, a), (b_prefix, b)| {
            a_prefix.cmp(b_prefix).then_with(|| id(*a).cmp(id(*b)))
        });
        let mut ranks: RadixMap<Rank> = RadixMap::default();
        for ((_, handle), rank) in order.iter().zip(0..) {
            *ranks.entry(*handle) = rank;
        }

        // All members' links share one vector. `add_links` appends the distinct ranks of those handles that
        // are members, and returns their range.
        let mut links: Vec<Rank> = Vec::with_capacity(handles.len() * 2);
        let mut found = Vec::new();
        let mut add_links = |handles: &mut dyn Iterator<Item = Handle>| {
            found.clear();
            found.extend(handles.filter_map(|handle| ranks.get(handle)));
            found.sort_unstable();
            found.dedup();
            let begin = links.len();
            links.extend_from_slice(&found);
            begin..links.len()
        };
        let mut members: Vec<Member> = Vec::with_capacity(order.len());
        for (_, handle) in order {
            let upstreams = ledger.links_in(handle, epoch).upstreams();
            members.push(Member {
                handle,
                pending_below: 0,
                pending_owners: 0,
                done: false,
                upstreams: add_links(&mut upstreams.into_iter()),
                partners: add_links(&mut partners(handle)),
            });
        }

        // Count what each member waits for.
        for place in 0..members.len() {
            let upstreams = members[place].upstreams.clone();
            let partners = members[place].partners.clone();
            for rank in &links[upstreams] {
                members[*rank as usize].pending_below += 1;
            }
            for rank in &links[partners] {
                members[*rank as usize].pending_owners += 1;
            }
        }

        let mut queue = Queue {
            members,
            links,
            free: BinaryHeap::new(),
            bound: BinaryHeap::new(),
        };
        for (_, rank) in (0..queue.members.len()).zip(0..) {
            queue.enqueue(rank);
        }
        queue
    }

    /// Enqueues a member that has just become ready or free.
    fn enqueue(&mut self, rank: Rank) {
        let member = &self.members[rank as usize];
        if member.done || member.pending_below > 0 {
            return;
        }

        if member.pending_owners == 0 {
            self.free.push(Reverse(rank));
        } else {
            self.bound.push(Reverse(rank));
        }
    }

    /// The next asset to seal. It must be finished before the next call.
    pub(crate) fn next(&mut self) -> Option<(Rank, Handle)> {
        let rank = self.next_rank()?;
        Some((rank, self.members[rank as usize].handle))
    }

    fn next_rank(&mut self) -> Option<Rank> {
        if let Some(Reverse(rank)) = self.free.pop() {
            return Some(rank);
        }
        // No free asset remains, so take the first unfinished one of those that wait for a contract's owner.
        loop {
            let Reverse(rank) = self.bound.pop()?;
            if !self.members[rank as usize].done {
                return Some(rank);
            }
        }
    }

    /// Marks a member as sealed or skipped.
    pub(crate) fn done(&mut self, rank: Rank) {
        let member = &mut self.members[rank as usize];
        member.done = true;
        let upstreams = member.upstreams.clone();
        let partners = member.partners.clone();
        for link in upstreams {
            self.count_down(link, |upstream| &mut upstream.pending_below);
        }
        for link in partners {
            self.count_down(link, |partner| &mut partner.pending_owners);
        }
    }

    /// Decrements a linked member's count of pending dependencies.
    fn count_down(&mut self, link: usize, waits_for: fn(&mut Member) -> &mut u32) {
        let rank = self.links[link];
        let pending = waits_for(&mut self.members[rank as usize]);
        *pending -= 1;
        if *pending == 0 {
            self.enqueue(rank);
        }
    }
}

/// The first sixteen bytes of a name as a sort key. Names that differ in these bytes sort like their keys,
/// because no name contains a NUL.
fn sort_prefix(name: &str) -> u128 {
    let mut bytes = [0; 16];
    let length = name.len().min(bytes.len());
    bytes[..length].copy_from_slice(&name.as_bytes()[..length]);
    u128::from_be_bytes(bytes)
}

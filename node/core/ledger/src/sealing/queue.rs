//! The order in which the assets of an epoch are sealed, under all rules.

use crate::base::radix_map::RadixMap;
use crate::base::units::Epoch;
use crate::model::asset::Handle;
use crate::state::ledger::Ledger;
use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::ops::Range;

/// A member's index in id order.
pub(super) type Rank = u32;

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
pub(super) struct Queue {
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
    pub(super) fn new<P: Iterator<Item = Handle>>(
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
    pub(super) fn next(&mut self) -> Option<(Rank, Handle)> {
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
    pub(super) fn done(&mut self, rank: Rank) {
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

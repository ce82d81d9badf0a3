//! Computes which running nodes can reach each other, and whether they form a majority.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use crate::env::host::{self, Host};
use crate::env::world::World;

/// The running nodes and the version of the link cuts; reachability changes only when these do.
#[derive(Default)]
pub(super) struct Connectivity {
    awake: Vec<u64>,
    cuts_version: u64,
}

impl Connectivity {
    pub(super) fn of(world: &World) -> Self {
        let now = world.now_ms();
        let awake = world.nodes().iter().filter(|host| host.is_awake(now));
        Connectivity {
            awake: awake.map(Host::id).collect(),
            cuts_version: world.net().cuts_version(),
        }
    }

    /// Whether this still describes the world. It runs after every step, so it doesn't allocate.
    pub(super) fn is_current(&self, world: &World) -> bool {
        let now = world.now_ms();
        let awake = world.nodes().iter().filter(|host| host.is_awake(now));
        self.cuts_version == world.net().cuts_version() && awake.map(Host::id).eq(self.awake.iter().copied())
    }

    /// The nodes that cut links alone keep from a majority, even if every node were running.
    pub(super) fn cut_off(world: &World, configs: &[BTreeSet<u64>]) -> BTreeSet<u64> {
        let all_awake = Connectivity {
            awake: world.nodes().iter().map(Host::id).collect(),
            cuts_version: 0,
        };
        all_awake.isolated(world, configs)
    }

    /// The nodes that can't reach a majority, even through other nodes.
    pub(super) fn isolated(&self, world: &World, configs: &[BTreeSet<u64>]) -> BTreeSet<u64> {
        let connected = connected(world);
        let mut isolated: BTreeSet<u64> = world.nodes().iter().map(Host::id).collect();
        for node in &self.awake {
            let reachable = self.reachable_from(*node, &connected);
            let is_majority =
                |config: &BTreeSet<u64>| 2 * config.intersection(&reachable).count() > config.len();
            if configs.is_empty() || configs.iter().any(is_majority) {
                isolated.remove(node);
            }
        }
        isolated
    }

    /// The running nodes that a node reaches directly or through others, including itself.
    fn reachable_from(&self, node: u64, connected: impl Fn(u64, u64) -> bool) -> BTreeSet<u64> {
        let mut reachable = BTreeSet::from([node]);
        let mut frontier = vec![node];
        while let Some(from) = frontier.pop() {
            for &to in &self.awake {
                if connected(from, to) && reachable.insert(to) {
                    frontier.push(to);
                }
            }
        }
        reachable
    }
}

/// Withholds a value until it has been the same for a while.
#[derive(Default)]
pub(super) struct Debounce<T> {
    value: T,
    since_ms: u64,
}

impl<T: Clone + Default + PartialEq> Debounce<T> {
    /// Returns `value` if it has been the same for `grace_ms`, and the default until then.
    pub(super) fn after(&mut self, grace_ms: u64, now_ms: u64, value: T) -> T {
        if value != self.value {
            self.value = value.clone();
            self.since_ms = now_ms;
        }

        if now_ms >= self.since_ms + grace_ms {
            value
        } else {
            T::default()
        }
    }
}

/// Whether two nodes can talk to each other.
fn connected(world: &World) -> impl Fn(u64, u64) -> bool {
    let cuts = world.net().cuts();
    move |a, b| {
        let a = host::ip(a);
        let b = host::ip(b);
        !cuts.contains(&(a, b)) && !cuts.contains(&(b, a))
    }
}

/// Whether two nodes are linked: packets pass both ways, and one of them can dial the other. The other then
/// gets its connections by asking for a call-back. The promises of progress rely only on such links.
pub(super) fn linked(world: &World) -> impl Fn(u64, u64) -> bool {
    let connected = connected(world);
    let net = world.net();
    move |from, to| {
        let can_dial = net.admits(host::ip(from), host::ip(to));
        let is_called_back = net.admits(host::ip(to), host::ip(from));
        connected(from, to) && (can_dial || is_called_back)
    }
}

/// The largest fully connected set of voters among `nodes` (which must be sorted) that is a majority of every
/// configuration. Ties go to the lowest ids. Nearly always this is the set of all those voters.
pub(super) fn largest_majority(
    nodes: &[u64],
    connected: impl Fn(u64, u64) -> bool,
    configs: &[BTreeSet<u64>],
) -> Option<Vec<u64>> {
    let is_voter = |node: &u64| configs.iter().any(|config| config.contains(node));
    let voters: Vec<u64> = nodes.iter().copied().filter(is_voter).collect();
    let is_quorum = |nodes: &[u64]| {
        let count_in = |config: &BTreeSet<u64>| nodes.iter().filter(|node| config.contains(node)).count();
        !configs.is_empty() && configs.iter().all(|config| 2 * count_in(config) > config.len())
    };
    let is_clique = |nodes: &[u64]| {
        let mut pairs = nodes
            .iter()
            .enumerate()
            .flat_map(|(i, a)| nodes[i + 1..].iter().map(move |b| (*a, *b)));
        pairs.all(|(a, b)| connected(a, b))
    };

    if is_quorum(&voters) && is_clique(&voters) {
        return Some(voters);
    }

    // Try every subset as a bit mask, the largest first. Among sets of equal size, prefer the lower ids,
    // which have the lower bits.
    let mut sets: Vec<u32> = (0..1 << voters.len()).collect();
    sets.sort_by_key(|set| (Reverse(set.count_ones()), Reverse(set.reverse_bits())));
    let chosen = |set: u32| -> Vec<u64> {
        let positions = (0..voters.len()).filter(|position| set & (1 << position) != 0);
        positions.map(|position| voters[position]).collect()
    };
    sets.into_iter()
        .map(chosen)
        .find(|nodes| is_quorum(nodes) && is_clique(nodes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_the_largest_connected_majority_and_prefers_low_ids() {
        let found = |awake: &[u64], cuts: &[(u64, u64)], configs: &[&[u64]]| {
            let configs: Vec<BTreeSet<u64>> = configs
                .iter()
                .map(|config| config.iter().copied().collect())
                .collect();
            let cut = |a, b| cuts.contains(&(a, b)) || cuts.contains(&(b, a));
            largest_majority(awake, |a, b| !cut(a, b), &configs)
        };
        let five: &[&[u64]] = &[&[1, 2, 3, 4, 5]];
        assert_eq!(found(&[1, 2, 3, 4, 5], &[], five), Some(vec![1, 2, 3, 4, 5]));
        assert_eq!(
            found(&[1, 3, 5, 6], &[], five),
            Some(vec![1, 3, 5]),
            "n6 has no vote"
        );
        assert_eq!(found(&[1, 2], &[], five), None);
        assert_eq!(
            found(&[1, 2], &[], &[&[1, 2, 3, 4]]),
            None,
            "half is not a majority"
        );
        assert_eq!(found(&[1, 2, 3], &[(1, 3)], five), None);
        assert_eq!(found(&[1, 2, 3, 4, 5], &[], &[]), None, "there are no voters");
        // Either n5 or n4 must be left out.
        assert_eq!(found(&[1, 2, 3, 4, 5], &[(4, 5)], five), Some(vec![1, 2, 3, 4]));
        assert_eq!(found(&[1, 2, 3, 4, 5], &[(5, 1)], five), Some(vec![1, 2, 3, 4]));
        let cuts = [(1, 2), (1, 3), (4, 1)];
        assert_eq!(found(&[1, 2, 3, 4, 5], &cuts, five), Some(vec![2, 3, 4, 5]));
        // A joint configuration needs a majority of both voter sets.
        let joint: &[&[u64]] = &[&[1, 2, 3], &[3, 4, 5]];
        assert_eq!(found(&[1, 2, 4], &[], joint), None);
        assert_eq!(found(&[2, 3, 4], &[], joint), Some(vec![2, 3, 4]));
    }
}

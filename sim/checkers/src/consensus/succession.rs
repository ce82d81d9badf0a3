//! A change of voters leaves a node that can be elected, given the links that the cluster has.
//!
//! A run's final heal lets homes reach each other, which real homes never do. So this checker doesn't wait for
//! writes, but compares links and disks. Stopped nodes and partitions don't count, because they end.

use std::collections::BTreeSet;

use crate::wording;

/// The links must have been the same for this long before a change, or its leader may not have known them.
const SETTLED_MS: u64 = 3_000;
/// How long the nodes may take to sync the entries of a change.
const SYNC_MS: u64 = 2_000;

/// Ordered pairs of nodes.
pub type Pairs = BTreeSet<(u64, u64)>;

/// The cluster at one moment.
#[derive(Clone, Debug, Default)]
pub struct Sample {
    /// The time in milliseconds.
    pub at_ms: u64,
    /// The sets of voters: one, or two during a change.
    pub configs: Vec<BTreeSet<u64>>,
    /// The nodes that have no link, because neither accepts connections from the other.
    pub unlinked: Pairs,
    /// The node that leads, if it is running.
    pub leader: Option<u64>,
}

/// Follows the changes of voters, each until one of the new voters leads.
#[derive(Debug, Default)]
pub struct Succession {
    configs: Vec<BTreeSet<u64>>,
    unlinked: Pairs,
    unlinked_since_ms: u64,
    /// While a change is followed: when it began, or when a node could last be elected.
    electable_at_ms: Option<u64>,
}

impl Succession {
    /// Checks the next sample. `has_newer_log` says whether its first node's disk is ahead of its second's.
    pub fn look(&mut self, sample: Sample, has_newer_log: impl Fn(u64, u64) -> bool) -> Option<String> {
        let now = sample.at_ms;
        if sample.unlinked != self.unlinked {
            self.unlinked = sample.unlinked;
            self.unlinked_since_ms = now;
            self.electable_at_ms = None;
        }

        // No running node knows the voters while there are none, and the last known ones then apply.
        if !sample.configs.is_empty() && sample.configs != self.configs {
            let are_links_settled = now >= self.unlinked_since_ms + SETTLED_MS;
            if are_links_settled && self.has_electable_voter(|_, _| false) {
                self.electable_at_ms.get_or_insert(now);
            }
            self.configs = sample.configs;
        }

        let electable_at_ms = self.electable_at_ms?;
        if self.has_electable_voter(has_newer_log) {
            let is_complete = matches!((&self.configs[..], sample.leader), ([voters], Some(leader)) if voters.contains(&leader));
            self.electable_at_ms = (!is_complete).then_some(now);
            return None;
        }
        if now < electable_at_ms + SYNC_MS {
            return None;
        }

        self.electable_at_ms = None;
        Some(format!(
            "after a change, the voters are {}, and none of them has links with a majority that would vote for its log",
            wording::voters(&self.configs)
        ))
    }

    fn has_electable_voter(&self, has_newer_log: impl Fn(u64, u64) -> bool) -> bool {
        self.configs.iter().flatten().any(|&candidate| {
            let would_vote = |voter: &&u64| {
                !self.unlinked.contains(&(candidate, **voter)) && !has_newer_log(**voter, candidate)
            };
            let has_majority =
                |voters: &BTreeSet<u64>| 2 * voters.iter().filter(would_vote).count() > voters.len();
            self.configs.iter().all(has_majority)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The violations after node 1 has removed itself at `change_ms`. Nodes 2, 3 and 4 are homes.
    fn violations(before: &[u64], change_ms: u64, lagging: Option<u64>) -> usize {
        let homes = [2, 3, 4];
        let pairs = homes.into_iter().flat_map(|one| homes.map(|other| (one, other)));
        let unlinked: Pairs = pairs.filter(|(one, other)| one != other).collect();

        let mut succession = Succession::default();
        let mut count = 0;
        for at_ms in (0..10_000).step_by(100) {
            let voters = if at_ms < change_ms { before } else { &before[1..] };
            let sample = Sample {
                at_ms,
                configs: vec![voters.iter().copied().collect()],
                unlinked: unlinked.clone(),
                leader: Some(1),
            };
            let has_newer_log = |node, other| node != other && Some(other) == lagging;
            count += usize::from(succession.look(sample, has_newer_log).is_some());
        }
        count
    }

    #[test]
    fn homes_need_a_server_that_is_not_behind_them() {
        assert_eq!(violations(&[1, 2, 3, 4], 5_000, None), 1);
        assert_eq!(violations(&[1, 2, 3, 4, 5], 5_000, Some(5)), 1);
        assert_eq!(violations(&[1, 2, 3, 4, 5], 5_000, None), 0);
        assert_eq!(violations(&[1, 2], 5_000, None), 0, "one home elects itself");
    }

    #[test]
    fn a_change_is_not_blamed_for_links_that_have_only_just_broken() {
        assert_eq!(violations(&[1, 2, 3, 4], 1_000, None), 0);
    }
}

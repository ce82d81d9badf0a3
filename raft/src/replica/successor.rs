//! Decides whether a leader that lacks links should hand over, and to whom.
//!
//! Nodes don't relay, so a leader collects signatures only from the voters that it has two-way links with.
//! Leadership therefore climbs towards the voter with the most such links, if necessary through a neighbour
//! that is no better than the leader itself.
//!
//! A node is *fit* if it could lead, and so can be counted on to sign; see [`Links::fit`].
//!
//! # Leadership never moves in a cycle
//!
//! A node's [`Rank`] depends only on the links and on which nodes are fit, not on who asks, and every
//! handover raises it. A leader that can't compute its own rank, because a report is missing, keeps leading.

use std::collections::{BTreeMap, BTreeSet};

use crate::transport::{Links, is_quorum};

/// How well placed a node is to lead. The fields are compared in their order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    /// The largest number of `signers` among this node and its own signers.
    best_nearby: usize,
    /// The number of fit voters that it has two-way links with, itself included.
    signers: usize,
    /// The number of members that it has two-way links with, whether or not they vote.
    members: usize,
}

/// What a leader knows of the cluster's links.
struct Topology<'a> {
    /// One set of voters, or two during a change of members.
    voters: &'a [BTreeSet<u64>],
    known: &'a BTreeMap<u64, Links>,
}

impl Topology<'_> {
    /// The fit voters that `node` has two-way links with, itself included. `None` if it hasn't reported them.
    fn signers(&self, node: u64) -> Option<Vec<u64>> {
        let fit = self.known.get(&node)?.fit.as_ref()?;
        let is_voter = |other: &u64| self.voters.iter().any(|set| set.contains(other));
        Some(fit.iter().copied().filter(is_voter).collect())
    }

    /// The rank of `node`, which is too low if reports are missing.
    fn rank(&self, node: u64) -> Rank {
        let signers = self.signers(node).unwrap_or_default();
        let counts_nearby = signers
            .iter()
            .filter_map(|signer| Some(self.signers(*signer)?.len()));
        Rank {
            best_nearby: counts_nearby.max().unwrap_or(0),
            signers: signers.len(),
            members: self.known.get(&node).map_or(0, |links| links.two_way.len()),
        }
    }

    /// Whether all reports that the rank of `node` depends on are known.
    fn has_exact_rank(&self, node: u64) -> bool {
        let Some(signers) = self.signers(node) else {
            return false;
        };
        signers.iter().all(|signer| self.signers(*signer).is_some())
    }

    /// Whether `node`, which has these links, could win an election and lead.
    fn is_electable(&self, node: u64, links: &Links) -> bool {
        let is_voter = self.voters.iter().all(|set| set.contains(&node));
        is_voter && links.can_lead && is_quorum(self.voters, &links.two_way)
    }
}

/// The best successors of `leader`, which are equally good. There are none if it should keep leading.
///
/// `known` has the links of the leader, of its neighbours, and of theirs, as far as they were reported.
pub(super) fn best(leader: u64, voters: &[BTreeSet<u64>], known: &BTreeMap<u64, Links>) -> Vec<u64> {
    let Some(own) = known.get(&leader) else {
        return Vec::new();
    };

    // Missing reports can only make a rank too low. That is harmless for a successor, but not for the leader.
    let topology = Topology { voters, known };
    if !topology.has_exact_rank(leader) {
        return Vec::new();
    }
    let own_rank = topology.rank(leader);

    let mut better = BTreeMap::<Rank, Vec<u64>>::new();
    for (&node, links) in known {
        if !own.two_way.contains(&node) || !topology.is_electable(node, links) {
            continue;
        }

        // The next step may never come, so this one must not lose signers.
        let rank = topology.rank(node);
        if rank > own_rank && rank.signers >= own_rank.signers {
            better.entry(rank).or_default().push(node);
        }
    }

    let successors = better.pop_last().map(|(_, nodes)| nodes).unwrap_or_default();
    debug_assert!(
        !successors.contains(&leader),
        "no node is better placed than itself"
    );
    successors
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A cluster without nodes. Its members are numbered from 1.
    #[derive(Debug)]
    struct Model {
        /// Each member with those that it has two-way links with, itself included.
        stars: BTreeMap<u64, BTreeSet<u64>>,
        voters: BTreeSet<u64>,
        /// A member whose disk hangs.
        unfit: Option<u64>,
    }

    /// Every graph of two-way links.
    fn graphs(members: u64) -> impl Iterator<Item = BTreeMap<u64, BTreeSet<u64>>> {
        let pairs = Vec::from_iter((1..=members).flat_map(|a| (1..a).map(move |b| (a, b))));
        (0..1u32 << pairs.len()).map(move |bits| {
            let mut stars = BTreeMap::from_iter((1..=members).map(|node| (node, BTreeSet::from([node]))));
            for (_, &(a, b)) in pairs.iter().enumerate().filter(|(bit, _)| (bits >> bit) & 1 == 1) {
                stars.entry(a).or_default().insert(b);
                stars.entry(b).or_default().insert(a);
            }
            stars
        })
    }

    impl Model {
        fn fit(&self, node: u64) -> BTreeSet<u64> {
            let star = self.stars[&node].iter().copied();
            star.filter(|other| self.unfit != Some(*other)).collect()
        }

        fn can_win(&self, node: u64) -> bool {
            self.unfit != Some(node) && is_quorum(std::slice::from_ref(&self.voters), &self.fit(node))
        }

        /// What a survey tells `leader`.
        fn survey(&self, leader: u64) -> BTreeMap<u64, Links> {
            let near = &self.stars[&leader];
            let further = near.iter().flat_map(|node| &self.stars[node]);
            let links = |&node: &u64| {
                let links = Links {
                    two_way: self.stars[&node].clone(),
                    fit: Some(self.fit(node)),
                    can_lead: self.unfit != Some(node),
                };
                (node, links)
            };
            let reporting = BTreeSet::from_iter(near.iter().chain(further));
            reporting.into_iter().map(links).collect()
        }

        /// Every node that `leader` may choose.
        fn successors(&self, leader: u64) -> Vec<u64> {
            best(leader, std::slice::from_ref(&self.voters), &self.survey(leader))
        }

        /// The nodes at which leadership may be after this many handovers from any voter.
        fn after(&self, handovers: usize) -> BTreeSet<u64> {
            let moves = BTreeMap::from_iter(self.voters.iter().map(|node| (*node, self.successors(*node))));
            (0..handovers).fold(self.voters.clone(), |leaders, _| {
                leaders.iter().flat_map(|node| &moves[node]).copied().collect()
            })
        }

        /// Whether `leader` reaches a signing quorum after at most this many handovers, whichever successors
        /// are chosen.
        fn certifies(&self, leader: u64, quorum: usize, handovers: usize) -> bool {
            let successors = self.successors(leader);
            let certifies = |next: &u64| self.can_win(*next) && self.certifies(*next, quorum, handovers - 1);
            self.fit(leader).len() >= quorum
                || (handovers > 0 && !successors.is_empty() && successors.iter().all(certifies))
        }
    }

    #[test]
    fn two_handovers_reach_a_signing_quorum_wherever_some_voter_has_one() {
        let mut needed_both = 0;
        for (voters, quorum) in [(3, 2), (4, 3), (5, 4)] {
            for (stars, unfit) in graphs(voters).flat_map(|stars| [(stars.clone(), None), (stars, Some(2))]) {
                let model = Model {
                    stars,
                    voters: (1..=voters).collect(),
                    unfit,
                };
                let has_quorum = |node| model.unfit != Some(node) && model.fit(node).len() >= quorum;
                // Every graph occurs under every naming, so one leader stands for all.
                if model.can_win(1) && (1..=voters).any(has_quorum) {
                    assert!(model.certifies(1, quorum, 2), "{model:?}");
                    needed_both += usize::from(!model.certifies(1, quorum, 1));
                }
                for successor in model.successors(1) {
                    assert!(model.fit(successor).len() >= model.fit(1).len(), "{model:?}");
                }
            }
        }
        assert!(needed_both > 0, "some graphs need the look ahead");
    }

    #[test]
    fn leadership_never_moves_in_a_cycle() {
        // The last combination has a learner.
        for (members, voters) in [(3, 3), (4, 4), (5, 5), (5, 4)] {
            for stars in graphs(members) {
                let mut model = Model {
                    stars,
                    voters: (1..=voters).collect(),
                    unfit: None,
                };
                for unfit in [None, Some(1), Some(members)] {
                    model.unfit = unfit;
                    // Only a cycle allows as many handovers as there are voters.
                    assert_eq!(model.after(model.voters.len()), BTreeSet::new(), "{model:?}");
                }
            }
        }
    }

    #[test]
    fn a_leader_that_lacks_a_neighbours_report_keeps_leading() {
        let stars = [
            (1, vec![1, 2, 3]),
            (2, vec![1, 2]),
            (3, vec![1, 3, 4, 5]),
            (4, vec![3, 4]),
            (5, vec![3, 5]),
        ];
        let model = Model {
            stars: stars.map(|(node, star)| (node, BTreeSet::from_iter(star))).into(),
            voters: (1..=5).collect(),
            unfit: None,
        };
        assert_eq!(model.successors(1), [3]);

        let mut known = model.survey(1);
        known.remove(&2);
        assert!(best(1, &[model.voters], &known).is_empty());
    }
}

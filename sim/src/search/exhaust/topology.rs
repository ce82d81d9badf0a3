//! Lists every small topology once, up to a renaming of the nodes, and the numberings of each.

use std::collections::BTreeSet;

use serde::Serialize;

/// The node that leads when a topology begins, unless it is numbered otherwise.
pub(super) const LEADER: u64 = 1;
/// The largest number of voters for which links that work in one direction only are listed too.
const MAX_ONE_WAY_VOTERS: u64 = 3;

/// A lasting fault of one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum NodeFault {
    Dead,
    Paused,
    Undiallable,
    Hung,
    /// Its syncs take up to a second.
    Slow,
    /// It loses all but small packets.
    Mtu,
}

impl NodeFault {
    const ALL: [NodeFault; 6] = [
        NodeFault::Dead,
        NodeFault::Paused,
        NodeFault::Undiallable,
        NodeFault::Hung,
        NodeFault::Slow,
        NodeFault::Mtu,
    ];

    pub(super) fn name(self) -> &'static str {
        match self {
            NodeFault::Dead => "dead",
            NodeFault::Paused => "paused",
            NodeFault::Undiallable => "undiallable",
            NodeFault::Hung => "hung",
            NodeFault::Slow => "slow",
            NodeFault::Mtu => "mtu",
        }
    }

    /// Whether the node half works, so that the promises have longer time limits.
    pub(super) fn is_degraded(self) -> bool {
        matches!(self, NodeFault::Slow | NodeFault::Mtu)
    }

    /// Whether the node does nothing, so that its links don't matter.
    pub(super) fn is_silent(self) -> bool {
        matches!(self, NodeFault::Dead | NodeFault::Paused)
    }
}

/// What is listed besides the patterns of blocked links.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Extras {
    pub(super) node_faults: bool,
    pub(super) refusals: bool,
}

impl Extras {
    pub(super) const ALL: Extras = Extras {
        node_faults: true,
        refusals: true,
    };
}

/// Directions between nodes, as `(from, to)`.
type Directions = BTreeSet<(u64, u64)>;

/// The links that work among the voters `1..=voters`, and at most one faulty node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Topology {
    pub(super) voters: u64,
    /// The node that leads when it begins.
    pub(super) leader: u64,
    pub(super) fault: Option<(NodeFault, u64)>,
    /// The directions in which nothing passes.
    pub(super) blocked: Directions,
    /// The directions in which connections are refused. They aren't combined with blocked ones: two nodes
    /// that refuse each other have no link either.
    pub(super) refused: Directions,
}

impl Topology {
    /// All topologies, the simplest first.
    pub(super) fn all(voters: u64, extras: Extras) -> Vec<Topology> {
        let mut faults = vec![None];
        if extras.node_faults {
            let on_either_role = |fault| [Some((fault, LEADER)), Some((fault, LEADER + 1))];
            faults.extend(NodeFault::ALL.into_iter().flat_map(on_either_role));
        }

        let namings = namings(voters, &[LEADER].into());
        let mut all = Vec::new();
        let mut seen = BTreeSet::new();
        for fault in faults {
            for topology in Topology::with_fault(voters, fault, extras) {
                if !seen.contains(&topology) {
                    seen.extend(namings.iter().map(|naming| topology.renamed(naming)));
                    all.push(topology);
                }
            }
        }

        all.sort_by_key(|topology| {
            (
                topology.fault,
                topology.refused.len(),
                topology.one_way().count() > 0,
                topology.blocked.len(),
            )
        });
        all
    }

    /// Finds a topology in any numbering.
    pub(super) fn named(voters: u64, name: &str) -> Option<Topology> {
        let without_numbers = |name: &str| name.replace(|c: char| c.is_ascii_digit(), "");
        let shape = without_numbers(name);
        let mut alike = Topology::all(voters, Extras::ALL);
        alike.retain(|topology| shape.starts_with(&without_numbers(&topology.name())));

        let all_nodes = BTreeSet::from_iter(1..=voters);
        let mut numberings = alike.iter().flat_map(|topology| topology.numberings(&all_nodes));
        numberings.find(|topology| topology.name() == name)
    }

    /// This topology, and then each other way to give the `distinct` nodes their places in it, including the
    /// leader's. The remaining nodes are interchangeable.
    pub(super) fn numberings(&self, distinct: &BTreeSet<u64>) -> Vec<Topology> {
        let equivalent = namings(self.voters, distinct);
        let mut numberings = Vec::new();
        let mut seen = BTreeSet::new();
        for naming in namings(self.voters, &BTreeSet::new()) {
            let topology = self.renamed(&naming);
            if !seen.contains(&topology) {
                seen.extend(equivalent.iter().map(|naming| topology.renamed(naming)));
                numberings.push(topology);
            }
        }
        numberings
    }

    /// The topologies with one fault, under every numbering of the nodes.
    fn with_fault(voters: u64, fault: Option<(NodeFault, u64)>, extras: Extras) -> Vec<Topology> {
        let silent = fault.filter(|(fault, _)| fault.is_silent()).map(|(_, node)| node);
        let without_silent = |mut directions: Directions| {
            directions.retain(|&(a, b)| silent != Some(a) && silent != Some(b));
            directions
        };
        let intact = Topology {
            voters,
            leader: LEADER,
            fault,
            blocked: Directions::new(),
            refused: Directions::new(),
        };

        let mut topologies = Vec::from_iter(unions(&blocked_together(voters)).map(|blocked| Topology {
            blocked: without_silent(blocked),
            ..intact.clone()
        }));
        if extras.refusals {
            topologies.extend(unions(&refused_together(voters)).map(|refused| Topology {
                refused: without_silent(refused),
                ..intact.clone()
            }));
        }
        topologies
    }

    fn renamed(&self, naming: &[u64]) -> Topology {
        let name = |node: u64| naming[node as usize - 1];
        let rename = |directions: &Directions| directions.iter().map(|&(a, b)| (name(a), name(b))).collect();
        Topology {
            voters: self.voters,
            leader: name(self.leader),
            fault: self.fault.map(|(fault, node)| (fault, name(node))),
            blocked: rename(&self.blocked),
            refused: rename(&self.refused),
        }
    }

    /// The links that are blocked in both directions, each with the lower id first.
    pub(super) fn cuts(&self) -> impl Iterator<Item = (u64, u64)> {
        let blocked = self.blocked.iter().copied();
        blocked.filter(|&(a, b)| a < b && self.blocked.contains(&(b, a)))
    }

    /// The blocked directions whose opposite works.
    pub(super) fn one_way(&self) -> impl Iterator<Item = (u64, u64)> {
        let blocked = self.blocked.iter().copied();
        blocked.filter(|&(from, to)| !self.blocked.contains(&(to, from)))
    }

    /// A name such as `cut13-oneway21-hung2` or `cut12-leader3`, which is also part of a file name.
    pub(super) fn name(&self) -> String {
        let mut parts = Vec::from_iter(self.cuts().map(|(a, b)| format!("cut{a}{b}")));
        parts.extend(self.one_way().map(|(from, to)| format!("oneway{from}{to}")));
        parts.extend(self.refused.iter().map(|(from, to)| format!("refuse{from}{to}")));
        parts.extend(self.fault.map(|(fault, node)| format!("{}{node}", fault.name())));
        if parts.is_empty() {
            parts.push("intact".to_owned());
        }
        if self.leader != LEADER {
            parts.push(format!("leader{}", self.leader));
        }
        parts.join("-")
    }
}

/// The groups of directions that are blocked together: single ones among few voters, and otherwise whole
/// links.
fn blocked_together(voters: u64) -> Vec<Directions> {
    let pairs = (1..=voters).flat_map(|a| (a + 1..=voters).map(move |b| (a, b)));
    if voters > MAX_ONE_WAY_VOTERS {
        return pairs.map(|(a, b)| [(a, b), (b, a)].into()).collect();
    }

    let directions = pairs.flat_map(|(a, b)| [(a, b), (b, a)]);
    directions.map(|direction| [direction].into()).collect()
}

/// The groups of directions that are refused together: single ones among few voters, and otherwise all that
/// lead to one node, as behind a router. Five voters would have over 40,000 patterns of single ones.
fn refused_together(voters: u64) -> Vec<Directions> {
    if voters <= MAX_ONE_WAY_VOTERS {
        return blocked_together(voters);
    }

    let towards = |to: u64| {
        (1..=voters)
            .filter(|from| *from != to)
            .map(|from| (from, to))
            .collect()
    };
    (1..=voters).map(towards).collect()
}

/// The union of each choice of these groups, including the empty one.
fn unions(groups: &[Directions]) -> impl Iterator<Item = Directions> {
    (0..1u32 << groups.len()).map(move |bits| {
        let chosen = groups
            .iter()
            .enumerate()
            .filter(|(bit, _)| (bits >> bit) & 1 == 1);
        chosen.flat_map(|(_, group)| group).copied().collect()
    })
}

/// Every renaming that leaves the `fixed` nodes their names, as the list of the new names of nodes 1, 2 and so
/// on. The first changes nothing.
fn namings(voters: u64, fixed: &BTreeSet<u64>) -> Vec<Vec<u64>> {
    let mut namings = (1..=voters).fold(vec![Vec::new()], |shorter: Vec<Vec<u64>>, name| {
        let insertions = shorter.iter().flat_map(|naming| {
            (0..=naming.len()).map(move |at| [&naming[..at], &[name], &naming[at..]].concat())
        });
        insertions.collect()
    });

    namings.retain(|naming| fixed.iter().all(|node| naming[*node as usize - 1] == *node));
    namings.sort_unstable();
    namings
}

#[cfg(test)]
mod tests {
    use super::*;

    const NODE_FAULTS: Extras = Extras {
        node_faults: true,
        refusals: false,
    };

    /// The expected numbers follow from Burnside's lemma.
    #[test]
    fn each_topology_is_listed_once_up_to_renaming() {
        for (voters, two_way, links_only, with_faults) in
            [(3, 6, 36, 450), (4, 20, 20, 280), (5, 90, 90, 1_472)]
        {
            let all = Topology::all(voters, Extras::default());
            let symmetric = all.iter().filter(|topology| topology.one_way().count() == 0);
            assert_eq!((symmetric.count(), all.len()), (two_way, links_only));
            assert_eq!(all[0].name(), "intact");

            let all = Topology::all(voters, NODE_FAULTS);
            let names = BTreeSet::from_iter(all.iter().map(Topology::name));
            assert_eq!((all.len(), names.len()), (with_faults, with_faults));
        }
    }

    #[test]
    fn refusals_add_every_pattern_of_three_voters_and_every_choice_of_routers_among_more() {
        let extras = Extras {
            node_faults: false,
            refusals: true,
        };
        let refusals = |voters| {
            let mut all = Topology::all(voters, extras);
            all.retain(|topology| !topology.refused.is_empty());
            all
        };
        assert_eq!([3, 4, 5].map(|voters| refusals(voters).len()), [35, 7, 9]);
        assert_eq!(refusals(4)[0].name(), "refuse21-refuse31-refuse41");

        let mut patterns = BTreeSet::new();
        for topology in refusals(3) {
            let numberings = topology.numberings(&[1, 2, 3].into()).into_iter();
            patterns.extend(numberings.map(|topology| topology.refused));
        }
        assert_eq!(patterns.len(), 63);
    }

    #[test]
    fn distinct_nodes_get_every_place_in_every_topology() {
        let count = |voters, distinct: &[u64]| {
            let distinct = BTreeSet::from_iter(distinct.iter().copied());
            let all = Topology::all(voters, Extras::default());
            let numberings = all.iter().flat_map(|topology| topology.numberings(&distinct));
            BTreeSet::from_iter(numberings.map(|topology| topology.name())).len()
        };

        // Three nodes have 64 patterns of links, and four too. Any node may lead.
        assert_eq!([count(3, &[1, 2]), count(4, &[1, 2, 4])], [3 * 64, 4 * 64]);
        assert_eq!([count(3, &[]), count(3, &[2])], [36, 36 + 64]);

        let found = Topology::named(3, "cut23-dead1-leader3").unwrap();
        assert_eq!((found.leader, found.fault), (3, Some((NodeFault::Dead, 1))));
        assert_eq!(Topology::named(3, "cut23-leader4"), None);
    }

    #[test]
    fn the_links_of_a_dead_or_paused_node_are_ignored() {
        let with = |fault| {
            let all = Topology::all(4, NODE_FAULTS).into_iter();
            Vec::from_iter(
                all.filter(|topology| topology.fault == Some(fault))
                    .map(|topology| topology.name()),
            )
        };
        assert_eq!(
            with((NodeFault::Dead, LEADER)),
            [
                "dead1",
                "cut23-dead1",
                "cut23-cut24-dead1",
                "cut23-cut24-cut34-dead1"
            ]
        );
        assert_eq!(with((NodeFault::Paused, 2)).len(), 6);
        assert_eq!(with((NodeFault::Hung, 2)).len(), 40);
    }
}

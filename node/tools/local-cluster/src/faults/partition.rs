//! The shapes of partition: which links each one cuts, in the simulated network and between real processes
//! alike.
//!
//! The simulator, `sim chaos` and `gridseal break` cut what [`Partition::links`] returns. No match that a new
//! shape must join has a wildcard, so the compiler asks for everything but its words in scenarios and `break`.

use std::collections::BTreeSet;
use std::fmt;

use super::target::{NodeRef, Target};

/// A set of links between nodes on which nothing arrives. Clients still reach every node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Partition<N = u64> {
    /// Separates these nodes from the rest in both directions.
    Split {
        /// The nodes on one side.
        side: BTreeSet<N>,
    },
    /// Cuts one direction of a link. The opposite direction still works.
    OneWay {
        /// The sender.
        from: N,
        /// The receiver.
        to: N,
    },
    /// Cuts the link between two nodes in both directions.
    Cut {
        /// One end.
        node: N,
        /// The other end.
        other: N,
    },
    /// Each node reaches only its two neighbours in a ring ordered by id.
    Ring,
    /// Simulates a failed switch: resets all peer connections and isolates every node.
    Shatter,
    /// Splits the cluster into two halves. Only this node reaches both.
    Bridge {
        /// The node between the halves.
        node: N,
    },
}

impl Partition {
    /// Whether nothing gets from one of the `nodes` to another.
    #[deny(clippy::wildcard_enum_match_arm)]
    fn blocks(&self, nodes: &[u64], sender: u64, receiver: u64) -> bool {
        let joins = |a: u64, b: u64| (a, b) == (sender, receiver) || (b, a) == (sender, receiver);

        match self {
            Partition::Split { side } => side.contains(&sender) != side.contains(&receiver),
            Partition::OneWay { from, to } => (*from, *to) == (sender, receiver),
            Partition::Cut { node, other } => joins(*node, *other),
            Partition::Ring => {
                let mut neighbours = nodes.iter().zip(nodes.iter().cycle().skip(1));
                !neighbours.any(|(node, next)| joins(*node, *next))
            }
            Partition::Shatter => true,
            Partition::Bridge { node: bridge } => {
                let others = Vec::from_iter(nodes.iter().copied().filter(|node| node != bridge));
                let first_half = &others[..others.len() / 2];
                let crosses = first_half.contains(&sender) != first_half.contains(&receiver);
                crosses && sender != *bridge && receiver != *bridge
            }
        }
    }

    /// The links that it cuts in a cluster of these `nodes`, each as its sender and its receiver.
    pub fn links(&self, nodes: &[u64]) -> Vec<(u64, u64)> {
        let mut links = Vec::new();
        for &from in nodes {
            for &to in nodes {
                if from != to && self.blocks(nodes, from, to) {
                    links.push((from, to));
                }
            }
        }
        links
    }

    /// Why it cuts nothing between these `nodes`, so that no report claims that the cluster survived it.
    pub fn why_it_misses(&self, nodes: &[u64]) -> Option<&'static str> {
        match self {
            Partition::Ring if nodes.len() < 4 => Some("a ring of fewer than four nodes has all links"),
            Partition::Bridge { .. } if nodes.len() < 3 => Some("it needs three nodes"),
            _ if nodes.len() > 1 && self.links(nodes).is_empty() => Some("it cuts no link in this cluster"),
            _ => None,
        }
    }

    /// Whether the connections on its links are reset when it begins, and not just left without answers.
    pub fn resets_connections(&self) -> bool {
        *self == Partition::Shatter
    }
}

#[deny(clippy::wildcard_enum_match_arm)]
impl<N: NodeRef> Partition<N> {
    /// Separates one node from the rest.
    pub fn around(node: N) -> Self {
        Partition::Split { side: [node].into() }
    }

    /// Whether it hinders every node, and not just those that it names.
    pub fn affects_all_nodes(&self) -> bool {
        match self {
            Partition::Split { .. } | Partition::OneWay { .. } | Partition::Cut { .. } => false,
            Partition::Ring | Partition::Shatter | Partition::Bridge { .. } => true,
        }
    }

    /// The same shape, with each node replaced.
    pub fn map_nodes<M: NodeRef>(&self, map: impl Fn(N) -> M) -> Partition<M> {
        match *self {
            Partition::Split { ref side } => Partition::Split {
                side: side.iter().copied().map(map).collect(),
            },
            Partition::OneWay { from, to } => Partition::OneWay {
                from: map(from),
                to: map(to),
            },
            Partition::Cut { node, other } => Partition::Cut {
                node: map(node),
                other: map(other),
            },
            Partition::Ring => Partition::Ring,
            Partition::Shatter => Partition::Shatter,
            Partition::Bridge { node } => Partition::Bridge { node: map(node) },
        }
    }
}

impl<N: NodeRef> fmt::Display for Partition<N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.map_nodes::<Target>(N::into) {
            Partition::Split { side } => write!(f, "partition: {} | the rest", Target::list(&side)),
            Partition::OneWay { from, to } => write!(f, "one-way partition: {from} > {to}"),
            Partition::Cut { node, other } => write!(f, "the link between {node} and {other} is cut"),
            Partition::Ring => f.write_str("each node reaches only its neighbours in a ring"),
            Partition::Shatter => f.write_str("all peer connections are reset and all peer links are cut"),
            Partition::Bridge { node } => write!(f, "only {node} reaches both halves"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_partition_blocks_its_links() {
        for (partition, expected) in [
            (Partition::around(1), vec![12, 13, 14, 21, 31, 41]),
            (Partition::OneWay { from: 3, to: 2 }, vec![32]),
            (Partition::Cut { node: 3, other: 2 }, vec![23, 32]),
            (Partition::Ring, vec![13, 24, 31, 42]),
            (
                Partition::Shatter,
                vec![12, 13, 14, 21, 23, 24, 31, 32, 34, 41, 42, 43],
            ),
            (Partition::Bridge { node: 1 }, vec![23, 24, 32, 42]),
            (Partition::Bridge { node: 2 }, vec![13, 14, 31, 41]),
        ] {
            let links = partition.links(&[1, 2, 3, 4]).into_iter();
            assert_eq!(
                Vec::from_iter(links.map(|(from, to)| 10 * from + to)),
                expected,
                "{partition}"
            );
        }
    }

    #[test]
    fn a_partition_that_cuts_nothing_is_missed() {
        let all = Partition::Split {
            side: [1, 2, 3].into(),
        };
        for partition in [all, Partition::Ring] {
            assert!(partition.why_it_misses(&[1, 2, 3]).is_some(), "{partition}");
            assert_eq!(partition.why_it_misses(&[1, 2, 3, 4]), None, "{partition}");
        }
    }
}

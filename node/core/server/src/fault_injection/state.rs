//! The faults in effect in a cluster, and what they mean for a link or a disk. No I/O.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::RangeInclusive;

use ledger::NodeId;
use serde::{Deserialize, Serialize};

use super::{Direction, FaultKind};

/// What [`FaultKind::Slow`] adds to each sync.
const SLOW_MS: u64 = 200;
/// How long data takes on a slow link that has no time of its own.
const SLOW_LINK_MS: RangeInclusive<u64> = 50..=300;
/// How long a slow sync takes on a slow disk that has no time of its own.
const SLOW_SYNC_MS: RangeInclusive<u64> = 20..=200;
/// One in so many syncs of such a disk is slow.
const SLOW_SYNC_ODDS: u64 = 5;

/// The delayed links: the two nodes, lower id first, and the milliseconds that are added to each round trip.
pub type Delays = Vec<(NodeId, NodeId, u64)>;

/// The faults in effect in the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaultState {
    /// Faults by node.
    pub nodes: BTreeMap<NodeId, BTreeSet<FaultKind>>,
    /// Blocked links, as (sender, receiver).
    pub links: BTreeSet<(NodeId, NodeId)>,
    /// The links whose responses are delayed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub delays: Delays,
    /// The partitions that have a name of their own. What they block is in `links`.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub shapes: BTreeSet<Shape>,
    /// At most one of each kind for a node or a link.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub slowdowns: BTreeSet<Slowdown>,
}

/// A partition that the blocked links alone wouldn't explain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(tag = "fault", rename_all = "kebab-case")]
pub enum Shape {
    /// See [`FaultKind::OneWay`].
    OneWay {
        /// The sender.
        from: NodeId,
        /// The receiver.
        to: NodeId,
    },
    /// See [`FaultKind::Ring`].
    Ring,
    /// See [`FaultKind::Bridge`].
    Bridge {
        /// The node between the halves.
        node: NodeId,
    },
}

/// A slow line, link or disk, with the times that the same fault has in a scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(tag = "fault", rename_all = "kebab-case")]
pub enum Slowdown {
    /// See [`FaultKind::RoundTrip`].
    RoundTrip {
        /// The node whose line it is.
        node: NodeId,
        /// Each direction takes half of this.
        ms: u64,
    },
    /// See [`FaultKind::SlowLink`].
    SlowLink {
        /// The sender.
        from: NodeId,
        /// The receiver.
        to: NodeId,
        /// How long data takes. Without it, the time varies.
        ms: Option<u64>,
    },
    /// See [`FaultKind::SlowDisk`].
    SlowDisk {
        /// The node whose disk it is.
        node: NodeId,
        /// Each sync takes between half and all of this. Without it, only some are slow.
        ms: Option<u64>,
    },
}

impl Slowdown {
    /// Whether it is on this node or on one of its links.
    pub fn affects(self, node: NodeId) -> bool {
        match self {
            Slowdown::RoundTrip { node: owner, .. } | Slowdown::SlowDisk { node: owner, .. } => owner == node,
            Slowdown::SlowLink { from, to, .. } => from == node || to == node,
        }
    }
}

impl FaultState {
    /// Whether this fault is active on the node.
    pub fn has(&self, node: NodeId, harm: FaultKind) -> bool {
        self.nodes.get(&node).is_some_and(|harms| harms.contains(&harm))
    }

    /// Whether the node is stopped, killed or paused.
    pub fn is_silenced(&self, node: NodeId) -> bool {
        let harms = self.nodes.get(&node);
        harms.is_some_and(|harms| harms.iter().any(|harm| harm.silences()))
    }

    /// Whether traffic passes from or to another node. An unidentified peer is cut off only if all peers are.
    pub(super) fn is_open(&self, node: NodeId, way: Direction, other: Option<NodeId>) -> bool {
        let (harm, link) = match way {
            Direction::In => (FaultKind::Deaf, other.map(|other| (other, node))),
            Direction::Out => (FaultKind::Mute, other.map(|other| (node, other))),
        };
        let is_link_cut = link.is_some_and(|link| self.links.contains(&link));
        !(self.has(node, FaultKind::Cut) || self.has(node, harm) || is_link_cut)
    }

    /// The milliseconds that data takes on a connection which `node` has dialled. `draw` picks a random number.
    pub(super) fn latency_ms(&self, node: NodeId, way: Direction, other: NodeId, draw: Draw) -> u64 {
        let link = match way {
            Direction::In => (other, node),
            Direction::Out => (node, other),
        };

        let mut round_trip_ms = 0;
        let mut link_ms = 0;
        for slowdown in &self.slowdowns {
            match *slowdown {
                // The worse of the two lines counts, as in the simulator.
                Slowdown::RoundTrip { node: end, ms } if end == node || end == other => {
                    round_trip_ms = round_trip_ms.max(ms);
                }
                Slowdown::SlowLink { from, to, ms } if (from, to) == link => {
                    link_ms = ms.unwrap_or_else(|| draw(SLOW_LINK_MS));
                }
                _ => {}
            }
        }

        match way {
            Direction::In => link_ms + round_trip_ms.div_ceil(2) + self.delay_ms(node, other),
            Direction::Out => link_ms + round_trip_ms / 2,
        }
    }

    fn delay_ms(&self, node: NodeId, other: NodeId) -> u64 {
        let link = (node.min(other), node.max(other));
        let delay = self.delays.iter().find(|(low, high, _)| (*low, *high) == link);
        delay.map_or(0, |(.., ms)| *ms)
    }

    /// The milliseconds to add to one sync of a node's disk.
    pub(super) fn sync_ms(&self, node: NodeId, draw: Draw) -> u64 {
        if self.has(node, FaultKind::Slow) {
            return SLOW_MS;
        }

        let slow_disk = self.slowdowns.iter().find_map(|slowdown| match *slowdown {
            Slowdown::SlowDisk { node: owner, ms } if owner == node => Some(ms),
            _ => None,
        });
        match slow_disk {
            Some(Some(ms)) => draw(ms / 2..=ms),
            Some(None) if draw(1..=SLOW_SYNC_ODDS) == 1 => draw(SLOW_SYNC_MS),
            _ => 0,
        }
    }
}

/// Picks a number from a range.
type Draw = fn(RangeInclusive<u64>) -> u64;

impl fmt::Display for Shape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Shape::OneWay { from, to } => write!(f, "a one-way cut from node {from} to node {to}"),
            Shape::Ring => f.write_str("a ring, in which each node reaches only its neighbours"),
            Shape::Bridge { node } => write!(f, "a bridge, so that only node {node} reaches both halves"),
        }
    }
}

impl fmt::Display for Slowdown {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let span = |ms: RangeInclusive<u64>| format!("{} to {} ms", ms.start(), ms.end());
        match *self {
            Slowdown::RoundTrip { node, ms } => write!(f, "a round trip of {ms} ms at node {node}"),
            Slowdown::SlowLink { from, to, ms } => {
                let time = ms.map_or(span(SLOW_LINK_MS), |ms| format!("{ms} ms"));
                write!(f, "a slow link of {time} from node {from} to node {to}")
            }
            Slowdown::SlowDisk { node, ms } => {
                let (syncs, time) = match ms {
                    Some(ms) => ("each sync", span(ms / 2..=ms)),
                    None => ("a fifth of the syncs", span(SLOW_SYNC_MS)),
                };
                write!(f, "a slow disk at node {node}, with {time} for {syncs}")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOWEST: Draw = |range| *range.start();
    const HIGHEST: Draw = |range| *range.end();

    fn slowed(slowdowns: &[Slowdown]) -> FaultState {
        FaultState {
            slowdowns: slowdowns.iter().copied().collect(),
            ..FaultState::default()
        }
    }

    #[test]
    fn the_worse_line_and_the_slow_link_add_up_in_each_direction() {
        let line = |node, ms| Slowdown::RoundTrip { node, ms };
        let link = |from, to, ms| Slowdown::SlowLink { from, to, ms };
        for (slowdowns, out_ms, in_ms) in [
            (vec![line(2, 301)], 150, 151),
            (vec![line(1, 100), line(2, 40), line(3, 900)], 50, 50),
            (vec![link(1, 2, Some(70)), link(3, 1, Some(9))], 70, 0),
            (vec![link(2, 1, None), line(1, 20)], 10, 310),
        ] {
            let faults = slowed(&slowdowns);
            let both = [Direction::Out, Direction::In].map(|way| faults.latency_ms(1, way, 2, HIGHEST));
            assert_eq!(both, [out_ms, in_ms], "{slowdowns:?}");
        }
    }

    #[test]
    fn a_slow_disk_delays_each_sync_or_only_some() {
        for (node, ms, expected) in [(1, Some(80), [40, 80]), (1, None, [20, 0]), (2, Some(80), [0, 0])] {
            let faults = slowed(&[Slowdown::SlowDisk { node, ms }]);
            assert_eq!([LOWEST, HIGHEST].map(|draw| faults.sync_ms(1, draw)), expected);
        }
    }
}

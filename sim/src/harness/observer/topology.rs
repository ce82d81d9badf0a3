//! Records in the timeline which nodes vote and which can reach each other. Expectations about quorums are
//! judged by this.

use std::collections::BTreeSet;

use super::connectivity::{Connectivity, linked};
use crate::env::world::World;
use crate::faults::timeline::{self, EventKind, Topology};

/// What was last recorded.
#[derive(Default)]
pub(super) struct TopologyLog {
    topology: Topology,
    cuts_version: u64,
    cut_off: BTreeSet<u64>,
}

impl TopologyLog {
    /// Records any change. `voters` is empty if no running node knows them, and the last known ones then
    /// apply.
    pub(super) fn look(&mut self, world: &World, voters: &[BTreeSet<u64>]) {
        let mut topology = Topology {
            voters: match voters {
                [] => self.topology.voters.clone(),
                _ => voters.to_vec(),
            },
            undiallable: world.undiallable_nodes(),
            ..Topology::default()
        };

        let linked = linked(world);
        for to in world.nodes() {
            if !to.is_awake(world.now_ms()) || to.disk().is_hung() {
                topology.stalled.insert(to.id());
            }
            for from in world.nodes().iter().filter(|from| from.id() != to.id()) {
                if from.is_newer() != to.is_newer() || !linked(from.id(), to.id()) {
                    topology.blocked.insert((from.id(), to.id()));
                }
            }
        }

        let cuts_version = world.net().cuts_version();
        if topology == self.topology && cuts_version == self.cuts_version {
            return;
        }

        let cut_off = Connectivity::cut_off(world, &topology.voters);
        for node in cut_off.symmetric_difference(&self.cut_off) {
            timeline::note_of(*node, EventKind::CutOff(cut_off.contains(node)));
        }
        timeline::note_of_cluster(EventKind::Topology(Box::new(topology.clone())));

        *self = TopologyLog {
            topology,
            cuts_version,
            cut_off,
        };
    }
}

//! Tells the checker of [changes of voters](checkers::consensus::succession) which nodes have no link.

use checkers::Checker;
use checkers::consensus::succession::{Pairs, Sample};

use super::Observer;
use crate::env::host::Host;
use crate::env::world::World;
use crate::harness::cluster::ClusterView;

impl Observer {
    /// Checks that a change of voters has left a node that could be elected.
    pub(super) fn check_succession(&mut self, world: &World, view: &ClusterView) {
        // A damaged or forged log says nothing about who would get a vote.
        if !self.excused.is_empty() || !self.dishonest.is_empty() {
            return;
        }

        let now = world.now_ms();
        let leader = world
            .nodes()
            .iter()
            .find(|host| Some(host.id()) == view.leader() && host.is_running());
        let sample = Sample {
            at_ms: now,
            configs: self.configs.clone(),
            unlinked: unlinked(world),
            leader: leader.map(Host::id),
        };

        let watch = &self.watch;
        let violation = self
            .succession
            .look(sample, |node, other| watch.has_newer_log(node, other));
        self.watch.complain(now, Checker::MajorityProgress, violation);
    }
}

fn unlinked(world: &World) -> Pairs {
    let net = world.net();
    let mut pairs = Pairs::new();
    for one in world.nodes() {
        for other in world.nodes().iter().filter(|other| other.id() != one.id()) {
            if !net.admits(one.ip(), other.ip()) && !net.admits(other.ip(), one.ip()) {
                pairs.insert((one.id(), other.id()));
            }
        }
    }
    pairs
}

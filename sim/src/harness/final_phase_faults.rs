//! Faults injected during the final checks of random seeds and `thorough` scenarios, after the planned faults
//! have ended.
//!
//! - One founding node stays down until the others have sealed and certified everything. The snapshot
//!   transfer to it is then interrupted once.
//! - The leader loses power when the last block is signed but not yet certified, so the signatures it
//!   collected are lost and no later block covers it. In half of the cases all nodes lose power, so the
//!   signatures are in no log.

use std::ops::RangeInclusive;
use std::sync::Arc;

use parking_lot::Mutex;

use crate::clients::workload::roster;
use crate::env::disk::Loss;
use crate::env::world::World;
use crate::faults::{Ending, Fault};
use crate::harness::cluster::ClusterView;
use crate::support::rng::{PerMillion, Rng};

/// The delay between followers applying a block and its leader losing power. Their signatures are then in
/// flight, queued at the leader, or being written.
const POWER_LOSS_DELAY_MS: RangeInclusive<u64> = 0..=8;

/// How long after its restart a node may begin to receive a snapshot, if it needs one.
const SNAPSHOT_WINDOW_MS: u64 = 3_000;

/// How long a node stays down after a power loss.
const DOWNTIME_MS: RangeInclusive<u64> = 1..=4_000;

/// The final-phase faults of one seed.
pub(crate) struct FinalPhaseFaults {
    /// The node that is kept down until the clients clear [`roster::Roster::away`].
    away: Option<u64>,
    /// That node after its restart.
    restarted: Option<Restarted>,
    rng: Rng,
    roster: roster::Shared,
    view: Arc<Mutex<ClusterView>>,
}

/// A node that has come back and may need a snapshot.
#[derive(Clone, Copy)]
struct Restarted {
    node: u64,
    /// The time until which a snapshot transfer to it is interrupted.
    until_ms: u64,
}

impl FinalPhaseFaults {
    /// `can_spare_a_node` means that any one node may be down for a while: all founding nodes vote, no disk
    /// is damaged and no ledger is corrupt.
    pub(crate) fn draw(
        seed: u64,
        nodes: u64,
        can_spare_a_node: bool,
        roster: roster::Shared,
        view: Arc<Mutex<ClusterView>>,
    ) -> Self {
        let mut absence = Rng::fork(seed, "absence");
        let keeps_one_down = can_spare_a_node && absence.chance(PerMillion::percent(50));
        let away = keeps_one_down.then(|| absence.within(1..=nodes));

        FinalPhaseFaults {
            away,
            restarted: None,
            rng: Rng::fork(seed, "a leader loses power in the end"),
            roster,
            view,
        }
    }

    /// Whether one node is down when the final checks begin.
    pub(crate) fn keeps_a_node_down(&self) -> bool {
        self.away.is_some()
    }

    /// Injects the faults that are due now. Returns a coverage label if one of them is rare.
    pub(crate) fn inject(&mut self, world: &mut World) -> Option<&'static str> {
        self.keep_node_down(world);
        if let Some(label) = self.interrupt_snapshot(world) {
            return Some(label);
        }
        self.cut_leaders_power(world)
    }

    /// Keeps the chosen node down from the end of the planned faults until the clients want it back.
    fn keep_node_down(&mut self, world: &mut World) {
        let Some(node) = self.away else { return };
        let now = world.now_ms();

        // Whether a node is kept down depends on all planned faults, so the clients learn of it only just
        // before those end.
        if now + 1 == world.quiet_from_ms() {
            self.roster.lock().away = Some(node);
        }
        if now < world.quiet_from_ms() {
            return;
        }

        // A restart that was under way when the faults ended brings the node up once more.
        let is_up = world
            .nodes()
            .iter()
            .any(|host| host.id() == node && host.is_running());
        if now == world.quiet_from_ms() || (now > world.quiet_from_ms() && is_up) {
            world.schedule(now, power_loss(node));
        }

        if self.roster.lock().away.is_none() {
            world.schedule(now, Ending::Start { node });
            self.away = None;
            self.restarted = Some(Restarted {
                node,
                until_ms: now + SNAPSHOT_WINDOW_MS,
            });
        }
    }

    /// Resets the restarted node's connections once, while it receives a snapshot. Returns a coverage label
    /// if it did.
    fn interrupt_snapshot(&mut self, world: &mut World) -> Option<&'static str> {
        let Restarted { node, until_ms } = self.restarted?;
        let now = world.now_ms();
        if !receives_snapshot(world, node) {
            if now >= until_ms {
                self.restarted = None;
            }
            return None;
        }

        self.restarted = None;
        let members = self.roster.lock().members.clone();
        for other in members.into_iter().filter(|other| *other != node) {
            world.schedule(now, Fault::Reset { node, other });
        }
        Some("a snapshot that was sent broke off")
    }

    /// Cuts the power of the leader, or of all nodes, if the clients asked for that and a block is being
    /// signed. Returns a coverage label if it did.
    fn cut_leaders_power(&mut self, world: &mut World) -> Option<&'static str> {
        if !self.roster.lock().doomed {
            return None;
        }
        let leader = self.view.lock().leader_of_signed()?;
        self.roster.lock().doomed = false;

        let power_loss_ms = world.now_ms() + self.rng.within(POWER_LOSS_DELAY_MS);
        let all_nodes = self.rng.chance(PerMillion::percent(50));

        // The node that is kept down is left out, because it must not be started yet.
        let members = self.roster.lock().members.clone();
        let loses_power = |node: &u64| *node == leader || (all_nodes && self.away != Some(*node));
        for node in members.into_iter().filter(loses_power) {
            let restart_ms = power_loss_ms + self.rng.within(DOWNTIME_MS);
            world.schedule(power_loss_ms, power_loss(node));
            world.schedule(restart_ms, Ending::Start { node });
        }

        if all_nodes {
            Some("all lost power behind their last block")
        } else {
            Some("a leader lost power behind its last block")
        }
    }
}

/// Whether a node has a partly written snapshot.
fn receives_snapshot(world: &World, node: u64) -> bool {
    let mut hosts = world.nodes().iter().filter(|host| host.id() == node);
    let is_draft = |(path, _): &(String, u64)| path.starts_with("snapshot/") && path.ends_with(".draft");
    hosts.any(|host| host.disk().files().iter().any(is_draft))
}

/// A power loss that discards all unsynced writes.
fn power_loss(node: u64) -> Fault {
    Fault::power_cut(node, Loss::Everything)
}

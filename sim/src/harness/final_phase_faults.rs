//! Faults injected during the final checks of random seeds and `thorough` scenarios, after the planned faults have ended.
//!
//! - One founding node stays down until the others have sealed and certified everything. The snapshot transfer to it is then
//!   interrupted once.
//! - The leader loses power when the last block is signed but not yet certified, so the signatures it collected are lost and no
//!   later block covers it. In half of the cases all nodes lose power, so the signatures are in no log.

use std::ops::RangeInclusive;
use std::sync::Arc;

use parking_lot::Mutex;

use crate::env::disk::Loss;
use crate::env::world::World;
use crate::faults::Fault;
use crate::harness::cluster::ClusterView;
use crate::support::rng::{PerMillion, Rng};
use crate::workload::roster;

/// The delay between followers applying a block and its leader losing power. Their signatures are then in flight, queued at the
/// leader, or being written.
const POWER_LOSS_DELAY_MS: RangeInclusive<u64> = 0..=8;

/// How long after its restart a node may begin to receive a snapshot, if it needs one.
const SNAPSHOT_WINDOW_MS: u64 = 3_000;

/// How long a node stays down after a power loss.
const DOWNTIME_MS: RangeInclusive<u64> = 1..=4_000;

/// The final-phase faults of one seed.
pub(crate) struct FinalPhaseFaults {
    /// The node that is kept down until the clients clear [`roster::Roster::away`].
    away: Option<u64>,
    /// That node after its restart, and the time until which a snapshot transfer to it is interrupted.
    restarted: Option<(u64, u64)>,
    rng: Rng,
    roster: roster::Shared,
    view: Arc<Mutex<ClusterView>>,
}

impl FinalPhaseFaults {
    /// `can_spare_a_node` means that any one node may be down for a while: all founding nodes vote, no disk is damaged and no ledger
    /// is corrupt.
    pub(crate) fn draw(
        seed: u64,
        nodes: u64,
        can_spare_a_node: bool,
        roster: roster::Shared,
        view: Arc<Mutex<ClusterView>>,
    ) -> Self {
        let mut absence = Rng::fork(seed, "absence");
        let away =
            (can_spare_a_node && absence.chance(PerMillion::percent(50))).then(|| absence.within(1..=nodes));
        roster.lock().away = away;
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
        let now = world.now_ms();
        if let Some(node) = self.away {
            // A restart that was under way when the faults ended brings the node up once more.
            let is_up = world
                .nodes()
                .iter()
                .any(|host| host.id() == node && host.is_running());
            if now == world.quiet_from_ms() || (now > world.quiet_from_ms() && is_up) {
                world.schedule(now, power_loss(node));
            }
            if self.roster.lock().away.is_none() {
                world.schedule(now, Fault::Start(node));
                self.away = None;
                self.restarted = Some((node, now + SNAPSHOT_WINDOW_MS));
            }
        }
        if let Some((node, until)) = self.restarted {
            if receives_snapshot(world, node) {
                self.restarted = None;
                let others = self.roster.lock().members.clone();
                for other in others.into_iter().filter(|other| *other != node) {
                    world.schedule(now, Fault::Reset(node, other));
                }
                return Some("a snapshot that was sent broke off");
            }
            self.restarted = self.restarted.filter(|_| now < until);
        }
        if !self.roster.lock().doomed {
            return None;
        }
        let leader = self.view.lock().leader_of_signed()?;
        self.roster.lock().doomed = false;
        let power_loss_ms = now + self.rng.within(POWER_LOSS_DELAY_MS);
        let all_nodes = self.rng.chance(PerMillion::percent(50));
        let members = self.roster.lock().members.clone();
        let loses_power = |node: &u64| *node == leader || (all_nodes && self.away != Some(*node));
        for node in members.into_iter().filter(loses_power) {
            world.schedule(power_loss_ms, power_loss(node));
            world.schedule(power_loss_ms + self.rng.within(DOWNTIME_MS), Fault::Start(node));
        }
        Some(match all_nodes {
            true => "all lost power behind their last block",
            false => "a leader lost power behind its last block",
        })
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

//! Faults injected during the final checks, after the planned faults have ended.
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

/// How long after others have applied a block its leader loses power: their signatures are on their way, or wait with it, or are
/// being written.
const SIGNED_MS: RangeInclusive<u64> = 0..=8;

/// How long a node that is back may take to be sent a snapshot, if it needs one.
const SENT_WITHIN_MS: u64 = 3_000;

/// For how long it is off.
const OFF_MS: RangeInclusive<u64> = 1..=4_000;

/// The final-phase faults of one seed.
pub(crate) struct FinalPhaseFaults {
    /// Who is off, until the roster says that it is missed no more.
    away: Option<u64>,
    /// Who is back, and until when a snapshot that is sent to it breaks off.
    back: Option<(u64, u64)>,
    rng: Rng,
    roster: roster::Shared,
    seen: Arc<Mutex<ClusterView>>,
}

impl FinalPhaseFaults {
    /// `all_well` says whether everybody can be done without for a while: all founders vote, nothing is damaged, no ledger is wrong.
    pub(crate) fn draw(
        seed: u64,
        nodes: u64,
        all_well: bool,
        roster: roster::Shared,
        seen: Arc<Mutex<ClusterView>>,
    ) -> Self {
        let mut absence = Rng::fork(seed, "absence");
        let away = (all_well && absence.chance(PerMillion::percent(50))).then(|| absence.within(1..=nodes));
        roster.lock().away = away;
        FinalPhaseFaults {
            away,
            back: None,
            rng: Rng::fork(seed, "a leader loses power in the end"),
            roster,
            seen,
        }
    }

    /// Whether one node is off at first.
    pub(crate) fn is_one_away(&self) -> bool {
        self.away.is_some()
    }

    /// Injects the faults due now; returns a coverage label for a rare one.
    pub(crate) fn look(&mut self, world: &mut World) -> Option<&'static str> {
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
                self.back = Some((node, now + SENT_WITHIN_MS));
            }
        }
        if let Some((node, until)) = self.back {
            if receives_snapshot(world, node) {
                self.back = None;
                let others = self.roster.lock().members.clone();
                for other in others.into_iter().filter(|other| *other != node) {
                    world.schedule(now, Fault::Reset(node, other));
                }
                return Some("a snapshot that was sent broke off");
            }
            self.back = self.back.filter(|_| now < until);
        }
        if !self.roster.lock().doomed {
            return None;
        }
        let leader = self.seen.lock().leader_of_signed()?;
        self.roster.lock().doomed = false;
        let dies = now + self.rng.within(SIGNED_MS);
        let all = self.rng.chance(PerMillion::percent(50));
        let members = self.roster.lock().members.clone();
        let falls = |node: &u64| *node == leader || (all && self.away != Some(*node));
        for node in members.into_iter().filter(falls) {
            world.schedule(dies, power_loss(node));
            world.schedule(dies + self.rng.within(OFF_MS), Fault::Start(node));
        }
        Some(match all {
            true => "all lost power behind their last block",
            false => "a leader lost power behind its last block",
        })
    }
}

/// Whether a node has begun to write down a snapshot, and not finished.
fn receives_snapshot(world: &World, node: u64) -> bool {
    let mut hosts = world.nodes().iter().filter(|host| host.id() == node);
    let is_draft = |(path, _): &(String, u64)| path.starts_with("snapshot/") && path.ends_with(".draft");
    hosts.any(|host| host.disk().files().iter().any(is_draft))
}

/// A machine loses power, and what its disk has not synced.
fn power_loss(node: u64) -> Fault {
    Fault::power_cut(node, Loss::Everything)
}

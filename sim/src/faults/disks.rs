//! Generates hung disks, failed directory syncs and zeroed log ends.

use super::{Fault, FileKind, Plan, sites};
use crate::support::rng::{PerMillion, Rng};

/// The time that each of these faults needs before the fault phase ends.
const NEEDED_MS: u64 = 8_000;

pub(super) fn add_to(plan: &mut Plan, seed: u64, nodes: u64, end_ms: u64) {
    let start_ms = sites::start_ms(plan);
    if nodes < 3 || end_ms <= start_ms + NEEDED_MS {
        return;
    }
    let draw = |class: &str, percent| {
        let mut rng = Rng::fork(seed, &format!("faults of class {class}"));
        let (at, node) = (rng.within(start_ms..=end_ms - NEEDED_MS), rng.within(1..=nodes));
        rng.chance(PerMillion::percent(percent))
            .then_some((rng, at, node))
    };
    if let Some((mut rng, at, node)) = draw("hung disks", 20) {
        let until = (at + rng.within(4_000..=18_000)).min(end_ms);
        if rng.chance(PerMillion::percent(50)) {
            plan.steps.push((at, Fault::Transfer(node)));
        }
        plan.steps.extend([
            (at + 500, Fault::HangDisk(node)),
            (until, Fault::SlowDisk(node, false)),
        ]);
    }
    if let Some((mut rng, at, node)) = draw("failed directory syncs", 20) {
        let (file, trigger) = match rng.below(4) {
            0 => (FileKind::Log, Fault::Snapshot(node)),
            1 => (FileKind::Signed, Fault::Restart(node)),
            _ => (FileKind::Snapshot, Fault::Snapshot(node)),
        };
        plan.steps
            .extend([(at, Fault::FailDirSync(node, file)), (at, trigger)]);
    }
    if let Some((_, at, node)) = draw("zeroed logs", 10).filter(|_| plan.at_risk().is_empty()) {
        plan.steps.push((at, Fault::ZeroLogEnd(node)));
    }
}

//! Generates hung disks, failed directory syncs and zeroed log ends.

use super::class::Injection;
use super::{Plan, sites};
use crate::faults::{Ending, Fault, FileKind, Order, Step};
use crate::support::rng::PerMillion;

/// The time that each of these faults needs before the fault phase ends.
const NEEDED_MS: u64 = 8_000;

/// Adds this seed's faults of these classes to a plan.
pub(super) fn add_to(plan: &mut Plan, seed: u64, nodes: u64, end_ms: u64) {
    let start_ms = sites::start_ms(plan);
    if nodes < 3 || end_ms <= start_ms + NEEDED_MS {
        return;
    }

    let draw = |class, percent| Injection::draw(seed, class, percent, start_ms..=end_ms - NEEDED_MS, nodes);
    if let Some(injection) = draw("hung disks", 20) {
        hung_disk(plan, injection, end_ms);
    }
    if let Some(injection) = draw("failed directory syncs", 20) {
        failed_directory_sync(plan, injection);
    }

    // This may disable the node permanently, and the cluster tolerates only one such loss.
    if let Some(injection) = draw("zeroed logs", 10)
        && plan.at_risk().is_empty()
    {
        plan.add(injection.at, Fault::ZeroLogEnd { node: injection.node });
    }
}

fn hung_disk(plan: &mut Plan, injection: Injection, end_ms: u64) {
    let Injection { at, node, mut rng } = injection;
    let until = (at + rng.within(4_000..=18_000)).min(end_ms);

    // The fault matters most on the leader.
    if rng.chance(PerMillion::percent(50)) {
        plan.add(at, Order::Transfer { node });
    }

    plan.add(at + 500, Fault::HangDisk { node });
    plan.add(until, Ending::QuickDisk { node });
}

/// Fails the next sync of a directory, and adds a step that makes the node sync it.
fn failed_directory_sync(plan: &mut Plan, injection: Injection) {
    let Injection { at, node, mut rng } = injection;
    let (file, trigger) = match rng.below(4) {
        0 => (FileKind::Log, Step::Order(Order::Snapshot { node })),
        1 => (FileKind::Signed, Step::Inject(Fault::Restart { node })),
        _ => (FileKind::Snapshot, Step::Order(Order::Snapshot { node })),
    };

    plan.add(at, Fault::FailDirSync { node, file });
    plan.add(at, trigger);
}

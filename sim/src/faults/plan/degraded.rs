//! Generates faults of a node that half works: it loses large packets, or its disk stays slow.

use super::class::Injection;
use super::{Plan, sites};
use crate::faults::{Ending, Fault, LineProperty, Order};
use crate::support::rng::PerMillion;

/// The limits of a packet's size. A TLS handshake fits into both.
const MTU_BYTES: [u64; 2] = [600, 1_400];

/// Adds this seed's faults of these classes to a plan.
pub(super) fn add_to(plan: &mut Plan, seed: u64, nodes: u64, end_ms: u64) {
    let start_ms = sites::start_ms(plan);
    if nodes < 3 || end_ms <= start_ms {
        return;
    }

    let draw = |class| Injection::draw(seed, class, 20, start_ms..=end_ms - 1, nodes);
    if let Some(injection) = draw("small MTUs") {
        small_mtu(plan, injection, end_ms);
    }
    if let Some(injection) = draw("lasting slow disks") {
        lasting_slow_disks(plan, injection, nodes);
    }
}

fn small_mtu(plan: &mut Plan, injection: Injection, end_ms: u64) {
    let Injection { at, node, mut rng } = injection;
    let until = (at + rng.within(5_000..=40_000)).min(end_ms);

    // The fault matters most on the leader.
    if rng.chance(PerMillion::percent(60)) {
        plan.add(at.saturating_sub(500), Order::Transfer { node });
    }

    let property = LineProperty::Mtu;
    let value = *rng.pick(&MTU_BYTES);
    plan.add(
        at,
        Fault::Line {
            node,
            property,
            value,
        },
    );
    plan.add(until, Ending::RestoreLine { node, property });
}

/// Slows down the disks of some consecutive nodes. [`Plan::finish`] ends that.
fn lasting_slow_disks(plan: &mut Plan, injection: Injection, nodes: u64) {
    let Injection { at, node, mut rng } = injection;
    for offset in 0..rng.within(1..=nodes) {
        let node = 1 + (node + offset) % nodes;
        let sync_ms = rng.within(400..=1_000);
        plan.add(at, Fault::LateDisk { node, sync_ms });
    }
}

//! Generates faults of a node that half works: it loses large packets, or its disk stays slow.

use super::{Fault, LineProperty, Plan, sites};
use crate::support::rng::{PerMillion, Rng};

/// The limits of a packet's size. A TLS handshake fits into both.
const MTU_BYTES: [u64; 2] = [600, 1_400];

pub(super) fn add_to(plan: &mut Plan, seed: u64, nodes: u64, end_ms: u64) {
    let start_ms = sites::start_ms(plan);
    if nodes < 3 || end_ms <= start_ms {
        return;
    }
    let draw = |class: &str| {
        let mut rng = Rng::fork(seed, &format!("faults of class {class}"));
        let (at, node) = (rng.within(start_ms..=end_ms - 1), rng.within(1..=nodes));
        rng.chance(PerMillion::percent(20)).then_some((rng, at, node))
    };
    if let Some((mut rng, at, node)) = draw("small MTUs") {
        let until = (at + rng.within(5_000..=40_000)).min(end_ms);
        // The fault matters most on the leader.
        if rng.chance(PerMillion::percent(60)) {
            plan.steps.push((at.saturating_sub(500), Fault::Transfer(node)));
        }
        plan.steps.extend([
            (at, Fault::Line(node, LineProperty::Mtu, *rng.pick(&MTU_BYTES))),
            (until, Fault::Line(node, LineProperty::Mtu, 0)),
        ]);
    }
    // `Plan::finish` ends these.
    if let Some((mut rng, at, first)) = draw("lasting slow disks") {
        for offset in 0..rng.within(1..=nodes) {
            let node = 1 + (first + offset) % nodes;
            plan.steps
                .push((at, Fault::LateDisk(node, rng.within(400..=1_000))));
        }
    }
}

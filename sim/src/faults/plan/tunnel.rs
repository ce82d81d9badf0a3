//! Generates a tunnel with too small an MTU between two sites.

use std::collections::BTreeSet;

use crate::faults::{Fault, Order, Step};
use crate::support::rng::Rng;

/// The smallest cluster in which two nodes are a minority.
pub(crate) const MIN_NODES: u64 = 5;
/// A TLS handshake fits into a packet of this size, and many log entries don't.
const MTU_BYTES: u64 = 600;

/// The steps that put a minority of at least two nodes behind a tunnel, and let one of them lead. The
/// minority includes the node that is `faulty` anyway, so that the other site is a healthy majority.
pub(crate) fn draw(rng: &mut Rng, nodes: u64, faulty: u64) -> [Step; 2] {
    let mut neighbours = Vec::from_iter((1..=nodes).filter(|node| *node != faulty));
    rng.shuffle(&mut neighbours);
    let site_len = rng.within(2..=(nodes - 1) / 2);
    neighbours.truncate(site_len as usize - 1);

    let leader = neighbours[0];
    let mut site = BTreeSet::from_iter(neighbours);
    site.insert(faulty);
    [
        Step::Order(Order::Transfer { node: leader }),
        Step::Inject(Fault::TunnelMtu {
            side: site,
            bytes: MTU_BYTES,
        }),
    ]
}

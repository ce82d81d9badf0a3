//! When a cluster may refuse writes for lack of space. Only real disks tell their nodes how much is left.

use std::collections::BTreeMap;

use crate::faults::timeline::{self, EventKind};
use crate::faults::{Ending, Fault, Step};

/// How long the nodes may take to learn that a disk has space again.
const GRACE_MS: u64 = 15_000;

/// Whether a `full-disk` is in force, or has only just ended.
pub(super) fn may_lack_space(now_ms: u64) -> bool {
    let mut full_until_ms = BTreeMap::new();
    let mut quiet_ms = u64::MAX;
    timeline::read_new(&mut 0, |event| match event.what {
        EventKind::Step(Step::Inject(Fault::FullDisk { node })) => {
            full_until_ms.insert(node, u64::MAX);
        }
        EventKind::Step(Step::End(Ending::FreeDisk { node })) => {
            full_until_ms.insert(node, event.at_ms);
        }
        EventKind::Quiet => quiet_ms = event.at_ms,
        _ => {}
    });

    full_until_ms
        .into_values()
        .any(|until_ms| now_ms.saturating_sub(GRACE_MS) <= until_ms.min(quiet_ms))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::support::trace::Origin;

    #[test]
    fn only_a_recent_full_disk_explains_a_lack_of_space() {
        for end in [
            EventKind::Step(Step::End(Ending::FreeDisk { node: 2 })),
            EventKind::Quiet,
        ] {
            timeline::begin();
            assert!(!may_lack_space(0));

            timeline::add(
                1_000,
                Origin::World,
                EventKind::Step(Step::Inject(Fault::FullDisk { node: 2 })),
            );
            assert!(may_lack_space(50_000));

            timeline::add(60_000, Origin::World, end);
            assert!(may_lack_space(75_000) && !may_lack_space(75_001));
        }
    }
}

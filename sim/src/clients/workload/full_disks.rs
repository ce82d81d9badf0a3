//! When a cluster may refuse writes for lack of space. Only real disks tell their nodes how much is left.

use std::collections::BTreeMap;

use crate::faults::Fault;
use crate::faults::timeline::{self, EventKind};

/// How long the nodes may take to learn that a disk has space again.
const GRACE_MS: u64 = 15_000;

/// Whether a `full-disk` is in force, or has only just ended.
pub(super) fn may_lack_space(now_ms: u64) -> bool {
    let mut full_until_ms = BTreeMap::new();
    let mut quiet_ms = u64::MAX;
    timeline::read_new(&mut 0, |event| match event.what {
        EventKind::Fault(Fault::FullDisk(node, is_full)) => {
            full_until_ms.insert(node, if is_full { u64::MAX } else { event.at_ms });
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
        for end in [EventKind::Fault(Fault::FullDisk(2, false)), EventKind::Quiet] {
            timeline::begin();
            assert!(!may_lack_space(0));

            timeline::add(1_000, Origin::World, EventKind::Fault(Fault::FullDisk(2, true)));
            assert!(may_lack_space(50_000));

            timeline::add(60_000, Origin::World, end);
            assert!(may_lack_space(75_000) && !may_lack_space(75_001));
        }
    }
}

//! Measures free disk space and memory, and compares them with the reserve that a node needs to seal what it
//! holds.

use std::path::Path;

use platform::Capacity;
use server::runtime::host::{HostStatus, Resource};

/// The fixed part of a reserve, for what arrives before all nodes know of the shortage.
const MARGIN: u64 = 256 << 20;

/// The resources of this process with its data in `directory`. `before` is what it was low on at the last
/// measurement.
pub(crate) fn measure(directory: &Path, before: Option<Resource>) -> HostStatus {
    let disk = rustix::fs::statvfs(directory).ok().map(|space| Capacity {
        free: space.f_bavail.saturating_mul(space.f_frsize),
        total: space.f_blocks.saturating_mul(space.f_frsize),
    });
    let memory = platform::memory();
    let resident = platform::rss(std::process::id()).unwrap_or(0);
    let check = |resource, capacity: Option<Capacity>, needed| {
        is_low(capacity?, needed, before == Some(resource)).then_some(resource)
    };
    HostStatus {
        disk_free_bytes: disk.map(|disk| disk.free),
        memory_free_bytes: memory.map(|memory| memory.free),
        // The disk reserve includes the resident memory, because a snapshot or the archive may write that much.
        low_on: check(Resource::Disk, disk, resident).or(check(Resource::Memory, memory, resident / 4)),
        ..HostStatus::default()
    }
}

/// A reserve is at most a quarter of the capacity. A shortage ends a little above it, so that it doesn't
/// flap.
fn is_low(capacity: Capacity, needed: u64, was_low: bool) -> bool {
    let reserve = (MARGIN + needed).min(capacity.total / 4);
    capacity.free < reserve + if was_low { reserve / 8 } else { 0 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reserve_grows_with_the_node_and_fits_a_small_disk() {
        let enough_mib = |total: u64, needed: u64, was_low| {
            let capacity = |free: u64| Capacity {
                free: free << 20,
                total: total << 20,
            };
            (0..total).find(|free| !is_low(capacity(*free), needed << 20, was_low))
        };
        assert_eq!(enough_mib(10_000, 544, false), Some(800));
        assert_eq!(enough_mib(10_000, 544, true), Some(900));
        assert_eq!(enough_mib(100, 544, false), Some(25));
    }
}

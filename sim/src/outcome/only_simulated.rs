//! What a run on real processes can't observe.

use checkers::Checker;

use super::{DELIVERED, LASTED, PEER_BYTES, PROMISE_COUNTERS};

/// The checkers that must watch the nodes' disks, clocks and memory at every moment.
pub(crate) const CHECKERS: [Checker; 7] = [
    Checker::CertificateProgress,
    Checker::Isolation,
    Checker::MajorityProgress,
    Checker::OneHeader,
    Checker::Recovery,
    Checker::Time,
    Checker::Upkeep,
];

/// The counters that come from such watching, or from final checks that only the simulator makes.
const COUNTERS: &[&str] = &[
    DELIVERED,
    LASTED,
    PEER_BYTES,
    "a crash amid a change of voters",
    "a crash amid a change to the archive",
    "a crash amid a change to the log's segments",
    "a crash amid a change to the snapshots",
    "a damaged archive file fetched again",
    "a forgery refused",
    "a full disk had no room",
    "a hung disk reported",
    "a leader changed with a batch in flight",
    "a leader elected",
    "a leader lost power behind its last block",
    "a leader removed while it led",
    "a log purged",
    "a newer build that gets nothing of the log",
    "a node named its broken link",
    "a node stopped by a disk fault",
    "a power cut amid a batch of archive files",
    "a process ended when asked",
    "a removed node which thinks that it votes",
    "a snapshot installed",
    "a snapshot taken",
    "a snapshot that was sent broke off",
    "a snapshot was ordered",
    "a stale read refused",
    "a sync beside the log failed",
    "a write went astray",
    "a wrong ledger noticed",
    "all lost power behind their last block",
    "all sealed and certified without one node",
    "an archived epoch read",
    "an archived epoch thawed",
    "an archived group written again",
    "an epoch archived",
    "an epoch archived after its correction window",
    "an epoch archived in a compact table",
    "an epoch archived in a group",
    "an epoch of a group archived again",
    "an epoch kept for corrections",
    "entries waited for the archive",
    "network_bytes",
    "segments",
    "stops",
    "syncs",
    "time went on while nobody asked",
    "uncertified blocks",
];

pub(crate) fn is_counter(name: &str) -> bool {
    let mut promises = PROMISE_COUNTERS.iter();
    COUNTERS.contains(&name) || promises.any(|promise| name == promise.promised || name == promise.went_on)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    fn source(path: &Path) -> String {
        match std::fs::read_dir(path) {
            Ok(entries) => entries.map(|entry| source(&entry.unwrap().path())).collect(),
            Err(_) => std::fs::read_to_string(path).unwrap(),
        }
    }

    /// A state that a report omits counts as 0, so `at most 0` would be met by one that nothing counts.
    #[test]
    fn every_other_state_is_counted_by_code_that_real_runs_use() {
        let shared = [
            "src/clients/workload",
            "checkers/src/oracle",
            "checkers/src/monitor.rs",
        ];
        let shared = shared
            .map(|path| source(&Path::new(env!("CARGO_MANIFEST_DIR")).join(path)))
            .concat();

        for state in checkers::coverage::STATES {
            assert!(
                super::is_counter(state) || shared.contains(&format!("\"{state}\"")),
                "{state}"
            );
        }
    }
}

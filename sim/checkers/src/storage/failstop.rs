//! Fail-stop: a process exits after a failed sync, does not continue with a corrupt log, and is not accepted
//! as its old self after losing its disk. A process whose disk reported no error does not exit.

use std::collections::BTreeMap;

use crate::wal::{DiskView, Record, Tail};

/// How long a process may take to exit, in milliseconds in which it is not paused.
const EXIT_DEADLINE_MS: u64 = 3_000;

/// Checks that processes exit after a failed sync.
#[derive(Clone, Debug, Default)]
pub struct FailStop {
    /// By node: how long its process has run since the failure, and when it was last observed.
    running: BTreeMap<u64, (u64, u64)>,
}

impl FailStop {
    /// Checks a running process. `failed` is whether a sync has failed since it started, and `awake` is false
    /// while it is paused. The violation is reported once.
    pub fn look(&mut self, at_ms: u64, node: u64, failed: bool, awake: bool) -> Option<String> {
        if !failed {
            self.running.remove(&node);
            return None;
        }
        let (elapsed, last) = self.running.entry(node).or_insert((0, at_ms));
        let step = if awake { at_ms.saturating_sub(*last) } else { 0 };
        let before = std::mem::replace(elapsed, *elapsed + step);
        *last = at_ms;
        (before <= EXIT_DEADLINE_MS && *elapsed > EXIT_DEADLINE_MS)
            .then(|| format!("n{node} is still running {EXIT_DEADLINE_MS} ms after a failed sync"))
    }
}

/// Checks a process that stopped without being asked to. `refused` is whether its disk had returned any
/// error.
pub fn stopped(node: u64, refused: bool, why: &str) -> Option<String> {
    (!refused).then(|| format!("n{node} stopped without a disk error: {why}"))
}

/// Checks deliberately corrupted disks. Their nodes may halt, but must not continue after losing data.
#[derive(Clone, Debug, Default)]
pub struct Damaged {
    /// By node: the disk id in its log, and how far that log has been read.
    logs: BTreeMap<u64, TrackedLog>,
}

#[derive(Clone, Debug, Default)]
struct TrackedLog {
    disk: Vec<u8>,
    tail: Tail,
    /// Whether this disk replaced an earlier one.
    replaced: bool,
}

impl Damaged {
    /// Checks a corrupted disk. Later segments must account for every frame that was ever in its log. A
    /// replacement disk must not receive anything beyond the cluster's first log entry if all peers had `met`
    /// the node, because it may have cast a vote and lost it.
    pub fn look(&mut self, node: u64, disk_view: &dyn DiskView, met: bool) -> Option<String> {
        let names = disk_view.list("log").into_iter();
        // These bytes of a segment header hold the node id and the random disk id.
        let head = |name| disk_view.read(&format!("log/{name}"), 40, 24);
        let heads: Vec<Vec<u8>> = names.filter(|name| name.ends_with(".wal")).map(head).collect();
        let newest = heads.last()?;
        let disk = newest.get(8..).unwrap_or_default().to_vec();
        let tracked = self.logs.entry(node).or_default();
        if tracked.disk != disk {
            // Not a replacement: a disk taken from another node has that node's id, and with a corrupt header
            // the headers differ.
            let is_own_disk =
                newest.starts_with(&node.to_be_bytes()) && heads.iter().all(|head| head == newest);
            *tracked = TrackedLog {
                replaced: is_own_disk && !tracked.disk.is_empty(),
                disk,
                tail: Tail::default(),
            };
        }
        let changes = tracked.tail.news(disk_view);
        let replicated = |record: &Record| match record {
            Record::Entry(id, _) | Record::Purge(id) if id.index > 0 => Some(*id),
            _ => None,
        };
        if let Some(received) = changes
            .records
            .iter()
            .find_map(replicated)
            .filter(|_| tracked.replaced && met)
        {
            tracked.replaced = false;
            return Some(format!(
                "n{node} lost its disk, but its peers still accept it: it received {received}"
            ));
        }
        changes
            .truncation
            .map(|message| format!("the corrupt log of n{node} was truncated: {message}"))
    }
}

#[cfg(test)]
mod tests {
    use phrases::{Says as _, phrase};

    use super::*;

    #[test]
    fn a_process_that_exits_in_time_or_is_paused_is_no_violation() {
        let mut check = FailStop::default();
        assert_eq!(check.look(10, 1, true, true), None);
        assert_eq!(check.look(3_010, 1, true, true), None);
        assert_eq!(check.look(60_000, 1, true, false), None, "it was paused");
        assert_eq!(check.look(60_000, 1, false, true), None, "another process");
        assert_eq!(
            check.look(70_000, 1, true, true),
            None,
            "the new process's disk has just failed"
        );
    }

    #[test]
    fn a_process_may_stop_only_after_a_disk_error() {
        assert_eq!(stopped(3, true, "a sync failed"), None);
        let message = stopped(3, false, "its log is undecodable").expect("a violation");
        assert!(message.contains("n3") && message.says(phrase!("its log is undecodable")));
    }

    #[test]
    fn a_process_that_keeps_running_is_reported_once() {
        let mut check = FailStop::default();
        assert_eq!(check.look(10, 2, true, true), None);
        assert!(check.look(3_011, 2, true, true).is_some());
        assert_eq!(check.look(9_000, 2, true, true), None);
    }
}

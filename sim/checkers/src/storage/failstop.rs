//! Fail-stop: a process exits after a failed sync, does not continue with a corrupt log, and is not accepted as its old self after losing
//! its disk. A process whose disk reported no error does not exit.

use std::collections::BTreeMap;

use crate::wal::{DiskView, Record, Tail};

/// How long a process may take to end, in milliseconds of its own.
const ENDS_WITHIN_MS: u64 = 3_000;

/// Processes whose disks have failed.
#[derive(Clone, Debug, Default)]
pub struct FailStop {
    /// For how long each has run on, and when it was last seen to.
    running: BTreeMap<u64, (u64, u64)>,
}

impl FailStop {
    /// A running process is looked at; `failed` says whether a sync has failed in its life. The complaint comes once.
    pub fn look(&mut self, at_ms: u64, node: u64, failed: bool, awake: bool) -> Option<String> {
        if !failed {
            self.running.remove(&node);
            return None;
        }
        let (ran, last) = self.running.entry(node).or_insert((0, at_ms));
        let step = if awake { at_ms.saturating_sub(*last) } else { 0 };
        let before = std::mem::replace(ran, *ran + step);
        *last = at_ms;
        (before <= ENDS_WITHIN_MS && *ran > ENDS_WITHIN_MS)
            .then(|| format!("n{node} is still running {ENDS_WITHIN_MS} ms after a failed sync"))
    }
}

/// Judges a process that stopped by itself, unasked; `refused` says whether its disk had refused it anything.
pub fn stopped(node: u64, refused: bool, why: &str) -> Option<String> {
    (!refused).then(|| format!("n{node} stopped without a disk error: {why}"))
}

/// Disks that are damaged on purpose. Their nodes may halt; they may not forget.
#[derive(Clone, Debug, Default)]
pub struct Damaged {
    /// Which disk a node has, by what its log says, and what was read of that log.
    logs: BTreeMap<u64, Known>,
}

#[derive(Clone, Debug, Default)]
struct Known {
    disk: Vec<u8>,
    tail: Tail,
    /// Whether the node had another one before.
    replaced: bool,
}

impl Damaged {
    /// Looks at a damaged disk: once a frame of its log was there, a later segment counts it. And on a new disk nothing of the log
    /// comes after the entry with which a group begins, if all others had `met` the node: it may have voted, and forgotten it.
    pub fn look(&mut self, node: u64, disk_view: &dyn DiskView, met: bool) -> Option<String> {
        let names = disk_view.list("log").into_iter();
        // Where a segment's head has the node, and the number that was drawn for its disk.
        let head = |name| disk_view.read(&format!("log/{name}"), 40, 24);
        let heads: Vec<Vec<u8>> = names.filter(|name| name.ends_with(".wal")).map(head).collect();
        let newest = heads.last()?;
        let disk = newest.get(8..).unwrap_or_default().to_vec();
        let known = self.logs.entry(node).or_default();
        if known.disk != disk {
            // One that was another node's bears its name, and where a head is damaged they differ.
            let own = newest.starts_with(&node.to_be_bytes()) && heads.iter().all(|head| head == newest);
            *known = Known {
                replaced: own && !known.disk.is_empty(),
                disk,
                tail: Tail::default(),
            };
        }
        let news = known.tail.news(disk_view);
        let is_given =
            |record: &&Record| matches!(record, Record::Entry(id, _) | Record::Purge(id) if id.index > 0);
        if let Some(given) = news
            .records
            .iter()
            .find(is_given)
            .filter(|_| known.replaced && met)
        {
            known.replaced = false;
            return Some(format!(
                "n{node} lost its disk, but its peers still accept it: it received {given:?}"
            ));
        }
        let forgotten = news.breaks.into_iter().find(|what| what.contains("has lost"));
        forgotten.map(|what| format!("the corrupt log of n{node} was truncated: {what}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_that_ends_in_time_or_sleeps_is_no_offence() {
        let mut check = FailStop::default();
        assert_eq!(check.look(10, 1, true, true), None);
        assert_eq!(check.look(3_010, 1, true, true), None);
        assert_eq!(check.look(60_000, 1, true, false), None, "it was paused");
        assert_eq!(check.look(60_000, 1, false, true), None, "another process");
        assert_eq!(check.look(70_000, 1, true, true), None, "whose disk fails now");
    }

    #[test]
    fn a_process_stops_for_its_disk_alone() {
        assert_eq!(stopped(3, true, "a sync failed"), None);
        let what = stopped(3, false, "its log makes no sense").expect("an offence");
        assert!(what.contains("n3") && what.contains("its log makes no sense"));
    }

    #[test]
    fn a_process_that_goes_on_is_told_of_once() {
        let mut check = FailStop::default();
        assert_eq!(check.look(10, 2, true, true), None);
        assert!(check.look(3_011, 2, true, true).is_some());
        assert_eq!(check.look(9_000, 2, true, true), None);
    }
}

//! Hard-links the nodes' log segments before they are deleted, so that the checkers can read each log from
//! its first entry after the run.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use checkers::Checker;
use checkers::Violation;
use checkers::evidence::Evidence;
use checkers::history::History;
use checkers::history::services::Services;
use checkers::monitor::{Conclusion, Monitor};
use checkers::wal::{Directory, DiskView};

use super::layout::Layout;
use crate::harness::product::Product;

const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The maximum size of the preserved segments per node, so that deleted segments don't fill its disk.
const KEPT_BYTES: u64 = 400 << 20;
/// The directory of the preserved segments. It is on the node's own disk, because hard links can't cross file
/// systems.
const KEPT: &str = "kept";
const LOG: &str = "log";

/// Preserves the nodes' log segments.
#[derive(Debug)]
pub(super) struct LogCollector {
    disks: Vec<(u64, PathBuf)>,
}

impl LogCollector {
    pub(super) fn new(layout: &Layout) -> Self {
        LogCollector {
            disks: layout.ids().iter().map(|id| (*id, layout.disk(*id))).collect(),
        }
    }

    /// Links new segments until cancelled.
    pub(super) async fn run(&self) {
        loop {
            for (_, disk) in &self.disks {
                link_segments(disk);
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Checks the logs and snapshots on the stopped nodes' disks, and what the clients saw against them.
    pub(super) fn check(
        &self,
        at_ms: u64,
        history: &History,
        services: Services,
        is_complete: bool,
    ) -> (Conclusion, Evidence) {
        let collected = self.collect();
        let disks = collected.iter().map(|(id, disk)| (*id, disk as &dyn DiskView));
        let mut monitor = Monitor::of_stopped_cluster(at_ms, disks, history);
        monitor.set_services(services);
        let (mut conclusion, evidence) =
            monitor.conclude_with_evidence::<Product>(at_ms, history, is_complete);

        // The whole log should have been preserved, so a log that can't be checked counts as a violation.
        if conclusion.replayed.is_none() {
            conclusion.violations.push(Violation {
                at_ms,
                checker: Checker::Replay,
                what: "the start of the log is missing, so it could not be replayed".to_owned(),
            });
        }
        (conclusion, evidence)
    }

    /// Returns a view of each disk that includes its preserved segments. Call this after all nodes have
    /// exited.
    pub(super) fn collect(&self) -> Vec<(u64, CollectedDisk)> {
        let collected = |disk: &PathBuf| {
            link_segments(disk);
            CollectedDisk {
                disk: Directory(disk.clone()),
                kept: Directory(disk.join(KEPT)),
            }
        };
        self.disks
            .iter()
            .map(|(id, disk)| (*id, collected(disk)))
            .collect()
    }
}

/// Hard-links every segment of a disk's log into [`KEPT`]. Errors (the disk has no power, a file was just
/// deleted) are ignored: the next call tries again, and the checkers notice a segment that is still missing
/// at the end.
fn link_segments(disk: &Path) {
    let log = disk.join(LOG);
    let kept = disk.join(KEPT).join(LOG);
    let Ok(names) = fs::read_dir(&log) else { return };
    if fs::create_dir_all(&kept).is_err() {
        return;
    }
    let inode = |path: &Path| fs::metadata(path).map(|file| file.ino()).ok();
    let mut linked_any = false;
    for name in names.flatten().map(|entry| entry.file_name()) {
        let segment = log.join(&name);
        let link = kept.join(&name);
        if segment.extension().is_none_or(|kind| kind != "wal") || inode(&segment) == inode(&link) {
            continue;
        }
        // After a power cut, the same name may refer to a different file.
        let _ = fs::remove_file(&link);
        linked_any |= total_bytes(&kept) < KEPT_BYTES && fs::hard_link(&segment, &link).is_ok();
    }
    if linked_any && let Ok(directory) = File::open(&kept) {
        let _ = directory.sync_all();
    }
}

fn total_bytes(directory: &Path) -> u64 {
    let files = fs::read_dir(directory).into_iter().flatten().flatten();
    files
        .filter_map(|file| file.metadata().ok())
        .map(|file| file.len())
        .sum()
}

/// A node's disk, including the segments that the node deleted.
#[derive(Debug)]
pub(super) struct CollectedDisk {
    disk: Directory,
    kept: Directory,
}

impl DiskView for CollectedDisk {
    fn list(&self, dir: &str) -> Vec<String> {
        let names: BTreeSet<String> = [&self.disk, &self.kept]
            .iter()
            .flat_map(|directory| directory.list(dir))
            .collect();
        names.into_iter().collect()
    }

    fn read(&self, path: &str, offset: u64, len: usize) -> Vec<u8> {
        let is_on_disk = self.disk.0.join(path).exists();
        let directory = if is_on_disk { &self.disk } else { &self.kept };
        directory.read(path, offset, len)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_deleted_segment_is_kept_and_a_recreated_one_replaces_its_link() {
        let root = tempfile::tempdir().expect("a directory");
        let log = root.path().join(LOG);
        fs::create_dir(&log).expect("created");
        fs::write(log.join("1.wal"), "one").expect("written");
        fs::write(log.join("2.wal"), "lost").expect("written");
        fs::write(log.join("3.spare"), "0").expect("written");
        link_segments(root.path());
        // The first segment grows and is deleted. The second is deleted and recreated.
        fs::write(log.join("1.wal"), "one more").expect("written");
        fs::remove_file(log.join("1.wal")).expect("removed");
        fs::remove_file(log.join("2.wal")).expect("removed");
        fs::write(log.join("2.wal"), "two").expect("written");
        let collector = LogCollector {
            disks: vec![(1, root.path().to_owned())],
        };
        let (_, collected) = collector.collect().pop().expect("one disk");
        fs::remove_file(log.join("2.wal")).expect("removed");
        assert_eq!(collected.list(LOG), ["1.wal", "2.wal", "3.spare"]);
        assert_eq!(collected.read("log/1.wal", 0, 9), b"one more");
        assert_eq!(collected.read("log/2.wal", 0, 9), b"two");
        assert_eq!(collected.read("log/4.wal", 0, 9), b"");
    }
}

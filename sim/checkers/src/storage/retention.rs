//! Retention: a node deletes the snapshots, segments and archive files it no longer needs, and keeps those it
//! does.

use std::collections::{BTreeMap, BTreeSet};

use crate::wal::{self, DiskView, Record};
use crate::wording::{list, or_none};

/// The most snapshots that a disk may hold at once: the newest, its predecessor, whose removal may not be
/// durable yet, and one that was still being built when a newer one was received.
const MAX_SNAPSHOTS: usize = 3;
/// The most obsolete log segments that a disk may hold. One may have filled up since the last purge.
const MAX_OBSOLETE_SEGMENTS: usize = 1;

/// The number of entries that may arrive while a snapshot is taken or the log is purged.
const SLACK_ENTRIES: u64 = 20;

/// Checks the retention invariants that must hold at all times.
#[derive(Clone, Debug, Default)]
pub struct Retention {
    /// By node: the index of its newest snapshot, and the archive files that the snapshot refers to.
    newest: BTreeMap<u64, (u64, Vec<String>)>,
    /// Files that were deliberately removed, and have not been restored yet.
    removed: BTreeMap<u64, BTreeSet<String>>,
}

impl Retention {
    /// Records that a file of a node's archive was, or may have been, deliberately removed.
    pub fn taken(&mut self, node: u64, name: &str) {
        self.removed.entry(node).or_default().insert(name.to_owned());
    }

    /// Checks that a node has few enough snapshots, and all archive files that the newest one refers to.
    pub fn look(&mut self, node: u64, disk_view: &dyn DiskView) -> Option<String> {
        let covered = wal::snapshots(disk_view);
        if covered.len() > MAX_SNAPSHOTS {
            let finished = covered.len();
            return Some(format!(
                "n{node} keeps {finished} snapshots, at the entries {}, although each supersedes the earlier ones",
                list(&covered)
            ));
        }
        let newest = *covered.last()?;
        let files = disk_view.list("archive");

        // A newer snapshot may refer to a deliberately removed file before a peer has supplied it again.
        let removed = self.removed.entry(node).or_default();
        removed.retain(|name| !files.contains(name));
        let is_missing = |name: &String| !files.contains(name) && !removed.contains(name);

        // The remembered names only show that nothing is missing. A node may have got another's disk, whose
        // snapshot has the same index but refers to other files.
        if let Some((index, referenced)) = self.newest.get(&node)
            && *index == newest
            && !referenced.iter().any(is_missing)
        {
            return None;
        }

        if let Some(snapshot) = wal::snapshot(disk_view, newest) {
            self.newest
                .insert(node, (newest, referenced_files(&snapshot.body)));
        }
        let (index, referenced) = self.newest.get(&node)?;
        let missing = referenced.iter().find(|name| is_missing(name))?;
        Some(format!(
            "n{node} is missing {missing}, which its newest snapshot, of {index} entries, refers to"
        ))
    }
}

/// Returns the archive files that the newest snapshot refers to.
pub fn of_newest_snapshot(disk_view: &dyn DiskView) -> Vec<String> {
    let newest = wal::snapshots(disk_view).last().copied();
    let snapshot = newest.and_then(|newest| wal::snapshot(disk_view, newest));
    snapshot.map_or_else(Vec::new, |snapshot| referenced_files(&snapshot.body))
}

/// Scans a snapshot for archive file names. A name consists of a 13-digit epoch, optionally a last epoch or
/// `late`, the table, and 16 digits of the digest.
fn referenced_files(snapshot: &[u8]) -> Vec<String> {
    const ENDING: &[u8] = b".parquet";
    let epoch_before = |bytes: &[u8]| {
        let start = bytes.len().checked_sub(13)?;
        bytes[start..].iter().all(u8::is_ascii_digit).then_some(start)
    };
    let ends = memchr::memmem::find_iter(snapshot, ENDING);
    let name = |end: usize| {
        let digest = end.checked_sub(16)?;
        let table = snapshot[..digest].strip_suffix(b"-")?;
        let letters = table.iter().rev().take_while(|byte| byte.is_ascii_lowercase());
        let dash = table.len().checked_sub(letters.count() + 1)?;
        let before = &snapshot[..dash];
        let start = epoch_before(before.strip_suffix(b"-late").unwrap_or(before))?;
        let first = snapshot[..start].strip_suffix(b"-").and_then(epoch_before);
        let name = str::from_utf8(&snapshot[first.unwrap_or(start)..end]).ok()?;
        Some(format!("{name}.parquet"))
    };
    ends.filter_map(name).collect()
}

/// Checks automatic compaction on a node that applied the log up to `applied` some time ago. It must take a
/// snapshot every `every` entries, and purge the covered log except for the last `keep` entries.
pub fn left_alone(
    node: u64,
    disk_view: &dyn DiskView,
    applied: u64,
    every: u64,
    keep: u64,
) -> Option<String> {
    let covered = wal::snapshots(disk_view).last().map_or(0, |last| last + 1);
    let since = (applied + 1).saturating_sub(covered);
    if since > every + SLACK_ENTRIES {
        return Some(format!(
            "n{node} has applied {since} entries since its newest snapshot, but should take one every {every}"
        ));
    }
    let purged = purged(&wal::segments(disk_view)).map_or(0, |last| last + 1);
    let kept = covered.saturating_sub(purged);
    (kept > keep + SLACK_ENTRIES)
        .then(|| format!("n{node} keeps {kept} entries that its snapshot covers, but should keep {keep}"))
}

/// Checks a node that was ordered to take a snapshot and purge its log, and has been idle since. At most
/// `keep` covered entries may remain. `paths` lists its files, except deleted ones that a power cut would
/// bring back until the next start. `needed` lists the archive files that its ledger refers to; those that
/// the snapshot refers to may exist too.
pub fn at_rest(
    node: u64,
    disk_view: &dyn DiskView,
    keep: u64,
    paths: &[String],
    needed: &BTreeSet<String>,
) -> Vec<String> {
    let mut violations = Vec::new();
    let Some(covered) = wal::snapshots(disk_view).last().copied() else {
        return vec![format!("n{node} has no snapshot, although one was requested")];
    };
    let segments = wal::segments(disk_view);
    let purged = purged(&segments);
    if purged.map_or(0, |last| last + 1) + keep < covered + 1 {
        violations.push(format!(
            "n{node} has purged its log only up to entry {}, but its snapshot covers {covered} entries",
            or_none(purged)
        ));
    }
    let obsolete = obsolete_segments(&segments, purged);
    if obsolete.len() > MAX_OBSOLETE_SEGMENTS {
        violations.push(format!(
            "n{node} keeps the obsolete log segments {}",
            list(&obsolete)
        ));
    }
    let unfinished = |path: &&String| path.starts_with("snapshot/") && !path.ends_with(".snap");
    if let Some(draft) = paths.iter().find(unfinished) {
        violations.push(format!("n{node} keeps the abandoned temporary file {draft}"));
    }
    let referenced = of_newest_snapshot(disk_view);
    let archived = paths.iter().filter_map(|path| path.strip_prefix("archive/"));
    // The chunks of a kept log are never deleted.
    let is_chunk = |name: &str| name.starts_with("log-") && name.ends_with(".gz");
    let mut unreferenced = archived
        .filter(|name| !is_chunk(name))
        .filter(|name| !needed.contains(*name) && !referenced.iter().any(|referenced| referenced == name));
    if let Some(first) = unreferenced.next() {
        violations.push(format!(
            "n{node} keeps {first} and {} more files to which neither its ledger nor its snapshot refers",
            unreferenced.count()
        ));
    }
    let durable = disk_view.list("archive");
    if let Some(missing) = needed.iter().find(|name| !durable.contains(name)) {
        violations.push(format!(
            "n{node} is missing {missing}, which its ledger refers to"
        ));
    }
    violations
}

/// Returns the index of the last purged entry.
fn purged(segments: &[(u64, Vec<Record>)]) -> Option<u64> {
    let records = segments.iter().flat_map(|(_, records)| records);
    let purged = records.filter_map(|record| match record {
        Record::Purge(last)
        | Record::Checkpoint {
            purged: Some(last), ..
        } => Some(last.index),
        _ => None,
    });
    purged.max()
}

/// Returns the segments, other than the last, whose entries are all purged.
fn obsolete_segments(segments: &[(u64, Vec<Record>)], purged: Option<u64>) -> Vec<u64> {
    let is_purged = |record: &Record| match record {
        Record::Entry(id, _) => Some(id.index) <= purged,
        _ => true,
    };
    let before_last = segments.len().saturating_sub(1);
    segments
        .iter()
        .take(before_last)
        .filter(|(_, records)| records.iter().all(is_purged))
        .map(|(id, _)| *id)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn archive_file_names_are_found_in_a_snapshot() {
        let names = [
            "0000000001003-statements-0123456789abcdef",
            "0000000001004-seals-fedcba9876543210",
            "0000000001005-0000000001007-seals-fedcba9876543210",
            "0000000001006-late-statements-0123456789abcdef",
        ];
        let mut snapshot = b"13".to_vec();
        for name in names {
            snapshot.push(b'9');
            snapshot.extend(name.as_bytes());
            snapshot.extend(b".parquet");
        }
        snapshot.extend(b"x.parquet");
        assert_eq!(
            referenced_files(&snapshot),
            names.map(|name| format!("{name}.parquet"))
        );
        assert_eq!(referenced_files(b".parquet"), Vec::<String>::new());
    }
}

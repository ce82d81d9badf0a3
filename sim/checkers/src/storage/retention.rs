//! Retention: a node deletes the snapshots, segments and archive files it no longer needs, and keeps those it does.

use std::collections::{BTreeMap, BTreeSet};

use crate::wal::{self, DiskView, Record};

/// Snapshots that may lie on a disk at once: the newest, the one that it replaces, whose removal need not be durable yet, and
/// one that was still being built when a newer one was received.
const SNAPSHOTS: usize = 3;
/// Segments of the log of which nothing is needed: one may have been filled since the log was last purged.
const SPENT: usize = 1;

/// Entries that may come while a snapshot is taken or log is dropped.
const MEANWHILE: u64 = 20;

/// Looks at disks, at any moment.
#[derive(Clone, Debug, Default)]
pub struct Retention {
    /// What each node's newest snapshot covers, and the files of the archive that it names.
    newest: BTreeMap<u64, (u64, Vec<String>)>,
    /// Files that were taken away on purpose, and have not come back.
    taken: BTreeMap<u64, BTreeSet<String>>,
}

impl Retention {
    /// A file of a node's archive was taken away on purpose, or may have been.
    pub fn taken(&mut self, node: u64, name: &str) {
        self.taken.entry(node).or_default().insert(name.to_owned());
    }

    /// Looks at a node's.
    pub fn look(&mut self, node: u64, disk_view: &dyn DiskView) -> Option<String> {
        let covered = wal::snapshots(disk_view);
        if covered.len() > SNAPSHOTS {
            let finished = covered.len();
            return Some(format!(
                "n{node} keeps {finished} snapshots, {covered:?}, although each supersedes the earlier ones"
            ));
        }
        let newest = *covered.last()?;
        let files = disk_view.list("archive");
        let known = self.newest.get(&node).is_some_and(|(index, _)| *index == newest);
        if !known && let Some(snapshot) = wal::snapshot(disk_view, newest) {
            self.newest.insert(node, (newest, named(&snapshot.body)));
        }
        let taken = self.taken.entry(node).or_default();
        taken.retain(|name| !files.contains(name));
        let (index, named) = self.newest.get(&node)?;
        // Another snapshot may name it again, before another node has given it.
        let is_gone = |name: &&String| !files.contains(name) && !taken.contains(*name);
        let gone = named.iter().find(is_gone)?;
        Some(format!(
            "n{node} is missing {gone}, which its newest snapshot, of {index} entries, refers to"
        ))
    }
}

/// The files of an archive that the newest snapshot names.
pub fn of_newest_snapshot(disk_view: &dyn DiskView) -> Vec<String> {
    let newest = wal::snapshots(disk_view).last().copied();
    let snapshot = newest.and_then(|newest| wal::snapshot(disk_view, newest));
    snapshot.map_or_else(Vec::new, |snapshot| named(&snapshot.body))
}

/// The files of the archive that a snapshot names: an epoch of 13 digits; a last epoch, `late` or neither; the table; and 16 digits
/// of the digest.
fn named(snapshot: &[u8]) -> Vec<String> {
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

/// Looks at the disk of a node that has applied the log up to `applied`, and has had a while since: by itself it takes a snapshot
/// after `every` so many entries, and drops the log that one covers, but for the last `keep`.
pub fn left_alone(
    node: u64,
    disk_view: &dyn DiskView,
    applied: u64,
    every: u64,
    keep: u64,
) -> Option<String> {
    let covered = wal::snapshots(disk_view).last().map_or(0, |last| last + 1);
    let since = (applied + 1).saturating_sub(covered);
    if since > every + MEANWHILE {
        return Some(format!(
            "n{node} has applied {since} entries since its newest snapshot, but should take one every {every}"
        ));
    }
    let purged = purged(&wal::segments(disk_view)).map_or(0, |last| last + 1);
    let kept = covered.saturating_sub(purged);
    (kept > keep + MEANWHILE)
        .then(|| format!("n{node} keeps {kept} entries that its snapshot covers, but should keep {keep}"))
}

/// Looks at the disk of a node that was told to take a snapshot and to drop the log that it covers, and was asked for nothing
/// since. Of that log at most `keep` entries stay. `shown` are the paths of its files, those aside whose removal a power cut would undo
/// until the next start, and `needed` the names of those in the archive that its ledger refers to; what it referred to then may lie
/// there as well.
pub fn at_rest(
    node: u64,
    disk_view: &dyn DiskView,
    keep: u64,
    shown: &[String],
    needed: &BTreeSet<String>,
) -> Vec<String> {
    let mut found = Vec::new();
    let Some(covered) = wal::snapshots(disk_view).last().copied() else {
        return vec![format!("n{node} has no snapshot, although one was requested")];
    };
    let segments = wal::segments(disk_view);
    let purged = purged(&segments);
    if purged.map_or(0, |last| last + 1) + keep < covered + 1 {
        found.push(format!(
            "n{node} has purged its log only up to {purged:?}, but its snapshot covers {covered} entries"
        ));
    }
    let spent = spent(&segments, purged);
    if spent.len() > SPENT {
        found.push(format!("n{node} keeps the obsolete log segments {spent:?}"));
    }
    let unfinished = |path: &&String| path.starts_with("snapshot/") && !path.ends_with(".snap");
    if let Some(draft) = shown.iter().find(unfinished) {
        found.push(format!("n{node} keeps the abandoned temporary file {draft}"));
    }
    let named = of_newest_snapshot(disk_view);
    let archived = shown.iter().filter_map(|path| path.strip_prefix("archive/"));
    let mut idle =
        archived.filter(|name| !needed.contains(*name) && !named.iter().any(|named| named == name));
    if let Some(first) = idle.next() {
        found.push(format!(
            "n{node} keeps {first} and {} more files to which neither its ledger nor its snapshot refers",
            idle.count()
        ));
    }
    let durable = disk_view.list("archive");
    if let Some(gone) = needed.iter().find(|name| !durable.contains(name)) {
        found.push(format!("n{node} is missing {gone}, which its ledger refers to"));
    }
    found
}

/// The last entry that is gone.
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

/// Segments before the last one whose entries are all gone.
fn spent(segments: &[(u64, Vec<Record>)], purged: Option<u64>) -> Vec<u64> {
    let is_gone = |record: &Record| match record {
        Record::Entry(id, _) => Some(id.index) <= purged,
        _ => true,
    };
    let before_last = segments.len().saturating_sub(1);
    segments
        .iter()
        .take(before_last)
        .filter(|(_, records)| records.iter().all(is_gone))
        .map(|(id, _)| *id)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_snapshot_says_itself_which_files_it_names() {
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
        assert_eq!(named(&snapshot), names.map(|name| format!("{name}.parquet")));
        assert_eq!(named(b".parquet"), Vec::<String>::new());
    }
}

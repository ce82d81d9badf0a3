//! The log's record in the [`manifest`]. Segments reveal gaps between them, but not that the first or last is
//! gone.
//!
//! Segments are preallocated, so the record changes when one is added or removed, and not with each append.

use std::cmp::Reverse;
use std::io;

use super::end::End;
use super::{DIR, segment};
use crate::disk::{Disk, rewrite_file};
use crate::manifest;

/// The segments that must exist.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Extent {
    pub(super) newest: u64,
    pub(super) oldest: u64,
    /// The minimum length of the newest segment, in bytes.
    pub(super) bytes: u64,
}

impl Extent {
    fn path(self) -> String {
        format!(
            "{}/log+{}+{}+{}",
            manifest::DIR,
            self.oldest,
            self.newest,
            self.bytes
        )
    }

    fn parse(name: &str) -> Option<Extent> {
        let mut numbers = name.strip_prefix("log+")?.splitn(3, '+');
        let mut next = || numbers.next()?.parse().ok();
        Some(Extent {
            oldest: next()?,
            newest: next()?,
            bytes: next()?,
        })
    }

    /// Reads the record. Returns `None` on a new disk, in a backup, and in the data of releases without a
    /// manifest.
    async fn read(disk: &dyn Disk) -> io::Result<Option<Extent>> {
        let names = disk.list(manifest::DIR).await?;
        let mut all: Vec<Extent> = names.iter().filter_map(|name| Extent::parse(name)).collect();
        // If two records give different lengths for one segment, use the smaller, which is certainly synced.
        all.sort_unstable_by_key(|extent| (extent.newest, extent.oldest, Reverse(extent.bytes)));
        let latest = all.pop();
        // Remove outdated records, left by an interrupted rename, a failed sync or a copy over an older
        // directory.
        for older in all {
            disk.remove(&older.path()).await?;
        }
        Ok(latest)
    }

    /// Durably replaces the record `current`.
    pub(super) async fn write(self, disk: &dyn Disk, current: &mut Option<Extent>) -> io::Result<()> {
        match current.replace(self) {
            Some(old) if old == self => return Ok(()),
            Some(old) => disk.rename(&old.path(), &self.path()).await?,
            None => drop(disk.open(&self.path(), true).await?),
        }
        disk.sync_dir(manifest::DIR).await
    }
}

/// Describes the loss, if the newest segment is missing or shorter than recorded.
pub(crate) async fn lost_end(disk: &dyn Disk) -> io::Result<Option<String>> {
    let names = disk.list(DIR).await?;
    let newest = names.iter().filter_map(|name| segment::id_of(name)).max();
    let Some(extent) = Extent::read(disk)
        .await?
        .filter(|extent| newest <= Some(extent.newest))
    else {
        return Ok(None);
    };
    let path = segment::path(extent.newest);
    Ok(manifest::shortfall(
        &path,
        manifest::size(disk, &path).await?,
        extent.bytes,
    ))
}

/// Takes the purged segments out of the sorted `ids`, and returns them. If the sync after a removal failed, a
/// power cut can bring that segment back without its successors.
pub(super) async fn take_purged(disk: &dyn Disk, ids: &mut Vec<u64>) -> io::Result<Vec<u64>> {
    let oldest = Extent::read(disk).await?.map(|extent| extent.oldest);
    let count = ids.iter().position(|id| Some(*id) == oldest).unwrap_or(0);
    Ok(ids.drain(..count).collect())
}

/// The result of comparing the segments on disk with their record.
pub(crate) struct ExtentCheck {
    pub(super) recorded: Option<Extent>,
    loss: Option<String>,
    end: Option<End>,
    /// The id of the newest segment, if it is too short to read.
    stub: Option<u64>,
}

impl ExtentCheck {
    /// Checks the sorted segment `ids`, and takes a stub out of them.
    ///
    /// # Errors
    /// `InvalidData` if the start of the log is gone; only a lost end can be replicated again.
    pub(super) async fn run(disk: &dyn Disk, ids: &mut Vec<u64>) -> io::Result<ExtentCheck> {
        let recorded = Extent::read(disk).await?;
        let mut check = ExtentCheck {
            recorded,
            loss: None,
            end: End::read(disk).await?,
            stub: None,
        };
        // The record is outdated after a crash during a rotation, or a run of an older release.
        let Some(extent) = recorded.filter(|extent| ids.last() <= Some(&extent.newest)) else {
            // Without a current record, the newest segment's directory entry may not be durable, so rewrite
            // and sync it.
            if let Some(newest) = ids.last() {
                rewrite_file(disk, DIR, &segment::name(*newest)).await?;
                disk.sync_dir(DIR).await?;
            }
            return Ok(check);
        };
        if !ids.contains(&extent.oldest) {
            let path = segment::path(extent.oldest);
            let message = format!("{path} is missing: put it back, or replace this node");
            return Err(io::Error::new(io::ErrorKind::InvalidData, message));
        }
        let path = segment::path(extent.newest);
        let size = manifest::size(disk, &path).await?;
        check.loss = manifest::shortfall(&path, size, extent.bytes);
        if check.loss.is_some() && ids.len() > 1 && size.is_some_and(|size| size < segment::UNUSED_BYTES) {
            check.stub = ids.pop();
        }
        Ok(check)
    }

    /// Whether the log lacks frames that were synced. Final after [`ExtentCheck::accept`].
    pub(super) fn has_loss(&self) -> bool {
        self.loss.is_some()
    }

    /// Records any loss, and then that the log is about to be truncated to `found`.
    pub(super) async fn accept(&mut self, disk: &dyn Disk, mut found: Extent) -> io::Result<()> {
        let unreadable = self.end.and_then(|end| end.shortfall(found.newest, found.bytes));
        self.loss = self.loss.take().or(unreadable);
        if let Some(loss) = &self.loss {
            manifest::mark_incomplete(disk, loss).await?;
            if self.end.is_some() {
                End::clear(disk).await?;
            }
        }
        if let Some(stub) = self.stub {
            disk.remove(&segment::path(stub)).await?;
            disk.sync_dir(DIR).await?;
        }
        let Some(recorded) = self.recorded.filter(|recorded| recorded.newest >= found.newest) else {
            return Ok(());
        };
        // Bytes beyond the recorded length may not be synced yet.
        found.bytes = found.bytes.min(recorded.bytes);
        found.write(disk, &mut self.recorded).await
    }
}

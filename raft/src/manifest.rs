//! Records which durable files must exist, so that a deleted or shortened one is noticed at the next start.
//!
//! A record is the name of an empty file, so it changes atomically. It is added after what it describes is
//! durable, and withdrawn before that is removed. A crash therefore never looks like a loss.
//!
//! ```text
//! manifest/log+<oldest>+<newest>+<bytes>    the log's segments, and the length of the newest (see `wal::extent`)
//! manifest/log-end                          contains the position up to which the log was synced (see `wal::end`)
//! manifest/file+<dir>+<name>+<bytes>        any other file, and its minimum length
//! manifest/incomplete                       data was lost, and the node has not caught up yet; contains the reason
//! ```
//!
//! Snapshots and attachments need no record: the log says which snapshot it needs, and the snapshot lists its
//! attachments.

use std::io;

use crate::disk::{Disk, rewrite_dir};

pub(crate) const DIR: &str = "manifest";
pub(crate) const INCOMPLETE: &str = "manifest/incomplete";
const REASON_BYTES: usize = 512;

fn record(path: &str, bytes: u64) -> String {
    format!("{DIR}/file+{}+{bytes}", path.replace('/', "+"))
}

fn parse(name: &str) -> Option<(&str, &str, u64)> {
    let (path, bytes) = name.strip_prefix("file+")?.rsplit_once('+')?;
    let (dir, file) = path.split_once('+')?;
    Some((dir, file, bytes.parse().ok()?))
}

/// Creates the directory, and makes the records of earlier processes durable.
pub(crate) async fn open(disk: &dyn Disk) -> io::Result<()> {
    disk.create_dir(DIR).await?;
    let is_record = |name: &str| {
        matches!(
            name.split('+').next(),
            Some("log" | "log-end" | "file" | "incomplete")
        )
    };
    rewrite_dir(disk, DIR, is_record).await
}

/// The length of a file; `None` if it doesn't exist.
pub(crate) async fn size(disk: &dyn Disk, path: &str) -> io::Result<Option<u64>> {
    match disk.open(path, false).await {
        Ok(file) => file.size().await.map(Some),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

/// Describes the loss, if a file is missing or shorter than expected.
pub(crate) fn shortfall(path: &str, found: Option<u64>, expected: u64) -> Option<String> {
    match found {
        None => Some(format!("{path} is missing")),
        Some(found) => (found < expected).then(|| format!("{path} has {found} bytes, but had {expected}")),
    }
}

/// Records that the durable file `dir/name` has at least `bytes` bytes from now on. A replica that later
/// starts with less doesn't vote until it has caught up. Each length takes a record, so this is for files
/// that rarely grow.
///
/// # Errors
/// Returns any I/O error from the disk.
pub async fn require_file(disk: &dyn Disk, path: &str, bytes: u64) -> io::Result<()> {
    let record = record(path, bytes);
    if size(disk, &record).await?.is_some() {
        return Ok(());
    }
    disk.create_dir(DIR).await?;
    disk.open(&record, true).await?;
    disk.sync_dir(DIR).await
}

/// Withdraws a record of [`require_file`], if there is one.
pub(crate) async fn release_file(disk: &dyn Disk, path: &str, bytes: u64) -> io::Result<()> {
    remove(disk, &record(path, bytes)).await
}

async fn remove(disk: &dyn Disk, path: &str) -> io::Result<()> {
    disk.create_dir(DIR).await?;
    match disk.remove(path).await {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => disk.sync_dir(DIR).await,
    }
}

/// Checks the required files, and returns the reason if the disk is incomplete, now or since an earlier
/// start.
pub(crate) async fn check(disk: &dyn Disk) -> io::Result<Option<String>> {
    for name in disk.list(DIR).await? {
        let Some((dir, file, bytes)) = parse(&name) else {
            continue;
        };
        let path = format!("{dir}/{file}");
        let Some(loss) = shortfall(&path, size(disk, &path).await?, bytes) else {
            continue;
        };
        if bytes == 0 {
            tracing::warn!("{loss}; restoring it, since it was empty");
            disk.create_dir(dir).await?;
            disk.open(&path, true).await?;
        } else {
            mark_incomplete(disk, &loss).await?;
            release_file(disk, &path, bytes).await?;
        }
    }
    marked_loss(disk).await
}

/// The reason given to [`mark_incomplete`], unless the node has caught up since.
pub(crate) async fn marked_loss(disk: &dyn Disk) -> io::Result<Option<String>> {
    if size(disk, INCOMPLETE).await?.is_none() {
        return Ok(None);
    }
    let reason = disk
        .open(INCOMPLETE, false)
        .await?
        .read_at(0, REASON_BYTES)
        .await?;
    Ok(Some(String::from_utf8_lossy(&reason).into_owned()))
}

/// Records a loss. This must precede any repair that removes the evidence.
pub(crate) async fn mark_incomplete(disk: &dyn Disk, reason: &str) -> io::Result<()> {
    let file = disk.open(INCOMPLETE, true).await?;
    file.truncate(0).await?;
    file.write_and_sync(0, reason.to_owned().into()).await?;
    disk.sync_dir(DIR).await
}

/// Records that the node has durably caught up.
pub(crate) async fn mark_complete(disk: &dyn Disk) -> io::Result<()> {
    remove(disk, INCOMPLETE).await
}

//! Makes files durable whose last sync may have failed in an earlier process.
//!
//! After a failed sync, the page cache shows bytes and names that no later sync writes. Only a new change is
//! written. So a file in doubt is replaced by a copy of itself, which is atomic: a crash at any point leaves
//! whatever was durable before.

use std::io;

use super::Disk;

/// The name of the copy while it is written.
const DRAFT: &str = "0.draft";
/// The ending of a marker, which is named `<file>+<draft>`.
const MARKER: &str = ".draft";
/// The chunk size for copying, in bytes.
const CHUNK: usize = 1 << 20;

/// Replaces a file with a synced copy. The caller must sync the directory.
pub(crate) async fn rewrite_file(disk: &dyn Disk, dir: &str, name: &str) -> io::Result<()> {
    let path = format!("{dir}/{name}");
    let draft = format!("{dir}/{DRAFT}");
    let source = disk.open(&path, false).await?;
    match disk.remove(&draft).await {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
        removed => removed?,
    }
    let copy = disk.open(&draft, true).await?;
    let size = source.size().await?;
    for offset in (0..size).step_by(CHUNK) {
        copy.write_at(offset, source.read_at(offset, CHUNK).await?)
            .await?;
    }
    if size > 0 {
        copy.sync().await?;
    }
    disk.rename(&draft, &path).await
}

/// Makes the files of a directory durable, even if an earlier sync of them failed. It copies those whose
/// names `is_own` accepts, so they should be small, and must not be open for writing.
///
/// # Errors
/// Returns any I/O error from the disk.
pub async fn rewrite_dir(disk: &dyn Disk, dir: &str, is_own: fn(&str) -> bool) -> io::Result<()> {
    for name in disk.list(dir).await? {
        if name != DRAFT && is_own(&name) {
            rewrite_file(disk, dir, &name).await?;
        }
    }
    disk.sync_dir(dir).await
}

/// Marks a large file as in doubt, before `draft` is renamed to `path`. Returns the marker's path, to be
/// removed once the directory is synced. The marker needs no sync: it lasts as long as the page cache, and so
/// does the doubt.
pub(crate) async fn mark_unsynced(disk: &dyn Disk, draft: &str, path: &str) -> io::Result<String> {
    let marker = format!("{path}+{}", draft.rsplit('/').next().unwrap_or(draft));
    disk.open(&marker, true).await?;
    Ok(marker)
}

/// Creates a directory if necessary, and makes the files durable that [`mark_unsynced`] has marked in it.
pub(crate) async fn rewrite_marked(disk: &dyn Disk, dir: &str) -> io::Result<()> {
    disk.create_dir(dir).await?;
    let names = disk.list(dir).await?;
    for marker in &names {
        let parts = marker.strip_suffix(MARKER).and_then(|stem| stem.split_once('+'));
        let Some((marked, _)) = parts.filter(|(_, number)| number.parse::<u64>().is_ok()) else {
            continue;
        };
        if names.iter().any(|name| name == marked) {
            rewrite_file(disk, dir, marked).await?;
            disk.sync_dir(dir).await?;
        }
        disk.remove(&format!("{dir}/{marker}")).await?;
    }
    Ok(())
}

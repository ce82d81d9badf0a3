//! Replaces files through *drafts*: temporary files beside them, which are renamed once they are complete.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

/// The extension that [`write_together`] adds to its drafts.
pub(in crate::cli) const PARTIAL: &str = "partial";

/// Syncs the draft that is open as `file`, and renames it to `path` durably.
pub(in crate::cli) fn commit(file: &File, draft: &Path, path: &Path) -> io::Result<()> {
    file.sync_all()?;
    fs::rename(draft, path)?;
    File::open(path.with_file_name("."))?.sync_all()
}

/// Writes all drafts before it renames any, so that a full disk leaves the old files as they were. It syncs
/// nothing. An error comes with the file that it concerns.
pub(in crate::cli) fn write_together<'a>(files: &[(&'a Path, &[u8])]) -> Result<(), (&'a Path, io::Error)> {
    let draft_of = |path: &Path| -> PathBuf { path.with_added_extension(PARTIAL) };
    let write = || {
        for &(path, content) in files {
            fs::write(draft_of(path), content).map_err(|error| (path, error))?;
        }
        for &(path, _) in files {
            fs::rename(draft_of(path), path).map_err(|error| (path, error))?;
        }
        Ok(())
    };

    let written = write();
    if written.is_err() {
        for (path, _) in files {
            let _ = fs::remove_file(draft_of(path));
        }
    }
    written
}

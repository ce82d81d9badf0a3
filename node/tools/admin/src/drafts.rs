//! Replaces files through *drafts*: temporary files beside them, which are renamed once they are complete.

use std::fs::{self, File};
use std::io;
use std::path::Path;

/// Syncs the draft that is open as `file`, and renames it to `path` durably.
pub fn commit(file: &File, draft: &Path, path: &Path) -> io::Result<()> {
    file.sync_all()?;
    fs::rename(draft, path)?;
    File::open(path.with_file_name("."))?.sync_all()
}

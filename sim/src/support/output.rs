//! Checks output files before a run, writes them, and names them in errors.

use std::fs::{File, Metadata};
use std::io;
use std::path::Path;

use super::written;

/// Checks that an output file can be written, so that a long run doesn't fail at its end.
pub(crate) fn can_write(path: Option<&Path>) -> io::Result<()> {
    let Some(path) = path else { return Ok(()) };
    let is_new = !path.exists();
    let mut result = File::options().create(true).append(true).open(path).map(drop);
    if is_new && result.is_ok() {
        result = std::fs::remove_file(path);
    }
    result.map_err(|e| write_error(path, &e))
}

/// Writes an output, which a later run may replace unless it was edited.
pub(crate) fn write(path: &Path, content: impl AsRef<[u8]>) -> io::Result<()> {
    std::fs::write(path, content).map_err(|e| write_error(path, &e))?;
    written::finish(path);
    Ok(())
}

/// Like [`write()`], but an interruption leaves either the file's old or its new content.
pub(crate) fn replace(path: &Path, text: &str) -> io::Result<()> {
    let write = || {
        // Renaming would replace a link or a device instead of writing to it.
        let Some(old) = path.symlink_metadata().ok().filter(Metadata::is_file) else {
            return std::fs::write(path, text);
        };

        let draft = tempfile::NamedTempFile::new_in(path.parent().unwrap_or(path))?;
        std::fs::write(&draft, text)?;
        draft.as_file().set_permissions(old.permissions())?;
        draft.persist(path)?;
        Ok(())
    };
    write().map_err(|e| write_error(path, &e))?;
    written::finish(path);
    Ok(())
}

/// Adds the file's path to a write error.
pub(crate) fn write_error(path: &Path, e: &io::Error) -> io::Error {
    io::Error::new(e.kind(), format!("can't write {}: {e}", path.display()))
}

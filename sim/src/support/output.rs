//! Checks output files before a run, and names them in errors.

use std::fs::File;
use std::io;
use std::path::Path;

/// Checks that an output file can be written, so that a long run doesn't fail at its end.
pub fn can_write(path: Option<&Path>) -> io::Result<()> {
    let Some(path) = path else { return Ok(()) };
    let is_new = !path.exists();
    let mut result = File::options().create(true).append(true).open(path).map(drop);
    if is_new && result.is_ok() {
        result = std::fs::remove_file(path);
    }
    result.map_err(|e| write_error(path, &e))
}

/// Adds the file's path to a write error.
pub(crate) fn write_error(path: &Path, e: &io::Error) -> io::Error {
    io::Error::new(e.kind(), format!("can't write {}: {e}", path.display()))
}

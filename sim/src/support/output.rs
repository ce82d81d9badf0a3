//! Checks output files before a run, and names them in errors.

use std::fs::File;
use std::io;
use std::path::Path;

/// Before a run, which takes a while: whether what is to be written behind it can be.
pub fn can_write(path: Option<&Path>) -> io::Result<()> {
    let Some(path) = path else { return Ok(()) };
    let is_new = !path.exists();
    let mut tried = File::options().create(true).append(true).open(path).map(drop);
    if is_new && tried.is_ok() {
        tried = std::fs::remove_file(path);
    }
    tried.map_err(|e| named(path, &e))
}

/// An error that says which file.
pub(crate) fn named(path: &Path, e: &io::Error) -> io::Error {
    io::Error::new(e.kind(), format!("can't write {}: {e}", path.display()))
}

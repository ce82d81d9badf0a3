//! Lets the processes of a sweep share a fault-free run through a file.

use std::fs::File;
use std::io;
use std::path::Path;

use super::costs::SealedEpoch;
use crate::support::output::write_error;

/// An exclusive lock on the file. Other processes wait for its holder's result instead of computing the same.
pub(super) struct FaultFreeCache<'a> {
    path: &'a Path,
    _lock: File,
}

impl<'a> FaultFreeCache<'a> {
    pub(super) fn lock(path: &'a Path) -> io::Result<Self> {
        let file = File::options().create(true).append(true).open(path);
        let file = file.map_err(|error| write_error(path, &error))?;
        file.lock()?;
        Ok(FaultFreeCache { path, _lock: file })
    }

    /// Returns `None` if the file is new, or if its writer was killed.
    pub(super) fn load(&self) -> Option<Vec<SealedEpoch>> {
        serde_json::from_slice(&std::fs::read(self.path).ok()?).ok()
    }

    pub(super) fn store(&self, epochs: &[SealedEpoch]) -> io::Result<()> {
        std::fs::write(self.path, serde_json::to_vec(epochs)?).map_err(|error| write_error(self.path, &error))
    }
}

//! Read access to the durable contents of a disk (what survives the worst power cut), for the checkers only.

use checkers::wal::DiskView;

use super::{SimDisk, split};

impl SimDisk {
    /// A counter that increases whenever the durable contents may have changed.
    pub(crate) fn durable_version(&self) -> u64 {
        self.0.lock().durable_version
    }
}

impl DiskView for SimDisk {
    fn list(&self, dir: &str) -> Vec<String> {
        self.0
            .lock()
            .dirs
            .get(dir)
            .map(super::Directory::list_durable)
            .unwrap_or_default()
    }

    fn read(&self, path: &str, offset: u64, len: usize) -> Vec<u8> {
        let state = self.0.lock();
        let (dir, name) = split(path);
        let id = state
            .dirs
            .get(dir)
            .and_then(|names| names.durable().get(name).copied());
        id.and_then(|id| state.files.get(&id))
            .map(|file| file.durable().read(offset, len))
            .unwrap_or_default()
    }
}

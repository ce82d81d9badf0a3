//! Read access to the durable contents of a disk (what survives the worst power cut), for the checkers only.

use checkers::wal::DiskView;

use super::{SimDisk, split};

impl SimDisk {
    /// A number that grows whenever what is on the platter may have changed.
    pub fn durable_version(&self) -> u64 {
        self.0.lock().durable_version
    }
}

impl DiskView for SimDisk {
    fn list(&self, dir: &str) -> Vec<String> {
        self.0
            .lock()
            .dirs
            .get(dir)
            .map(|names| names.durable().keys().cloned().collect())
            .unwrap_or_default()
    }

    fn read(&self, path: &str, offset: u64, len: usize) -> Vec<u8> {
        let core = self.0.lock();
        let (dir, name) = split(path);
        let id = core
            .dirs
            .get(dir)
            .and_then(|names| names.durable().get(name).copied());
        id.and_then(|id| core.files.get(&id))
            .map(|file| file.durable().read(offset, len))
            .unwrap_or_default()
    }
}

//! Read access to what the processes have written to a disk, whether or not it would survive a power cut.

use checkers::wal::DiskView;

use super::{Directory, SimDisk, split};

pub(crate) struct WrittenView<'a>(pub(crate) &'a SimDisk);

impl DiskView for WrittenView<'_> {
    fn list(&self, dir: &str) -> Vec<String> {
        let state = self.0.0.lock();
        state.dirs.get(dir).map(Directory::list).unwrap_or_default()
    }

    fn read(&self, path: &str, offset: u64, len: usize) -> Vec<u8> {
        let state = self.0.0.lock();
        let (dir, name) = split(path);
        let id = state.dirs.get(dir).and_then(|names| names.get(name));
        let file = id.and_then(|id| state.files.get(&id));
        file.and_then(|file| file.read(offset, len)).unwrap_or_default()
    }
}

//! A [`Disk`] wrapper that tracks unfinished operations and remembers failed directory syncs.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::{Disk, DiskFile, DiskLock, DiskWork};

/// Wraps the disk that all components of a node share.
///
/// A failed directory sync can lose the changes of every task, but only one task gets the error. So the syncs
/// of a directory run one at a time here, and after one has failed, all later ones fail too.
pub struct MonitoredDisk {
    inner: Arc<dyn Disk>,
    unfinished: Unfinished,
    directories: Mutex<BTreeMap<String, SyncFailure>>,
}

/// The error of a directory's failed sync. Locked during each sync.
type SyncFailure = Arc<tokio::sync::Mutex<Option<io::Error>>>;

/// The start times of the unfinished operations.
#[derive(Clone, Default)]
struct Unfinished(Arc<Mutex<Vec<Instant>>>);

struct Operation<'a>(&'a Unfinished, Instant);

impl Drop for Operation<'_> {
    fn drop(&mut self) {
        let mut starts = self.0.0.lock();
        if let Some(position) = starts.iter().position(|start| *start == self.1) {
            starts.swap_remove(position);
        }
    }
}

impl Unfinished {
    fn track<'a, T: 'a>(&'a self, future: BoxFuture<'a, T>) -> BoxFuture<'a, T> {
        Box::pin(async move {
            let operation = Operation(self, Instant::now());
            self.0.lock().push(operation.1);
            future.await
        })
    }
}

impl MonitoredDisk {
    /// Wraps a disk.
    pub fn new(inner: Arc<dyn Disk>) -> Self {
        MonitoredDisk {
            inner,
            unfinished: Unfinished::default(),
            directories: Mutex::default(),
        }
    }

    /// The age of the oldest unfinished sync or other operation; zero if there is none.
    pub fn longest_wait(&self) -> Duration {
        let oldest = self.unfinished.0.lock().iter().min().copied();
        oldest.map_or(Duration::ZERO, |start| start.elapsed())
    }
}

impl Disk for MonitoredDisk {
    fn lock(&self) -> BoxFuture<'_, io::Result<DiskLock>> {
        self.unfinished.track(self.inner.lock())
    }

    fn open<'a>(&'a self, path: &'a str, create: bool) -> BoxFuture<'a, io::Result<Arc<dyn DiskFile>>> {
        Box::pin(async move {
            let inner = self.unfinished.track(self.inner.open(path, create)).await?;
            let unfinished = self.unfinished.clone();
            Ok(Arc::new(MonitoredFile { inner, unfinished }) as Arc<dyn DiskFile>)
        })
    }

    fn create_dir<'a>(&'a self, dir: &'a str) -> BoxFuture<'a, io::Result<()>> {
        self.unfinished.track(self.inner.create_dir(dir))
    }

    fn list<'a>(&'a self, dir: &'a str) -> BoxFuture<'a, io::Result<Vec<String>>> {
        self.unfinished.track(self.inner.list(dir))
    }

    fn rename<'a>(&'a self, from: &'a str, to: &'a str) -> BoxFuture<'a, io::Result<()>> {
        self.unfinished.track(self.inner.rename(from, to))
    }

    fn remove<'a>(&'a self, path: &'a str) -> BoxFuture<'a, io::Result<()>> {
        self.unfinished.track(self.inner.remove(path))
    }

    fn sync_dir<'a>(&'a self, dir: &'a str) -> BoxFuture<'a, io::Result<()>> {
        let copy = |error: &io::Error| io::Error::new(error.kind(), error.to_string());
        let failure = Arc::clone(self.directories.lock().entry(dir.to_owned()).or_default());
        let disk = Arc::clone(&self.inner);
        let unfinished = self.unfinished.clone();
        let dir = dir.to_owned();
        Box::pin(async move {
            let mut failure = failure.lock_owned().await;
            if let Some(error) = &*failure {
                return Err(copy(error));
            }
            // Sync in a separate task, so that a failure is recorded even if the caller drops this future.
            let syncing = tokio::spawn(async move {
                let synced = unfinished.track(disk.sync_dir(&dir)).await;
                synced.inspect_err(|error| *failure = Some(copy(error)))
            });
            syncing.await.map_err(io::Error::other)?
        })
    }

    fn work(&self) -> DiskWork {
        self.inner.work()
    }

    fn run_batch(&self, batch: BoxFuture<'static, ()>) -> BoxFuture<'_, ()> {
        self.inner.run_batch(batch)
    }

    fn run_writer(&self, writer: BoxFuture<'static, ()>) -> io::Result<()> {
        self.inner.run_writer(writer)
    }
}

struct MonitoredFile {
    inner: Arc<dyn DiskFile>,
    unfinished: Unfinished,
}

impl DiskFile for MonitoredFile {
    fn size(&self) -> BoxFuture<'_, io::Result<u64>> {
        self.unfinished.track(self.inner.size())
    }

    fn read_at(&self, offset: u64, len: usize) -> BoxFuture<'_, io::Result<Bytes>> {
        self.unfinished.track(self.inner.read_at(offset, len))
    }

    fn write_at(&self, offset: u64, data: Bytes) -> BoxFuture<'_, io::Result<()>> {
        self.unfinished.track(self.inner.write_at(offset, data))
    }

    fn sync(&self) -> BoxFuture<'_, io::Result<()>> {
        self.unfinished.track(self.inner.sync())
    }

    fn write_and_sync(&self, offset: u64, data: Bytes) -> BoxFuture<'_, io::Result<()>> {
        self.unfinished.track(self.inner.write_and_sync(offset, data))
    }

    fn allocate(&self, len: u64) -> BoxFuture<'_, io::Result<()>> {
        self.unfinished.track(self.inner.allocate(len))
    }

    fn truncate(&self, len: u64) -> BoxFuture<'_, io::Result<()>> {
        self.unfinished.track(self.inner.truncate(len))
    }
}

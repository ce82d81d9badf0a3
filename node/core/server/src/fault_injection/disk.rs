//! A disk whose syncs can be delayed.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use raft::{BoxFuture, Disk, DiskFile, DiskLock, DiskWork};
use tokio::time::sleep;

use super::ActiveFaults;

/// A node's disk, with injectable delays.
pub struct SlowDisk<D> {
    /// The wrapped disk.
    pub inner: D,
    /// The active faults, which determine whether the disk is slow.
    pub suffered: ActiveFaults,
}

struct SlowFile {
    inner: Arc<dyn DiskFile>,
    faults: ActiveFaults,
}

async fn delay(faults: &ActiveFaults) {
    let delay = faults.sync_delay();
    if !delay.is_zero() {
        sleep(delay).await;
    }
}

impl<D: Disk> Disk for SlowDisk<D> {
    fn lock(&self) -> BoxFuture<'_, io::Result<DiskLock>> {
        self.inner.lock()
    }

    fn open<'a>(&'a self, path: &'a str, create: bool) -> BoxFuture<'a, io::Result<Arc<dyn DiskFile>>> {
        Box::pin(async move {
            let inner = self.inner.open(path, create).await?;
            let faults = self.suffered.clone();
            Ok(Arc::new(SlowFile { inner, faults }) as Arc<dyn DiskFile>)
        })
    }

    fn create_dir<'a>(&'a self, dir: &'a str) -> BoxFuture<'a, io::Result<()>> {
        self.inner.create_dir(dir)
    }

    fn list<'a>(&'a self, dir: &'a str) -> BoxFuture<'a, io::Result<Vec<String>>> {
        self.inner.list(dir)
    }

    fn rename<'a>(&'a self, from: &'a str, to: &'a str) -> BoxFuture<'a, io::Result<()>> {
        self.inner.rename(from, to)
    }

    fn remove<'a>(&'a self, path: &'a str) -> BoxFuture<'a, io::Result<()>> {
        self.inner.remove(path)
    }

    fn sync_dir<'a>(&'a self, dir: &'a str) -> BoxFuture<'a, io::Result<()>> {
        self.inner.sync_dir(dir)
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

impl DiskFile for SlowFile {
    fn size(&self) -> BoxFuture<'_, io::Result<u64>> {
        self.inner.size()
    }

    fn read_at(&self, offset: u64, len: usize) -> BoxFuture<'_, io::Result<Bytes>> {
        self.inner.read_at(offset, len)
    }

    fn write_at(&self, offset: u64, data: Bytes) -> BoxFuture<'_, io::Result<()>> {
        self.inner.write_at(offset, data)
    }

    fn sync(&self) -> BoxFuture<'_, io::Result<()>> {
        Box::pin(async move {
            delay(&self.faults).await;
            self.inner.sync().await
        })
    }

    fn write_and_sync(&self, offset: u64, data: Bytes) -> BoxFuture<'_, io::Result<()>> {
        Box::pin(async move {
            delay(&self.faults).await;
            self.inner.write_and_sync(offset, data).await
        })
    }

    fn allocate(&self, len: u64) -> BoxFuture<'_, io::Result<()>> {
        self.inner.allocate(len)
    }

    fn truncate(&self, len: u64) -> BoxFuture<'_, io::Result<()>> {
        self.inner.truncate(len)
    }
}

//! A disk wrapper that ignores all writes, so that a log or snapshot can be opened without repairing it.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;

use crate::disk::{Disk, DiskFile, DiskLock};

pub(super) struct ReadOnly<T: ?Sized>(pub(super) Arc<T>);

fn ignored<'a>() -> BoxFuture<'a, io::Result<()>> {
    Box::pin(std::future::ready(Ok(())))
}

impl Disk for ReadOnly<dyn Disk> {
    fn lock(&self) -> BoxFuture<'_, io::Result<DiskLock>> {
        Box::pin(std::future::ready(Ok(DiskLock::new(()))))
    }

    fn open<'a>(&'a self, path: &'a str, _create: bool) -> BoxFuture<'a, io::Result<Arc<dyn DiskFile>>> {
        Box::pin(async move { Ok(Arc::new(ReadOnly(self.0.open(path, false).await?)) as Arc<dyn DiskFile>) })
    }

    fn create_dir<'a>(&'a self, _dir: &'a str) -> BoxFuture<'a, io::Result<()>> {
        ignored()
    }

    /// Lists a directory, treating a missing one as empty.
    fn list<'a>(&'a self, dir: &'a str) -> BoxFuture<'a, io::Result<Vec<String>>> {
        Box::pin(async move {
            match self.0.list(dir).await {
                Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
                listed => listed,
            }
        })
    }

    fn rename<'a>(&'a self, _from: &'a str, _to: &'a str) -> BoxFuture<'a, io::Result<()>> {
        ignored()
    }

    fn remove<'a>(&'a self, _path: &'a str) -> BoxFuture<'a, io::Result<()>> {
        ignored()
    }

    fn sync_dir<'a>(&'a self, _dir: &'a str) -> BoxFuture<'a, io::Result<()>> {
        ignored()
    }
}

impl DiskFile for ReadOnly<dyn DiskFile> {
    fn size(&self) -> BoxFuture<'_, io::Result<u64>> {
        self.0.size()
    }

    fn read_at(&self, offset: u64, len: usize) -> BoxFuture<'_, io::Result<Bytes>> {
        self.0.read_at(offset, len)
    }

    fn write_at(&self, _offset: u64, _data: Bytes) -> BoxFuture<'_, io::Result<()>> {
        ignored()
    }

    fn sync(&self) -> BoxFuture<'_, io::Result<()>> {
        ignored()
    }

    fn allocate(&self, _len: u64) -> BoxFuture<'_, io::Result<()>> {
        ignored()
    }

    fn truncate(&self, _len: u64) -> BoxFuture<'_, io::Result<()>> {
        ignored()
    }
}

//! The storage interface: files in one directory, and their durability.
//!
//! The contract is that of a POSIX file system. It is spelled out because the simulated disk guarantees
//! nothing more:
//!
//! - Until [`DiskFile::sync`] returns, a crash may lose written bytes, wholly or partly and in any order. A
//!   length set by [`DiskFile::allocate`] or by an extending write becomes durable at the same time.
//! - Created, renamed and removed *names* are durable only once [`Disk::sync_dir`] has returned for their
//!   directory; a synced file whose name isn't synced may disappear.
//! - A rename replaces its target atomically.
//! - After a failed sync the state of the affected bytes or names is unknown, even if a retry succeeds, and
//!   even in the next process; see [`rewrite_dir`].

mod file;
mod monitored;
mod rewrite;
mod scan;

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;

pub use file::FileDisk;
pub use monitored::MonitoredDisk;
pub use rewrite::rewrite_dir;
pub(crate) use rewrite::{mark_unsynced, rewrite_file, rewrite_marked};
pub(crate) use scan::Scanner;

/// File storage within one directory. Paths are relative, with `/` between parts; directories are one level
/// deep.
///
/// An operation whose future is dropped may or may not take effect, but it must not corrupt anything else.
pub trait Disk: Send + Sync + 'static {
    /// Locks the directory for this process until the guard is dropped, creating the directory if needed.
    ///
    /// # Errors
    /// `WouldBlock` if another process holds the lock, or any other file system error.
    fn lock(&self) -> BoxFuture<'_, io::Result<DiskLock>>;

    /// Opens a file for reading and writing. With `create`, a missing file is created empty.
    ///
    /// # Errors
    /// `NotFound` if the file is missing and `create` is false, or any other file system error.
    fn open<'a>(&'a self, path: &'a str, create: bool) -> BoxFuture<'a, io::Result<Arc<dyn DiskFile>>>;

    /// Creates a directory and makes its name durable; does nothing if it exists.
    ///
    /// # Errors
    /// Returns any file system error.
    fn create_dir<'a>(&'a self, dir: &'a str) -> BoxFuture<'a, io::Result<()>>;

    /// The names of the files in a directory, sorted.
    ///
    /// # Errors
    /// `NotFound` if there is no such directory.
    fn list<'a>(&'a self, dir: &'a str) -> BoxFuture<'a, io::Result<Vec<String>>>;

    /// Renames a file, replacing any existing file at `to`.
    ///
    /// # Errors
    /// Returns any file system error.
    fn rename<'a>(&'a self, from: &'a str, to: &'a str) -> BoxFuture<'a, io::Result<()>>;

    /// Removes a file. Open handles stay usable.
    ///
    /// # Errors
    /// Returns any file system error.
    fn remove<'a>(&'a self, path: &'a str) -> BoxFuture<'a, io::Result<()>>;

    /// Makes the names in a directory durable.
    ///
    /// # Errors
    /// Returns any file system error; see the module documentation on failed syncs.
    fn sync_dir<'a>(&'a self, dir: &'a str) -> BoxFuture<'a, io::Result<()>>;

    /// This disk's I/O counters; zeros if the implementation has none.
    fn work(&self) -> DiskWork {
        DiskWork::default()
    }

    /// Runs a series of operations on this disk. An implementation whose calls block may switch threads once
    /// for all of them. Dropping the returned future cancels the operations that haven't begun.
    fn run_batch(&self, batch: BoxFuture<'static, ()>) -> BoxFuture<'_, ()> {
        batch
    }

    /// Runs the log's writer, which does nothing but wait for work, write and sync: an implementation whose
    /// calls block may give it a thread. Must be called in a tokio runtime.
    ///
    /// # Errors
    /// The thread can't be spawned.
    fn run_writer(&self, writer: BoxFuture<'static, ()>) -> io::Result<()> {
        tokio::spawn(writer);
        Ok(())
    }
}

/// The syncs and writes of a disk since it was opened.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct DiskWork {
    /// The number of file and directory syncs.
    pub syncs: u64,
    /// Bytes written, in whole blocks of 4 KiB, as the device has to write them. The file system's own
    /// bookkeeping is not included. (Linux's `/proc/PID/io` counts whole folios instead: up to a mebibyte for
    /// a synced write of a hundred bytes into a preallocated file.)
    pub bytes: u64,
}

/// An open file. Calls on one file may run concurrently; the caller must serialize those that conflict.
pub trait DiskFile: Send + Sync + 'static {
    /// The file's length in bytes.
    ///
    /// # Errors
    /// Returns any file system error.
    fn size(&self) -> BoxFuture<'_, io::Result<u64>>;

    /// Reads up to `len` bytes from `offset`; fewer only at the end of the file.
    ///
    /// # Errors
    /// Returns any file system error.
    fn read_at(&self, offset: u64, len: usize) -> BoxFuture<'_, io::Result<Bytes>>;

    /// Writes all of `data`, growing the file if needed.
    ///
    /// # Errors
    /// `StorageFull` or another file system error. Any part of the data may have been written.
    fn write_at(&self, offset: u64, data: Bytes) -> BoxFuture<'_, io::Result<()>>;

    /// Makes all earlier writes and the file's length durable.
    ///
    /// # Errors
    /// Returns any file system error; see the module documentation on failed syncs.
    fn sync(&self) -> BoxFuture<'_, io::Result<()>>;

    /// Calls [`DiskFile::write_at`], then [`DiskFile::sync`]. This is the log's hot path, which an
    /// implementation may optimize.
    ///
    /// # Errors
    /// Returns any error from the write or the sync.
    fn write_and_sync(&self, offset: u64, data: Bytes) -> BoxFuture<'_, io::Result<()>> {
        Box::pin(async move {
            self.write_at(offset, data).await?;
            self.sync().await
        })
    }

    /// Extends the file with zeros to `len` bytes, so that later writes below `len` change no metadata, which
    /// halves the work of a sync. Does nothing if the file is already that long.
    ///
    /// # Errors
    /// `StorageFull` or another file system error.
    fn allocate(&self, len: u64) -> BoxFuture<'_, io::Result<()>>;

    /// Truncates the file to `len` bytes.
    ///
    /// # Errors
    /// Returns any file system error.
    fn truncate(&self, len: u64) -> BoxFuture<'_, io::Result<()>>;
}

/// A lock on a directory, released on drop.
#[must_use]
pub struct DiskLock(#[expect(dead_code, reason = "held for its drop")] Box<dyn Send + Sync>);

impl DiskLock {
    /// Wraps a guard that releases the directory when it is dropped.
    pub fn new(guard: impl Send + Sync + 'static) -> Self {
        DiskLock(Box::new(guard))
    }
}

impl std::fmt::Debug for DiskLock {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("DiskLock")
    }
}

//! [`Disk`] on real files. Each call runs on tokio's blocking pool (10–20 µs of overhead, against 170 µs or
//! more for a sync), so segments, snapshots and reads of several replicas reach the disk concurrently.
//!
//! The log writer instead has its own thread and blocks there: apart from the disk, these thread switches
//! were the largest part of a single record's latency. For the same reason, a [batch](Disk::run_batch) stays
//! on one thread of the pool.

use std::cell::Cell;
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io;
use std::os::unix::fs::{DirBuilderExt, FileExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use rustix::io::Errno;
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::task::spawn_blocking;

use super::{Disk, DiskFile, DiskLock, DiskWork};

/// The chunk size for writing zeros, in bytes.
const ZEROS: usize = 1 << 20;
/// The read size in bytes above which the file's length is checked before allocating.
const LARGE_READ: usize = 8 << 20;
/// The smallest unit that a device writes, in bytes.
const BLOCK: u64 = 4096;

/// Files below a real directory. Only the owner can access those that it creates.
#[derive(Debug, Clone)]
pub struct FileDisk {
    root: Arc<Path>,
    counted: Arc<Counted>,
    writable: bool,
}

/// A disk's I/O counters.
#[derive(Debug, Default)]
struct Counted {
    syncs: AtomicU64,
    blocks: AtomicU64,
}

impl Counted {
    fn sync(&self) {
        self.syncs.fetch_add(1, Ordering::Relaxed);
    }

    /// Counts every block touched by a write of `len` bytes at `offset`.
    fn write(&self, offset: u64, len: usize) {
        let end = (offset + len as u64).div_ceil(BLOCK);
        self.blocks.fetch_add(end - offset / BLOCK, Ordering::Relaxed);
    }
}

impl FileDisk {
    /// A disk rooted at `root`, which is created when the disk is locked.
    pub fn new(root: impl Into<PathBuf>) -> Self {
        FileDisk {
            root: root.into().into(),
            counted: Arc::default(),
            writable: true,
        }
    }

    /// A disk whose files are opened for reading only, such as a backup on read-only media.
    pub fn read_only(root: impl Into<PathBuf>) -> Self {
        FileDisk {
            writable: false,
            ..FileDisk::new(root)
        }
    }

    fn path(&self, path: &str) -> PathBuf {
        self.root.join(path)
    }
}

thread_local! {
    /// Whether this is a log writer's dedicated thread, which may block.
    static MAY_BLOCK: Cell<bool> = const { Cell::new(false) };
}

tokio::task_local! {
    /// Set within a batch, which has a thread of the blocking pool to itself.
    static IN_BATCH: ();
}

/// Runs a blocking operation; a panic or a shut-down runtime becomes an error.
async fn blocking<T: Send + 'static>(op: impl FnOnce() -> io::Result<T> + Send + 'static) -> io::Result<T> {
    if MAY_BLOCK.get() {
        return op();
    }

    if IN_BATCH.try_with(|()| ()).is_ok() {
        // A cancelled batch ends here. Otherwise it could go on writing after the directory was unlocked.
        tokio::task::yield_now().await;
        return op();
    }

    match spawn_blocking(op).await {
        Ok(result) => result,
        Err(join) => Err(io::Error::other(join)),
    }
}

/// Adds the path to an I/O error.
fn at(path: &Path) -> impl FnOnce(io::Error) -> io::Error + '_ {
    move |e| io::Error::new(e.kind(), format!("{}: {e}", path.display()))
}

fn sync_dir(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

fn create_private(path: &Path) -> io::Result<()> {
    fs::DirBuilder::new().recursive(true).mode(0o700).create(path)
}

/// Creates a directory and its ancestors durably. Each parent must be synced, or a power failure can lose the
/// directory and all synced files in it. If that fails, they are removed again, or the next attempt would
/// take them for durable.
fn create_durably(path: &Path) -> io::Result<()> {
    let missing = |dir: &&Path| !dir.as_os_str().is_empty() && !dir.exists();
    let made: Vec<&Path> = path.ancestors().take_while(missing).collect();
    create_private(path).map_err(at(path))?;
    for dir in &made {
        let parent = dir.parent().filter(|parent| !parent.as_os_str().is_empty());
        let parent = parent.unwrap_or(Path::new("."));
        if let Err(error) = sync_dir(parent) {
            let _ = made.iter().try_for_each(fs::remove_dir);
            return Err(at(parent)(error));
        }
    }
    Ok(())
}

/// Runs an operation, retrying for a while if file descriptors are exhausted. Only opening fails that way, so
/// a failed sync is never retried.
async fn with_descriptor_retry<T: Send + 'static>(
    path: PathBuf,
    op: impl Fn(&Path) -> io::Result<T> + Copy + Send + 'static,
) -> io::Result<T> {
    const TRIES: u32 = 50;
    const PAUSE: Duration = Duration::from_millis(100);
    let taken = |error: &io::Error| {
        let code = error.raw_os_error();
        code == Some(Errno::MFILE.raw_os_error()) || code == Some(Errno::NFILE.raw_os_error())
    };
    let mut tries = 1..TRIES;
    loop {
        let there = path.clone();
        match blocking(move || op(&there)).await {
            Err(error) if taken(&error) && tries.next().is_some() => tokio::time::sleep(PAUSE).await,
            done => return done.map_err(at(&path)),
        }
    }
}

impl Disk for FileDisk {
    fn lock(&self) -> BoxFuture<'_, io::Result<DiskLock>> {
        let root = Arc::clone(&self.root);
        Box::pin(blocking(move || {
            create_durably(&root)?;
            let path = root.join("lock");
            let file = OpenOptions::new()
                .create(true)
                .truncate(false)
                .write(true)
                .open(&path)
                .map_err(at(&path))?;
            match file.try_lock() {
                Ok(()) => Ok(DiskLock::new(file)),
                Err(TryLockError::WouldBlock) => Err(io::Error::new(
                    io::ErrorKind::WouldBlock,
                    format!("{}", root.display()),
                )),
                Err(TryLockError::Error(e)) => Err(at(&path)(e)),
            }
        }))
    }

    fn open<'a>(&'a self, path: &'a str, create: bool) -> BoxFuture<'a, io::Result<Arc<dyn DiskFile>>> {
        let path = self.path(path);
        let counted = Arc::clone(&self.counted);
        let writable = self.writable;
        let open = move |path: &Path| {
            let mut options = OpenOptions::new();
            options.create(create).truncate(false).read(true).write(writable);
            options.mode(0o600).open(path)
        };
        Box::pin(async move {
            let file = Arc::new(with_descriptor_retry(path.clone(), open).await?);
            let path = path.into();
            Ok(Arc::new(OpenFile { file, path, counted }) as Arc<dyn DiskFile>)
        })
    }

    fn create_dir<'a>(&'a self, dir: &'a str) -> BoxFuture<'a, io::Result<()>> {
        let root = Arc::clone(&self.root);
        let path = self.path(dir);
        Box::pin(blocking(move || {
            if !path.is_dir() {
                return create_durably(&path);
            }
            // Sync the parent although the directory exists: the process that created it may have been killed
            // before its sync.
            sync_dir(&root).map_err(at(&root))
        }))
    }

    fn list<'a>(&'a self, dir: &'a str) -> BoxFuture<'a, io::Result<Vec<String>>> {
        Box::pin(with_descriptor_retry(self.path(dir), |path| {
            let mut names = Vec::new();
            for entry in fs::read_dir(path)? {
                let entry = entry?;
                if entry.file_type()?.is_file() {
                    names.push(entry.file_name().to_string_lossy().into_owned());
                }
            }
            names.sort();
            Ok(names)
        }))
    }

    fn rename<'a>(&'a self, from: &'a str, to: &'a str) -> BoxFuture<'a, io::Result<()>> {
        let from = self.path(from);
        let to = self.path(to);
        Box::pin(blocking(move || fs::rename(&from, &to).map_err(at(&from))))
    }

    fn remove<'a>(&'a self, path: &'a str) -> BoxFuture<'a, io::Result<()>> {
        let path = self.path(path);
        Box::pin(blocking(move || fs::remove_file(&path).map_err(at(&path))))
    }

    fn sync_dir<'a>(&'a self, dir: &'a str) -> BoxFuture<'a, io::Result<()>> {
        self.counted.sync();
        Box::pin(with_descriptor_retry(self.path(dir), sync_dir))
    }

    fn work(&self) -> DiskWork {
        DiskWork {
            syncs: self.counted.syncs.load(Ordering::Relaxed),
            bytes: self.counted.blocks.load(Ordering::Relaxed) * BLOCK,
        }
    }

    fn run_batch(&self, batch: BoxFuture<'static, ()>) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let (_cancel_on_drop, cancelled) = oneshot::channel::<()>();
            let until_cancelled = futures::future::select(cancelled, batch);

            let runtime = Handle::current();
            let run = move || drop(runtime.block_on(IN_BATCH.scope((), until_cancelled)));
            // After a panic or the runtime's shutdown, the caller notices that the batch has delivered no
            // result.
            let _ = spawn_blocking(run).await;
        })
    }

    fn run_writer(&self, writer: BoxFuture<'static, ()>) -> io::Result<()> {
        let runtime = Handle::current();
        let run = move || {
            MAY_BLOCK.set(true);
            // Only the writer runs on this thread. Its timers and the tasks that it spawns run on the shared
            // runtime.
            runtime.block_on(writer);
        };
        // The thread is detached; it exits when the writer's queue is closed.
        let thread = std::thread::Builder::new().name("log-writer".into());
        thread.spawn(run).map(drop)
    }
}

struct OpenFile {
    file: Arc<File>,
    path: Arc<Path>,
    /// The disk's I/O counters.
    counted: Arc<Counted>,
}

impl OpenFile {
    fn run<T: Send + 'static>(
        &self,
        op: impl FnOnce(&File) -> io::Result<T> + Send + 'static,
    ) -> BoxFuture<'_, io::Result<T>> {
        let file = Arc::clone(&self.file);
        Box::pin(blocking(move || op(&file)))
    }
}

impl DiskFile for OpenFile {
    fn size(&self) -> BoxFuture<'_, io::Result<u64>> {
        self.run(|file| Ok(file.metadata()?.len()))
    }

    fn read_at(&self, offset: u64, len: usize) -> BoxFuture<'_, io::Result<Bytes>> {
        self.run(move |file| {
            // Limit a large buffer to the file's size, because the length may come from a corrupt header.
            let len = if len > LARGE_READ {
                file.metadata()?.len().saturating_sub(offset).min(len as u64) as usize
            } else {
                len
            };
            let mut buffer = vec![0; len];
            let mut filled = 0;
            while filled < len {
                match file.read_at(&mut buffer[filled..], offset + filled as u64) {
                    Ok(0) => break,
                    Ok(n) => filled += n,
                    Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
                    Err(e) => return Err(e),
                }
            }
            buffer.truncate(filled);
            Ok(buffer.into())
        })
    }

    fn write_at(&self, offset: u64, data: Bytes) -> BoxFuture<'_, io::Result<()>> {
        self.counted.write(offset, data.len());
        self.run(move |file| file.write_all_at(&data, offset))
    }

    fn sync(&self) -> BoxFuture<'_, io::Result<()>> {
        self.counted.sync();
        self.run(File::sync_data)
    }

    fn write_and_sync(&self, offset: u64, data: Bytes) -> BoxFuture<'_, io::Result<()>> {
        self.counted.write(offset, data.len());
        self.counted.sync();
        let path = Arc::clone(&self.path);
        self.run(move |file| {
            file.write_all_at(&data, offset)?;
            file.sync_data()?;
            // A deleted file accepts writes and syncs, and loses them when it is closed.
            match file.metadata()?.nlink() {
                0 => Err(io::Error::new(
                    io::ErrorKind::NotFound,
                    format!("{} was deleted while the node was running", path.display()),
                )),
                _ => Ok(()),
            }
        })
    }

    fn allocate(&self, len: u64) -> BoxFuture<'_, io::Result<()>> {
        // Write zeros instead of only reserving the space. After the first write into a reserved extent, a
        // sync must also commit file system metadata (260 µs instead of 170 µs for 64 KiB on ext4).
        let counted = Arc::clone(&self.counted);
        self.run(move |file| {
            let zeros = vec![0; ZEROS];
            let mut at = file.metadata()?.len();
            while at < len {
                let step = usize::try_from(len - at).unwrap_or(ZEROS).min(ZEROS);
                file.write_all_at(&zeros[..step], at)?;
                counted.write(at, step);
                at += step as u64;
            }
            Ok(())
        })
    }

    fn truncate(&self, len: u64) -> BoxFuture<'_, io::Result<()>> {
        self.run(move |file| file.set_len(len))
    }
}

#[cfg(test)]
mod tests {

    use phrases::{Says as _, phrase};

    use super::*;

    /// Uses targets that fail to sync: short of a power failure, only that error shows that a sync was
    /// requested.
    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn every_sync_method_calls_the_operating_system() {
        let disk = FileDisk::new("/");
        let null = disk.open("dev/null", false).await.expect("it is there");
        for synced in [
            null.sync().await,
            null.write_and_sync(0, Bytes::from_static(b"x")).await,
            disk.sync_dir("proc").await,
        ] {
            let refused = synced.expect_err("it can't be synced");
            assert_eq!(refused.kind(), io::ErrorKind::InvalidInput, "{refused}");
        }
    }

    #[tokio::test]
    async fn a_batch_stays_on_one_thread_and_does_nothing_more_once_it_is_dropped() {
        let (entered, has_entered) = oneshot::channel();
        let (resume, resumed) = std::sync::mpsc::channel::<()>();
        let (continued, has_continued) = oneshot::channel();
        let batch = async move {
            let thread = std::thread::current().id();
            let first = move || {
                let _ = entered.send(std::thread::current().id() == thread);
                resumed.recv().map_err(io::Error::other)
            };
            blocking(first).await.expect("it is resumed");
            let _ = blocking(move || Ok(continued.send(()))).await;
        };

        let disk = FileDisk::new("/dev/null");
        tokio::select! {
            () = disk.run_batch(Box::pin(batch)) => panic!("it isn't resumed yet"),
            is_same_thread = has_entered => assert_eq!(is_same_thread, Ok(true)),
        }

        resume.send(()).expect("the first operation is running");
        assert!(has_continued.await.is_err());
    }

    #[tokio::test]
    async fn the_directory_lock_is_exclusive_until_it_is_dropped() {
        let dir = tempfile::tempdir().expect("a directory");
        let locked = FileDisk::new(dir.path()).lock().await.expect("nobody has it");
        let refused = FileDisk::new(dir.path()).lock().await.map(drop);
        assert_eq!(
            refused.expect_err("it is taken").kind(),
            io::ErrorKind::WouldBlock
        );
        drop(locked);
        let again = FileDisk::new(dir.path()).lock().await;
        assert!(again.is_ok(), "it is free again");
    }

    #[tokio::test]
    async fn a_write_to_a_deleted_file_is_not_reported_durable() {
        let dir = tempfile::tempdir().expect("a directory");
        let file = FileDisk::new(dir.path())
            .open("log", true)
            .await
            .expect("a new file");
        let write = || file.write_and_sync(0, Bytes::from_static(b"x"));
        write().await.expect("the file exists");
        fs::remove_file(dir.path().join("log")).expect("remove");
        let error = write().await.expect_err("the bytes are lost");
        assert!(error.to_string().says(phrase!("log was deleted")), "{error}");
    }

    #[tokio::test(start_paused = true)]
    async fn an_operation_is_retried_when_file_descriptors_run_out() {
        static TRIES: AtomicU64 = AtomicU64::new(0);
        let opening =
            with_descriptor_retry(PathBuf::new(), |_| match TRIES.fetch_add(1, Ordering::Relaxed) {
                0 => Err(Errno::MFILE.into()),
                _ => Ok(()),
            });
        opening.await.expect("one was given back");
    }
}

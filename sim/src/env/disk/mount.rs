//! Implements [`raft::Disk`] for one process. Every call fails once that process is dead.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use raft::{BoxFuture, Disk, DiskFile, DiskLock};
use tokio::sync::Notify;

use super::directory::FileId;
use super::file::File;
use super::{DiskState, not_found, split};
use crate::faults::timeline;
use crate::support::trace;

/// How often a hung or slow operation checks whether it can finish.
const POLL_MS: u64 = 10;

/// The disk as one process sees it.
#[derive(Clone)]
pub(crate) struct Mount {
    pub(super) state: Arc<Mutex<DiskState>>,
    pub(super) id: u64,
}

impl Mount {
    /// A signal that wakes one task whenever a sync ends.
    pub(crate) fn synced(&self) -> Arc<Notify> {
        Arc::clone(&self.state.lock().synced)
    }

    /// Runs `op` on the disk state, or fails if the process is dead.
    fn with<T>(&self, op: impl FnOnce(&mut DiskState) -> io::Result<T>) -> io::Result<T> {
        let mut state = self.state.lock();
        if state.mounts != self.id {
            return Err(dead_process_error());
        }
        op(&mut state)
    }

    /// Runs an operation on a file or directory. A trap ([`SimDisk::set_trap`](super::SimDisk::set_trap)) can
    /// block it forever, either before it starts or before it returns.
    async fn step<T>(
        &self,
        path: &str,
        kind: StepKind,
        op: impl Future<Output = io::Result<T>>,
    ) -> io::Result<T> {
        self.check_trap(path, kind).await;
        let done = op.await;
        self.check_trap(path, kind).await;
        done
    }

    async fn check_trap(&self, path: &str, kind: StepKind) {
        if self
            .state
            .lock()
            .trap_triggers(self.id, path, kind == StepKind::Names)
        {
            // Only the calling task blocks. Other tasks may run for the rest of the millisecond, as other
            // threads would.
            std::future::pending().await
        }
    }

    /// Waits for a latency of `ms`, and returns how long that took. The wait is cut short when the fault that
    /// caused it ends, so that no fault outlasts its reported end.
    async fn wait(&self, ms: u64, fails: bool) -> u64 {
        let began = tokio::time::Instant::now();
        let mut waited_ms = 0;
        while waited_ms < ms && (waited_ms == 0 || waited_ms < self.state.lock().longest_ms(fails)) {
            waited_ms = ms.min(waited_ms + POLL_MS);
            tokio::time::sleep_until(began + Duration::from_millis(waited_ms)).await;
        }
        waited_ms
    }

    /// Runs a sync: calls `begin`, waits for the latency, then calls `done` with the result of `begin` and
    /// whether the sync fails.
    async fn sync<M>(
        &self,
        path: &str,
        begin: impl FnOnce(&mut DiskState) -> io::Result<M>,
        done: impl FnOnce(&mut DiskState, M, bool) -> io::Result<()>,
    ) -> io::Result<()> {
        let (mark, mut ms, fails) = self.with(|state| {
            let mark = begin(state)?;
            let (ms, fails) = state.draw_sync(path);
            Ok((mark, ms, fails))
        })?;
        ms = self.wait(ms, fails).await;
        while self.with(|state| Ok(state.is_hung))? {
            self.state.lock().hung_polls += 1;
            if path.starts_with("log") {
                self.state.lock().stalled_mount = Some(self.id);
            }
            tokio::time::sleep(Duration::from_millis(POLL_MS)).await;
            ms += POLL_MS;
        }
        self.with(|state| {
            state.synced.notify_one();
            if state.faults.lies {
                return Ok(());
            }
            state.durable_version += 1;
            done(state, mark, fails)?;
            trace::record(format_args!(
                "disk sync {path} {ms} ms{}",
                if fails { " failed" } else { "" }
            ));
            timeline::sync(ms, fails);
            if fails {
                state.failed_mount = Some(self.id);
                state.fault_hit = true;
                state.fault_stats.unsynced.push(path.into());
                return Err(io_error(path));
            }
            Ok(())
        })
    }
}

/// Whether an operation changes a directory or a file's contents.
#[derive(Clone, Copy, PartialEq, Eq)]
enum StepKind {
    Names,
    Content,
}

impl Disk for Mount {
    fn lock(&self) -> BoxFuture<'_, io::Result<DiskLock>> {
        Box::pin(async {
            self.with(|state| {
                if state.locked {
                    return Err(io::Error::new(
                        io::ErrorKind::WouldBlock,
                        "the simulated disk is locked",
                    ));
                }
                state.locked = true;
                Ok(())
            })?;
            Ok(DiskLock::new(LockGuard(self.clone())))
        })
    }

    fn open<'a>(&'a self, path: &'a str, create: bool) -> BoxFuture<'a, io::Result<Arc<dyn DiskFile>>> {
        let open = async move {
            let id = self.with(|state| {
                let id = match state.find(path) {
                    Some(id) => id,
                    None if !create => {
                        state.fault_hit |= state.lost.contains(path);
                        return Err(not_found(path));
                    }
                    None => {
                        state.reserve(0)?;
                        let id = state.next_file;
                        let (dir, name) = split(path);
                        state.dir(dir)?.link(name, id);
                        state.next_file += 1;
                        state.files.insert(id, File::default());
                        id
                    }
                };
                state.file(id)?.handles += 1;
                Ok(id)
            })?;
            Ok(Arc::new(OpenFile {
                mount: self.clone(),
                id,
                path: path.into(),
            }) as Arc<dyn DiskFile>)
        };
        if create {
            Box::pin(self.step(path, StepKind::Names, open))
        } else {
            Box::pin(open)
        }
    }

    fn create_dir<'a>(&'a self, dir: &'a str) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(async move {
            self.with(|state| {
                state.dirs.entry(dir.to_owned()).or_default();
                Ok(())
            })
        })
    }

    fn list<'a>(&'a self, dir: &'a str) -> BoxFuture<'a, io::Result<Vec<String>>> {
        Box::pin(async move { self.with(|state| Ok(state.dir(dir)?.list())) })
    }

    fn rename<'a>(&'a self, from: &'a str, to: &'a str) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(self.step(to, StepKind::Names, async move {
            self.with(|state| {
                let id = state.find(from).ok_or_else(|| not_found(from))?;
                let (from_dir, from_name) = split(from);
                let (to_dir, to_name) = split(to);
                if from_dir == to_dir {
                    state.dir(from_dir)?.rename(from_name, to_name, id);
                } else {
                    // Each directory is synced separately, so a crash may leave both names or neither.
                    state.dir(to_dir)?.link(to_name, id);
                    state.dir(from_dir)?.unlink(from_name);
                }
                state.lost.remove(to);
                trace::record(format_args!("disk rename {from} {to}"));
                Ok(())
            })
        }))
    }

    fn remove<'a>(&'a self, path: &'a str) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(self.step(path, StepKind::Names, async move {
            self.with(|state| {
                state.find(path).ok_or_else(|| not_found(path))?;
                let (dir, name) = split(path);
                state.dir(dir)?.unlink(name);
                trace::record(format_args!("disk remove {path}"));
                Ok(())
            })
        }))
    }

    fn sync_dir<'a>(&'a self, dir: &'a str) -> BoxFuture<'a, io::Result<()>> {
        let sync = self.sync(
            dir,
            move |state| Ok(state.dir(dir)?.mark()),
            move |state, mark, fails| {
                let names = state.dirs.get_mut(dir).ok_or_else(|| not_found(dir))?;
                if fails {
                    names.fail_sync(mark, &mut state.rng);
                } else {
                    names.sync(mark);
                    state.drop_unreferenced();
                }
                Ok(())
            },
        );
        Box::pin(self.step(dir, StepKind::Names, sync))
    }
}

/// Releases the disk's lock when dropped, if its process is still alive.
struct LockGuard(Mount);

impl Drop for LockGuard {
    fn drop(&mut self) {
        let _ = self.0.with(|state| {
            state.locked = false;
            Ok(())
        });
    }
}

struct OpenFile {
    mount: Mount,
    id: FileId,
    path: Box<str>,
}

impl OpenFile {
    fn with<T>(&self, op: impl FnOnce(&mut File) -> io::Result<T>) -> io::Result<T> {
        self.mount.with(|state| op(state.file(self.id)?))
    }
}

impl Drop for OpenFile {
    fn drop(&mut self) {
        let _ = self.with(|file| {
            file.handles = file.handles.saturating_sub(1);
            Ok(())
        });
    }
}

impl DiskFile for OpenFile {
    fn size(&self) -> BoxFuture<'_, io::Result<u64>> {
        Box::pin(async { self.with(|file| Ok(file.len())) })
    }

    fn read_at(&self, offset: u64, len: usize) -> BoxFuture<'_, io::Result<Bytes>> {
        Box::pin(async move {
            let ms = self.mount.with(|state| Ok(state.draw_read()))?;
            self.mount.wait(ms, false).await;
            self.mount.with(|state| {
                let file = state.file(self.id)?;
                let bytes = file.read(offset, len);
                let damaged = file.damaged;
                state.fault_hit |= damaged;
                match bytes {
                    Some(bytes) => Ok(bytes.into()),
                    None => Err(io_error(&format!("{} can't be read at {offset}", self.path))),
                }
            })
        })
    }

    fn write_at(&self, offset: u64, data: Bytes) -> BoxFuture<'_, io::Result<()>> {
        Box::pin(self.mount.step(&self.path, StepKind::Content, async move {
            self.mount.with(|state| {
                let len = state.file(self.id)?.len();
                state.reserve((offset + data.len() as u64).saturating_sub(len))?;
                let actual_offset = if state.rng.chance(state.faults.misdirected) {
                    state.rng.below(len.max(1))
                } else {
                    offset
                };
                state.fault_stats.astray += u64::from(actual_offset != offset);
                state.file(self.id)?.write(actual_offset, data);
                Ok(())
            })
        }))
    }

    fn sync(&self) -> BoxFuture<'_, io::Result<()>> {
        let sync = self.mount.sync(
            &self.path,
            |state| Ok(state.file(self.id)?.mark()),
            |state, mark, fails| {
                let file = state
                    .files
                    .get_mut(&self.id)
                    .ok_or_else(|| not_found(&self.path))?;
                state.synced_bytes += file.dirty_bytes(mark);
                if fails {
                    file.fail_sync(mark, &mut state.rng);
                } else {
                    file.sync(mark);
                }
                Ok(())
            },
        );
        Box::pin(self.mount.step(&self.path, StepKind::Content, sync))
    }

    fn allocate(&self, len: u64) -> BoxFuture<'_, io::Result<()>> {
        Box::pin(async move {
            self.mount.with(|state| {
                let current_len = state.file(self.id)?.len();
                if current_len < len {
                    state.reserve(len - current_len)?;
                    state.file(self.id)?.set_len(len);
                }
                Ok(())
            })
        })
    }

    fn truncate(&self, len: u64) -> BoxFuture<'_, io::Result<()>> {
        Box::pin(async move {
            self.with(|file| {
                file.set_len(len);
                Ok(())
            })
        })
    }
}

fn dead_process_error() -> io::Error {
    io::Error::other("the process that mounted this simulated disk is dead")
}

fn io_error(path: &str) -> io::Error {
    io::Error::other(format!("simulated I/O error: {path}"))
}

//! Implements [`raft::Disk`] for one process. Every call fails once that process is dead.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use raft::{BoxFuture, Disk, DiskFile, DiskLock};

use super::directory::FileId;
use super::file::File;
use super::{DiskState, not_found, split};
use crate::faults::timeline;
use crate::support::trace;

/// The disk as one process sees it.
#[derive(Clone)]
pub struct Mount {
    pub(super) core: Arc<Mutex<DiskState>>,
    pub(super) id: u64,
}

impl Mount {
    /// Does something to the disk at once, unless the process is dead.
    fn with<T>(&self, op: impl FnOnce(&mut DiskState) -> io::Result<T>) -> io::Result<T> {
        let mut core = self.core.lock();
        if core.mounts != self.id {
            return Err(dead());
        }
        op(&mut core)
    }

    /// A step with a file or a directory, of which [`SimDisk::set_trap`](super::SimDisk::set_trap) may see to it that
    /// it never begins, or never ends.
    async fn step<T>(
        &self,
        path: &str,
        change: StepKind,
        op: impl Future<Output = io::Result<T>>,
    ) -> io::Result<T> {
        self.pass(path, change).await;
        let done = op.await;
        self.pass(path, change).await;
        done
    }

    async fn pass(&self, path: &str, change: StepKind) {
        if self.core.lock().springs(self.id, path, change == StepKind::Names) {
            // Only whoever does this step waits: others may go on for the rest of the millisecond, as threads do.
            std::future::pending().await
        }
    }

    /// The time a sync takes, with all the process can see of it: begin, wait, and then `done`, which is
    /// told whether it fails.
    async fn sync<M>(
        &self,
        what: &str,
        begin: impl FnOnce(&mut DiskState) -> io::Result<M>,
        done: impl FnOnce(&mut DiskState, M, bool) -> io::Result<()>,
    ) -> io::Result<()> {
        let (mark, ms, fails) = self.with(|core| {
            let mark = begin(core)?;
            let (ms, fails) = core.draw_sync(what);
            Ok((mark, ms, fails))
        })?;
        if ms > 0 {
            tokio::time::sleep(Duration::from_millis(ms)).await;
        }
        self.with(|core| {
            if core.faults.lies {
                return Ok(());
            }
            core.durable_version += 1;
            done(core, mark, fails)?;
            trace::record(format_args!(
                "disk sync {what} {ms} ms{}",
                if fails { " failed" } else { "" }
            ));
            timeline::sync(ms, fails);
            if fails {
                core.failed_mount = Some(self.id);
                core.felt = true;
                core.fault_stats.unsynced.push(what.into());
                return Err(io_error(what));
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
            self.with(|core| {
                if core.locked {
                    return Err(io::Error::new(
                        io::ErrorKind::WouldBlock,
                        "the simulated disk is locked",
                    ));
                }
                core.locked = true;
                Ok(())
            })?;
            Ok(DiskLock::new(Locked(self.clone())))
        })
    }

    fn open<'a>(&'a self, path: &'a str, create: bool) -> BoxFuture<'a, io::Result<Arc<dyn DiskFile>>> {
        let open = async move {
            let id = self.with(|core| {
                let id = match core.find(path) {
                    Some(id) => id,
                    None if !create => {
                        core.felt |= core.lost.contains(path);
                        return Err(not_found(path));
                    }
                    None => {
                        core.reserve(0)?;
                        let id = core.next_file;
                        let (dir, name) = split(path);
                        core.dir(dir)?.link(name, id);
                        core.next_file += 1;
                        core.files.insert(id, File::default());
                        id
                    }
                };
                core.file(id)?.handles += 1;
                Ok(id)
            })?;
            Ok(Arc::new(OpenFile {
                mount: self.clone(),
                id,
                path: path.into(),
            }) as Arc<dyn DiskFile>)
        };
        match create {
            true => Box::pin(self.step(path, StepKind::Names, open)),
            false => Box::pin(open),
        }
    }

    fn create_dir<'a>(&'a self, dir: &'a str) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(async move {
            self.with(|core| {
                core.dirs.entry(dir.to_owned()).or_default();
                Ok(())
            })
        })
    }

    fn list<'a>(&'a self, dir: &'a str) -> BoxFuture<'a, io::Result<Vec<String>>> {
        Box::pin(async move { self.with(|core| Ok(core.dir(dir)?.list())) })
    }

    fn rename<'a>(&'a self, from: &'a str, to: &'a str) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(self.step(to, StepKind::Names, async move {
            self.with(|core| {
                let id = core.find(from).ok_or_else(|| not_found(from))?;
                let ((from_dir, from_name), (to_dir, to_name)) = (split(from), split(to));
                if from_dir == to_dir {
                    core.dir(from_dir)?.rename(from_name, to_name, id);
                } else {
                    // Two directories are two syncs: a crash between them may leave both names or none.
                    core.dir(to_dir)?.link(to_name, id);
                    core.dir(from_dir)?.unlink(from_name);
                }
                core.lost.remove(to);
                trace::record(format_args!("disk rename {from} {to}"));
                Ok(())
            })
        }))
    }

    fn remove<'a>(&'a self, path: &'a str) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(self.step(path, StepKind::Names, async move {
            self.with(|core| {
                core.find(path).ok_or_else(|| not_found(path))?;
                let (dir, name) = split(path);
                core.dir(dir)?.unlink(name);
                trace::record(format_args!("disk remove {path}"));
                Ok(())
            })
        }))
    }

    fn sync_dir<'a>(&'a self, dir: &'a str) -> BoxFuture<'a, io::Result<()>> {
        let sync = self.sync(
            dir,
            move |core| Ok(core.dir(dir)?.mark()),
            move |core, mark, fails| {
                let names = core.dirs.get_mut(dir).ok_or_else(|| not_found(dir))?;
                if fails {
                    names.fail_sync(mark, &mut core.rng);
                } else {
                    names.sync(mark);
                    core.forget_unnamed();
                }
                Ok(())
            },
        );
        Box::pin(self.step(dir, StepKind::Names, sync))
    }
}

/// Lets go of the directory, if its process still lives.
struct Locked(Mount);

impl Drop for Locked {
    fn drop(&mut self) {
        let _ = self.0.with(|core| {
            core.locked = false;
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
        self.mount.with(|core| op(core.file(self.id)?))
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
            let ms = self.mount.with(|core| Ok(core.draw_read()))?;
            if ms > 0 {
                tokio::time::sleep(Duration::from_millis(ms)).await;
            }
            self.mount.with(|core| {
                let file = core.file(self.id)?;
                let (bytes, harmed) = (file.read(offset, len), file.harmed);
                core.felt |= harmed;
                match bytes {
                    Some(bytes) => Ok(bytes.into()),
                    None => Err(io_error(&format!("{} can't be read at {offset}", self.path))),
                }
            })
        })
    }

    fn write_at(&self, offset: u64, data: Bytes) -> BoxFuture<'_, io::Result<()>> {
        Box::pin(self.mount.step(&self.path, StepKind::Content, async move {
            self.mount.with(|core| {
                let len = core.file(self.id)?.len();
                core.reserve((offset + data.len() as u64).saturating_sub(len))?;
                let place = if core.rng.chance(core.faults.misdirected) {
                    core.rng.below(len.max(1))
                } else {
                    offset
                };
                core.fault_stats.astray += u64::from(place != offset);
                core.file(self.id)?.write(place, data);
                Ok(())
            })
        }))
    }

    fn sync(&self) -> BoxFuture<'_, io::Result<()>> {
        let sync = self.mount.sync(
            &self.path,
            |core| Ok(core.file(self.id)?.mark()),
            |core, mark, fails| {
                let file = core
                    .files
                    .get_mut(&self.id)
                    .ok_or_else(|| not_found(&self.path))?;
                core.synced_bytes += file.dirty_bytes(mark);
                if fails {
                    file.fail_sync(mark, &mut core.rng);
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
            self.mount.with(|core| {
                let now = core.file(self.id)?.len();
                if now < len {
                    core.reserve(len - now)?;
                    core.file(self.id)?.set_len(len);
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

fn dead() -> io::Error {
    io::Error::other("the process that mounted this simulated disk is dead")
}

fn io_error(what: &str) -> io::Error {
    io::Error::other(format!("simulated I/O error: {what}"))
}

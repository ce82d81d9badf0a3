//! An in-memory disk that guarantees only the contract in `disk`: a crash may lose unsynced sectors and
//! names, and any operation can be made to fail.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::{BoxFuture, pending};
use parking_lot::Mutex;

use crate::disk::{Disk, DiskFile, DiskLock};

const SECTOR: usize = 512;

/// The failure to inject at the chosen operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Failure {
    /// The process is gone: this operation and all after it never return.
    Crash,
    /// This operation fails, and what it should have made durable is lost; the next ones would work.
    Error,
}

/// The unsynced data that survives a crash.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Keep {
    Nothing,
    Everything,
    /// Each sector and each name survives at random, with this seed.
    Some(u64),
}

#[derive(Clone, Default)]
struct Inode {
    current: Vec<u8>,
    durable: Vec<u8>,
}

#[derive(Default)]
struct State {
    inodes: Vec<Inode>,
    names: BTreeMap<String, usize>,
    durable_names: BTreeMap<String, usize>,
    /// The names as of their directory's last sync, even a failed one. Only later changes are ever written.
    clean_names: BTreeMap<String, usize>,
    operations: u64,
    fail_at: Option<(u64, Failure)>,
    crashed: bool,
    /// The directory whose file operations are blocked.
    held: Option<&'static str>,
    /// The duration of each file sync.
    sync_takes: Duration,
    dir_sync_takes: Duration,
    /// Files with a bad sector.
    bad: BTreeSet<usize>,
    unlocked_at: Option<u64>,
}

#[derive(Clone, Default)]
pub(crate) struct MemoryDisk(Arc<Mutex<State>>);

impl MemoryDisk {
    pub(crate) fn fail_at(&self, operation: u64, failure: Failure) {
        self.0.lock().fail_at = Some((operation, failure));
    }

    /// Blocks changes to the files of `dir` until another directory, or none, is held.
    pub(crate) fn hold(&self, dir: Option<&'static str>) {
        self.0.lock().held = dir;
    }

    /// Sets the duration of every file sync.
    pub(crate) fn slow(&self, sync_takes: Duration) {
        self.0.lock().sync_takes = sync_takes;
    }

    /// Sets the duration of every directory sync.
    pub(crate) fn slow_dirs(&self, sync_takes: Duration) {
        self.0.lock().dir_sync_takes = sync_takes;
    }

    /// Makes reads of a file fail.
    pub(crate) fn spoil(&self, path: &str) {
        let mut state = self.0.lock();
        let inode = state.names[path];
        state.bad.insert(inode);
    }

    /// The number of mutating operations at the time the directory was unlocked.
    pub(crate) fn unlocked_at(&self) -> Option<u64> {
        self.0.lock().unlocked_at
    }

    /// The number of mutating operations so far.
    pub(crate) fn operations(&self) -> u64 {
        self.0.lock().operations
    }

    /// The disk as a new process finds it after a crash.
    pub(crate) fn after_crash(&self, keep: Keep) -> MemoryDisk {
        let state = self.0.lock();
        let mut coin = Coin(keep);
        let mut names = state.durable_names.clone();
        let all: Vec<String> = state
            .names
            .keys()
            .chain(state.durable_names.keys())
            .cloned()
            .collect();
        for name in all {
            if coin.keeps() && state.names.get(&name) != state.clean_names.get(&name) {
                match state.names.get(&name) {
                    Some(inode) => drop(names.insert(name, *inode)),
                    None => drop(names.remove(&name)),
                }
            }
        }
        let inodes = state
            .inodes
            .iter()
            .map(|inode| {
                let survived = coin.mix(inode);
                Inode {
                    durable: survived.clone(),
                    current: survived,
                }
            })
            .collect();
        let next = State {
            inodes,
            durable_names: names.clone(),
            clean_names: names.clone(),
            names,
            ..State::default()
        };
        MemoryDisk(Arc::new(Mutex::new(next)))
    }

    /// A disk with the same contents, all durable.
    pub(crate) fn copy(&self) -> MemoryDisk {
        self.after_crash(Keep::Everything)
    }

    /// Paths of all files.
    pub(crate) fn paths(&self) -> Vec<String> {
        self.0.lock().names.keys().cloned().collect()
    }

    pub(crate) fn with<T>(&self, path: &str, change: impl FnOnce(&mut Vec<u8>) -> T) -> T {
        let mut state = self.0.lock();
        let inode = state.names[path];
        let result = change(&mut state.inodes[inode].current);
        state.inodes[inode].durable = state.inodes[inode].current.clone();
        result
    }

    pub(crate) fn delete(&self, path: &str) {
        let mut state = self.0.lock();
        state.names.remove(path);
        state.durable_names.remove(path);
        state.clean_names.remove(path);
    }

    /// Counts an operation and decides its outcome.
    fn step(&self) -> Step {
        let mut state = self.0.lock();
        if state.crashed {
            return Step::Never;
        }
        state.operations += 1;
        match state.fail_at {
            Some((at, Failure::Crash)) if at == state.operations => {
                state.crashed = true;
                Step::Never
            }
            Some((at, Failure::Error)) if at == state.operations => Step::Fail,
            _ => Step::Go,
        }
    }

    /// Runs a mutating operation. On an injected failure, `lose` runs instead.
    fn change<'a, T: Send + 'a>(
        &'a self,
        path: &'a str,
        apply: impl FnOnce(&mut State) -> io::Result<T> + Send + 'a,
        lose: impl FnOnce(&mut State) + Send + 'a,
    ) -> BoxFuture<'a, io::Result<T>> {
        Box::pin(async move {
            // Yield as real I/O would, so that other tasks can interleave.
            tokio::task::yield_now().await;
            while self.0.lock().held == Some(parent(path)) {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
            match self.step() {
                Step::Go => apply(&mut self.0.lock()),
                Step::Fail => {
                    lose(&mut self.0.lock());
                    Err(io::Error::other("injected"))
                }
                Step::Never => pending().await,
            }
        })
    }
}

enum Step {
    Go,
    Fail,
    Never,
}

struct Coin(Keep);

impl Coin {
    fn keeps(&mut self) -> bool {
        match &mut self.0 {
            Keep::Nothing => false,
            Keep::Everything => true,
            Keep::Some(seed) => {
                *seed = seed
                    .wrapping_mul(6_364_136_223_846_793_005)
                    .wrapping_add(1_442_695_040_888_963_407);
                *seed >> 63 == 1
            }
        }
    }

    /// Decides at random whether the new length survives, and then whether each changed sector does.
    fn mix(&mut self, inode: &Inode) -> Vec<u8> {
        let mut mixed = inode.durable.clone();
        if inode.current.len() != mixed.len() && self.keeps() {
            mixed.resize(inode.current.len(), 0);
        }
        for start in (0..mixed.len()).step_by(SECTOR) {
            let end = (start + SECTOR).min(mixed.len()).min(inode.current.len());
            if start < end && mixed[start..end] != inode.current[start..end] && self.keeps() {
                mixed[start..end].copy_from_slice(&inode.current[start..end]);
            }
        }
        mixed
    }
}

fn parent(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(dir, _)| dir)
}

fn not_found(path: &str) -> io::Error {
    io::Error::new(io::ErrorKind::NotFound, path.to_owned())
}

impl Disk for MemoryDisk {
    fn lock(&self) -> BoxFuture<'_, io::Result<DiskLock>> {
        let guard = Guard(self.clone());
        Box::pin(std::future::ready(Ok(DiskLock::new(guard))))
    }

    fn open<'a>(&'a self, path: &'a str, create: bool) -> BoxFuture<'a, io::Result<Arc<dyn DiskFile>>> {
        let open = move |state: &mut State| {
            let inode = match state.names.get(path) {
                Some(inode) => *inode,
                None if create => {
                    state.inodes.push(Inode::default());
                    state.names.insert(path.to_owned(), state.inodes.len() - 1);
                    state.inodes.len() - 1
                }
                None => return Err(not_found(path)),
            };
            Ok(Arc::new(MemoryFile {
                path: path.to_owned(),
                disk: self.clone(),
                inode,
            }) as Arc<dyn DiskFile>)
        };
        self.change(path, open, |_| {})
    }

    fn create_dir<'a>(&'a self, dir: &'a str) -> BoxFuture<'a, io::Result<()>> {
        self.change(dir, |_| Ok(()), |_| {})
    }

    fn list<'a>(&'a self, dir: &'a str) -> BoxFuture<'a, io::Result<Vec<String>>> {
        let state = self.0.lock();
        let names = state.names.keys().filter(|path| parent(path) == dir);
        let names = names.map(|path| path[dir.len() + 1..].to_owned()).collect();
        Box::pin(std::future::ready(Ok(names)))
    }

    fn rename<'a>(&'a self, from: &'a str, to: &'a str) -> BoxFuture<'a, io::Result<()>> {
        let rename = move |state: &mut State| {
            let inode = state.names.remove(from).ok_or_else(|| not_found(from))?;
            state.names.insert(to.to_owned(), inode);
            Ok(())
        };
        self.change(from, rename, |_| {})
    }

    fn remove<'a>(&'a self, path: &'a str) -> BoxFuture<'a, io::Result<()>> {
        let remove = |state: &mut State| state.names.remove(path).map(drop).ok_or_else(|| not_found(path));
        self.change(path, remove, |_| {})
    }

    fn sync_dir<'a>(&'a self, dir: &'a str) -> BoxFuture<'a, io::Result<()>> {
        let sync = move |state: &mut State| {
            state.sync_names(dir, true);
            Ok(())
        };
        Box::pin(async move {
            let takes = self.0.lock().dir_sync_takes;
            if !takes.is_zero() {
                tokio::time::sleep(takes).await;
            }
            self.change(dir, sync, move |state| state.sync_names(dir, false))
                .await
        })
    }
}

impl State {
    fn sync_names(&mut self, dir: &str, succeeds: bool) {
        let paths = self.names.keys().chain(self.clean_names.keys());
        let is_dirty =
            |path: &&String| parent(path) == dir && self.names.get(*path) != self.clean_names.get(*path);
        for path in Vec::from_iter(paths.filter(is_dirty).cloned()) {
            let durable = succeeds.then_some(&mut self.durable_names);
            for names in durable.into_iter().chain([&mut self.clean_names]) {
                match self.names.get(&path) {
                    Some(inode) => names.insert(path.clone(), *inode),
                    None => names.remove(&path),
                };
            }
        }
    }
}

/// A lock guard that records when it is dropped.
struct Guard(MemoryDisk);

impl Drop for Guard {
    fn drop(&mut self) {
        let mut state = self.0.0.lock();
        state.unlocked_at = Some(state.operations);
    }
}

struct MemoryFile {
    /// The path it was opened with.
    path: String,
    disk: MemoryDisk,
    inode: usize,
}

impl MemoryFile {
    fn change<'a>(&'a self, apply: impl FnOnce(&mut Inode) + Send + 'a) -> BoxFuture<'a, io::Result<()>> {
        let change = move |state: &mut State| {
            apply(&mut state.inodes[self.inode]);
            Ok(())
        };
        self.disk.change(&self.path, change, |_| {})
    }
}

/// Appends zeros up to `len`. Unoptimised, `resize` would write them one by one.
fn grow(bytes: &mut Vec<u8>, len: usize) {
    bytes.append(&mut vec![0; len.saturating_sub(bytes.len())]);
}

impl DiskFile for MemoryFile {
    fn size(&self) -> BoxFuture<'_, io::Result<u64>> {
        let size = self.disk.0.lock().inodes[self.inode].current.len() as u64;
        Box::pin(std::future::ready(Ok(size)))
    }

    fn read_at(&self, offset: u64, len: usize) -> BoxFuture<'_, io::Result<Bytes>> {
        let state = self.disk.0.lock();
        if state.bad.contains(&self.inode) {
            return Box::pin(std::future::ready(Err(io::Error::other("a bad sector"))));
        }
        let bytes = &state.inodes[self.inode].current;
        let start = usize::try_from(offset).expect("a small file").min(bytes.len());
        let end = start.saturating_add(len).min(bytes.len());
        Box::pin(std::future::ready(Ok(Bytes::copy_from_slice(&bytes[start..end]))))
    }

    fn write_at(&self, offset: u64, data: Bytes) -> BoxFuture<'_, io::Result<()>> {
        self.change(move |inode| {
            let start = usize::try_from(offset).expect("a small file");
            let end = start + data.len();
            grow(&mut inode.current, end);
            inode.current[start..end].copy_from_slice(&data);
        })
    }

    fn sync(&self) -> BoxFuture<'_, io::Result<()>> {
        let sync = |state: &mut State| {
            let inode = &mut state.inodes[self.inode];
            inode.durable = inode.current.clone();
            Ok(())
        };
        // Like Linux, a failed sync drops the dirty pages, so a later sync doesn't write them.
        let lose = |state: &mut State| {
            let inode = &mut state.inodes[self.inode];
            inode.current = inode.durable.clone();
        };
        Box::pin(async move {
            let takes = self.disk.0.lock().sync_takes;
            if !takes.is_zero() {
                tokio::time::sleep(takes).await;
            }
            self.disk.change(&self.path, sync, lose).await
        })
    }

    fn allocate(&self, len: u64) -> BoxFuture<'_, io::Result<()>> {
        self.change(move |inode| grow(&mut inode.current, usize::try_from(len).expect("a small file")))
    }

    fn truncate(&self, len: u64) -> BoxFuture<'_, io::Result<()>> {
        self.change(move |inode| {
            inode
                .current
                .truncate(usize::try_from(len).expect("a small file"))
        })
    }
}

//! A simulated disk with lost and torn writes, I/O errors and a size limit. It tracks exactly which bytes
//! were synced.
//!
//! A [`SimDisk`] outlives processes. A process uses it through [`SimDisk::mount`], which implements
//! [`raft::Disk`]. [`SimDisk::crash`] invalidates the mount, so not even a destructor of the dead process can
//! write afterwards.
//!
//! Invariants:
//! - A process reads its own writes.
//! - After a crash each byte has its last synced value or one written since, unless a fault in [`DiskFaults`]
//!   changed it.
//! - A file name survives a crash if its directory was synced; otherwise it may or may not.
//!
//! Not modelled: permissions, nested directories, and file systems on which syncing a file also syncs its
//! name (`raft::Disk` doesn't guarantee that).

mod directory;
mod durable_view;
mod file;
mod mount;
mod pages;
mod written_view;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::{fmt, io};

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::Notify;

use self::directory::{Directory, FileId};
use self::file::File;
pub(crate) use self::mount::Mount;
pub(crate) use self::written_view::WrittenView;
pub(crate) use crate::faults::Loss;
use crate::support::rng::{PerMillion, Rng};

/// A disk's fault settings and latencies.
#[derive(Clone, Debug)]
pub(crate) struct DiskFaults {
    /// The latency of a sync in milliseconds. With 0 it completes immediately.
    pub sync_ms: RangeInclusive<u64>,
    /// The latency of a read in milliseconds. With 0 it completes immediately, as from the page cache.
    pub read_ms: RangeInclusive<u64>,
    /// The probability that a sync takes `slow_sync_ms` instead.
    pub slow_sync: PerMillion,
    /// The latency of a slow sync in milliseconds.
    pub slow_sync_ms: RangeInclusive<u64>,
    /// Milliseconds added to every read and every sync.
    pub hangs_ms: u64,
    /// The probability that a sync fails with an I/O error. The writes it covered may then never become
    /// durable.
    pub sync_error: PerMillion,
    /// The probability that a write lands at a wrong offset in its file.
    pub misdirected: PerMillion,
    /// The capacity in bytes, or `None` for no limit.
    pub capacity: Option<u64>,
    /// Syncs report success but do nothing. No correct node can tolerate this fault; it exists to test the
    /// checkers.
    pub lies: bool,
}

impl Default for DiskFaults {
    /// A healthy disk: a sync takes a millisecond or two.
    fn default() -> Self {
        DiskFaults {
            sync_ms: 1..=2,
            read_ms: 0..=0,
            slow_sync: PerMillion::NEVER,
            slow_sync_ms: 20..=200,
            hangs_ms: 0,
            sync_error: PerMillion::NEVER,
            misdirected: PerMillion::NEVER,
            capacity: None,
            lies: false,
        }
    }
}

/// Counts the injected faults that a process actually hit.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct FaultStats {
    /// The files and directories whose sync failed, in order.
    pub unsynced: Vec<Box<str>>,
    /// The number of operations that failed because the disk was full.
    pub full: u64,
    /// The number of misdirected writes.
    pub astray: u64,
}

/// The additional latency of a failing sync. One of these ranges is picked at random.
const FAILS_AFTER_MS: [RangeInclusive<u64>; 2] = [0..=0, 10..=1_000];

/// A machine's disk.
#[derive(Clone)]
pub(crate) struct SimDisk(Arc<Mutex<DiskState>>);

struct DiskState {
    rng: Rng,
    faults: DiskFaults,
    dirs: BTreeMap<String, Directory>,
    files: BTreeMap<FileId, File>,
    next_file: FileId,
    /// The id of the only valid mount. Lower ids belong to dead processes.
    mounts: u64,
    locked: bool,
    fail_next_sync: Option<SyncTarget>,
    /// The directory whose next sync of changed names fails and loses them all.
    fail_dir_sync: Option<&'static str>,
    /// The least latency of a sync, whatever `faults` says.
    min_sync_ms: u64,
    /// Whether syncs hang.
    is_hung: bool,
    /// The mount that has a sync of its log hanging.
    stalled_mount: Option<u64>,
    /// How often a sync has found the disk hanging. It keeps growing while one sync hangs.
    hung_polls: u64,
    trap: Option<Trap>,
    /// The mount id and the path at which a trap last triggered.
    triggered_trap: Option<(u64, Box<str>)>,
    /// The last mount under which a sync failed.
    failed_mount: Option<u64>,
    /// Whether the process has hit a fault since the last mount.
    fault_hit: bool,
    /// Files that a fault deleted and that have not been replaced.
    lost: BTreeSet<String>,
    fault_stats: FaultStats,
    syncs: u64,
    synced_bytes: u64,
    /// Incremented whenever the durable contents may have changed.
    durable_version: u64,
    /// Notified whenever a sync ends.
    synced: Arc<Notify>,
}

/// Damage to a file, applied to both its durable and its cached contents.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Damage {
    /// One bit flips.
    Flip {
        /// The offset of the byte.
        at: u64,
        /// The index of the bit in that byte.
        bit: u8,
    },
    /// The file is truncated.
    Cut {
        /// The new length in bytes.
        at: u64,
    },
    /// The file is deleted.
    Lose,
}

impl fmt::Display for Damage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Damage::Flip { at, bit } => write!(f, "bit {bit} of byte {at} flips"),
            Damage::Cut { at } => write!(f, "truncated to {at} bytes"),
            Damage::Lose => f.write_str("deleted"),
        }
    }
}

/// Which sync is to fail.
enum SyncTarget {
    /// The next sync of anything, which is usually the log.
    Any,
    /// The next sync of this directory or of a file in it.
    In(Box<str>),
}

impl SyncTarget {
    fn applies_to(&self, path: &str) -> bool {
        match self {
            SyncTarget::Any => true,
            SyncTarget::In(dir) => **dir == *path || **dir == *split(path).0,
        }
    }
}

/// A crash point: it triggers after `steps` more steps on the files of `dir`.
struct Trap {
    dir: Box<str>,
    /// If set, steps that write or sync a file's contents don't count.
    names_only: bool,
    steps: u64,
}

/// Upper bounds on the steps before a trap triggers, which cover the start of a file, one small file, or
/// several files.
const MAX_TRAP_STEPS: [u64; 3] = [3, 12, 40];

impl SimDisk {
    /// Creates an empty disk that draws its faults and latencies from `rng`.
    pub(crate) fn new(rng: Rng) -> Self {
        SimDisk(Arc::new(Mutex::new(DiskState {
            rng,
            faults: DiskFaults::default(),
            dirs: BTreeMap::from([(String::new(), Directory::default())]),
            files: BTreeMap::new(),
            next_file: 1,
            mounts: 0,
            locked: false,
            fail_next_sync: None,
            fail_dir_sync: None,
            min_sync_ms: 0,
            is_hung: false,
            stalled_mount: None,
            hung_polls: 0,
            trap: None,
            triggered_trap: None,
            failed_mount: None,
            fault_hit: false,
            lost: BTreeSet::new(),
            fault_stats: FaultStats::default(),
            syncs: 0,
            synced_bytes: 0,
            durable_version: 0,
            synced: Arc::default(),
        })))
    }

    /// Mounts the disk for a new process and invalidates all earlier mounts.
    pub(crate) fn mount(&self) -> Mount {
        let mut state = self.0.lock();
        state.mounts += 1;
        state.locked = false;
        state.fault_hit = false;
        Mount {
            state: Arc::clone(&self.0),
            id: state.mounts,
        }
    }

    /// Invalidates the current mount. The machine keeps running, so unsynced writes stay in the page cache
    /// until the next process syncs them or the power is cut.
    pub(crate) fn unmount(&self) {
        let mut state = self.0.lock();
        state.mounts += 1;
        state.locked = false;
        for file in state.files.values_mut() {
            file.handles = 0;
        }
    }

    /// Simulates a power cut: invalidates the current mount and applies `loss` to all unsynced changes.
    pub(crate) fn crash(&self, loss: Loss) {
        let state = &mut *self.0.lock();
        state.durable_version += 1;
        state.mounts += 1;
        state.locked = false;
        for file in state.files.values_mut() {
            file.crash(loss, &mut state.rng);
        }
        for names in state.dirs.values_mut() {
            names.crash(loss, &mut state.rng);
        }
        state.drop_unreferenced();
    }

    /// Replaces the disk with an empty one and invalidates the current mount.
    pub(crate) fn wipe(&self) {
        let mut state = self.0.lock();
        state.mounts += 1;
        state.locked = false;
        state.files.clear();
        state.lost.clear();
        state.dirs = BTreeMap::from([(String::new(), Directory::default())]);
    }

    /// Replaces the contents with a copy of the cached contents of `other`, syncs all files, and invalidates
    /// the current mount.
    pub(crate) fn copy_of(&self, other: &SimDisk) {
        let (dirs, files, next_file) = {
            let other = other.0.lock();
            (other.dirs.clone(), other.files.clone(), other.next_file)
        };
        let mut state = self.0.lock();
        state.mounts += 1;
        state.locked = false;
        state.dirs = dirs;
        state.files = files;
        state.lost.clear();
        state.next_file = next_file;
        for file in state.files.values_mut() {
            file.handles = 0;
            file.sync(file.mark());
        }
    }

    /// Changes the fault settings.
    pub(crate) fn change(&self, change: impl FnOnce(&mut DiskFaults)) {
        change(&mut self.0.lock().faults);
    }

    /// Returns the current fault settings.
    pub(crate) fn faults(&self) -> DiskFaults {
        self.0.lock().faults.clone()
    }

    /// Makes the next sync fail.
    pub(crate) fn fail_next_sync(&self) {
        self.0.lock().fail_next_sync = Some(SyncTarget::Any);
    }

    /// Picks a random directory other than `dir` and makes its next sync fail. Does nothing if there is no
    /// other directory.
    pub(crate) fn fail_next_sync_beside(&self, dir: &str) {
        let mut state = self.0.lock();
        let others = state.dirs.keys().filter(|name| !name.is_empty() && **name != dir);
        let others: Vec<Box<str>> = others.map(|name| name.as_str().into()).collect();
        if !others.is_empty() {
            let other = state.rng.pick(&others).clone();
            state.fail_next_sync = Some(SyncTarget::In(other));
        }
    }

    /// Makes the next sync of changed names in `dir` fail and lose them all.
    pub(crate) fn fail_next_dir_sync(&self, dir: &'static str) {
        self.0.lock().fail_dir_sync = Some(dir);
    }

    /// Makes every sync take at least this long.
    pub(crate) fn set_min_sync_ms(&self, ms: u64) {
        self.0.lock().min_sync_ms = ms;
    }

    /// Makes syncs hang, or lets them finish.
    pub(crate) fn set_hung(&self, is_hung: bool) {
        let mut state = self.0.lock();
        state.is_hung = is_hung;
        state.stalled_mount.take_if(|_| !is_hung);
    }

    pub(crate) fn is_hung(&self) -> bool {
        self.0.lock().is_hung
    }

    pub(crate) fn hung_polls(&self) -> u64 {
        self.0.lock().hung_polls
    }

    /// Whether the current process is waiting for a hung sync of its log.
    pub(crate) fn is_log_stalled(&self) -> bool {
        let state = self.0.lock();
        state.stalled_mount == Some(state.mounts)
    }

    /// Durably overwrites a file with zeros from `offset` on.
    pub(crate) fn zero_from(&self, path: &str, offset: u64) {
        self.damage(path, offset, |file| {
            let len = file.len();
            file.truncate_durably(offset);
            file.truncate_durably(len);
        });
    }

    /// Sets a crash point (a trap) at one of the next file operations in a random directory. In the directory
    /// `log`, which is written constantly, only operations on names count. The trap triggers either before
    /// the operation has any effect, or after it completes but before the process sees the result.
    pub(crate) fn set_trap(&self, log: &str) {
        let mut state = self.0.lock();
        let dirs = state.dirs.keys().filter(|name| !name.is_empty());
        let dirs: Vec<Box<str>> = dirs.map(|name| name.as_str().into()).collect();
        if dirs.is_empty() {
            return;
        }
        let dir = state.rng.pick(&dirs).clone();
        let max_steps = *state.rng.pick(&MAX_TRAP_STEPS);
        let steps = state.rng.within(0..=max_steps);
        state.trap = Some(Trap {
            names_only: *dir == *log,
            dir,
            steps,
        });
    }

    /// Sets a trap that the next file to be written in `dir` is sure to trigger. With `names_only`, only
    /// operations on names count.
    pub(crate) fn set_trap_in(&self, dir: &str, names_only: bool) {
        let mut state = self.0.lock();
        // Each operation has two steps. A new file is created and its directory synced; in between, it is
        // written and synced.
        let steps = state.rng.below(if names_only { 4 } else { 8 });
        state.trap = Some(Trap {
            dir: dir.into(),
            names_only,
            steps,
        });
    }

    /// Returns the path at which the current process triggered a trap, if it did.
    pub(crate) fn sprung(&self) -> Option<Box<str>> {
        let state = self.0.lock();
        let (mount, path) = state.triggered_trap.as_ref()?;
        (*mount == state.mounts).then(|| path.clone())
    }

    /// Cancels a pending sync failure and a pending crash trap.
    pub(crate) fn disarm_faults(&self) {
        let mut state = self.0.lock();
        state.fail_next_sync = None;
        state.fail_dir_sync = None;
        state.trap = None;
    }

    /// Whether a sync of the current process has failed.
    pub(crate) fn sync_failed(&self) -> bool {
        let state = self.0.lock();
        state.failed_mount == Some(state.mounts)
    }

    /// Whether the last process hit a fault: a failed sync, a full disk, or a [damaged](SimDisk::harm) file.
    pub(crate) fn fault_was_hit(&self) -> bool {
        self.0.lock().fault_hit
    }

    /// The faults hit so far.
    pub(crate) fn fault_stats(&self) -> FaultStats {
        self.0.lock().fault_stats.clone()
    }

    /// Flips a bit in a file's durable and cached contents. Returns false if there is no such byte.
    pub(crate) fn rot(&self, path: &str, offset: u64, bit: u8) -> bool {
        self.damage(path, offset, |file| file.rot(offset, bit))
    }

    /// Makes the page that contains a byte unreadable. Returns false if there is no such byte.
    pub(crate) fn spoil(&self, path: &str, offset: u64) -> bool {
        self.damage(path, offset, |file| file.spoil(offset))
    }

    /// Damages a file. A process that then reads it, or tries to open it after its deletion, counts as having
    /// hit a fault. Returns false if there is no such file or byte.
    pub(crate) fn harm(&self, path: &str, damage: Damage) -> bool {
        let (Damage::Flip { at, .. } | Damage::Cut { at }) = damage else {
            return self.lose(path);
        };
        self.damage(path, at, |file| {
            match damage {
                Damage::Flip { bit, .. } => file.rot(at, bit),
                _ => file.truncate_durably(at),
            }
            file.damaged = true;
        })
    }

    fn lose(&self, path: &str) -> bool {
        let state = &mut *self.0.lock();
        let (dir, name) = split(path);
        if state.find(path).is_none() {
            return false;
        }
        if let Some(names) = state.dirs.get_mut(dir) {
            names.lose(name);
        }
        state.lost.insert(path.to_owned());
        state.durable_version += 1;
        state.drop_unreferenced();
        true
    }

    /// Returns a file's contents if both they and its name are durable, so that no power cut can change them.
    pub(crate) fn settled(&self, path: &str) -> Option<Bytes> {
        let state = self.0.lock();
        let (dir, name) = split(path);
        let id = state.find(path)?;
        let durable = state.dirs.get(dir)?.durable().get(name).copied();
        let file = state.files.get(&id).filter(|file| file.is_synced())?;
        let len = usize::try_from(file.len()).ok()?;
        (durable == Some(id)).then(|| file.durable().read(0, len).into())
    }

    fn damage(&self, path: &str, offset: u64, how: impl FnOnce(&mut File)) -> bool {
        let mut state = self.0.lock();
        match state.find(path).and_then(|id| state.files.get_mut(&id)) {
            Some(file) if offset < file.len() => {
                how(file);
                state.durable_version += 1;
                true
            }
            _ => false,
        }
    }

    /// Returns the paths and lengths of all files as a process would see them, in order.
    pub(crate) fn files(&self) -> Vec<(String, u64)> {
        let state = self.0.lock();
        let mut files = Vec::new();
        for (dir, names) in &state.dirs {
            for name in names.list() {
                let path = if dir.is_empty() {
                    name
                } else {
                    format!("{dir}/{name}")
                };
                let len = state
                    .find(&path)
                    .and_then(|id| state.files.get(&id))
                    .map_or(0, File::len);
                files.push((path, len));
            }
        }
        files
    }

    /// Returns the number of syncs so far and the bytes that they covered.
    pub(crate) fn work(&self) -> (u64, u64) {
        let state = self.0.lock();
        (state.syncs, state.synced_bytes)
    }
}

/// Splits a path into directory and file name.
fn split(path: &str) -> (&str, &str) {
    path.rsplit_once('/').unwrap_or(("", path))
}

impl DiskState {
    fn find(&self, path: &str) -> Option<FileId> {
        let (dir, name) = split(path);
        self.dirs.get(dir)?.get(name)
    }

    fn dir(&mut self, dir: &str) -> io::Result<&mut Directory> {
        self.dirs.get_mut(dir).ok_or_else(|| not_found(dir))
    }

    fn file(&mut self, id: FileId) -> io::Result<&mut File> {
        self.files
            .get_mut(&id)
            .ok_or_else(|| not_found("an unlinked file"))
    }

    /// Fails if the disk has no space for a file to grow by `grow` bytes.
    fn reserve(&mut self, grow: u64) -> io::Result<()> {
        match self.faults.capacity {
            Some(capacity) if self.files.values().map(File::len).sum::<u64>() + grow > capacity => {
                self.fault_hit = true;
                self.fault_stats.full += 1;
                let full = "no space left on the simulated disk";
                Err(io::Error::new(io::ErrorKind::StorageFull, full))
            }
            _ => Ok(()),
        }
    }

    fn drop_unreferenced(&mut self) {
        let named: BTreeSet<FileId> = self.dirs.values().flat_map(Directory::referenced).collect();
        self.files
            .retain(|id, file| file.handles > 0 || named.contains(id));
    }

    /// Counts a step against the trap, and returns whether the trap triggers.
    fn trap_triggers(&mut self, mount: u64, path: &str, names: bool) -> bool {
        let covers = |trap: &Trap| *trap.dir == *path || *trap.dir == *split(path).0;
        let Some(trap) = self.trap.as_mut().filter(|trap| covers(trap)) else {
            return false;
        };
        if mount != self.mounts || trap.names_only && !names {
            return false;
        }
        let triggered = trap.steps == 0;
        if triggered {
            self.trap = None;
            self.triggered_trap = Some((mount, path.into()));
        } else {
            trap.steps -= 1;
        }
        triggered
    }

    /// Draws the latency of a read. Consumes no randomness if reads take no time.
    fn draw_read(&mut self) -> u64 {
        let base_ms = match self.faults.read_ms.clone() {
            range if *range.end() == 0 => 0,
            range => self.rng.within(range),
        };
        base_ms + self.faults.hangs_ms
    }

    /// The longest time that a read or a sync can take under the present faults.
    fn longest_ms(&self, fails: bool) -> u64 {
        let faults = &self.faults;
        let slow_ms = if faults.slow_sync == PerMillion::NEVER {
            0
        } else {
            *faults.slow_sync_ms.end()
        };
        let usual_ms = *faults.sync_ms.end().max(faults.read_ms.end());
        let retry_ms = if fails { *FAILS_AFTER_MS[1].end() } else { 0 };
        usual_ms.max(slow_ms).max(self.min_sync_ms) + faults.hangs_ms + retry_ms
    }

    /// Draws the latency of a sync and whether it fails.
    fn draw_sync(&mut self, path: &str) -> (u64, bool) {
        self.syncs += 1;
        let slow = self.rng.chance(self.faults.slow_sync);
        let range = if slow {
            &self.faults.slow_sync_ms
        } else {
            &self.faults.sync_ms
        };
        let ms = self.rng.within(range.clone()).max(self.min_sync_ms) + self.faults.hangs_ms;
        let armed = self.fail_next_sync.take_if(|target| target.applies_to(path));
        let loses_names =
            self.fail_dir_sync == Some(path) && self.dirs.get_mut(path).is_some_and(Directory::drop_pending);
        self.fail_dir_sync.take_if(|_| loses_names);
        let fails = armed.is_some() || loses_names || self.rng.chance(self.faults.sync_error);
        // A drive may retry for a while before it reports the failure.
        let retry_ms = if fails {
            self.rng.pick(&FAILS_AFTER_MS).clone()
        } else {
            0..=0
        };
        (ms + self.rng.within(retry_ms), fails)
    }
}

fn not_found(path: &str) -> io::Error {
    io::Error::new(
        io::ErrorKind::NotFound,
        format!("no such file or directory: {path}"),
    )
}

#[cfg(test)]
mod tests;

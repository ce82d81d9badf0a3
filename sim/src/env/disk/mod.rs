//! A simulated disk with lost and torn writes, I/O errors and a size limit. It tracks exactly which bytes were synced.
//!
//! A [`SimDisk`] outlives processes. A process uses it through [`SimDisk::mount`], which implements [`raft::Disk`].
//! [`SimDisk::crash`] invalidates the mount, so not even a destructor of the dead process can write afterwards.
//!
//! Invariants:
//! - A process reads its own writes.
//! - After a crash each byte has its last synced value or one written since, unless a fault in [`DiskFaults`] changed it.
//! - A file name survives a crash if its directory was synced; otherwise it may or may not.
//!
//! Not modelled: permissions, nested directories, and file systems on which syncing a file also syncs its name (`raft::Disk` doesn't
//! guarantee that).

mod directory;
mod durable_view;
mod file;
mod mount;
mod pages;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::{fmt, io};

use bytes::Bytes;
use parking_lot::Mutex;

use self::directory::{Directory, FileId};
use self::file::File;
pub use self::mount::Mount;
pub use crate::faults::Loss;
use crate::support::rng::{PerMillion, Rng};

/// What goes wrong with a disk, and how fast it is when nothing does.
#[derive(Clone, Debug)]
pub struct DiskFaults {
    /// A sync takes so many milliseconds; 0 is done at once.
    pub sync_ms: RangeInclusive<u64>,
    /// A read takes so many milliseconds; 0 is done at once, as from a page cache.
    pub read_ms: RangeInclusive<u64>,
    /// How often a sync takes `slow_sync_ms` instead.
    pub slow_sync: PerMillion,
    /// What a slow sync takes.
    pub slow_sync_ms: RangeInclusive<u64>,
    /// What every read and every sync takes longer.
    pub hangs_ms: u64,
    /// How often a sync fails with an I/O error; its bytes are then in doubt for ever.
    pub sync_error: PerMillion,
    /// How often a write lands in another page of its file.
    pub misdirected: PerMillion,
    /// Bytes that fit, if that matters.
    pub capacity: Option<u64>,
    /// Syncs say yes and do nothing. No honest node can bear this one: it exists to test the checkers.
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
pub struct FaultStats {
    /// The files and directories of which a sync failed, in order.
    pub unsynced: Vec<Box<str>>,
    /// How often there was no room.
    pub full: u64,
    /// Writes that landed elsewhere in their file.
    pub astray: u64,
}

/// How much longer a sync takes that fails.
const FAILS_AFTER_MS: [RangeInclusive<u64>; 2] = [0..=0, 10..=1_000];

/// A machine's drive.
#[derive(Clone)]
pub struct SimDisk(Arc<Mutex<DiskState>>);

struct DiskState {
    rng: Rng,
    faults: DiskFaults,
    dirs: BTreeMap<String, Directory>,
    files: BTreeMap<FileId, File>,
    next_file: FileId,
    /// Which process may use the disk; those before it are dead.
    mounts: u64,
    locked: bool,
    fail_next_sync: Option<Failing>,
    trap: Option<Trap>,
    /// Under which mount a trap was sprung last, and at which file.
    sprung: Option<(u64, Box<str>)>,
    /// The last mount under which a sync failed.
    failed_mount: Option<u64>,
    /// A fault was felt since the last mount.
    felt: bool,
    /// Files that a fault took away, and that are not there again.
    lost: BTreeSet<String>,
    fault_stats: FaultStats,
    syncs: u64,
    synced_bytes: u64,
    /// Changes with what is on the platter.
    durable_version: u64,
}

/// Damage to a file, applied to both its durable and its cached contents.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Damage {
    /// A bit of this byte flips.
    Flip {
        /// Which byte.
        at: u64,
        /// Which bit.
        bit: u8,
    },
    /// All from this byte on is gone.
    Cut {
        /// Which byte.
        at: u64,
    },
    /// All of it is gone, and its name.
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
enum Failing {
    /// Whichever comes first; mostly the log's.
    Any,
    /// Of a directory, or of a file in it.
    In(Box<str>),
}

impl Failing {
    fn means(&self, what: &str) -> bool {
        match self {
            Failing::Any => true,
            Failing::In(dir) => **dir == *what || **dir == *split(what).0,
        }
    }
}

/// Where a process is to die: among the files of this directory, after so many more steps.
struct Trap {
    dir: Box<str>,
    /// Steps that write or sync a file don't count.
    names_only: bool,
    steps: u64,
}

/// How many steps a trap lets pass at most: the beginning of a file, all of a small one, or of some.
const STEPS: [u64; 3] = [3, 12, 40];

impl SimDisk {
    /// An empty drive, whose faults this stream decides.
    pub fn new(rng: Rng) -> Self {
        SimDisk(Arc::new(Mutex::new(DiskState {
            rng,
            faults: DiskFaults::default(),
            dirs: BTreeMap::from([(String::new(), Directory::default())]),
            files: BTreeMap::new(),
            next_file: 1,
            mounts: 0,
            locked: false,
            fail_next_sync: None,
            trap: None,
            sprung: None,
            failed_mount: None,
            felt: false,
            lost: BTreeSet::new(),
            fault_stats: FaultStats::default(),
            syncs: 0,
            synced_bytes: 0,
            durable_version: 0,
        })))
    }

    /// The disk as a new process sees it. Mounts made before are dead from here on.
    pub fn mount(&self) -> Mount {
        let mut core = self.0.lock();
        core.mounts += 1;
        core.locked = false;
        core.felt = false;
        Mount {
            core: Arc::clone(&self.0),
            id: core.mounts,
        }
    }

    /// Ends the process that uses it; the machine lives on, and what was written and not synced waits in its
    /// page cache for a sync by the next process, or for a power cut.
    pub fn unmount(&self) {
        let mut core = self.0.lock();
        core.mounts += 1;
        core.locked = false;
        for file in core.files.values_mut() {
            file.handles = 0;
        }
    }

    /// Ends the process that uses it, and settles what becomes of everything that was not synced.
    pub fn crash(&self, loss: Loss) {
        let core = &mut *self.0.lock();
        core.durable_version += 1;
        core.mounts += 1;
        core.locked = false;
        for file in core.files.values_mut() {
            file.crash(loss, &mut core.rng);
        }
        for names in core.dirs.values_mut() {
            names.crash(loss, &mut core.rng);
        }
        core.forget_unnamed();
    }

    /// Puts an empty drive in its place. Processes that used it are dead.
    pub fn wipe(&self) {
        let mut core = self.0.lock();
        core.mounts += 1;
        core.locked = false;
        core.files.clear();
        core.lost.clear();
        core.dirs = BTreeMap::from([(String::new(), Directory::default())]);
    }

    /// Puts a copy of what a reader of another drive sees in its place, all of it synced.
    pub fn copy_of(&self, other: &SimDisk) {
        let (dirs, files, next_file) = {
            let other = other.0.lock();
            (other.dirs.clone(), other.files.clone(), other.next_file)
        };
        let mut core = self.0.lock();
        core.mounts += 1;
        core.locked = false;
        core.dirs = dirs;
        core.files = files;
        core.lost.clear();
        core.next_file = next_file;
        for file in core.files.values_mut() {
            file.handles = 0;
            file.sync(file.mark());
        }
    }

    /// Changes what goes wrong from here on.
    pub fn change(&self, change: impl FnOnce(&mut DiskFaults)) {
        change(&mut self.0.lock().faults);
    }

    /// What goes wrong now.
    pub fn faults(&self) -> DiskFaults {
        self.0.lock().faults.clone()
    }

    /// The next sync fails.
    pub fn fail_next_sync(&self) {
        self.0.lock().fail_next_sync = Some(Failing::Any);
    }

    /// The next sync in some directory fails, but not in `dir`. Nothing if there is no other.
    pub fn fail_next_sync_beside(&self, dir: &str) {
        let mut core = self.0.lock();
        let others = core.dirs.keys().filter(|name| !name.is_empty() && **name != dir);
        let others: Vec<Box<str>> = others.map(|name| name.as_str().into()).collect();
        if !others.is_empty() {
            let other = core.rng.pick(&others).clone();
            core.fail_next_sync = Some(Failing::In(other));
        }
    }

    /// A process gets no further at one of the next steps that it takes with the files of some directory. In `log`, which is
    /// written to all the time, only those count that change names. A step begins before the disk does
    /// anything, and ends before the process hears of it.
    pub fn set_trap(&self, log: &str) {
        let mut core = self.0.lock();
        let dirs = core.dirs.keys().filter(|name| !name.is_empty());
        let dirs: Vec<Box<str>> = dirs.map(|name| name.as_str().into()).collect();
        if dirs.is_empty() {
            return;
        }
        let dir = core.rng.pick(&dirs).clone();
        let most = *core.rng.pick(&STEPS);
        let steps = core.rng.within(0..=most);
        core.trap = Some(Trap {
            names_only: *dir == *log,
            dir,
            steps,
        });
    }

    /// The file at which the process that uses it now got no further.
    pub fn sprung(&self) -> Option<Box<str>> {
        let core = self.0.lock();
        let (mount, path) = core.sprung.as_ref()?;
        (*mount == core.mounts).then(|| path.clone())
    }

    /// Cancels a pending sync failure and a pending crash trap.
    pub fn disarm_faults(&self) {
        let mut core = self.0.lock();
        core.fail_next_sync = None;
        core.trap = None;
    }

    /// Whether a sync has failed in the life of the process that uses it now.
    pub fn sync_failed(&self) -> bool {
        let core = self.0.lock();
        core.failed_mount == Some(core.mounts)
    }

    /// Whether the last process hit a fault: a failed sync, a full disk, or a [damaged](SimDisk::harm) file.
    pub fn fault_was_hit(&self) -> bool {
        self.0.lock().felt
    }

    /// The faults hit so far.
    pub fn fault_stats(&self) -> FaultStats {
        self.0.lock().fault_stats.clone()
    }

    /// Flips a bit of a file on the platter. False if there is no such byte.
    pub fn rot(&self, path: &str, offset: u64, bit: u8) -> bool {
        self.damage(path, offset, |file| file.rot(offset, bit))
    }

    /// Makes the page around a byte unreadable. False if there is no such byte.
    pub fn spoil(&self, path: &str, offset: u64) -> bool {
        self.damage(path, offset, |file| file.spoil(offset))
    }

    /// Does this to a file on the platter; whoever comes upon it from here on has felt a fault. False if there is no such byte.
    pub fn harm(&self, path: &str, harm: Damage) -> bool {
        let (Damage::Flip { at, .. } | Damage::Cut { at }) = harm else {
            return self.lose(path);
        };
        self.damage(path, at, |file| {
            match harm {
                Damage::Flip { bit, .. } => file.rot(at, bit),
                _ => file.lose_end(at),
            }
            file.harmed = true;
        })
    }

    fn lose(&self, path: &str) -> bool {
        let core = &mut *self.0.lock();
        let (dir, name) = split(path);
        if core.find(path).is_none() {
            return false;
        }
        if let Some(names) = core.dirs.get_mut(dir) {
            names.lose(name);
        }
        core.lost.insert(path.to_owned());
        core.durable_version += 1;
        core.forget_unnamed();
        true
    }

    /// What a file is, if that is the same to a process and after a power cut, whatever is lost by it.
    pub fn settled(&self, path: &str) -> Option<Bytes> {
        let core = self.0.lock();
        let (dir, name) = split(path);
        let id = core.find(path)?;
        let durable = core.dirs.get(dir)?.durable().get(name).copied();
        let file = core.files.get(&id).filter(|file| file.is_synced())?;
        let len = usize::try_from(file.len()).ok()?;
        (durable == Some(id)).then(|| file.durable().read(0, len).into())
    }

    fn damage(&self, path: &str, offset: u64, how: impl FnOnce(&mut File)) -> bool {
        let mut core = self.0.lock();
        match core.find(path).and_then(|id| core.files.get_mut(&id)) {
            Some(file) if offset < file.len() => {
                how(file);
                core.durable_version += 1;
                true
            }
            _ => false,
        }
    }

    /// All files as a process would see them, with their lengths, in order.
    pub fn files(&self) -> Vec<(String, u64)> {
        let core = self.0.lock();
        let mut files = Vec::new();
        for (dir, names) in &core.dirs {
            for name in names.list() {
                let path = if dir.is_empty() {
                    name
                } else {
                    format!("{dir}/{name}")
                };
                let len = core
                    .find(&path)
                    .and_then(|id| core.files.get(&id))
                    .map_or(0, File::len);
                files.push((path, len));
            }
        }
        files
    }

    /// Syncs so far, and the bytes they were for.
    pub fn work(&self) -> (u64, u64) {
        let core = self.0.lock();
        (core.syncs, core.synced_bytes)
    }
}

/// A directory and a name in it.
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

    /// Room for a file to grow by so much.
    fn reserve(&mut self, grow: u64) -> io::Result<()> {
        match self.faults.capacity {
            Some(capacity) if self.files.values().map(File::len).sum::<u64>() + grow > capacity => {
                self.felt = true;
                self.fault_stats.full += 1;
                let full = "no space left on the simulated disk";
                Err(io::Error::new(io::ErrorKind::StorageFull, full))
            }
            _ => Ok(()),
        }
    }

    fn forget_unnamed(&mut self) {
        let named: BTreeSet<FileId> = self.dirs.values().flat_map(Directory::referenced).collect();
        self.files
            .retain(|id, file| file.handles > 0 || named.contains(id));
    }

    /// Whether a process gets no further here.
    fn springs(&mut self, mount: u64, path: &str, names: bool) -> bool {
        let means = |trap: &Trap| *trap.dir == *path || *trap.dir == *split(path).0;
        let Some(trap) = self.trap.as_mut().filter(|trap| means(trap)) else {
            return false;
        };
        if mount != self.mounts || trap.names_only && !names {
            return false;
        }
        let springs = trap.steps == 0;
        if springs {
            self.trap = None;
            self.sprung = Some((mount, path.into()));
        } else {
            trap.steps -= 1;
        }
        springs
    }

    /// How long a read takes. Nothing is drawn for a disk whose reads take no time.
    fn draw_read(&mut self) -> u64 {
        let usual = match self.faults.read_ms.clone() {
            range if *range.end() == 0 => 0,
            range => self.rng.within(range),
        };
        usual + self.faults.hangs_ms
    }

    /// How long a sync takes, and if it will fail.
    fn draw_sync(&mut self, what: &str) -> (u64, bool) {
        self.syncs += 1;
        let slow = self.rng.chance(self.faults.slow_sync);
        let range = if slow {
            &self.faults.slow_sync_ms
        } else {
            &self.faults.sync_ms
        };
        let ms = self.rng.within(range.clone()) + self.faults.hangs_ms;
        let meant = self.fail_next_sync.take_if(|failing| failing.means(what));
        let fails = meant.is_some() || self.rng.chance(self.faults.sync_error);
        // A drive tries for a while before it gives up.
        let tries_ms = if fails {
            self.rng.pick(&FAILS_AFTER_MS).clone()
        } else {
            0..=0
        };
        (ms + self.rng.within(tries_ms), fails)
    }
}

fn not_found(what: &str) -> io::Error {
    io::Error::new(
        io::ErrorKind::NotFound,
        format!("no such file or directory: {what}"),
    )
}

#[cfg(test)]
mod tests;

//! The lock that `gridseal up` holds on its data directory, and by which `gridseal down` finds it.
//!
//! `DATA/up.lock` gets two locks. That of `flock` keeps out a second `up` of any release. That of `fcntl` lets
//! the kernel name the holder, whereas a process id in a file could be outdated, forged, or from another
//! container. The kernel also decides who may signal that process.

use std::fs::{File, TryLockError};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use causes::{Command, Failure, at, message};
use config::identity;
use rustix::fs::{FlockOperation, Mode, OFlags, fcntl_lock, open};
use rustix::io::Errno;
use rustix::process::{FlockType, Pid, Signal, fcntl_getlk, kill_process};
use session::poll::Poll;

pub(crate) const FILE: &str = "up.lock";

const PAUSE: Duration = Duration::from_millis(20);
/// How long to try for the lock, which a command that looks for `up` holds for a moment.
const PROBE: Duration = Duration::from_millis(200);
/// How long a holder may take to get its second lock.
const NAMING: Duration = Duration::from_secs(3);
/// How long `up` may take to end. It kills its nodes after 15 seconds.
const ENDING: Duration = Duration::from_secs(60);

/// Keeps other commands off a data directory until it is dropped. The process must not open the file a second
/// time, because closing any descriptor ends a lock of `fcntl`.
#[derive(Debug)]
pub struct UpLock(File);

fn path(data: &Path) -> PathBuf {
    data.join(FILE)
}

fn open_file(data: &Path, flags: OFlags) -> io::Result<File> {
    let flags = flags | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
    Ok(open(path(data), flags, Mode::from_raw_mode(0o666))?.into())
}

impl UpLock {
    /// Locks the directory for this process as an `up`, and creates it if it is missing.
    pub async fn take(data: &Path) -> Result<UpLock, Failure> {
        identity::create_private_dir(data).map_err(at(&path(data)))?;
        let lock = UpLock::take_unnamed(data).await?;

        // Where the file system refuses this, `up` still works, and `down` says that it can't find it.
        let _ = fcntl_lock(&lock.0, FlockOperation::NonBlockingLockExclusive);
        Ok(lock)
    }

    /// Locks the directory for a command that [`stop`] must not take for an `up`.
    pub async fn take_unnamed(data: &Path) -> Result<UpLock, Failure> {
        let path = path(data);
        let poll = Poll::new(PAUSE, PROBE);
        loop {
            let file = open_file(data, OFlags::WRONLY | OFlags::CREATE).map_err(at(&path))?;
            match file.try_lock() {
                // A deletion unlinks the file while it holds the lock, and nobody would find a lock on that one.
                Ok(()) if file.metadata().map_err(at(&path))?.nlink() == 0 => {}
                Ok(()) => return Ok(UpLock(file)),
                Err(TryLockError::Error(error)) => return Err(at(&path)(error)),
                Err(TryLockError::WouldBlock) => {}
            }
            if !poll.again().await {
                return Err(Failure::usage(message!(
                    "{}: another `{up}` is running in this directory; stop it with `{down}`, or choose another directory with --data DIR",
                    data.display();
                    up = Command::new("up"),
                    down = Command::new("down").option("data", data.display())
                )));
            }
        }
    }
}

/// Whether a process holds this file's lock.
fn is_locked(file: &File) -> io::Result<bool> {
    match file.try_lock_shared() {
        Ok(()) => file.unlock().map(|()| false),
        Err(TryLockError::WouldBlock) => Ok(true),
        Err(TryLockError::Error(error)) => Err(error),
    }
}

/// Whether an `up` runs on this data directory, as far as this user can see.
pub fn is_held(data: &Path) -> bool {
    let locked = open_file(data, OFlags::RDONLY).and_then(|file| is_locked(&file));
    locked.unwrap_or(false)
}

fn holder(file: &File) -> Option<Pid> {
    fcntl_getlk(file, &FlockType::WriteLock.into()).ok()??.pid
}

/// Stops the `up` that runs on this data directory, and waits until it has ended, which it does after its
/// nodes. Returns whether there was one.
pub async fn stop(data: &Path) -> Result<bool, Failure> {
    let path = path(data);
    let file = match open_file(data, OFlags::RDONLY) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
        Err(error) => return Err(at(&path)(error)),
    };

    let poll = Poll::new(PAUSE, NAMING);
    let process = loop {
        if !is_locked(&file).map_err(at(&path))? {
            return Ok(false);
        }
        if let Some(process) = holder(&file) {
            break process;
        }
        if !poll.again().await {
            return Err(Failure::refused(message!(
                "{} is locked by a process that can't be identified, such as an `{up}` of an older release or in another container; \
                 stop it with Ctrl-C in its terminal",
                data.display();
                up = Command::new("up")
            )));
        }
    };

    // An `up` that was suspended with Ctrl-Z takes the first signal only after the second.
    for signal in [Signal::TERM, Signal::CONT] {
        match kill_process(process, signal) {
            Ok(()) | Err(Errno::SRCH) => {}
            Err(error) => {
                return Err(Failure::refused(message!(
                    "the `{up}` on {} can't be stopped: {error}; only the user who started it may do that",
                    data.display();
                    up = Command::new("up")
                )));
            }
        }
    }

    let poll = Poll::new(PAUSE, ENDING);
    while holder(&file) == Some(process) {
        if !poll.again().await {
            return Err(Failure::unavailable(message!(
                "the `{up}` on {} hasn't ended within {} s; `kill -9 {}` ends it and its nodes",
                data.display(),
                ENDING.as_secs(),
                process.as_raw_nonzero();
                up = Command::new("up")
            )));
        }
    }
    Ok(true)
}

#[cfg(test)]
mod tests {
    use causes::Kind;

    use super::*;

    #[tokio::test]
    async fn a_data_directory_can_be_locked_by_only_one_up() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let held = UpLock::take(dir.path()).await.expect("the first takes it");
        assert!(is_held(dir.path()));
        let second = UpLock::take(dir.path()).await;
        assert!(second.is_err_and(|failure| failure.kind == Kind::Usage));

        drop(held);
        UpLock::take(dir.path()).await.expect("free again");
    }
}

//! Tells the commands in a directory which cluster `gridseal up` runs there.
//!
//! `up` writes a file and holds its lock. The lock ends with the process, so a file that a killed `up` has
//! left behind is ignored.

use std::fs::{File, TryLockError};
use std::io;
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::fs::OFlags;
use serde::{Deserialize, Serialize};
use session::poll::Poll;

const FILE: &str = ".gridseal-up";
/// How long to try for the lock, which a reader of a stale file holds for a moment.
const TIMEOUT: Duration = Duration::from_millis(200);

/// The paths with which `up` runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunningUp {
    /// The cluster file; `None` for the built-in one.
    pub cluster: Option<PathBuf>,
    /// The data directory.
    pub data: PathBuf,
}

/// Keeps the file and its lock until it is dropped.
#[derive(Debug)]
pub struct Announcement {
    path: PathBuf,
    file: File,
    up: RunningUp,
}

impl RunningUp {
    /// The `up` that runs in this directory.
    pub fn find(directory: &Path) -> Option<RunningUp> {
        let file = File::open(directory.join(FILE)).ok()?;
        match file.try_lock_shared() {
            Err(TryLockError::WouldBlock) => serde_json::from_reader(std::io::BufReader::new(file)).ok(),
            _ => None,
        }
    }

    /// Lets [`RunningUp::find`] find it. Returns `None` if the directory is read-only, or another `up` was
    /// there first.
    pub async fn announce(&self, directory: &Path) -> Option<Announcement> {
        let path = directory.join(FILE);
        // In a shared directory, somebody else's link could otherwise make this overwrite any file.
        let no_link = OFlags::NOFOLLOW.bits().cast_signed();
        let mut options = File::options();
        options
            .write(true)
            .create(true)
            .truncate(false)
            .custom_flags(no_link);
        let file = options.open(&path).ok()?;
        let poll = Poll::new(TIMEOUT / 10, TIMEOUT);
        while file.try_lock().is_err() {
            if !poll.again().await {
                return None;
            }
        }
        let up = self.clone();
        let announcement = Announcement { path, file, up };
        announcement.file.set_len(0).ok()?;
        announcement.write().ok()?;
        Some(announcement)
    }
}

impl Announcement {
    /// Directs the commands to another cluster file.
    pub fn set_cluster(&mut self, file: &Path) -> io::Result<()> {
        self.up.cluster = Some(file.to_owned());
        self.write()
    }

    /// Spaces cover the rest of a longer text, because a command that found the file empty would go to another
    /// cluster.
    fn write(&self) -> io::Result<()> {
        let mut text = serde_json::to_vec(&self.up)?;
        let old_length = usize::try_from(self.file.metadata()?.len()).unwrap_or_default();
        text.resize(text.len().max(old_length), b' ');
        self.file.write_all_at(&text, 0)
    }
}

impl Drop for Announcement {
    fn drop(&mut self) {
        // A file that stays has no lock, and is ignored.
        let _ = std::fs::remove_file(&self.path);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn up(data: &str) -> RunningUp {
        RunningUp {
            cluster: Some("five.toml".into()),
            data: data.into(),
        }
    }

    #[tokio::test]
    async fn the_first_up_is_found_only_while_it_runs() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let stale = serde_json::to_vec(&up("the directory of a killed up")).expect("JSON");
        std::fs::write(dir.path().join(FILE), stale).expect("a file");
        assert_eq!(RunningUp::find(dir.path()), None);

        let mut first = up("first").announce(dir.path()).await.expect("it is the first");
        assert!(up("second").announce(dir.path()).await.is_none());
        assert_eq!(RunningUp::find(dir.path()), Some(up("first")));

        first.set_cluster(Path::new("a")).expect("a shorter path");
        let found = RunningUp::find(dir.path()).expect("it still runs");
        assert_eq!(found.cluster, Some("a".into()));
        drop(first);
        assert!(!dir.path().join(FILE).exists());
    }

    #[tokio::test]
    async fn a_symbolic_link_is_not_followed() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let other = dir.path().join("other");
        std::fs::write(&other, "kept").expect("a file");
        std::os::unix::fs::symlink(&other, dir.path().join(FILE)).expect("a link");
        assert!(up("data").announce(dir.path()).await.is_none());
        assert_eq!(std::fs::read_to_string(other).expect("the file"), "kept");
    }
}

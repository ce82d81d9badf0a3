//! The directory in which a backup is written until it is complete.
//!
//! The manifest is created first, under a name that makes `recover` refuse the directory, and gets its real
//! name last. It is locked meanwhile, which tells a running backup from an interrupted one.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use config::identity;

use super::error::Error;
use crate::disk_source::{STAGING, UNFINISHED_MANIFEST};
use crate::error::at;

/// A staging directory on the target's file system. Dropping it deletes what was not published.
pub struct Staging<'a> {
    /// Where the files are written.
    pub path: PathBuf,
    target: &'a Path,
    /// An existing target may be a mount point or a link, so it is filled and not replaced.
    is_inside: bool,
    lock: Option<File>,
}

/// Refuses a target that holds anything but a new file system's `lost+found` or an abandoned staging
/// directory. Returns whether it exists.
pub fn check_target(target: &Path) -> Result<bool, Error> {
    let entries = match fs::read_dir(target) {
        Err(error) if error.kind() == io::ErrorKind::NotFound && !target.is_symlink() => return Ok(false),
        entries => entries.map_err(at(target))?,
    };
    if target.join(UNFINISHED_MANIFEST).exists() {
        return Err(Error::TargetHasInterruptedBackup {
            path: target.to_owned(),
        });
    }
    for entry in entries {
        let entry = entry.map_err(at(target))?;
        match entry.file_name().to_str() {
            Some("lost+found") => {}
            Some(STAGING) if is_abandoned(&entry.path()) => {}
            Some(STAGING) => {
                return Err(Error::TargetInUse {
                    staging: entry.path(),
                });
            }
            _ => {
                return Err(Error::TargetExists {
                    path: target.to_owned(),
                });
            }
        }
    }
    Ok(true)
}

fn is_abandoned(staging: &Path) -> bool {
    let manifest = File::options()
        .write(true)
        .open(staging.join(UNFINISHED_MANIFEST));
    manifest.is_ok_and(|manifest| manifest.try_lock().is_ok())
}

/// Deletes the staging directories in `parent` that have this prefix and were left by interrupted backups.
fn remove_abandoned(parent: &Path, prefix: &str) -> io::Result<()> {
    for entry in fs::read_dir(parent)? {
        let entry = entry?;
        if entry.file_name().to_string_lossy().starts_with(prefix) && is_abandoned(&entry.path()) {
            fs::remove_dir_all(entry.path())?;
        }
    }
    Ok(())
}

impl<'a> Staging<'a> {
    /// Creates the staging directory for a backup to `target`, and locks its manifest.
    pub fn create(target: &'a Path) -> Result<Self, Error> {
        let is_inside = check_target(target)?;
        let path = if is_inside {
            remove_abandoned(target, STAGING).map_err(at(target))?;
            target.join(STAGING)
        } else {
            let parent = std::path::absolute(target)
                .map_err(at(target))?
                .with_file_name("");
            let prefix = format!("{}.partial-", target.file_name().unwrap_or_default().display());
            fs::create_dir_all(&parent).map_err(at(target))?;
            remove_abandoned(&parent, &prefix).map_err(at(target))?;
            parent.join(format!("{prefix}{}", std::process::id()))
        };
        fs::DirBuilder::new()
            .mode(0o700)
            .create(&path)
            .map_err(at(target))?;
        let mut staging = Staging {
            path,
            target,
            is_inside,
            lock: None,
        };

        let manifest = File::create_new(staging.path.join(UNFINISHED_MANIFEST)).map_err(at(target))?;
        // On a file system without locks, no other backup gets this one either, so none deletes the
        // directory.
        let _ = manifest.try_lock();
        staging.lock = Some(manifest);
        sync(&staging.path).map_err(at(target))?;
        Ok(staging)
    }

    /// Durably adds a file, whose path is within the staging directory.
    pub fn add(&self, path: &Path, content: &[u8]) -> io::Result<()> {
        let directory = path.parent().unwrap_or(&self.path);
        identity::create_private_dir(directory)?;
        let mut file = File::create(path)?;
        file.write_all(content)?;
        file.sync_all()?;
        sync(directory)
    }

    /// Writes the manifest, and durably moves the backup to its target.
    pub fn publish(mut self, manifest: &str) -> io::Result<()> {
        if let Some(file) = &mut self.lock {
            file.write_all(manifest.as_bytes())?;
            file.sync_all()?;
        }
        sync(&self.path)?;
        if !self.is_inside {
            mark_complete(&self.path)?;
            // Some network file systems can't rename a directory with an open file.
            self.lock = None;
            fs::rename(&self.path, self.target)?;
            return sync(&self.target.join(".."));
        }

        let mut entries = fs::read_dir(&self.path)?.collect::<io::Result<Vec<_>>>()?;
        entries.sort_by_key(|entry| (entry.file_name() != UNFINISHED_MANIFEST, entry.file_name()));
        for entry in entries {
            fs::rename(entry.path(), self.target.join(entry.file_name()))?;
            sync(self.target)?;
        }
        mark_complete(self.target)
    }
}

impl Drop for Staging<'_> {
    fn drop(&mut self) {
        self.lock = None;
        let _ = fs::remove_dir_all(&self.path);
    }
}

fn mark_complete(backup: &Path) -> io::Result<()> {
    fs::rename(
        backup.join(UNFINISHED_MANIFEST),
        identity::backup_manifest_path(backup),
    )?;
    sync(backup)
}

fn sync(directory: &Path) -> io::Result<()> {
    File::open(directory)?.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_running_backup_is_left_alone() {
        let dir = tempfile::tempdir().expect("a directory");
        let running = Staging::create(dir.path()).expect("it is empty");
        assert!(matches!(
            Staging::create(dir.path()),
            Err(Error::TargetInUse { .. })
        ));
        running.publish("{}").expect("its files are still there");
        assert!(matches!(
            check_target(dir.path()),
            Err(Error::TargetExists { .. })
        ));
    }
}

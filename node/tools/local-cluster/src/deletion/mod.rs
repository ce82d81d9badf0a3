//! Deletes a development cluster, and nothing else that is in its data directory.
//!
//! Only files with [known names](own_files) are deleted, and a folder only once it is empty. Each step starts
//! from an open folder, so that no link is followed, not even one that replaces a folder meanwhile.

mod own_files;

use std::ffi::OsStr;
use std::fs::{self, File, TryLockError};
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use causes::{Command, Failure, at, message};
use config::identity;
use ledger::{Genesis, NodeId, PublicKey};
use rustix::fs::{AtFlags, CWD, Dir, FileType, Mode, OFlags, openat, statat, unlinkat};
use rustix::io::Errno;
use session::poll::Poll;

use self::own_files::{Folder, LAST, node_id};
use crate::up_lock::{self, UpLock};

const ADMIN_KEY: &str = "admin.key";

const PAUSE: Duration = Duration::from_millis(50);
/// How long the nodes of a killed `up` may take to exit. A leader may spend five seconds on its handover.
const EXITING: Duration = Duration::from_secs(7);

/// The data directory of a development cluster.
#[derive(Debug)]
pub struct Deletion {
    data: PathBuf,
    directory: OwnedFd,
    owns_admin_key: bool,
}

/// Whether a cluster was founded in this folder. A backup or a mere copy of a genesis doesn't count.
pub fn has_cluster(data: &Path) -> bool {
    let is_used = data.join(up_lock::FILE).exists() || !node_ids(data).is_empty();
    is_used && identity::genesis_path(data).exists() && !identity::backup_manifest_path(data).exists()
}

/// The nodes that hold their disks in this data directory, after the time that exiting ones need.
pub async fn lasting_nodes(data: &Path) -> Result<Vec<NodeId>, Failure> {
    Ok(lock_disks(data).await?.in_use)
}

/// The disks of a data directory's nodes.
#[derive(Default)]
struct Disks {
    /// The locks of those that are free. No node can start while they are held.
    locks: Vec<File>,
    in_use: Vec<NodeId>,
}

async fn lock_disks(data: &Path) -> Result<Disks, Failure> {
    let poll = Poll::new(PAUSE, EXITING);
    loop {
        let mut disks = Disks::default();
        for node in node_ids(data) {
            let path = identity::node_dir(data, node).join("disk/lock");
            if !path.is_file() {
                continue;
            }

            let lock = File::open(&path).map_err(at(&path))?;
            match lock.try_lock_shared() {
                Ok(()) => disks.locks.push(lock),
                Err(TryLockError::WouldBlock) => disks.in_use.push(node),
                Err(TryLockError::Error(error)) => return Err(at(&path)(error)),
            }
        }

        if disks.in_use.is_empty() || !poll.again().await {
            return Ok(disks);
        }
    }
}

fn node_ids(data: &Path) -> Vec<NodeId> {
    let entries = fs::read_dir(data).into_iter().flatten().flatten();
    let mut ids = Vec::from_iter(entries.filter_map(|entry| node_id(entry.file_name().to_str()?)));
    ids.sort_unstable();
    ids
}

impl Deletion {
    /// Checks that the folder is a development cluster's own. Returns `None` if it has no cluster.
    pub fn check(data: &Path) -> Result<Option<Deletion>, Failure> {
        // With a final slash, the system would follow a link.
        let data = PathBuf::from_iter(data.components());
        let refused = |why: &str| Failure::refused(format!("{} {why}; nothing was deleted", data.display()));

        if data.is_symlink() {
            let target = data.canonicalize().map_err(at(&data))?;
            return Err(Failure::refused(message!(
                "{} is a link, and no link is followed. To delete the cluster behind it, run `{down}`",
                data.display();
                down = Command::new("down --delete").option("data", target.display())
            )));
        }
        let directory = match open_folder(CWD, &data) {
            Ok(directory) => directory,
            Err(Errno::NOENT) => return Ok(None),
            Err(error) => return Err(at(&data)(error)),
        };
        if identity::backup_manifest_path(&data).exists() {
            return Err(refused("is a backup"));
        }

        let has_keys = node_ids(&data)
            .into_iter()
            .any(|node| identity::node_key_path(&data, node).exists());
        let genesis_file = identity::genesis_path(&data);
        if genesis_file.is_symlink() || (has_keys && !genesis_file.exists()) {
            return Err(refused(
                "has no genesis.json of its own, which would say that it is a development cluster",
            ));
        }
        if !genesis_file.exists() {
            return Ok(None);
        }

        let genesis = identity::load_genesis(&data)?;
        if !genesis.development {
            return Err(refused("belongs to a production cluster"));
        }

        // A genesis is public, and may have been copied over that of another cluster.
        let gateway_key = identity::gateway_key_path(&data);
        if (has_keys || gateway_key.exists()) && !is_one_of(&gateway_key, &genesis.gateways) {
            return Err(refused(
                "has no readable gateway.key that fits its genesis.json, so its files may belong to another cluster",
            ));
        }

        Ok(Some(Deletion {
            owns_admin_key: owns_admin_key(&data, &genesis),
            data,
            directory,
        }))
    }

    /// Deletes the cluster's files, unless an `up` or a node uses them. Returns what is kept.
    pub async fn run(self) -> Result<Vec<PathBuf>, Failure> {
        let _lock = UpLock::take_unnamed(&self.data).await?;
        let disks = lock_disks(&self.data).await?;
        if let Some(node) = disks.in_use.first() {
            return Err(Failure::refused(format!(
                "node {node} still uses {}; stop it first. Nothing was deleted",
                self.data.display()
            )));
        }

        let mut kept = Vec::new();
        self.clear(&self.directory, &self.data, Folder::Data, &mut kept)?;

        // An empty folder that can't go, such as the current one or a mount point, does no harm.
        let _ = fs::remove_dir(&self.data);
        Ok(kept)
    }

    fn clear(
        &self,
        directory: &OwnedFd,
        path: &Path,
        folder: Folder,
        kept: &mut Vec<PathBuf>,
    ) -> Result<(), Failure> {
        let mut entries = entries(directory).map_err(at(path))?;
        entries.sort_by_key(|(name, _)| (LAST.iter().position(|last| name == Path::new(last)), name.clone()));

        for (name, kind) in entries {
            let path = path.join(&name);
            let text = name.to_str().unwrap_or_default();
            let is_admin_key = matches!(folder, Folder::Data) && text == ADMIN_KEY;
            let is_own = folder.owns(text) || (is_admin_key && self.owns_admin_key);

            match (kind, folder.subfolder(text)) {
                (FileType::Directory, Some(subfolder)) => {
                    let inner = open_folder(directory, &name).map_err(at(&path))?;
                    self.clear(&inner, &path, subfolder, kept)?;
                    match unlinkat(directory, &name, AtFlags::REMOVEDIR) {
                        Ok(()) | Err(Errno::NOTEMPTY | Errno::BUSY) => {}
                        Err(error) => return Err(at(&path)(error)),
                    }
                }
                (FileType::RegularFile | FileType::Socket, _) if is_own => {
                    unlinkat(directory, &name, AtFlags::empty()).map_err(at(&path))?;
                }
                _ => kept.push(path),
            }
        }
        Ok(())
    }
}

/// A founding takes the admin's key that it finds, and a party's card may have published that one.
fn owns_admin_key(data: &Path, genesis: &Genesis) -> bool {
    !data.join("card.json").exists() && is_one_of(&identity::admin_key_path(data), &genesis.admins)
}

fn is_one_of(key_file: &Path, keys: &[PublicKey]) -> bool {
    identity::read_key(key_file).is_ok_and(|key| keys.contains(&identity::public(&key)))
}

fn open_folder(parent: impl AsFd, name: &Path) -> Result<OwnedFd, Errno> {
    let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    openat(parent, name, flags, Mode::empty())
}

/// The names in a folder, each with its kind. A link counts as a link.
fn entries(directory: &OwnedFd) -> io::Result<Vec<(PathBuf, FileType)>> {
    let mut entries = Vec::new();
    for entry in Dir::read_from(directory)? {
        let entry = entry?;
        let name = OsStr::from_bytes(entry.file_name().to_bytes());
        if name != "." && name != ".." {
            let file = statat(directory, name, AtFlags::SYMLINK_NOFOLLOW)?;
            entries.push((name.into(), FileType::from_raw_mode(file.st_mode)));
        }
    }
    Ok(entries)
}

#[cfg(test)]
mod tests;

//! Replaces the files of a data directory's disks with those of a new generation, in steps that can be
//! repeated after an interruption.
//!
//! 1. The new files are written to a draft, `disk/partial-…` of the node that gets the ledger.
//! 2. `generation.json` is written, which commits the recovery. No node starts from then on, as long as the
//!    draft exists.
//! 3. The old files of every disk move into its `before-…`. A disk may be a mount point, so it can't be
//!    renamed as a whole.
//! 4. The new files move out of the draft, which is then removed.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use config::identity;
use ledger::NodeId;
use ledger::log::generation::Recovery;
use raft::offline::Image;
use raft::{Disk as _, DiskLock, FileDisk};

use super::error::Error;
use crate::disk_source::OLD_DATA;
use crate::error::at;
use crate::local_nodes;

const DRAFT: &str = "partial-";
const LOCK: &str = "lock";
/// Every draft has this directory, and it moves first. So its absence shows that step 3 is complete.
const ARCHIVE: &str = "archive";

/// The directories of one recovery.
pub struct Swap {
    data: PathBuf,
    /// The node that gets the ledger.
    pub node: NodeId,
    suffix: String,
}

impl Swap {
    /// The directories with which this recovery gives `node` the ledger.
    pub fn new(data: &Path, node: NodeId, recovery: &Recovery) -> Swap {
        Swap {
            data: data.to_owned(),
            node,
            suffix: hex::encode(&recovery.salt.0[..4]),
        }
    }

    /// The disk of the node that gets the ledger.
    pub fn disk(&self) -> PathBuf {
        identity::node_dir(&self.data, self.node).join("disk")
    }

    /// Where its new files are written first.
    pub fn draft(&self) -> PathBuf {
        self.disk().join(format!("{DRAFT}{}", self.suffix))
    }

    /// The name of each disk's subdirectory for the old files.
    pub fn old_name(&self) -> String {
        format!("{OLD_DATA}{}", self.suffix)
    }

    /// Whether any disk's old files have begun to move.
    pub fn has_kept_old_data(&self) -> bool {
        let disks = local_nodes::disks(&self.data);
        disks.values().any(|disk| disk.join(self.old_name()).exists())
    }

    /// Creates an empty draft, and deletes those of attempts that ended before they had changed anything.
    pub fn create_draft(&self) -> io::Result<()> {
        for name in names(&self.disk())? {
            let Some(suffix) = name.to_str().and_then(|name| name.strip_prefix(DRAFT)) else {
                continue;
            };
            let earlier = Swap {
                data: self.data.clone(),
                node: self.node,
                suffix: suffix.to_owned(),
            };
            if !earlier.has_kept_old_data() {
                fs::remove_dir_all(earlier.draft())?;
            }
        }
        identity::create_private_dir(&self.draft())
    }

    /// Does what remains of steps 3 and 4. The caller holds the locks of all disks.
    pub async fn finish(&self) -> Result<(), Error> {
        let draft = self.draft();
        let disks = local_nodes::disks(&self.data);
        if draft.join(ARCHIVE).exists() {
            // The old files must not make way for a draft that has lost its snapshot since the interruption.
            let files = Arc::new(FileDisk::read_only(&draft));
            Image::open(files).await.map_err(at(&draft))?;
            for disk in disks.values() {
                move_contents(disk, &disk.join(self.old_name())).map_err(at(disk))?;
            }
        }
        move_contents(&draft, &self.disk()).map_err(at(&draft))?;

        // A node would take its new disk for a copy if the old lock file was one.
        for disk in disks.values() {
            fs::remove_file(disk.join(LOCK)).map_err(at(disk))?;
            sync(disk).map_err(at(disk))?;
        }
        fs::remove_dir(&draft).map_err(at(&draft))?;
        Ok(sync(&self.disk()).map_err(at(&draft))?)
    }
}

/// Keeps nodes and other recoveries off these disks until the locks are dropped.
pub async fn lock_all(disks: &BTreeMap<NodeId, PathBuf>) -> Result<Vec<DiskLock>, Error> {
    let mut locks = Vec::new();
    for (node, disk) in disks {
        locks.push(lock(*node, disk).await?);
    }
    Ok(locks)
}

/// Like [`lock_all`], for one disk.
pub async fn lock(node: NodeId, disk: &Path) -> Result<DiskLock, Error> {
    let locked = FileDisk::new(disk).lock().await;
    locked.map_err(|error| match error.kind() {
        io::ErrorKind::WouldBlock => Error::DiskInUse {
            node,
            disk: disk.to_owned(),
        },
        _ => Error::Unlockable(error),
    })
}

/// Moves a node's files durably, and overwrites none. The lock file stays, so that the lock remains in force.
fn move_contents(from: &Path, to: &Path) -> io::Result<()> {
    let mut moving = Vec::from_iter(names(from)?);
    moving.retain(|name| !stays(&name.to_string_lossy()));
    moving.sort_by_key(|name| name != ARCHIVE);

    for name in moving {
        let target = to.join(&name);
        if target.exists() {
            return Err(io::Error::other(format!(
                "{} exists already; move it away, and repeat this command",
                target.display()
            )));
        }
        identity::create_private_dir(to)?;
        fs::rename(from.join(&name), target)?;
        sync(to)?;
        sync(from)?;
    }
    Ok(())
}

fn stays(name: &str) -> bool {
    name.starts_with(OLD_DATA) || name.starts_with(DRAFT) || name == LOCK || name == "lost+found"
}

fn names(directory: &Path) -> io::Result<BTreeSet<OsString>> {
    fs::read_dir(directory)?
        .map(|entry| Ok(entry?.file_name()))
        .collect()
}

fn sync(directory: &Path) -> io::Result<()> {
    File::open(directory)?.sync_all()
}

//! Finds the disk to recover or audit, and disks that are newer.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use config::identity;
use ledger::{ClusterId, Genesis, NodeId};
use raft::FileDisk;
use raft::offline::{Image, Owner};
use reporter::Reporter;
use serde::{Deserialize, Serialize};

use crate::error::{Error, at};
use crate::local_nodes;

/// The prefix of the subdirectory in which a recovery keeps a disk's old files.
pub(crate) const OLD_DATA: &str = "before-";
/// The name of a backup's manifest until the backup is complete.
pub(crate) const UNFINISHED_MANIFEST: &str = "backup.incomplete";
/// The name of the directory in which a backup is written, within a target that exists already.
pub(crate) const STAGING: &str = "backup.partial";

/// The file that describes a backup.
#[derive(Serialize, Deserialize)]
pub struct Manifest {
    /// The name and version of the format.
    pub format: String,
    /// The cluster's id.
    pub cluster: ClusterId,
    /// The generation's number.
    pub generation: u32,
    /// The node whose disk was copied.
    pub node: NodeId,
    /// The commit index.
    pub index: u64,
    /// The index of the last log entry, which may be uncommitted.
    pub last_index: Option<u64>,
    /// Whether it may lack writes that were acknowledged before it.
    #[serde(default)]
    pub may_be_stale: bool,
    /// The time of the backup, in Unix milliseconds.
    pub created: u64,
    /// The paths of the secret keys, which the backup leaves out.
    #[serde(default)]
    pub private_files: Vec<String>,
}

/// Where a backup has its cluster file. Backups up to release 0.5.0 have none.
pub fn cluster_file_path(backup: &Path) -> PathBuf {
    backup.join("cluster.toml")
}

/// Orders disks from old to new: generation, term and index of the last entry, and the commit index.
pub(crate) type Progress = (u32, Option<(u64, u64)>, Option<u64>);

pub(crate) async fn read(disk: &Path, genesis: &Genesis) -> Result<(Progress, Image), Error> {
    let image = Image::open(Arc::new(FileDisk::read_only(disk))).await;
    let image = image.map_err(at(disk))?;
    let generation = raft::generation_of(&image.owner().group, &genesis.cluster().0);
    let generation = generation.ok_or_else(|| Error::OtherCluster {
        path: disk.to_owned(),
    })?;
    Ok(((generation, image.last(), image.committed()), image))
}

/// The disks that [`open`] reads.
pub fn candidates(from: &Path) -> Vec<PathBuf> {
    let is_disk = |dir: &PathBuf| ["log", "snapshot"].iter().any(|name| dir.join(name).is_dir());
    match [from.to_owned(), from.join("disk")].into_iter().find(is_disk) {
        Some(disk) => vec![disk],
        None => local_nodes::disks(from).into_values().collect(),
    }
}

/// Opens a backup or a node's disk, or the most up-to-date disk of a data directory.
pub async fn open(from: &Path, genesis: &Genesis, reporter: &Reporter) -> Result<(PathBuf, Image), Error> {
    std::fs::metadata(from).map_err(at(from))?;
    if from.join(UNFINISHED_MANIFEST).exists() || from.ends_with(STAGING) {
        return Err(Error::InterruptedBackup {
            path: from.to_owned(),
        });
    }
    let mut found = Vec::new();
    let mut unusable = Vec::new();
    for disk in candidates(from) {
        check_not_split(&disk).await?;
        match read(&disk, genesis).await {
            Ok((progress, image)) => found.push((progress, disk, image)),
            Err(error) => unusable.push(error),
        }
    }
    let Some((_, disk, image)) = found.into_iter().rev().max_by_key(|(progress, ..)| *progress) else {
        return Err(if unusable.is_empty() {
            Error::NoDisk {
                path: from.to_owned(),
            }
        } else {
            Error::NoUsableDisk { errors: unusable }
        });
    };
    for why in unusable {
        reporter.note(format!("Skipped {why}"));
    }
    check_complete(&disk, &image, reporter)?;
    Ok((disk, image))
}

/// Refuses a disk whose log an interrupted recovery has moved away. Its snapshot alone would pass for a whole
/// disk.
async fn check_not_split(disk: &Path) -> Result<(), Error> {
    let Some(Owner {
        group, disk: None, ..
    }) = owner(disk).await
    else {
        return Ok(());
    };
    for entry in std::fs::read_dir(disk).map_err(at(disk))? {
        let entry = entry.map_err(at(disk))?;
        let is_old = entry.file_name().to_string_lossy().starts_with(OLD_DATA);
        if is_old && owner(&entry.path()).await.is_some_and(|old| old.group == group) {
            return Err(Error::SplitDisk {
                disk: disk.to_owned(),
                moved_to: entry.path(),
            });
        }
    }
    Ok(())
}

async fn owner(disk: &Path) -> Option<Owner> {
    Owner::of(Arc::new(FileDisk::read_only(disk))).await.ok()?
}

/// A warning, if the disk's own records show that it has lost data.
pub async fn loss_warning(disk: &Path) -> Result<Option<String>, Error> {
    let loss = raft::offline::data_loss(Arc::new(FileDisk::read_only(disk))).await;
    Ok(loss.map_err(at(disk))?.map(|loss| {
        format!("{} has lost data ({loss}), so it may lack acknowledged writes. Use another node's data if you can.", disk.display())
    }))
}

/// Checks a backup against its manifest. Without it, a truncated log would pass for one that was being
/// written during a crash.
fn check_complete(backup: &Path, image: &Image, reporter: &Reporter) -> Result<(), Error> {
    let path = identity::backup_manifest_path(backup);
    if !path.exists() {
        return Ok(());
    }
    let text = std::fs::read(&path).map_err(at(&path))?;
    let manifest: Manifest = serde_json::from_slice(&text).map_err(at(&path))?;
    if manifest.may_be_stale {
        reporter.note(format!(
            "Warning: {} was written with --allow-stale, and may lack writes that were acknowledged before it.",
            backup.display()
        ));
    }
    let found = (image.committed(), image.last().map(|(_, index)| index));
    if (Some(manifest.index), manifest.last_index) == found {
        Ok(())
    } else {
        Err(Error::IncompleteBackup {
            path: backup.to_owned(),
            written: manifest.index,
            readable: found.0.unwrap_or(0),
        })
    }
}

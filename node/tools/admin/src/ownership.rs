//! Gives the files that root creates in a service's data directory to that directory's owner, so that the
//! service can read them.
//!
//! Dropping root's privileges instead would lock a command out of root's own backups and keys. Files that
//! existed before keep their owner: `admin.key` may belong to root on purpose.

use std::collections::BTreeSet;
use std::fs::{self, File, Metadata};
use std::io;
use std::os::unix::fs::{MetadataExt as _, fchown};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use formatting::shell_word as quoted;
use reporter::Reporter;
use rustix::fs::{Mode, OFlags, open, openat};

use crate::error::Error;

/// The depth of the deepest files, as in `node-1/disk/before-…/log/FILE`.
const DEPTH: usize = 5;
/// The mode bit of shared directories such as `/tmp`.
const STICKY: u32 = 0o1000;
const WORLD_READABLE: u32 = 0o004;

/// A file's device, inode and creation time. Inode numbers alone are reused.
type FileId = (u64, u64, Option<SystemTime>);

fn id(file: &Metadata) -> FileId {
    (file.dev(), file.ino(), file.created().ok())
}

/// Whether a directory belongs to a user other than root.
fn is_another_users(directory: &Metadata) -> bool {
    directory.uid() != 0 && directory.mode() & STICKY == 0
}

/// Runs a command that writes to these paths. As root, it then changes the owner of the new files, even if
/// the command failed.
pub async fn preserving<E: From<Error>>(
    paths: Vec<PathBuf>,
    reporter: &Reporter,
    command: impl Future<Output = Result<(), E>>,
) -> Result<(), E> {
    if !rustix::process::geteuid().is_root() {
        return command.await;
    }
    let mut paths: BTreeSet<PathBuf> = paths.iter().flat_map(std::path::absolute).collect();
    let missing = paths
        .iter()
        .flat_map(|path| path.ancestors().take_while(|path| !path.exists()));
    paths.extend(missing.map(Path::to_owned).collect::<Vec<_>>());
    let before = owned_by_root(&paths).iter().map(|(_, file)| id(file)).collect();
    let outcome = command.await;
    let changed = change_owners(&paths, &before, reporter);
    outcome.and(changed.map_err(E::from))
}

/// Warns if root runs a node in another user's directory, because a killed process changes no owners.
pub fn warn_if_root(directory: &Path) {
    if let Some(owner) = fs::metadata(directory).ok().filter(is_another_users)
        && rustix::process::geteuid().is_root()
    {
        tracing::warn!(
            "running as root in another user's directory; that user gets the new files when the node stops. After a crash, run: {}",
            chown_command(&owner, directory)
        );
    }
}

fn chown_command(owner: &Metadata, path: &Path) -> String {
    format!(
        "chown -R {}:{} {}",
        owner.uid(),
        owner.gid(),
        quoted(&path.display().to_string())
    )
}

fn change_owners(
    paths: &BTreeSet<PathBuf>,
    before: &BTreeSet<FileId>,
    reporter: &Reporter,
) -> Result<(), Error> {
    let mut users = BTreeSet::new();
    for (path, file) in owned_by_root(paths) {
        let parent = path.parent().and_then(|parent| fs::metadata(parent).ok());
        let Some(parent) = parent.filter(is_another_users) else {
            continue;
        };
        let remedy = || chown_command(&parent, &path);
        if !before.contains(&id(&file)) {
            inherit_owner(&path, id(&file)).map_err(|source| Error::OwnerUnchanged {
                path: path.clone(),
                source,
                chown: remedy(),
            })?;
            users.insert(parent.uid());
        } else if file.mode() & WORLD_READABLE == 0
            && (is_needed_by_node(&path) || (file.is_dir() && paths.contains(&path)))
        {
            reporter.note(format!(
                "Warning: {} belongs to root. If the node runs as another user, run: {}",
                path.display(),
                remedy()
            ));
        }
    }
    for user in users {
        reporter.note(format!(
            "The new files belong to user {user}, like their directory."
        ));
    }
    Ok(())
}

fn is_node_directory(path: &Path) -> bool {
    let id = path
        .file_name()
        .and_then(|name| name.to_str()?.strip_prefix("node-"));
    id.is_some_and(|id| id.parse::<u64>().is_ok())
}

fn is_needed_by_node(path: &Path) -> bool {
    let shared = [
        "genesis.json",
        "generation.json",
        "peers.key",
        "gateway.key",
        "https.key",
    ];
    path.ancestors().take(DEPTH).any(is_node_directory) || shared.iter().any(|name| path.ends_with(name))
}

/// Root's files and directories among these paths, their entries, and everything in nodes' directories.
/// Parents come first.
fn owned_by_root(paths: &BTreeSet<PathBuf>) -> Vec<(PathBuf, Metadata)> {
    let mut found = Vec::new();
    let mut stack: Vec<_> = paths.iter().rev().map(|path| (path.clone(), 0, false)).collect();
    while let Some((path, depth, in_node)) = stack.pop() {
        let in_node = in_node || is_node_directory(&path);
        // This follows links, because a node's disk may be on another volume.
        if depth == 0 || (in_node && depth < DEPTH) {
            let entries = fs::read_dir(&path)
                .into_iter()
                .flatten()
                .flatten()
                .map(|entry| entry.path());
            let entries = entries.filter(|entry| !entry.ends_with("lost+found") && !paths.contains(entry));
            stack.extend(entries.map(|entry| (entry, depth + 1, in_node)));
        }
        // Skip symbolic and hard links: no command creates them, and one could point to any file of root's.
        if let Ok(file) = fs::symlink_metadata(&path)
            && file.uid() == 0
            && (file.is_dir() || (file.is_file() && file.nlink() == 1))
        {
            found.push((path, file));
        }
    }
    found
}

/// Durably gives a file its directory's owner. It works on descriptors, because that owner can replace either
/// name meanwhile.
fn inherit_owner(path: &Path, expected: FileId) -> io::Result<()> {
    let (parent, name) = path
        .parent()
        .zip(path.file_name())
        .ok_or(io::ErrorKind::InvalidInput)?;
    let flags = OFlags::RDONLY | OFlags::CLOEXEC | OFlags::NONBLOCK;
    let directory = File::from(open(parent, flags | OFlags::DIRECTORY, Mode::empty())?);
    let file = File::from(openat(&directory, name, flags | OFlags::NOFOLLOW, Mode::empty())?);
    let owner = directory.metadata()?;
    if id(&file.metadata()?) != expected || !is_another_users(&owner) {
        return Err(io::Error::other("it was replaced meanwhile"));
    }
    fchown(&file, Some(owner.uid()), Some(owner.gid()))?;
    file.sync_all()
}

//! Detects that a node's files are a copy, or are deleted while the node runs.
//!
//! The file `disk/location` holds its own creation time, or its inode number if the file system records none.
//! A copy has the same content but different metadata.

use std::fs::{self, File, Metadata};
use std::io::{self, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};

use admin::drafts;
use server::cluster::restored::State;

const STAMP: &str = "location";
/// The paths that a running node needs. Archive files are not among them, because they can be fetched again.
const ESSENTIAL: [&str; 5] = ["lock", "log", "peers", "signed/last", "snapshot"];
/// The interval between checks that these paths exist.
const EVERY: Duration = Duration::from_millis(500);

fn fingerprint(file: &Metadata) -> String {
    let created = file
        .created()
        .ok()
        .and_then(|at| at.duration_since(UNIX_EPOCH).ok());
    match created {
        Some(created) => format!("created {}\n", created.as_nanos()),
        None => format!("inode {}\n", file.ino()),
    }
}

/// Returns how to start the node if `disk` was copied since the node last ran.
pub(crate) fn detect_copy(disk: &Path, is_development: bool) -> io::Result<Option<State>> {
    let stamp = disk.join(STAMP);
    match fs::read(&stamp) {
        Ok(recorded) => {
            let is_copy = recorded != fingerprint(&fs::metadata(&stamp)?).as_bytes();
            Ok(is_copy.then_some(State::Quarantined))
        }
        // An earlier build ran here last. A copy that preserves times was created after it was modified. In a
        // development cluster, its peers may run that build too, and could not end a quarantine.
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            let preserved = |file: Metadata| Some(file.created().ok()? > file.modified().ok()?);
            let lock = fs::metadata(disk.join("lock")).ok().and_then(preserved);
            let state = if is_development {
                State::Joined
            } else {
                State::Quarantined
            };
            Ok((lock == Some(true)).then_some(state))
        }
        Err(error) => Err(error),
    }
}

/// Writes the `location` file, which marks this directory as the original.
pub(crate) fn stamp(disk: &Path) -> io::Result<()> {
    let draft = disk.join(format!("{STAMP}.draft"));
    let mut file = File::create(&draft)?;
    file.write_all(fingerprint(&file.metadata()?).as_bytes())?;
    drafts::commit(&file, &draft, &disk.join(STAMP))
}

/// Completes, with the reason, when the files of a running node have been deleted, moved or replaced.
pub async fn lost(disk: &Path) -> String {
    // The node holds the lock file open, so no other file gets its inode number.
    let mut lock = None;
    loop {
        for name in ESSENTIAL {
            let path = disk.join(name);
            let is_lost = match tokio::fs::metadata(&path).await {
                Ok(file) => name == "lock" && *lock.get_or_insert(file.ino()) != file.ino(),
                Err(error) => error.kind() == io::ErrorKind::NotFound,
            };
            if is_lost {
                return format!(
                    "{} was deleted, moved or replaced while the node was running; the node stops, because what it writes would be lost",
                    path.display()
                );
            }
        }
        tokio::time::sleep(EVERY).await;
    }
}

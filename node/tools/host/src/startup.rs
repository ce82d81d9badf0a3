//! Starts a node on a real disk, and says what the operator can do if that fails.

use std::path::Path;
use std::sync::Arc;

use causes::{Command, Failure, message};
use formatting::shell_word as quoted;
use server::base::seams::Seams;
use server::cluster::restored;
use server::start::{NodeConfig, NodeOptions, StartError};

use crate::disk_location;

/// Starts the node on its disk, which is first marked as restored if it is a copy.
pub async fn start(
    options: NodeOptions,
    config: NodeConfig,
    seams: Seams,
    disk: &Path,
) -> Result<server::start::Node, Failure> {
    let unusable = |error: std::io::Error| Failure::broken(format!("{}: {error}", disk.display()));
    if let Some(state) = disk_location::detect_copy(disk, config.genesis.development).map_err(unusable)? {
        restored::mark(Arc::clone(&seams.disk), state)
            .await
            .map_err(unusable)?;
    }

    let node = server::start::start(options, config, seams)
        .await
        .map_err(|error| not_started(&error, disk))?;
    disk_location::stamp(disk).map_err(unusable)?;
    Ok(node)
}

/// Whether no node has run on this disk, which may be a mount point.
pub fn is_unused(disk: &Path) -> bool {
    let mut entries = std::fs::read_dir(disk).into_iter().flatten().flatten();
    entries.all(|entry| entry.file_name() == "lost+found")
}

/// Converts a startup error. Those that the user can fix, such as wrong settings or a port in use, become
/// usage errors.
fn not_started(error: &StartError, directory: &Path) -> Failure {
    let why = error.message();
    match error {
        StartError::Raft(raft::StartError::Locked(_)) => Failure::usage(format!(
            "{}: another process runs this node; stop it first, or use another directory with --data DIR",
            directory.display()
        )),
        StartError::LostDisk(_) => Failure::usage(message!("{}: {why}", directory.display(); why = why)),
        StartError::OtherGeneration { found, expected } if found > expected => Failure::usage(message!(
            "{}: the disk belongs to generation {found} of the cluster; copy the generation.json that `{recover}` wrote into the data directory",
            directory.display();
            recover = Command::new("recover")
        )),
        StartError::OtherGeneration { .. } => {
            let disk = quoted(&directory.display().to_string());
            Failure::usage(format!(
                "{}: {error}. Move it away, and the node gets the recovered ledger from the others: mv {disk} {disk}.old",
                directory.display()
            ))
        }
        StartError::Listen { addr, source } if is_foreign(source) => unbindable(error, "bind_api", addr),
        StartError::Raft(raft::StartError::Listen { addr, source }) if is_foreign(source) => {
            unbindable(error, "bind_peer", addr)
        }
        StartError::UnknownNode { .. }
        | StartError::MissingFounder { .. }
        | StartError::Listen { .. }
        | StartError::Raft(raft::StartError::Listen { .. } | raft::StartError::Config(_)) => {
            Failure::usage(why)
        }
        _ => Failure::broken(why),
    }
}

/// Whether listening failed because the address isn't this host's, or its name doesn't resolve here.
fn is_foreign(error: &std::io::Error) -> bool {
    error.kind() == std::io::ErrorKind::AddrNotAvailable
        || (error.raw_os_error().is_none() && error.kind() != std::io::ErrorKind::AddrInUse)
}

fn unbindable(error: &StartError, option: &str, address: &str) -> Failure {
    let port = address.rsplit(':').next().unwrap_or_default();
    Failure::usage(format!(
        "{error}. If others reach this host at an address that isn't its own, as behind NAT, set {option} = \"0.0.0.0:{port}\" in this \
         node's [[node]] section of the cluster file. The options are bind_api for the API and bind_peer for the peers"
    ))
}

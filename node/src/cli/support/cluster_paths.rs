//! What the options `--cluster` and `--data` mean together.

use std::path::{Path, PathBuf};

use admin::cluster_file::running_up::RunningUp;
use admin::cluster_file::{self, DATA, Found, copy, find_with_data, other_data};
use admin::recovery::repeat::Interrupted;
use causes::{Command, Failure, at};
use formatting::shell_word as quoted;
use gridseal_client::Connector;
use ledger::Genesis;
use terminal::errln;

use crate::cli::ClusterPaths;
use crate::cli::printed_commands::{Printed as _, printed};

/// Like [`cluster_file::find`], for a command that works on a data directory.
pub(in crate::cli) fn of(place: &ClusterPaths, connector: &Connector) -> Result<Found, Failure> {
    Ok(find_with_data(path_of(place).as_deref(), &place.data, connector)?)
}

/// The file of the command line, else that of the `up` that runs on this data, else the data directory's own
/// copy.
pub(in crate::cli) fn path_of(place: &ClusterPaths) -> Option<PathBuf> {
    let has_this_data = |up: &RunningUp| up.data.canonicalize().ok() == place.data.canonicalize().ok();
    let running = || cluster_file::running_up().filter(has_this_data)?.cluster;
    let written = || Some(copy::path(&place.data)).filter(|file| file.exists());
    place.cluster.clone().or_else(running).or_else(written)
}

/// Moves a command that only reads its data directory to that of the `up` that runs here. An existing default
/// directory keeps its meaning, with a warning.
pub(in crate::cli) fn follow_up(place: &mut ClusterPaths) {
    if place.cluster.is_some() {
        return;
    }
    match other_data(&place.data) {
        Some(other) if !place.data.exists() => place.data = other,
        _ => warn_of_other_data(&place.data),
    }
}

/// Warns if a command works on the default data directory, although the other commands here go to a cluster
/// with another.
pub(in crate::cli) fn warn_of_other_data(data: &Path) {
    if let Some(other) = other_data(data) {
        let other = quoted(&other.display().to_string());
        errln!(
            "warning: this command works on the directory {DATA}, but the `{}` that runs here uses {other}. For that cluster, add \
             --data {other}.",
            printed("up")
        );
    }
}

/// The command with the options that lead it to this place.
pub(in crate::cli) fn at_place(command: Command, place: &ClusterPaths) -> Command {
    let data = (place.data != Path::new(DATA)).then(|| place.data.display());
    command
        .optional("cluster", place.cluster.as_deref().map(Path::display))
        .optional("data", data)
}

/// Fails if the data directory's disks may hold parts of two generations.
pub(in crate::cli) fn check_finished(place: &ClusterPaths, genesis: &Genesis) -> Result<(), Failure> {
    if Interrupted::find(&place.data, genesis).is_none() {
        return Ok(());
    }
    Err(at(&place.data)(format!(
        "a recovery was interrupted, or is still running. Finish it with `{}`",
        at_place(Command::new("recover"), place).printed()
    )))
}

//! Finds the cluster file that a command uses.

pub(in crate::cli) mod openness;
mod own_node;

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use ::causes::{Command, printed};
use config::{Cluster, Tls, identity};
use gridseal_client::trust_ca_file;
use terminal::errln;

use super::running_up::{Announcement, RunningUp};
use crate::cli::printed_commands::quoted;
use crate::cli::{ClusterPaths, Failure};

/// The cluster file in the current directory.
pub(in crate::cli) const HERE: &str = "cluster.toml";
/// The default data directory.
pub(in crate::cli) const DATA: &str = "data";

/// Whether this process has read the file of a production cluster.
static HAS_READ_PRODUCTION: AtomicBool = AtomicBool::new(false);

/// Whether the command's cluster file, or the genesis in this directory, is a production cluster's.
pub(in crate::cli) fn is_production() -> bool {
    HAS_READ_PRODUCTION.load(Ordering::Relaxed)
        || identity::load_genesis(Path::new(DATA)).is_ok_and(|genesis| !genesis.development)
}

/// The cluster file of the command line, else `./cluster.toml`, else the built-in one. The path is `None` for
/// the built-in one. From then on, clients trust the CA that the file names, send plain text if the file
/// accepts that, and also reach the party's own node where it listens.
pub(in crate::cli) fn find(named: Option<&Path>) -> Result<(Cluster, Option<PathBuf>), Failure> {
    find_with_data(named, Path::new(DATA))
}

/// [`find`] for a party whose data directory is `data`, or else the default one beside the cluster file.
pub(in crate::cli) fn find_with_data(
    named: Option<&Path>,
    data: &Path,
) -> Result<(Cluster, Option<PathBuf>), Failure> {
    let here = Path::new(HERE);
    let Some(path) = named.or(here.exists().then_some(here)) else {
        return Ok((Cluster::shipped(), None));
    };
    let cluster = Cluster::read(path)?;
    let tls = Tls::read(path)?;
    HAS_READ_PRODUCTION.fetch_or(!cluster.development, Ordering::Relaxed);
    if cluster.accepts_plain_text() {
        gridseal_client::accept_plain_text();
    }
    own_node::reach_directly(&cluster, &tls, &[data, &path.with_file_name(DATA)]);
    if let Some(ca) = tls.ca {
        trust_ca_file(&ca).map_err(|why| Failure::Usage(format!("{}: tls.ca: {why}", cluster.source)))?;
    }
    Ok((cluster, Some(path.to_owned())))
}

/// Like [`find`], for a command that only calls nodes. By default it calls those of the `up` that runs in
/// this directory.
pub(in crate::cli) fn for_calls(named: Option<&Path>) -> Result<Cluster, Failure> {
    let file = named.map(Path::to_owned).or_else(|| running_up()?.cluster);
    Ok(find(file.as_deref())?.0)
}

/// Like [`find`], for a command that works on a data directory.
pub(in crate::cli) fn of(place: &ClusterPaths) -> Result<(Cluster, Option<PathBuf>), Failure> {
    find_with_data(path_of(place).as_deref(), &place.data)
}

/// The file of the command line, else that of the `up` that runs on this data, else the one that `up --nodes`
/// has written there.
pub(in crate::cli) fn path_of(place: &ClusterPaths) -> Option<PathBuf> {
    let has_this_data = |up: &RunningUp| up.data.canonicalize().ok() == place.data.canonicalize().ok();
    let running = || running_up().filter(has_this_data)?.cluster;
    let written = || Some(in_data(&place.data)).filter(|file| file.exists());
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

/// The data directory of the `up` that runs here, if `data` is the default and another one.
pub(in crate::cli) fn other_data(data: &Path) -> Option<PathBuf> {
    let other = running_up().filter(|_| data == Path::new(DATA))?.data;
    (other.canonicalize().ok() != data.canonicalize().ok()).then_some(other)
}

/// The command with the options that lead it to this place.
pub(in crate::cli) fn at_place(command: Command, place: &ClusterPaths) -> Command {
    let data = (place.data != Path::new(DATA)).then(|| place.data.display());
    command
        .optional("cluster", place.cluster.as_deref().map(Path::display))
        .optional("data", data)
}

/// Where `up --nodes` keeps its cluster file.
pub(in crate::cli) fn in_data(data: &Path) -> PathBuf {
    data.join("nodes.toml")
}

/// The `up` that runs in this directory, if its cluster is the default here.
pub(in crate::cli) fn running_up() -> Option<RunningUp> {
    RunningUp::find(Path::new("")).filter(is_default)
}

/// Makes a cluster of `up` the default in this directory, where that is possible, until the result is
/// dropped.
pub(in crate::cli) async fn announce(file: Option<&Path>, data: &Path) -> Option<Announcement> {
    let up = RunningUp {
        cluster: file.map(Path::to_owned),
        data: data.to_owned(),
    };
    Some(up).filter(is_default)?.announce(Path::new("")).await
}

/// A `./cluster.toml` with entirely other addresses stays the default, or a trial with `up` would take over
/// the calls to a real cluster.
fn is_default(up: &RunningUp) -> bool {
    if !Path::new(HERE).exists() {
        return true;
    }
    let running = up
        .cluster
        .as_deref()
        .map_or_else(|| Ok(Cluster::shipped()), Cluster::read);
    let (Ok(here), Ok(running)) = (Cluster::read(Path::new(HERE)), running) else {
        return false;
    };
    here.nodes
        .iter()
        .any(|node| running.nodes.iter().any(|other| other.api == node.api))
}

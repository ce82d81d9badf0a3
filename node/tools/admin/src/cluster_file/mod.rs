//! Finds the cluster file that a command uses.

pub mod openness;
mod own_node;
pub mod running_up;

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use causes::{Failure, printed};
use config::{Cluster, Tls, identity};
use formatting::shell_word as quoted;
use gridseal_client::trust_ca_file;
use terminal::errln;

use self::running_up::{Announcement, RunningUp};

/// The cluster file in the current directory.
pub const HERE: &str = "cluster.toml";
/// The default data directory.
pub const DATA: &str = "data";

/// Whether this process has read the file of a production cluster.
static HAS_READ_PRODUCTION: AtomicBool = AtomicBool::new(false);

/// Whether the command's cluster file, or the genesis in this directory, is a production cluster's.
pub(crate) fn is_production() -> bool {
    HAS_READ_PRODUCTION.load(Ordering::Relaxed)
        || identity::load_genesis(Path::new(DATA)).is_ok_and(|genesis| !genesis.development)
}

/// The cluster file of the command line, else `./cluster.toml`, else the built-in one. The path is `None` for
/// the built-in one. From then on, clients trust the CA that the file names, send plain text if the file
/// accepts that, and also reach the party's own node where it listens.
pub fn find(named: Option<&Path>) -> Result<(Cluster, Option<PathBuf>), Failure> {
    find_with_data(named, Path::new(DATA))
}

/// [`find`] for a party whose data directory is `data`, or else the default one beside the cluster file.
pub fn find_with_data(named: Option<&Path>, data: &Path) -> Result<(Cluster, Option<PathBuf>), Failure> {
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
        trust_ca_file(&ca).map_err(|why| Failure::usage(format!("{}: tls.ca: {why}", cluster.source)))?;
    }
    Ok((cluster, Some(path.to_owned())))
}

/// Like [`find`], for a command that only calls nodes. By default it calls those of the `up` that runs in
/// this directory.
pub fn for_calls(named: Option<&Path>) -> Result<Cluster, Failure> {
    let file = named.map(Path::to_owned).or_else(|| running_up()?.cluster);
    Ok(find(file.as_deref())?.0)
}

/// Warns if a command works on the default data directory, although the other commands here go to a cluster
/// with another.
pub fn warn_of_other_data(data: &Path) {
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
pub fn other_data(data: &Path) -> Option<PathBuf> {
    let other = running_up().filter(|_| data == Path::new(DATA))?.data;
    (other.canonicalize().ok() != data.canonicalize().ok()).then_some(other)
}

/// Where `up --nodes` keeps its cluster file.
pub fn in_data(data: &Path) -> PathBuf {
    data.join("nodes.toml")
}

/// The `up` that runs in this directory, if its cluster is the default here.
pub fn running_up() -> Option<RunningUp> {
    RunningUp::find(Path::new("")).filter(is_default)
}

/// Makes a cluster of `up` the default in this directory, where that is possible, until the result is
/// dropped.
pub async fn announce(file: Option<&Path>, data: &Path) -> Option<Announcement> {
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

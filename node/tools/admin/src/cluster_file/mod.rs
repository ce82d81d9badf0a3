//! Finds the cluster file that a command uses.

pub mod copy;
pub mod openness;
mod own_node;
pub mod running_up;

use std::path::{Path, PathBuf};

use config::{Cluster, Tls};
use gridseal_client::Connector;

use self::running_up::{Announcement, RunningUp};
use crate::error::Error;

/// The cluster file in the current directory.
pub const HERE: &str = "cluster.toml";
/// The default data directory.
pub const DATA: &str = "data";

/// A cluster file, and how to reach its nodes.
#[derive(Debug)]
pub struct Found {
    /// What the file says.
    pub cluster: Cluster,
    /// `None` for the built-in one.
    pub file: Option<PathBuf>,
    /// The caller's connector, which now also trusts the CA that the file names, sends plain text if the file
    /// accepts that, and reaches the party's own node where it listens.
    pub connector: Connector,
}

/// The cluster file of the command line, else `./cluster.toml`, else the built-in one.
pub fn find(named: Option<&Path>, connector: &Connector) -> Result<Found, Error> {
    find_with_data(named, Path::new(DATA), connector)
}

/// [`find`] for a party whose data directory is `data`, or else the default one beside the cluster file.
pub fn find_with_data(named: Option<&Path>, data: &Path, connector: &Connector) -> Result<Found, Error> {
    let here = Path::new(HERE);
    let Some(path) = named.or(here.exists().then_some(here)) else {
        return Ok(Found {
            cluster: Cluster::shipped(),
            file: None,
            connector: connector.clone(),
        });
    };
    let cluster = Cluster::read(path)?;
    let tls = Tls::read(path)?;

    let data_dirs = [data, &path.with_file_name(DATA)];
    let mut connector = own_node::reach_directly(connector, &cluster, &tls, &data_dirs);
    if cluster.accepts_plain_text() {
        connector = connector.with_plain_text();
    }
    if let Some(ca) = tls.ca {
        let unusable = |why| Error::UnusableCa {
            cluster_file: cluster.source.clone(),
            why,
        };
        connector = connector.with_ca_file(&ca).map_err(unusable)?;
    }

    Ok(Found {
        cluster,
        file: Some(path.to_owned()),
        connector,
    })
}

/// Like [`find`], for a command that only calls nodes. By default it calls those of the `up` that runs in
/// this directory.
pub fn for_calls(named: Option<&Path>, connector: &Connector) -> Result<Found, Error> {
    let file = named.map(Path::to_owned).or_else(|| running_up()?.cluster);
    find(file.as_deref(), connector)
}

/// The data directory of the `up` that runs here, if `data` is the default and another one.
pub fn other_data(data: &Path) -> Option<PathBuf> {
    let other = running_up().filter(|_| data == Path::new(DATA))?.data;
    (other.canonicalize().ok() != data.canonicalize().ok()).then_some(other)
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
    here.nodes.iter().any(|node| {
        running.nodes.iter().any(|other| other.api == node.api) || copy::was_removed(&up.data, node)
    })
}

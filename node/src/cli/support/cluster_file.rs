//! Finds the cluster file that a command uses.

use std::path::{Path, PathBuf};

use crate::cli::Failure;
use server::base::config::{Cluster, Tls};
use server::client::trust_ca_file;

/// The cluster file of the command line, else `./cluster.toml`, else the built-in one. The path is `None` for
/// the built-in one. From then on, clients trust the CA that the file names.
pub(in crate::cli) fn find(named: Option<&Path>) -> Result<(Cluster, Option<PathBuf>), Failure> {
    let here = Path::new("cluster.toml");
    let Some(path) = named.or(here.exists().then_some(here)) else {
        return Ok((Cluster::shipped(), None));
    };
    let (cluster, tls) = (Cluster::read(path)?, Tls::read(path)?);
    if let Some(ca) = tls.ca {
        trust_ca_file(&ca).map_err(|why| Failure::Usage(format!("{}: tls.ca: {why}", cluster.source)))?;
    }
    Ok((cluster, Some(path.to_owned())))
}

//! The command lines with which a cluster's nodes are started.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use causes::Failure;
use config::{Cluster, identity};

use crate::NodeSpec;

/// The command lines of a cluster's nodes. `file` is the cluster file, unless the built-in one is used.
pub fn recipes(cluster: &Cluster, file: Option<&Path>, data: &Path) -> Result<Vec<NodeSpec>, Failure> {
    let program = std::env::current_exe()
        .map_err(|error| Failure::broken(format!("can't determine the path of this program: {error}")))?;
    let recipe = |id: u64| {
        let mut arguments: Vec<OsString> = vec!["node".into(), "--id".into(), id.to_string().into()];
        if let Some(file) = file {
            arguments.extend(["--cluster".into(), file.into()]);
        }
        arguments.extend(["--data".into(), data.into(), "--until-stdin-ends".into()]);
        NodeSpec {
            id,
            program: program.clone(),
            arguments,
            log: log_path(data, id),
        }
    };
    Ok(cluster.nodes.iter().map(|node| recipe(node.id)).collect())
}

/// The file to which a node that was started by its recipe logs.
pub fn log_path(data: &Path, node: u64) -> PathBuf {
    identity::node_dir(data, node).join("log")
}

//! `DATA/nodes.toml`: a local cluster's own copy of the cluster file, which commands may change. The user's file
//! is never written.
//!
//! Two marks in a node's folder go with it. `joining` lasts until the node votes, so that an interrupted command
//! is finished by the next. `removed` has the API address of a node that was taken out of the copy.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use config::{Cluster, Member, SHIPPED, identity};
use ledger::NodeId;
use toml::{Table, Value};

use crate::error::{Error, at};
use crate::{drafts, fixed_settings};

const HEADER: &str = "# `gridseal up` and `gridseal member` write this file. `gridseal up --print-cluster` explains the options.\n";

/// The options that name files, which are relative to the cluster file.
const PATH_OPTIONS: [&str; 3] = ["ca", "https_cert", "https_key"];

/// Where a data directory has its copy.
pub fn path(data: &Path) -> PathBuf {
    data.join("nodes.toml")
}

/// The options and nodes of a cluster file, while they are changed.
#[derive(Debug)]
pub struct Draft {
    options: Table,
    nodes: Vec<Value>,
}

impl Draft {
    /// Begins with this file, or with the built-in one.
    pub fn of(file: Option<&Path>) -> Result<Draft, Error> {
        let source = file.unwrap_or(Path::new(super::HERE));
        let text = match file {
            Some(file) => gridseal_table::toml_file::read(file).map_err(at(file))?,
            None => SHIPPED.to_owned(),
        };
        let mut options: Table = toml::from_str(&text).map_err(at(source))?;
        let mut nodes = match options.remove("node") {
            Some(Value::Array(nodes)) => nodes,
            _ => Vec::new(),
        };

        let origin = std::path::absolute(source).map_err(at(source))?;
        for table in nodes.iter_mut().chain(options.get_mut("tls")) {
            for option in PATH_OPTIONS {
                if let Some(Value::String(path)) = table.get_mut(option) {
                    *path = origin.with_file_name("").join(&*path).display().to_string();
                }
            }
        }
        Ok(Draft { options, nodes })
    }

    /// Sets the length of an epoch.
    pub fn set_epoch_ms(&mut self, epoch_ms: u64) {
        let value = Value::Integer(epoch_ms.try_into().unwrap_or(i64::MAX));
        self.options.insert("epoch_ms".to_owned(), value);
    }

    /// Adds a node's section.
    pub fn add_node(&mut self, id: NodeId, api: &str, peer: &str, is_founder: bool) {
        let mut section = Table::new();
        section.insert("id".to_owned(), id.cast_signed().into());
        section.insert("api".to_owned(), api.into());
        section.insert("peer".to_owned(), peer.into());
        if !is_founder {
            section.insert("genesis".to_owned(), false.into());
        }
        self.nodes.push(section.into());
    }

    /// Deletes a node's section.
    pub fn remove_node(&mut self, id: NodeId) {
        self.nodes
            .retain(|node| node.get("id").and_then(Value::as_integer) != Some(id.cast_signed()));
    }

    /// The text of the file.
    pub fn text(&self) -> String {
        let mut options = self.options.clone();
        options.insert("node".to_owned(), Value::Array(self.nodes.clone()));
        format!("{HEADER}{options}")
    }

    /// Replaces the copy in `data` in one step, unless its nodes would refuse the result. Returns its path.
    pub fn save(&self, data: &Path) -> Result<PathBuf, Error> {
        let path = path(data);
        let text = self.text();
        let cluster = Cluster::parse(&path.display().to_string(), &text)?;
        if let Ok(genesis) = identity::load_genesis(data)
            && let Some(why) = fixed_settings::contradiction(&cluster, &genesis)
        {
            let why = format!("not written, because the cluster file doesn't fit this cluster: {why}");
            return Err(at(&path)(io::Error::other(why)));
        }

        let draft = path.with_extension("draft");
        let write = || {
            let mut file = File::create(&draft)?;
            file.write_all(text.as_bytes())?;
            drafts::commit(&file, &draft, &path)
        };
        write().map_err(at(&path))?;
        Ok(path)
    }
}

/// The file that exists while a node is being added.
pub fn joining_mark(data: &Path, node: NodeId) -> PathBuf {
    identity::node_dir(data, node).join("joining")
}

fn removal_mark(data: &Path, node: NodeId) -> PathBuf {
    identity::node_dir(data, node).join("removed")
}

/// Records that a node leaves the copy, although the user's file may still list it.
pub fn mark_removed(data: &Path, node: &Member) -> Result<(), Error> {
    let mark = removal_mark(data, node.id);
    identity::create_private_dir(&identity::node_dir(data, node.id)).map_err(at(&mark))?;
    fs::write(&mark, &node.api).map_err(at(&mark))
}

/// Whether this node of a user's file was taken out of the copy.
pub fn was_removed(data: &Path, node: &Member) -> bool {
    fs::read_to_string(removal_mark(data, node.id)).is_ok_and(|api| api == node.api)
}

/// Whether the copy has gained or lost nodes of which a user's file knows nothing.
pub fn has_newer_nodes(data: &Path, original: &Cluster) -> bool {
    let Ok(copy) = Cluster::read(&path(data)) else {
        return false;
    };
    let is_added = |node: &Member| !node.genesis && original.node(node.id).is_none();
    copy.nodes.iter().any(is_added) || original.nodes.iter().any(|node| was_removed(data, node))
}

#[cfg(test)]
mod tests {
    use config::Tls;

    use super::*;

    #[test]
    fn a_copy_has_the_changes_and_names_the_same_files_as_the_original() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let file = dir.path().join("mine.toml");
        let text = format!("{SHIPPED}\n").replace("# ca = ", "ca = ");
        fs::write(&file, &text).expect("a file");
        let original = Cluster::read(&file).expect("it is valid");
        let data = dir.path().join("data");
        fs::create_dir(&data).expect("a directory");

        let mut draft = Draft::of(Some(&file)).expect("it is valid");
        draft.set_epoch_ms(5_000);
        draft.save(&data).expect("it is saved");
        assert!(!has_newer_nodes(&data, &original));

        draft.remove_node(2);
        draft.add_node(4, "127.0.0.1:1", "127.0.0.1:2", false);
        let copy = draft.save(&data).expect("it is saved");
        assert!(has_newer_nodes(&data, &original));

        let cluster = Cluster::read(&copy).expect("it is valid");
        let nodes = Vec::from_iter(cluster.nodes.iter().map(|node| (node.id, node.genesis)));
        assert_eq!(nodes, [(1, true), (3, true), (4, false)]);
        assert_eq!(cluster.epoch_ms, 5_000);
        assert_eq!(
            Tls::read(&copy).expect("it is valid").ca,
            Some(dir.path().join("ca.pem"))
        );
        assert_eq!(fs::read_to_string(file).expect("the original"), text);
    }
}

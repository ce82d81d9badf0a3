//! `gridseal up --nodes N`: derives a cluster file with that many nodes, and keeps it in the data directory.

use std::path::Path;

use admin::cluster_file::{self, Found};
use causes::{Command, Failure, at};
use config::{Cluster, SHIPPED, Tls, identity};
use gridseal_client::address::is_loopback;
use terminal::errln;
use toml::{Table, Value};

use crate::cli::printed_commands::{Printed as _, printed};

const HEADER: &str =
    "# Written by `gridseal up --nodes`. `gridseal up --print-cluster` explains the options.\n";

/// The cluster and its file if that has `count` nodes, or else a copy in `data` that has.
pub(super) fn with_count(found: Found, data: &Path, count: usize) -> Result<Found, Failure> {
    let copy = cluster_file::in_data(data);
    let is_founded = identity::genesis_path(data).exists();
    let refused = |why: String| {
        Failure::usage(format!(
            "--nodes {count}: the cluster in {} {why}",
            data.display()
        ))
    };
    if is_founded {
        let founders = identity::load_genesis(data)?.nodes.len();
        if founders != count {
            return Err(refused(format!(
                "was founded with {founders}. Start another one in a new directory, as with `{}`, or change its members with `{member}`",
                Command::new("up")
                    .option("nodes", count)
                    .option("data", format_args!("data-{count}"))
                    .printed(),
                member = printed("member")
            )));
        }
    }
    // The copy of a founded cluster may have been edited as members came and went.
    if found.cluster.nodes.len() == count || (is_founded && found.file.as_ref() == Some(&copy)) {
        return Ok(found);
    }
    if is_founded {
        let why = "has a cluster file of its own; name that with --cluster FILE instead";
        return Err(refused(why.to_owned()));
    }
    let text = match &found.file {
        Some(file) => gridseal_table::toml_file::read(file).map_err(at(file))?,
        None => SHIPPED.to_owned(),
    };
    std::fs::write(&copy, resized(&found.cluster, &text, count)?).map_err(at(&copy))?;
    Ok(cluster_file::find(Some(&copy), &found.connector)?)
}

/// Warns if `file` is the copy in `data`, and the options of `./cluster.toml` differ from it.
pub(super) fn warn_of_unused_options(file: Option<&Path>, data: &Path) {
    let original = Path::new(cluster_file::HERE);
    let copy = cluster_file::in_data(data);
    // The files are parsed, because one may state a default that the other omits.
    let options = |path: &Path| {
        let text = gridseal_table::toml_file::read(path).ok()?;
        let mut cluster = Cluster::parse("", &text).ok()?;
        cluster.nodes.clear();
        let tls = Tls::parse("", &text).ok()?;
        Some((cluster, tls.peers, tls.ca))
    };
    if file == Some(&copy) && original.exists() && options(original) != options(&copy) {
        errln!(
            "warning: {} has other options, but isn't used: this cluster was founded with --nodes, and runs on its own copy. Make your \
             changes in {}.",
            original.display(),
            copy.display()
        );
    }
}

/// The built-in cluster file, with `count` nodes if that is given.
pub(super) fn built_in(count: Option<usize>) -> Result<String, Failure> {
    let shipped = Cluster::shipped();
    match count.filter(|count| *count != shipped.nodes.len()) {
        Some(count) => resized(&shipped, SHIPPED, count),
        None => Ok(SHIPPED.to_owned()),
    }
}

/// The file `text` of `cluster` with its first `count` nodes. Further ones get the next ids and ports.
fn resized(cluster: &Cluster, text: &str, count: usize) -> Result<String, Failure> {
    let refused = |why: &str| Failure::usage(format!("--nodes {count}: {} {why}", cluster.source));
    let mut nodes = Vec::new();
    for node in &cluster.nodes {
        let is_plain = node.genesis && node.api == node.bind_api && node.peer == node.bind_peer;
        if !is_plain || !is_loopback(&node.api) || !is_loopback(&node.peer) {
            return Err(refused(
                "has nodes other than founders on this machine's loopback address; edit its [[node]] sections instead, or start in \
                 another directory",
            ));
        }
        nodes.push((node.id, node.api.clone(), node.peer.clone()));
    }
    nodes.truncate(count);
    while nodes.len() < count {
        let next = next_node(&nodes).ok_or_else(|| refused("leaves no ids or ports for further nodes"))?;
        nodes.push(next);
    }
    let mut sections = Vec::new();
    for (id, api, peer) in nodes {
        let mut section = Table::new();
        section.insert("id".to_owned(), Value::Integer(id.cast_signed()));
        section.insert("api".to_owned(), Value::String(api));
        section.insert("peer".to_owned(), Value::String(peer));
        sections.push(Value::Table(section));
    }
    let mut options: Table = toml::from_str(text).map_err(at(Path::new(&cluster.source)))?;
    options.insert("node".to_owned(), Value::Array(sections));
    Ok(format!("{HEADER}{options}"))
}

/// The id, API address and peer address that follow those of the last node, skipping addresses that a node
/// has.
fn next_node(nodes: &[(u64, String, String)]) -> Option<(u64, String, String)> {
    let after = |address: &str, taken: &str| {
        let (host, port) = address.rsplit_once(':')?;
        let ports = port.parse::<u16>().ok()?..=u16::MAX;
        let is_free =
            |next: &String| next != taken && nodes.iter().all(|(_, api, peer)| next != api && next != peer);
        ports.map(|port| format!("{host}:{port}")).find(is_free)
    };
    let (id, api, peer) = nodes.last()?;
    let api = after(api, "")?;
    let peer = after(peer, &api)?;
    Some((id.checked_add(1)?, api, peer))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_count_keeps_the_built_in_options_and_continues_the_ports() {
        for count in 1..=9 {
            let text = built_in(Some(count)).expect("a file");
            let mut cluster = Cluster::parse("c", &text).expect("it is valid");
            assert_eq!(cluster.nodes.len(), count);
            for (node, id) in cluster.nodes.iter().zip(1..) {
                let address = |first: u64| format!("127.0.0.1:{}", first + id - 1);
                assert_eq!(
                    (node.id, &node.api, &node.peer),
                    (id, &address(3000), &address(4000))
                );
            }
            let shipped = Cluster::shipped();
            cluster.nodes.clone_from(&shipped.nodes);
            cluster.source.clone_from(&shipped.source);
            assert_eq!(cluster, shipped);
        }
    }

    #[test]
    fn ports_of_the_file_are_skipped_and_other_machines_are_refused() {
        let resize = |api: &str, peer: &str| {
            let text = format!("[[node]]\nid = 7\napi = \"{api}\"\npeer = \"{peer}\"\n");
            resized(&Cluster::parse("c", &text).expect("it is valid"), &text, 3)
        };
        let text = resize("127.0.0.1:10", "127.0.0.1:11").expect("a file");
        let last = Cluster::parse("c", &text).expect("it is valid").nodes.remove(2);
        assert_eq!(
            (last.id, &*last.api, &*last.peer),
            (9, "127.0.0.1:14", "127.0.0.1:15")
        );
        assert!(resize("127.0.0.1:10", "192.0.2.1:11").is_err());
        assert!(resize("127.0.0.1:65534", "127.0.0.1:65535").is_err());
    }
}

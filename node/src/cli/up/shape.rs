//! `gridseal up --nodes N --epoch 5s`: derives a cluster file of that shape, and keeps it in the data directory.

use std::path::Path;

use admin::cluster_file::copy::{self, Draft};
use admin::cluster_file::{self, Found};
use causes::{Command, Failure};
use clap::Args;
use config::{Cluster, SHIPPED, Tls, identity};
use gridseal_client::address::is_loopback;
use local_cluster::faults::{duration, read_duration};
use terminal::errln;

use crate::cli::printed_commands::{Printed as _, printed};

// This struct has no doc comment, because clap would put it at the top of the command's help.
#[derive(Debug, Args)]
pub(super) struct Shape {
    /// Found the cluster with this many nodes, from 1 to 9, on consecutive ports. Its cluster file is kept as
    /// DATA/nodes.toml.
    #[arg(long, value_name = "N", conflicts_with = "cluster", value_parser = clap::value_parser!(u8).range(1..=9))]
    nodes: Option<u8>,
    /// Found the cluster with epochs of this length, such as 5s, 15m or 1h. Its cluster file is kept as
    /// DATA/nodes.toml.
    #[arg(long = "epoch", value_name = "LENGTH", conflicts_with = "cluster", value_parser = epoch_ms)]
    pub(super) epoch_ms: Option<u64>,
}

fn epoch_ms(text: &str) -> Result<u64, String> {
    let length_ms = read_duration(text)?;
    if !(1_000..=86_400_000).contains(&length_ms) {
        return Err("expected an epoch of 1s to 24h".to_owned());
    }
    Ok(length_ms)
}

impl Shape {
    /// The cluster and its file if that has this shape, or else a copy in `data` that has.
    pub(super) fn apply(&self, found: Found, data: &Path) -> Result<Found, Failure> {
        let mut count = self.nodes.map(usize::from);
        let mut epoch_ms = self.epoch_ms;
        if count == Some(found.cluster.nodes.len()) {
            count = None;
        }

        if identity::genesis_path(data).exists() {
            // The copy of a founded cluster changes as members come and go.
            if let Some(count) = count.take()
                && found.file != Some(copy::path(data))
            {
                return Err(Failure::usage(format!(
                    "--nodes {count}: the cluster in {} has a cluster file of its own; name that with --cluster FILE instead",
                    data.display()
                )));
            }
            epoch_ms.take_if(|asked| *asked == found.cluster.epoch_ms);
        }
        if count.is_none() && epoch_ms.is_none() {
            return Ok(found);
        }

        let file = reshaped(&found.cluster, found.file.as_deref(), count, epoch_ms)?.save(data)?;
        Ok(cluster_file::find(Some(&file), &found.connector)?)
    }

    /// Refuses another shape than that with which the cluster in `data` was founded.
    pub(super) fn check_founded(&self, data: &Path) -> Result<(), Failure> {
        if !identity::genesis_path(data).exists() {
            return Ok(());
        }

        let genesis = identity::load_genesis(data)?;
        let founders = genesis.nodes.len();
        if let Some(count) = self.nodes
            && usize::from(count) != founders
        {
            return Err(Failure::usage(format!(
                "--nodes {count}: the cluster in {} was founded with {founders}. Start another one in a new directory, as with `{}`, or \
                 change its members with `{}`",
                data.display(),
                Command::new("up")
                    .option("nodes", count)
                    .option("data", format_args!("data-{count}"))
                    .printed(),
                printed("member")
            )));
        }

        if let Some(asked_ms) = self.epoch_ms
            && asked_ms != genesis.epoch_ms
        {
            return Err(Failure::usage(format!(
                "--epoch {}: the cluster in {} was founded with epochs of {}, which can't change. Start another one with --data DIR, or \
                 delete this one with `{}`",
                duration(asked_ms),
                data.display(),
                duration(genesis.epoch_ms),
                Command::new("down --delete")
                    .option("data", data.display())
                    .printed()
            )));
        }
        Ok(())
    }

    /// The built-in cluster file in this shape.
    pub(super) fn built_in(&self) -> Result<String, Failure> {
        let shipped = Cluster::shipped();
        let count = self
            .nodes
            .map(usize::from)
            .filter(|count| *count != shipped.nodes.len());
        if count.is_none() && self.epoch_ms.is_none() {
            return Ok(SHIPPED.to_owned());
        }
        Ok(reshaped(&shipped, None, count, self.epoch_ms)?.text())
    }
}

/// Warns if the cluster runs on the copy in `data`, and the options of the user's file differ from it.
pub(super) fn warn_of_unused_options(original: &Path, data: &Path) {
    let copy = copy::path(data);
    // The files are parsed, because one may state a default that the other omits. The epoch can't change anyway.
    let options = |path: &Path| {
        let mut cluster = Cluster::read(path).ok()?;
        cluster.source.clear();
        cluster.nodes.clear();
        cluster.epoch_ms = 0;
        let tls = Tls::read(path).ok()?;
        Some((cluster, tls.peers, tls.ca.map(|ca| ca.canonicalize().ok())))
    };
    if original.exists() && (options(original) != options(&copy) || lists_added_node(original, data)) {
        errln!(
            "warning: {} has other options, but isn't used: this cluster runs on its own copy. Make your changes in {}.",
            original.display(),
            copy.display()
        );
    }
}

/// Whether the user's file has a node that was added to it by hand, and that the copy has never had.
fn lists_added_node(original: &Path, data: &Path) -> bool {
    let (Ok(original), Ok(copy)) = (Cluster::read(original), Cluster::read(&copy::path(data))) else {
        return false;
    };
    let mut added = original.nodes.iter().filter(|node| !node.genesis);
    added.any(|node| copy.node(node.id).is_none() && !copy::was_removed(data, node))
}

fn reshaped(
    cluster: &Cluster,
    file: Option<&Path>,
    count: Option<usize>,
    epoch_ms: Option<u64>,
) -> Result<Draft, Failure> {
    let mut draft = Draft::of(file)?;
    if let Some(epoch_ms) = epoch_ms {
        draft.set_epoch_ms(epoch_ms);
    }
    if let Some(count) = count {
        for node in &cluster.nodes {
            draft.remove_node(node.id);
        }
        for (id, api, peer) in resized(cluster, count)? {
            draft.add_node(id, &api, &peer, true);
        }
    }
    Ok(draft)
}

/// The ids and addresses of the first `count` nodes of `cluster`. Further ones get the next ids and ports.
fn resized(cluster: &Cluster, count: usize) -> Result<Vec<(u64, String, String)>, Failure> {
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
    Ok(nodes)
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
            let shape = Shape {
                nodes: Some(count),
                epoch_ms: None,
            };
            let text = shape.built_in().expect("a file");
            let mut cluster = Cluster::parse("c", &text).expect("it is valid");
            assert_eq!(cluster.nodes.len(), usize::from(count));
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
            resized(&Cluster::parse("c", &text).expect("it is valid"), 3)
        };
        let nodes = resize("127.0.0.1:10", "127.0.0.1:11").expect("three nodes");
        assert_eq!(
            nodes[2],
            (9, "127.0.0.1:14".to_owned(), "127.0.0.1:15".to_owned())
        );
        assert!(resize("127.0.0.1:10", "192.0.2.1:11").is_err());
        assert!(resize("127.0.0.1:65534", "127.0.0.1:65535").is_err());
    }
}

//! Compares the cluster file with the source of a recovery, because the file decides which nodes stay, and at
//! which addresses.
//!
//! The built-in file is refused if it contradicts the source, since nobody chose it. A user's own file may
//! differ on purpose.

use std::path::{Path, PathBuf};

use config::{Cluster, Tls, identity};
use ledger::log::voters::Members;
use ledger::{Genesis, NodeId};

use super::error::Error;
use crate::{disk_source, fixed_settings};

const NO_FILE: &str = "The backup has no cluster file, so the built-in one is used. If the nodes had other addresses than those \
    below, name their file with --cluster.";

/// Fails if the cluster file was copied out of a backup without the certificates that it names.
pub fn has_certificates(file: PathBuf, from: &Path) -> Result<(), Error> {
    let bundle_of = |file: PathBuf| Tls::read(&file).ok()?.ca;

    if let Some(needed) = bundle_of(file)
        && let Some(saved) = saved_file(from).and_then(bundle_of)
        && !needed.exists()
        && saved.exists()
    {
        return Err(Error::MissingBundle { needed, saved });
    }
    Ok(())
}

/// The checks that need no ledger. Returns a warning for the plan.
pub fn against_files(cluster: &Cluster, from: &Path, genesis: &Genesis) -> Result<Option<String>, Error> {
    let saved = saved_file(from).map(|path| Cluster::read(&path));
    if !cluster.is_shipped() {
        let other = saved
            .and_then(Result::ok)
            .filter(|saved| !peers(saved).eq(peers(cluster)));
        return Ok(other.map(|saved| {
            format!(
                "{} has other nodes or addresses than {}; check the voters below.",
                cluster.source, saved.source
            )
        }));
    }
    let saved = saved.transpose()?;
    let why =
        fixed_settings::contradiction(cluster, genesis).or_else(|| moved(cluster, peers(saved.as_ref()?)));
    match why {
        Some(why) => Err(refusal(from, &why)),
        None => Ok((is_backup(from) && saved.is_none()).then(|| NO_FILE.to_owned())),
    }
}

/// The checks against the source's members. `has_chosen_voters` means that `--nodes` was given.
pub fn against_members(
    cluster: &Cluster,
    from: &Path,
    members: &Members,
    has_chosen_voters: bool,
) -> Result<(), Error> {
    if !cluster.is_shipped() {
        return Ok(());
    }
    if !has_chosen_voters && members.voters.iter().any(|node| cluster.node(*node).is_none()) {
        return Err(refusal(
            from,
            &format!("its voters are {:?}", Vec::from_iter(&members.voters)),
        ));
    }
    // A node may have moved by the cluster files alone, so a saved file knows better than the ledger.
    let registered = members.joined.iter().map(|(node, peer)| (*node, peer.as_str()));
    match moved(cluster, registered) {
        Some(why) if saved_file(from).is_none() => Err(refusal(from, &why)),
        _ => Ok(()),
    }
}

fn is_backup(from: &Path) -> bool {
    identity::backup_manifest_path(from).exists()
}

fn saved_file(from: &Path) -> Option<PathBuf> {
    Some(disk_source::cluster_file_path(from)).filter(|path| is_backup(from) && path.exists())
}

fn peers(cluster: &Cluster) -> impl Iterator<Item = (NodeId, &str)> {
    cluster.nodes.iter().map(|node| (node.id, node.peer.as_str()))
}

/// Names a node that the cluster file lists at another address.
fn moved<'a>(cluster: &Cluster, mut peers: impl Iterator<Item = (NodeId, &'a str)>) -> Option<String> {
    let (node, peer) =
        peers.find(|(node, peer)| cluster.node(*node).is_some_and(|listed| listed.peer != *peer))?;
    Some(format!("its node {node} is at {peer}"))
}

fn refusal(from: &Path, why: &str) -> Error {
    Error::BuiltInFileDiffers {
        from: from.to_owned(),
        difference: why.to_owned(),
        saved_file: saved_file(from),
    }
}

#[cfg(test)]
mod tests {
    use phrases::{Says as _, phrase};

    use super::*;

    #[test]
    fn the_built_in_file_neither_drops_nor_moves_a_member() {
        let from = tempfile::tempdir().expect("a directory");
        for (voters, third_peer, has_chosen_voters, refused) in [
            (3, "127.0.0.1:4002", false, None),
            (
                5,
                "127.0.0.1:4002",
                false,
                Some(phrase!("its voters are [1, 2, 3, 4, 5]")),
            ),
            (5, "127.0.0.1:4002", true, None),
            (
                3,
                "third.example:4000",
                true,
                Some(phrase!("node 3 is at third.example:4000")),
            ),
        ] {
            let members = Members {
                voters: (1..=voters).collect(),
                joined: [(3, third_peer.to_owned())].into(),
                ..Members::default()
            };
            let checked = against_members(&Cluster::shipped(), from.path(), &members, has_chosen_voters);
            match refused {
                Some(why) => assert!(checked.expect_err(why).to_string().says(why), "{why}"),
                None => checked.expect("the file fits"),
            }
        }
    }
}

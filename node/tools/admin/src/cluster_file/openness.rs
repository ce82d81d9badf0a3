//! Refuses a cluster file that would open the ledger to strangers.

use causes::{Remedy, Report};
use config::{Cluster, Exposure, split_scheme};
use gridseal_client::address::is_loopback;
use ledger::Genesis;

use crate::error::Error;

/// Stops at the causes that the cluster file doesn't accept: those of `plain-text` that the caller has found,
/// and `open-development`. `consequence` says what the command has left undone.
pub fn check(cluster: &Cluster, plain_text: Vec<Report>, consequence: &'static str) -> Result<(), Error> {
    let mut open = Vec::from_iter(open_development(cluster));
    open.extend(plain_text);
    if open.is_empty() {
        return Ok(());
    }

    Err(Error::Exposed {
        cluster_file: cluster.source.clone(),
        open,
        consequence,
    })
}

/// The open cause of a development cluster that other hosts could reach.
fn open_development(cluster: &Cluster) -> Option<Report> {
    if !cluster.serves_only_owner() {
        return None;
    }
    let address = address_beyond_loopback(cluster)?;

    let cause = Exposure::OpenDevelopment {
        address: address.to_owned(),
    };
    let message = format!(
        "this development cluster has the address {address}, so anybody who reaches it could read and change its data without a key"
    );
    let report = Report::of(&cause, message)
        .remedy(Remedy::new(
            "For real use, write `development = false`. A cluster that is founded already can't change, so found a new one with --data DIR",
        ))
        .remedy(Remedy::new("To try things out, give all nodes addresses on 127.0.0.1"));
    Some(report)
}

/// Refuses public reads in a jointly founded cluster.
pub fn check_reads(cluster: &Cluster, genesis: &Genesis) -> Result<(), Error> {
    if genesis.is_joint() && cluster.accept.contains(Exposure::PUBLIC_READS) {
        return Err(Error::JointPublicReads {
            cluster_file: cluster.source.clone(),
        });
    }
    Ok(())
}

fn address_beyond_loopback(cluster: &Cluster) -> Option<&str> {
    let mut addresses = cluster.nodes.iter().flat_map(|node| {
        let (_, api) = split_scheme(&node.api);
        [api, &node.peer, &node.bind_api, &node.bind_peer]
    });
    addresses.find(|address| !is_loopback(address))
}

//! Refuses a cluster file that would open the ledger to strangers.

use ::causes::{Remedy, Report};
use ledger::Genesis;

use crate::cli::support::local_nodes::is_loopback;
use crate::cli::{Failure, causes};
use server::base::config::{Cluster, Exposure, split_scheme};

/// Refuses a development cluster that other hosts could reach, unless its file accepts that. `consequence`
/// says what the command has left undone.
pub(in crate::cli) fn check_development(cluster: &Cluster, consequence: &str) -> Result<(), Failure> {
    if !cluster.serves_only_owner() {
        return Ok(());
    }
    let Some(address) = address_beyond_loopback(cluster) else {
        return Ok(());
    };

    let cause = Exposure::OpenDevelopment {
        address: address.to_owned(),
    };
    let message = format!(
        "this development cluster has the address {address}, so anybody who reaches it could read and change its data without a key"
    );
    causes::print(&[Report::of(&cause, message)
        .remedy(Remedy::new(
            "For real use, write `development = false`. A cluster that is founded already can't change, so found a new one with --data DIR",
        ))
        .remedy(Remedy::new("To try things out, give all nodes addresses on 127.0.0.1"))]);

    Err(Failure::Refused(format!(
        "{consequence}. Remedy what is named above, and repeat the command. If it is intended, add \"{}\" to `accept = [...]` at the \
         top of {}",
        Exposure::OPEN_DEVELOPMENT,
        cluster.source
    )))
}

/// Refuses public reads in a jointly founded cluster.
pub(in crate::cli) fn check_reads(cluster: &Cluster, genesis: &Genesis) -> Result<(), Failure> {
    if genesis.is_joint() && cluster.accept.contains(Exposure::PUBLIC_READS) {
        return Err(Failure::Usage(format!(
            "{}: a jointly founded cluster can't accept \"{}\", because one party would publish everybody's data. Delete it from \
             `accept`, and give each reader a role with `gridseal role grant`",
            cluster.source,
            Exposure::PUBLIC_READS
        )));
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

//! Finds the nodes that have data or keys in a directory, and those that are running.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use causes::{Explain, Kind, message};
use config::{Cluster, identity};
use gridseal_client::Connector;
use ledger::{Genesis, NodeId};
use protocol::request;
use protocol::response::node::status::Status;
use reporter::Reporter;

use crate::dial_out;
use crate::error::Error;

pub use gridseal_client::address::is_loopback;

/// The existing directories `DATA/node-<id>/disk`.
pub fn disks(data: &Path) -> BTreeMap<NodeId, PathBuf> {
    let entries = fs::read_dir(data).into_iter().flatten().flatten();
    let disk = |entry: fs::DirEntry| {
        let id = entry.file_name().to_str()?.strip_prefix("node-")?.parse().ok()?;
        Some((id, entry.path().join("disk"))).filter(|(_, disk)| disk.is_dir())
    };
    entries.filter_map(disk).collect()
}

/// The nodes whose keys are in a data directory, in ascending order.
pub fn ids(data: &Path) -> Vec<NodeId> {
    let entries = fs::read_dir(data).into_iter().flatten().flatten();
    let mut ids: Vec<NodeId> = entries
        .filter_map(|entry| entry.file_name().to_str()?.strip_prefix("node-")?.parse().ok())
        .filter(|id| identity::node_key_path(data, *id).is_file())
        .collect();
    ids.sort_unstable();
    ids
}

/// The answers to `cluster.status` of those nodes of the cluster file that are running and belong to this
/// genesis.
pub async fn running(
    cluster: &Cluster,
    genesis: &Genesis,
    connector: &Connector,
    reporter: &Reporter,
) -> Result<BTreeMap<NodeId, Status>, Error> {
    let client = connector.client(dial_out::callable_apis(cluster), Duration::from_secs(2));
    let statuses = readable(
        client.fetch_local_all(&request::cluster::Status::new()).await?,
        reporter,
    )?;
    let ours = statuses.filter(|status| status.cluster.0 == genesis.cluster());
    Ok(ours.map(|status| (status.node, status)).collect())
}

/// The successful responses of several nodes. It warns of a malformed one, so that its node isn't mistaken
/// for one that is down.
///
/// # Errors
/// If there are only malformed ones. A cluster of an older release would otherwise seem to be stopped.
pub fn readable<T, E: Explain + Clone>(
    responses: Vec<Result<T, E>>,
    reporter: &Reporter,
) -> Result<impl Iterator<Item = T> + use<T, E>, E> {
    let has_readable = responses.iter().any(Result::is_ok);
    for response in &responses {
        if let Err(error) = response
            && error.kind() == Kind::Usage
        {
            if !has_readable {
                return Err(error.clone());
            }
            reporter.note(message!("warning: a node's response was ignored: {why}"; why = error.message()));
        }
    }
    Ok(responses.into_iter().flatten())
}

#[cfg(test)]
mod tests {
    use gridseal_client::Error;

    use super::*;

    #[test]
    fn unreadable_nodes_are_not_taken_for_a_stopped_cluster() {
        let malformed = Error::Impossible("missing field".to_owned());
        let down = Error::NoAnswer("refused".to_owned());
        let (reporter, events) = Reporter::collecting();
        let read = |responses: Vec<Result<u64, Error>>| readable(responses, &reporter).map(Vec::from_iter);

        assert_eq!(read(vec![Err(down.clone())]), Ok(Vec::new()));
        assert_eq!(read(vec![Err(malformed.clone()), Ok(2)]), Ok(vec![2]));
        assert_eq!(read(vec![Err(down), Err(malformed.clone())]), Err(malformed));
        assert_eq!(
            events.try_iter().count(),
            1,
            "only the ignored response is reported"
        );
    }
}

//! Reads the cluster file again for the API addresses of members that have joined since this node started.

use std::path::PathBuf;

use ledger::NodeId;

use crate::cli::support::cluster_file;
use server::backend::Backend as _;
use server::gateway::Gateway;

/// Looks up the members that aren't `known`, and adds those that the file has. A member is often added to the file only after it has
/// joined, so each call looks again.
pub(super) async fn look_up(gateway: &Gateway, file: Option<PathBuf>, known: &mut Vec<NodeId>) {
    let status = gateway.status();
    let mut members = [status.voters, status.learners].concat();
    members.retain(|member| !known.contains(member));
    if members.is_empty() {
        return;
    }
    // A file that is invalid while it is being edited changes nothing.
    let read = tokio::task::spawn_blocking(move || cluster_file::find(file.as_deref()));
    let Ok(Ok((cluster, _))) = read.await else {
        return;
    };
    for node in members.into_iter().filter_map(|member| cluster.node(member)) {
        tracing::info!(
            node = node.id,
            api = node.api,
            "found a new member in the cluster file"
        );
        gateway.report_member_api(node.id, node.api.clone());
        known.push(node.id);
    }
}

//! The option with which `node` and `up` found a cluster without a permit, and the words of its cause.

use std::path::Path;

use admin::founding::NewCluster;
use causes::{Cause as _, Command, Failure, Remedy, Report, message};
use clap::Args;
use config::Cluster;
use ledger::{Genesis, NodeId};
use protocol::response::node::certificate::named;

use crate::cli::printed_causes;

// This struct has no doc comment, because clap would put it at the top of the command's help.
#[derive(Debug, Args)]
pub(in crate::cli) struct Founding {
    /// Found the cluster although the node's key has no permit beside it. Only for a cluster that has never
    /// run.
    #[arg(long, value_name = "NAME", value_parser = printed_causes::names(&[NewCluster::NAMES]))]
    accept: Vec<String>,
}

impl Founding {
    /// Whether the nodes need no permit.
    pub(in crate::cli) fn is_accepted(&self) -> bool {
        self.accept.iter().any(|name| name == NewCluster::NAME)
    }

    /// Stops if the cluster file has only these nodes, and none of them could ever lead. With other nodes, an
    /// empty one waits for their leader instead.
    pub(in crate::cli) async fn check(
        &self,
        data: &Path,
        cluster: &Cluster,
        genesis: &Genesis,
        nodes: &[NodeId],
    ) -> Result<(), Failure> {
        if cluster.nodes.iter().any(|listed| !nodes.contains(&listed.id)) {
            return Ok(());
        }
        let Some(cause) = NewCluster::find(data, genesis, nodes).await? else {
            return Ok(());
        };

        let message = format!(
            "{} has the keys of {}, but neither a ledger nor a permit to found one. If this cluster has run before, a second ledger \
             would contradict its bills",
            data.display(),
            named(&cause.nodes)
        );
        let restore = message!(
            "Unless it has never run, put its disks back, or restore a backup with `{recover}`";
            recover = Command::new("recover --from DIR")
        );
        let reports = [Report::of(&cause, message).remedy(Remedy::new(restore))];
        if !self.is_accepted() {
            return Err(Failure::stopped("no node was started", &reports));
        }
        printed_causes::note_accepted(&reports);
        Ok(())
    }
}

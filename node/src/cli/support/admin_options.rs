//! The options of commands that need the admin's key.

use std::path::PathBuf;
use std::time::Duration;

use admin::{cluster_file, reachability};
use causes::Failure;
use clap::Args;
use gridseal_client::Connector;
use session::Session;

use super::client;
use super::client::keyless;

// This struct has no doc comment, because clap would put it at the top of the command's help.
#[derive(Debug, Args)]
pub(in crate::cli) struct AdminOptions {
    /// Nodes to contact, as host:port or https://host:port; by default those of the cluster file.
    #[arg(long, global = true, value_name = "URL")]
    node: Vec<String>,
    /// The cluster file that names the nodes.
    #[arg(long, global = true, value_name = "FILE")]
    cluster: Option<PathBuf>,
    /// The directory with genesis.json and admin.key, which signs the change; by default that of the `up`
    /// that runs here, else data.
    // With the id `data`, a global option would inherit the default of `gridseal --data`.
    #[arg(id = "admin_data", long = "data", global = true, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Print JSON.
    #[arg(long, global = true)]
    pub(in crate::cli) json: bool,
}

impl AdminOptions {
    /// Whether the command line says which nodes to contact.
    pub(in crate::cli) fn names_nodes(&self) -> bool {
        !self.node.is_empty() || self.cluster.is_some()
    }

    /// The data directory. That of a running `up` applies only if the command goes to its nodes.
    pub(in crate::cli) fn data(&self) -> PathBuf {
        let calls_default = !self.names_nodes();
        let running = || Some(cluster_file::running_up().filter(|_| calls_default)?.data);
        self.data
            .clone()
            .or_else(running)
            .unwrap_or_else(|| "data".into())
    }

    /// The cluster file that a change of members updates.
    pub(in crate::cli) fn cluster_file(&self) -> PathBuf {
        self.cluster.clone().unwrap_or_else(|| cluster_file::HERE.into())
    }

    /// The nodes to contact.
    pub(in crate::cli) fn nodes(&self, connector: &Connector) -> Result<reachability::Nodes, Failure> {
        let cluster = self.cluster.as_deref();
        if self.node.is_empty()
            && let Some(data) = &self.data
        {
            // The party's own node is found by its key in this directory.
            let found = cluster_file::find_with_data(cluster, data, connector)?;
            let mut nodes = client::addresses(&[], cluster, &found.connector)?;
            nodes.has_production_file |= !found.cluster.development;
            return Ok(nodes);
        }
        client::addresses(&self.node, cluster, connector)
    }

    /// The number of nodes that are named, including those that only dial out and can't be contacted.
    pub(in crate::cli) fn node_count(&self, connector: &Connector) -> Result<usize, Failure> {
        if !self.node.is_empty() || gridseal_client::simulated_nodes().is_some() {
            return Ok(self.nodes(connector)?.addresses.len());
        }
        Ok(cluster_file::for_calls(self.cluster.as_deref(), connector)?
            .cluster
            .nodes
            .len())
    }

    /// Creates a client, unless all nodes refuse connections.
    pub(in crate::cli) async fn client(
        &self,
        timeout: Duration,
        connector: &Connector,
    ) -> Result<Session, Failure> {
        let nodes = self.nodes(connector)?;
        reachability::check_listening(&nodes).await?;
        Ok(keyless(nodes.client(timeout)))
    }
}

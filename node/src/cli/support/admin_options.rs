//! Options and signing for commands that need the admin's key.

use std::path::{Path, PathBuf};
use std::time::Duration;

use ::causes::Command;
use clap::Args;
use config::identity::{self, sign_envelope};
use ed25519_dalek::{Signer as _, SigningKey};
use gridseal_client::{ApiRequest, ApiResponse, Client};
use ledger::base::canonical::Canonical as _;
use ledger::crypto::jws::base64url;
use ledger::{ClusterId, Timestamp};
use protocol::Call as _;
use protocol::request::cluster::Order;
use protocol::request::envelope::Submit;
use protocol::response::books::write::{Pending, Written};

use super::{client, cluster_file, leader};
use crate::cli::Failure;
use server::runtime::admin_command::{self, AdminCommand, AdminTask};

/// How long a signed change stays valid.
const LIFETIME_MS: u64 = 60_000;

/// The warning for the signer of an action that can take a key off the list of admins.
pub(in crate::cli) const BACKUP_WARNING: &str = "warning: a backup can be restored only with the admin keys of its time. If this replaces or \
    removes an admin's key, take a new backup once the change is in force, before you destroy the old key.";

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
    /// The data directory. That of a running `up` applies only if the command goes to its nodes.
    pub(in crate::cli) fn data(&self) -> PathBuf {
        let calls_default = self.node.is_empty() && self.cluster.is_none();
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

    /// The addresses of the nodes to contact.
    pub(in crate::cli) fn nodes(&self) -> Result<Vec<String>, Failure> {
        if self.node.is_empty()
            && let Some(data) = &self.data
        {
            cluster_file::find_with_data(self.cluster.as_deref(), data)?;
        }
        client::addresses(&self.node, self.cluster.as_deref())
    }

    /// The number of nodes that are named, including those that only dial out and can't be contacted.
    pub(in crate::cli) fn node_count(&self) -> Result<usize, Failure> {
        if !self.node.is_empty() || gridseal_client::simulated_nodes().is_some() {
            return Ok(self.nodes()?.len());
        }
        Ok(cluster_file::for_calls(self.cluster.as_deref())?.nodes.len())
    }

    /// Creates a client, unless all nodes refuse connections.
    pub(in crate::cli) async fn client(&self, timeout: Duration) -> Result<Client, Failure> {
        let nodes = self.nodes()?;
        client::check_listening(&nodes).await?;
        Ok(Client::new(nodes, timeout))
    }
}

/// Signs the action with the admin's key and submits it once there is a leader. Retries send the same
/// envelope, so it applies once.
pub(in crate::cli) async fn submit(
    client: &Client,
    data: &Path,
    action: ledger::Action,
) -> Result<ApiResponse, Failure> {
    let genesis = identity::load_genesis(data)?;
    let key = identity::read_key(&identity::admin_key_path(data))?;
    let view = leader::wait(client).await?;
    let here = genesis.cluster();
    let there = view.status.cluster.0;
    if here != there {
        return Err(Failure::Usage(format!(
            "{} belongs to cluster {here}, but the nodes belong to {there}",
            data.display()
        )));
    }
    let mut nonce = [0; 16];
    identity::os_entropy(&mut nonce).map_err(|error| Failure::Broken(error.to_string()))?;
    let send = async |now: u64| {
        let not_after = Timestamp::ZERO.plus(now.saturating_add(LIFETIME_MS));
        let envelope = sign_envelope(&key, genesis.cluster(), nonce, not_after, action.clone());
        let request = Submit::new().envelope(base64url(&envelope.to_bytes()));
        client.call(view.position, &ApiRequest::of(&request)).await
    };
    let mut response = send(view.now).await?;
    // The ledger's time has jumped since the node reported it.
    if let ("expired", Some(now)) = (response.code(), response.now) {
        response = send(now).await?;
    }
    response.clone().parse::<Written>(Submit::NAME)?;
    Ok(response)
}

/// A signed command to the node that gave this view.
pub(in crate::cli) fn order(
    key: &SigningKey,
    cluster: ClusterId,
    view: &leader::View,
    task: AdminTask,
) -> Result<ApiRequest, Failure> {
    let mut nonce = [0; 16];
    identity::os_entropy(&mut nonce).map_err(|error| Failure::Broken(error.to_string()))?;
    let order = AdminCommand {
        cluster,
        node: view.status.node,
        order: task,
        not_after: Timestamp::ZERO.plus(view.now.saturating_add(admin_command::LIFETIME_MS)),
        nonce: base64url(&nonce),
    };

    let sign = |message: &[u8]| ledger::Signature(key.sign(message).to_bytes());
    let token = admin_command::issue(&order, &identity::public(key), sign);
    Ok(ApiRequest::of(&Order::new(token)))
}

/// What to tell an admin whose signature was recorded without completing the change; `None` if the change was
/// made.
pub(in crate::cli) fn pending_notice(response: &ApiResponse) -> Result<Option<String>, Failure> {
    if response.pending().is_none() {
        return Ok(None);
    }
    let Pending { pending, missing, .. } = response.decode()?;
    Ok(Some(format!(
        "Signed, but not in force yet: {} more admin(s) must run the same command, or: {}",
        missing.admins,
        Command::new("approve")
            .operand(pending)
            .option("key", "data/admin.key")
            .printed()
    )))
}

//! Options and signing for commands that need the admin's key.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use ledger::Timestamp;
use ledger::base::canonical::Canonical as _;
use ledger::crypto::jws::base64url;
use serde_json::{Value, json};

use super::client;
use crate::cli::Failure;
use server::client::{ApiRequest, Client};
use server::keys::identity::{self, sign_envelope};

/// How long a signed change stays valid.
const LIFETIME_MS: u64 = 60_000;

// This struct has no doc comment, because clap would put it at the top of the command's help.
#[derive(Debug, Args)]
pub(in crate::cli) struct AdminOptions {
    /// Nodes to contact, as host:port or https://host:port; by default those of the cluster file.
    #[arg(long, global = true, value_name = "URL")]
    node: Vec<String>,
    /// The cluster file that names the nodes.
    #[arg(long, global = true, value_name = "FILE")]
    cluster: Option<PathBuf>,
    /// The directory with genesis.json and admin.key, which signs the change.
    #[arg(long, global = true, value_name = "DIR", default_value = "data")]
    pub(in crate::cli) data: PathBuf,
    /// Print JSON.
    #[arg(long, global = true)]
    pub(in crate::cli) json: bool,
}

impl AdminOptions {
    /// Creates a client, unless all nodes refuse connections.
    pub(in crate::cli) async fn client(&self, patience: Duration) -> Result<Client, Failure> {
        let nodes = client::addresses(&self.node, self.cluster.as_deref())?;
        client::check_listening(&nodes).await?;
        Ok(Client::new(nodes, patience))
    }
}

/// Signs the action with the admin's key and submits it once there is a leader. Retries send the same envelope, so it applies once.
pub(in crate::cli) async fn submit(
    client: &Client,
    data: &Path,
    action: ledger::Action,
) -> Result<Value, Failure> {
    let genesis = identity::load_genesis(data)?;
    let key = identity::read_key(&identity::admin_key_path(data))?;
    let answer = client
        .call(0, &ApiRequest::new("cluster.status", &json!({})))
        .await?;
    let now = answer
        .now
        .ok_or_else(|| Failure::Broken(format!("{} didn't report the ledger's time", answer.node)))?;
    let status = answer.ok("cluster.status")?;
    if status["cluster"] != json!(genesis.cluster().to_string()) {
        let (here, there) = (genesis.cluster(), &status["cluster"]);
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
        let body = json!({"envelope": base64url(&envelope.to_bytes())});
        client.call(0, &ApiRequest::new("envelope.submit", &body)).await
    };
    let mut answer = send(now).await?;
    // The node that told the time was behind, or the time has jumped since.
    if let ("expired", Some(now)) = (answer.code(), answer.now) {
        answer = send(now).await?;
    }
    Ok(answer.ok("envelope.submit")?)
}

/// What to tell an admin whose signature was recorded without completing the change; `None` if the change was made.
pub(in crate::cli) fn pending_notice(answer: &Value) -> Option<String> {
    let digest = answer["pending"].as_str()?;
    Some(super::program_name::as_called(&format!(
        "Signed, but not in force yet: {} more admin(s) must run the same command, or: gridseal approve {digest} --key data/admin.key",
        answer["missing"]["admins"]
    )))
}

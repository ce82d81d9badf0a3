//! Has the running node fetch the archive files that a backup has found damaged. The backup itself never
//! writes to the node's disk.

use std::path::Path;
use std::time::Duration;

use config::identity;
use ed25519_dalek::SigningKey;
use gridseal_client::Connector;
use ledger::crypto::jws::base64url;
use ledger::{Digest, NodeId};
use protocol::response::node::status::Status;
use raft::Attachment;
use reporter::Reporter;
use server::runtime::admin_command::AdminTask;
use session::Session;
use session::leader;
use session::poll::Poll;

use super::error::Error;
use crate::signing;

/// How long the node may take to fetch one file, which allows for a home's line.
const TIMEOUT: Duration = Duration::from_secs(600);
const PAUSE: Duration = Duration::from_millis(500);

/// The node whose disk is copied.
pub struct Repairer<'a> {
    /// Its id.
    pub node: NodeId,
    /// The data directory that has its key.
    pub data: &'a Path,
    /// `None` if the cluster file lacks the node.
    pub api: Option<&'a str>,
    /// `None` if it doesn't run.
    pub status: Option<&'a Status>,
    /// How it is reached.
    pub connector: &'a Connector,
    /// Where repairs are reported.
    pub reporter: &'a Reporter,
}

impl Repairer<'_> {
    /// Returns once the node has intact copies of these files.
    pub(crate) async fn repair(&self, disk: &Path, damaged: &[Attachment]) -> Result<(), Error> {
        let node = self.node;
        let mut failures = Vec::new();
        // The node is asked for all files, so that it repairs what it can, and `status` counts the others.
        for file in damaged {
            let path = disk.join("archive").join(&file.name);
            match self.fetch(file).await {
                Ok(()) => self.reporter.note(format!(
                    "{} was damaged, and node {node} has repaired it.",
                    path.display()
                )),
                Err(why) => failures.push((path, why)),
            }
        }

        let mut failures = failures.into_iter();
        let Some((file, why)) = failures.next() else {
            return Ok(());
        };
        Err(Error::Unrepaired {
            node,
            file,
            other_files: failures.len(),
            why: Box::new(why),
        })
    }

    async fn fetch(&self, file: &Attachment) -> Result<(), Error> {
        let (Some(api), Some(status)) = (self.api, self.status) else {
            return Err(Error::RepairerIsDown);
        };
        let session = Session::new(
            self.connector.client([api.to_owned()], TIMEOUT),
            self.reporter.clone(),
        );
        let key = self.key_in_use(status)?;
        let task = AdminTask::Repair {
            file: Digest(file.digest),
        };

        let poll = Poll::new(PAUSE, TIMEOUT);
        loop {
            let view = leader::best_view(&session).await?;
            let order = signing::order(&key, status.cluster.0, &view, task)?;
            let response = session
                .request(0, &order)
                .await?
                .map_err(session::Error::silence)?;
            if response.is_ok() {
                return Ok(());
            }

            let is_temporary = matches!(response.code(), "outcome_unknown" | "expired" | "busy");
            if !is_temporary || !poll.again().await {
                return Err(Error::RepairRefused {
                    reason: response.reason(),
                });
            }
        }
    }

    /// The key with which the node runs. After `keys renew`, that is an earlier one until the node restarts.
    fn key_in_use(&self, status: &Status) -> Result<SigningKey, Error> {
        let path = identity::node_key_path(self.data, self.node);
        let is_in_use = |key: &SigningKey| base64url(&identity::public(key).0) == status.key.x;

        let earlier = identity::earlier_key_paths(&path).into_iter();
        match earlier
            .filter_map(|path| identity::read_key(&path).ok())
            .find(is_in_use)
        {
            Some(key) => Ok(key),
            None => Ok(identity::read_key(&path)?),
        }
    }
}

//! Forms the Raft group, and ensures that this happens only once.
//!
//! Founders with empty disks form the Raft group. If a majority did that a second time after losing their
//! disks, they would start a second ledger under the same cluster id. Three guards prevent it:
//!
//! 1. A node records the id of its disk next to its key ([`RunRecord`]), and refuses to start with another
//!    disk.
//! 2. A founder with an empty log first contacts the other founders, and stops if one knows it with another
//!    disk ([`FoundingGuard`]).
//! 3. A founder with an empty log needs the [permit](config::identity::has_permit) that was made with its
//!    key, and which its first log entry uses up. Without that, it neither forms the group nor votes, but
//!    still follows a leader.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use causes::{Command, Message, message};
use config::identity::PERMIT;
use futures::future::join_all;
use ledger::NodeId;
use raft::{Disk, PeerAddr, Rejection, Replica};

use crate::runtime::notices::Notices;

/// The directory of the record: an empty file named `<group id>-<disk id>`.
const DIR: &str = "has-run";
const READ_ONLY: [io::ErrorKind; 2] = [io::ErrorKind::PermissionDenied, io::ErrorKind::ReadOnlyFilesystem];
/// How long a founder tries to reach all the others before it goes ahead without them.
const WAIT_FOR_ALL: Duration = Duration::from_secs(3);
/// The delay between two attempts to reach a founder.
const RETRY: Duration = Duration::from_millis(20);

/// The topic of the notice that a node waits for a leader, because it has no permit.
const NO_PERMIT: &str = "no permit";

/// The recovery instructions for a node that has lost its disk.
pub(crate) fn lost_disk_remedy(node: NodeId) -> Message {
    message!(
        "If the disk was only moved or unmounted, put it back. If the other nodes have a leader or can elect one, replace this node: \
         `{remove}`, then `{add}` with a new id. Only if a majority has lost its data, run \
         `{recover}`";
        remove = Command::new("member remove").option("id", node),
        add = Command::new("member add"),
        recover = Command::new("recover")
    )
}

fn no_permit(node: NodeId) -> Message {
    message!(
        "node {node} has no data and no permit to found the cluster, so it waits for the other nodes' leader. If the cluster has run \
         before and a majority has lost its data, stop all nodes and run `{recover}`. Only if it has never run, start the \
         founders with --accept new-cluster";
        recover = Command::new("recover")
    )
}

/// A record of the disk that a node has run with in one generation. Stored outside that disk.
#[derive(Clone)]
pub(crate) struct RunRecord {
    pub(crate) home: Arc<dyn Disk>,
    pub(crate) group: [u8; 32],
}

impl RunRecord {
    fn path(&self, disk: u128) -> String {
        format!("{DIR}/{}-{disk:032x}", hex::encode(self.group))
    }

    /// The id of the disk; `None` if the node has never run in this generation.
    pub(crate) async fn read(&self) -> io::Result<Option<u128>> {
        let names = match self.home.list(DIR).await {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            names => names?,
        };
        let prefix = format!("{}-", hex::encode(self.group));
        let disk = |name: &String| u128::from_str_radix(name.strip_prefix(&prefix)?, 16).ok();
        Ok(names.iter().find_map(disk))
    }

    /// Records the disk. A failure is only logged: the directory of the keys may be read-only.
    pub(crate) async fn write(&self, disk: u128) {
        let writing = async {
            match self.read().await? {
                Some(known) if known == disk => {
                    // Rewrite the record, because the process that created it may have failed to sync it.
                    let is_record = |name: &str| name.split('-').all(|id| hex::decode(id).is_ok());
                    return match raft::rewrite_dir(&*self.home, DIR, is_record).await {
                        Err(error) if READ_ONLY.contains(&error.kind()) => Ok(()),
                        rewritten => rewritten,
                    };
                }
                Some(known) => self.home.rename(&self.path(known), &self.path(disk)).await?,
                None => {
                    self.home.create_dir(DIR).await?;
                    self.home.open(&self.path(disk), true).await?;
                }
            }
            self.home.sync_dir(DIR).await
        };
        if let Err(error) = writing.await {
            tracing::warn!(%error, "can't record that this node has run; it won't notice by itself if it loses its disk");
        }
    }

    /// Deletes the permit to found the cluster, if there is one. A failure is only logged, and the next start
    /// tries again.
    async fn use_up_permit(&self) {
        let deleting = async {
            match self.home.remove(PERMIT).await {
                Ok(()) => self.home.sync_dir("").await,
                Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
                Err(error) => Err(error),
            }
        };
        if let Err(error) = deleting.await {
            tracing::warn!(%error, "can't delete {PERMIT} beside this node's key; delete it, or it could found a second ledger");
        }
    }
}

/// Forms the group if this node is a founder, and watches for peers that reject the node.
pub(crate) struct FoundingGuard {
    pub(crate) replica: Replica,
    /// All founders, if this node is one and the cluster has never been recovered.
    pub(crate) founders: Option<BTreeMap<NodeId, PeerAddr>>,
    /// Whether the node started with an empty log.
    pub(crate) is_new: bool,
    /// Whether it is a founder without a permit.
    pub(crate) may_only_join: bool,
    pub(crate) record: Option<RunRecord>,
    pub(crate) notices: Notices,
}

impl FoundingGuard {
    /// Returns the reason why the node must stop, or `None` once the replica has stopped.
    pub(crate) async fn run(self) -> Option<Message> {
        let mut rejections = self.replica.rejections();
        let mut status = self.replica.watch_status();
        let mut founders = self.founders.as_ref().filter(|_| self.is_new);
        if let Some(founders) = founders {
            self.greet(founders).await;
        }
        if self.is_new && self.may_only_join {
            founders = None;
            let me = self.replica.status().id;
            self.notices.advise(NO_PERMIT, Some(no_permit(me)));
        }

        let mut awaits_entry = self.record.is_some() || self.may_only_join;
        loop {
            let current = rejections.borrow_and_update().clone();
            if let Some(reason) = self.judge(&current).await {
                tracing::error!(mentions = reason.logged_mentions(), "{reason}");
                return Some(reason);
            }
            if let Some(founders) = founders.take() {
                match self.replica.initialize(founders.clone()).await {
                    Ok(()) => {}
                    Err(raft::ChangeError::Stopped) => return None,
                    Err(error) => return Some(format!("can't form the group: {error}").into()),
                }
            }
            if awaits_entry && self.replica.status().last_log.is_some() {
                awaits_entry = false;
                self.note_first_entry().await;
            }

            let is_stopped = |status: &raft::Status| status.role == raft::Role::Stopped;
            let is_news =
                |status: &raft::Status| is_stopped(status) || (awaits_entry && status.last_log.is_some());
            tokio::select! {
                changed = rejections.changed() => changed.ok()?,
                news = status.wait_for(is_news) => if is_stopped(&*news.ok()?) {
                    return None;
                },
            }
        }
    }

    /// From now on, the cluster exists for this node, and an empty disk would be a loss.
    async fn note_first_entry(&self) {
        self.notices.set(NO_PERMIT, None);
        let Some(record) = &self.record else {
            return;
        };
        if self.is_new && self.may_only_join {
            record.write(self.replica.disk_id()).await;
        }
        record.use_up_permit().await;
    }

    /// Waits until every other founder has accepted or refused a hello, or for [`WAIT_FOR_ALL`]. Founders
    /// that lack a link with each other wait that long, which lets one that is linked to all win the first
    /// election.
    async fn greet(&self, founders: &BTreeMap<NodeId, PeerAddr>) {
        let me = self.replica.status().id;
        let greet = async |(peer, addr): (&NodeId, &PeerAddr)| {
            let unanswered = |error: io::Error| error.kind() != io::ErrorKind::PermissionDenied;
            while self.replica.greet(*peer, &addr.0).await.is_err_and(unanswered) {
                tokio::time::sleep(RETRY).await;
            }
        };
        let others = founders.iter().filter(|(peer, _)| **peer != me);
        if tokio::time::timeout(WAIT_FOR_ALL, join_all(others.map(greet)))
            .await
            .is_err()
        {
            tracing::info!("some founders are unreachable; forming the cluster with the others");
        }
    }

    /// Returns the reason why the node must stop, if these rejections require it.
    async fn judge(&self, rejections: &BTreeMap<NodeId, Rejection>) -> Option<Message> {
        let me = self.replica.status().id;
        let mut notice = None;
        for (peer, rejection) in rejections {
            // The peer prober decides about a removal, by comparing all members' reports.
            if *rejection == Rejection::Removed {
                continue;
            }
            let Rejection::LostDisk { known } = rejection else {
                return Some(message!(
                    "the cluster was recovered: node {peer} is in a later generation than this node's data. To rejoin as node {me}, \
                     copy generation.json from the machine that ran `{recover}` into the data directory, and move \
                     node-{me}/disk away";
                    recover = Command::new("recover")
                ));
            };
            let reason = message!(
                "node {peer} knows node {me} with another disk, so node {me} has lost its data. {remedy}";
                remedy = lost_disk_remedy(me)
            );
            // Only a node with an empty log stops, because a single faulty peer must not be able to stop a
            // working node.
            if self.is_new {
                if let Some(record) = &self.record {
                    record.write(*known).await;
                }
                return Some(reason);
            }
            notice = Some(reason);
        }
        self.notices.advise("lost disk", notice);
        None
    }
}

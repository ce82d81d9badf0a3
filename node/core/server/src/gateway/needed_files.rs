//! Keeps an action out of the log unless this node and a majority of the voters have the files that it needs.
//!
//! A node must load an entry's archived epochs before it applies that entry or any later one. One that can't
//! takes a snapshot of those that could, and only a majority can certify a snapshot.
//!
//! The whole file is checked, even if the epoch is cached or is only a part of it: a restart empties the
//! cache, and nodes fetch only whole files.

use std::collections::BTreeSet;

use futures::stream::{FuturesUnordered, StreamExt as _};
use ledger::{Action, Epoch, Ledger, NodeId};
use raft::{Attachment, AttachmentError, is_quorum};
use tokio::time::Instant;

use crate::archive::{attachment, is_own_file};
use crate::gateway::peer_protocol::{self, Request, Response};
use crate::gateway::{Gateway, RequestError};

/// What has been found for one request or wave.
#[derive(Default)]
pub(super) struct IntactFiles {
    /// The files that are intact on this node.
    own: BTreeSet<Attachment>,
    /// This node's files of the epochs that the voters have checked. Their other epochs aren't asked about.
    confirmed: BTreeSet<Attachment>,
}

impl Gateway {
    /// Makes sure that this node and a majority can load the archived epochs that an action needs.
    ///
    /// # Errors
    /// `FileLost` if no node can supply a file, and `Damaged` if it hasn't arrived by the deadline.
    pub(super) async fn check_needed_files(
        &self,
        action: &Action,
        intact: &mut IntactFiles,
        deadline: Instant,
    ) -> Result<(), RequestError> {
        let (epochs, files) = {
            let ledger = self.read_ledger().await;
            let epochs = ledger.needs_on_any_node(action);
            let mut files = archived_files(&ledger, &epochs);
            let groups = epochs.iter().filter_map(|epoch| ledger.group_of(*epoch));
            files.extend(groups.flat_map(|(files, _)| files).map(attachment));
            (epochs, files)
        };

        // This comes first, so that the voters can fetch from this node what they lack.
        self.check_own_files(&epochs, &mut intact.own, deadline).await?;

        if !files.is_subset(&intact.confirmed) {
            self.check_voters_files(&epochs, deadline).await?;
            intact.confirmed.extend(files);
        }
        Ok(())
    }

    /// Answers [`Request::CheckFiles`].
    pub(super) async fn check_files_for_peer(&self, epochs: Vec<u64>) -> Response {
        if let Some(file) = self.replica().awaited_file() {
            return Response::LostFile(Some(file));
        }

        let epochs = BTreeSet::from_iter(epochs.into_iter().flat_map(Epoch::new));
        let deadline = Instant::now() + self.replica().timing().read;
        match self
            .check_own_files(&epochs, &mut BTreeSet::new(), deadline)
            .await
        {
            Ok(()) => Response::LostFile(None),
            Err(AttachmentError::Damaged {
                name, is_lost: true, ..
            }) => Response::LostFile(Some(name)),
            Err(_) => Response::Busy,
        }
    }

    async fn check_own_files(
        &self,
        epochs: &BTreeSet<Epoch>,
        intact: &mut BTreeSet<Attachment>,
        deadline: Instant,
    ) -> Result<(), AttachmentError> {
        let attachments = self.inner.archive.attachments();

        // Hold the files under the ledger's lock, while it still refers to them.
        let (files, _held) = {
            let ledger = self.read_ledger().await;
            let files = &archived_files(&ledger, epochs) - &*intact;
            let held = attachments.hold(files.iter().map(|file| file.name.clone()));
            (files, held)
        };

        for file in files {
            attachments.ensure_intact(&file, deadline).await?;
            intact.insert(file);
        }
        Ok(())
    }

    /// Fails if a voter has lost a file, and no majority confirms that it has its own. Silence alone refuses
    /// nothing, because an absent majority commits nothing anyway.
    async fn check_voters_files(
        &self,
        epochs: &BTreeSet<Epoch>,
        deadline: Instant,
    ) -> Result<(), RequestError> {
        let replica = self.replica();
        let status = replica.status();
        let request = peer_protocol::encode(&Request::CheckFiles(
            epochs.iter().map(|epoch| epoch.get()).collect(),
        ));
        let timeout = replica.timing().read.min(deadline - Instant::now());

        let mut others = BTreeSet::from_iter(status.voters.iter().flatten().copied());
        others.remove(&status.id);
        let ask = |voter: NodeId| {
            let call = replica.call(voter, request.clone(), timeout);
            async move { (voter, call.await.ok()) }
        };
        let mut answers = FuturesUnordered::from_iter(others.into_iter().map(ask));

        let mut able = BTreeSet::from([status.id]);
        let mut refusal = None;
        while !is_quorum(&status.voters, &able) {
            let Some((voter, answer)) = answers.next().await else {
                return refusal.map_or(Ok(()), Err);
            };

            match answer.and_then(|bytes| peer_protocol::decode(&bytes)) {
                Some(Response::LostFile(None)) => {
                    able.insert(voter);
                }
                Some(Response::LostFile(Some(file))) if is_own_file(&file) => {
                    let what =
                        format!("lost on node {voter}, and no majority of the voters can do without it");
                    refusal = Some(RequestError::FileLost { file, what });
                }
                _ => {}
            }
        }
        Ok(())
    }
}

/// The files of those of these epochs that are archived.
fn archived_files(ledger: &Ledger, epochs: &BTreeSet<Epoch>) -> BTreeSet<Attachment> {
    let archived = epochs.iter().filter_map(|epoch| ledger.archived_epoch(*epoch));
    archived.flat_map(|(files, _)| files).map(attachment).collect()
}

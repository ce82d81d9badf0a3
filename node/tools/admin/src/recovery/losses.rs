//! Compares a recovery's source with every disk and running node that this host can see.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

use causes::Cause;
use ledger::crypto::digest::digest;
use ledger::{Action, Digest, Envelope, Genesis, Ledger, NodeId, PublicKey};
use protocol::response::node::status::Status;
use raft::offline::Image;
use serde::Serialize;

use super::kept::{Kept, fingerprint};
use super::revived::{Newer, RevivedKeys, Revocations};
use crate::disk_source;
use server::cluster::history::History;

/// How many of a disk's lost actions are put into words.
const MAX_DESCRIBED: usize = 5;

/// Words an action at a log index, given the ledger of its disk.
pub type Describe<'a> = dyn Fn(&Ledger, u64, &Envelope) -> String + 'a;

/// A node that has more than the source.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Holder {
    /// The node's id.
    pub node: NodeId,
    /// Its disk, unless it runs on another host.
    pub disk: Option<PathBuf>,
}

/// Actions that some nodes have, and the source lacks.
#[derive(Debug, Default, PartialEq, Eq, Serialize)]
pub struct LostActions {
    /// The nodes that have them, the newest first.
    pub holders: Vec<Holder>,
    /// How many of them can be listed.
    pub count: usize,
    /// The first of those, in words.
    pub first: Vec<String>,
    /// Whether the holders are newer by entries that can't be listed.
    pub has_unlisted: bool,
    /// A hash of the listed actions, by which disks with the same ones share a cause.
    #[serde(skip)]
    digest: Digest,
}

impl Cause for LostActions {
    const NAMES: &'static [&'static str] = &["lost-actions"];

    fn name(&self) -> &'static str {
        Self::NAMES[0]
    }
}

/// What a recovery would give up, as far as this host can see.
#[derive(Debug, Default)]
pub struct Losses {
    /// The lost actions, beginning with those of the newest disk.
    pub actions: Vec<LostActions>,
    /// The revocations among them.
    pub revived: Option<RevivedKeys>,
    /// The nodes whose disk or status was compared.
    pub asked: BTreeSet<NodeId>,
}

/// A recovery, and how to word what it lacks.
pub struct Comparison<'a> {
    /// The cluster's genesis.
    pub genesis: &'a Genesis,
    /// The source.
    pub kept: &'a Kept,
    /// The keys of the new voters.
    pub voters: BTreeMap<NodeId, PublicKey>,
    /// Words a lost action.
    pub describe: &'a Describe<'a>,
}

impl Comparison<'_> {
    /// Compares the source with these disks and running nodes. A disk that can't be opened counts as not asked.
    pub async fn with(&self, disks: &[PathBuf], running: &BTreeMap<NodeId, Status>) -> Losses {
        let mut images = Vec::new();
        for disk in disks {
            if let Ok((progress, image)) = disk_source::read(disk, self.genesis).await {
                images.push((progress, disk, image));
            }
        }
        images.sort_by_key(|(progress, ..)| std::cmp::Reverse(*progress));

        let mut losses = Losses::default();
        let mut revived = RevivedKeys::default();
        for ((generation, last, _), disk, image) in images {
            let holder = Holder {
                node: image.owner().node,
                disk: Some(disk.clone()),
            };
            match self.with_disk(disk, image, &mut revived).await {
                Ok(lost) => losses.add(holder, lost),
                // A disk that is too damaged to replay still shows where its log ends.
                Err(_) if last.is_some_and(|last| self.kept.ends_before(generation, last)) => {
                    losses.add(holder, LostActions::unlisted());
                }
                Err(_) => losses.add(holder, LostActions::default()),
            }
        }

        for (&node, status) in running {
            if self.kept.may_lack_actions_of(status) {
                losses.add(Holder { node, disk: None }, LostActions::unlisted());
            }
            losses.asked.insert(node);
        }

        if !revived.disks.is_empty() {
            losses.revived = Some(revived);
        }
        losses
    }

    async fn with_disk(
        &self,
        disk: &Path,
        image: Image,
        revived: &mut RevivedKeys,
    ) -> io::Result<LostActions> {
        let kept = self.kept;
        let history = History::read(image, self.genesis).await?;
        let ledger = history.ledger();
        let (Some(shared), Some(last)) = (kept.shared_with(&history), history.image().last()) else {
            return Ok(LostActions::default());
        };

        let confirmed = history.image().committed().unwrap_or(0);
        let mut lost = LostActions::default();
        let mut revocations = Revocations::default();
        let mut note = |index: u64, envelope: &Envelope| {
            if is_announcement(ledger, envelope) || kept.has_action(envelope, index <= confirmed) {
                return;
            }

            let fingerprint = fingerprint(envelope);
            lost.count += 1;
            lost.digest = digest("lost-actions", &[lost.digest.0, fingerprint.0].concat());
            if lost.first.len() < MAX_DESCRIBED {
                lost.first.push((self.describe)(ledger, index, envelope));
            }
            revocations.note(&envelope.action);
        };
        history
            .visit_actions(shared.min(kept.listed_after), &mut note)
            .await?;

        // Without a kept log, only the running digest tells whether a snapshot has further actions.
        let is_same_branch = kept.is_in_generation_of(&history) && shared == kept.cut;
        let may_be_ahead = !is_same_branch || kept.is_older_than(last);
        let has_other_snapshot = history.snapshot_index() > shared && history.snapshot_state() != kept.state;
        lost.has_unlisted = may_be_ahead && has_other_snapshot && !history.keeps_log();

        if !lost.is_empty() {
            let (_, last_index) = last;
            let newer = Newer {
                disk,
                ledger,
                revocations: &revocations,
                extends_source: may_be_ahead && shared == kept.cut && last_index >= kept.cut,
            };
            revived.add(&kept.rights, &self.voters, &newer);
        }
        Ok(lost)
    }
}

/// Whether a node has sent it about itself, and sends it again if necessary.
fn is_announcement(ledger: &Ledger, envelope: &Envelope) -> bool {
    match envelope.action {
        Action::KnowRules { .. } => true,
        Action::Endorse { .. } => ledger.is_node(&envelope.signer),
        _ => false,
    }
}

impl LostActions {
    /// Actions of which nothing is known but that the source may lack them.
    pub fn unlisted() -> LostActions {
        LostActions {
            has_unlisted: true,
            ..LostActions::default()
        }
    }

    fn is_empty(&self) -> bool {
        self.count == 0 && !self.has_unlisted
    }
}

impl Losses {
    /// Notes that a node was asked, and what only it has.
    fn add(&mut self, holder: Holder, mut lost: LostActions) {
        self.asked.insert(holder.node);
        if lost.is_empty() {
            return;
        }

        let is_alike =
            |known: &&mut LostActions| (known.digest, known.has_unlisted) == (lost.digest, lost.has_unlisted);
        if let Some(known) = self.actions.iter_mut().find(is_alike) {
            known.holders.push(holder);
            return;
        }
        lost.holders.push(holder);
        self.actions.push(lost);
    }
}

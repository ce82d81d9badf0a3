//! Disaster recovery: builds the first disk of a new generation from a backup or a survivor's disk.
//!
//! The *cut* is the last entry that the source knows to be committed. The lost majority may have acknowledged
//! or replaced later entries. Their requests are kept but applied after the recovery, so the old generation's
//! history is never extended.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use config::identity;
use ed25519_dalek::{Signer as _, SigningKey};
use ledger::checkpoint::{Anchor, Certificate, Context, DigestCache, RULES};
use ledger::log::generation::{Cosignatures, Lineage, Member, Recovery};
use ledger::{
    Action, Body, Digest, Entry, Genesis, Ledger, NodeId, PublicKey, Refusal, Signature, Timestamp,
};
use parking_lot::{Mutex, RwLock};
use raft::offline::Image;
use raft::{Capture, Disk, Payload, PeerAddr, Position, VerifyError};

use super::founding::RunRecord;
use crate::archive;
use crate::audit::kept_log::Contents;
use crate::audit::record::Record;
use crate::checkpoint::files::{Known, add_digests, check_files};
use crate::checkpoint::snapshot::{self, Snapshot, State};
use crate::gateway::copy_seen_version;

/// Why a recovery is not possible.
#[derive(Debug, thiserror::Error)]
pub enum RecoveryError {
    /// The source is damaged or can't be read, or the new disk can't be written.
    #[error(transparent)]
    Disk(#[from] io::Error),
    /// The source belongs to another cluster.
    #[error("it belongs to another cluster than genesis.json")]
    OtherCluster,
    /// The source doesn't contain the genesis.
    #[error("it holds no ledger: the cluster had not started when this was written")]
    Empty,
    /// The ledger refuses the recovery.
    #[error("the ledger refuses the recovery: {0}")]
    Refused(Refusal),
    /// The snapshot or one of its files is not what the voters certified.
    #[error("its snapshot is refused: {0}. Use another backup or node")]
    Snapshot(String),
}

/// The Raft group id of a generation.
pub fn group_id(genesis: &Genesis, lineage: &Lineage) -> [u8; 32] {
    raft::group_id(genesis.cluster().0, lineage.number(), lineage.id().0)
}

/// Whether the node with the directory `home` has ever run in this Raft group.
pub async fn has_run(home: Arc<dyn Disk>, group: [u8; 32]) -> io::Result<bool> {
    Ok(RunRecord { home, group }.read().await?.is_some())
}

/// Copies all that a recovery needs from a node's disk, which may be in use.
pub async fn back_up(from: Arc<dyn Disk>, to: Arc<dyn Disk>) -> io::Result<Image> {
    let image = raft::offline::copy(Arc::clone(&from), Arc::clone(&to)).await?;
    copy_seen_version(&*from, &*to).await?;
    Ok(image)
}

/// A disk's ledger at its cut.
pub struct Source {
    image: Image,
    ledger: Ledger,
    /// The log up to the ledger's last applied entry, if the cluster keeps it.
    kept: Option<Contents>,
    cut: u64,
    /// The entries after the cut that are applied in the new generation.
    tail: Vec<Entry>,
    warning: Option<&'static str>,
    /// The admins who proposed a recovery. The one whose recovery is carried out also signs the new
    /// generation's first snapshot.
    proposers: Mutex<BTreeMap<PublicKey, SigningKey>>,
}

impl Source {
    /// Checks the disk's snapshot and its files, and replays the log up to the cut.
    pub async fn load(image: Image, genesis: &Genesis) -> Result<Source, RecoveryError> {
        Source::load_knowing(image, genesis, Lineage::default()).await
    }

    /// [`Source::load`] for a caller that knows these recoveries to be genuine, even if their admins aren't
    /// endorsed.
    pub async fn load_knowing(
        image: Image,
        genesis: &Genesis,
        lineage: Lineage,
    ) -> Result<Source, RecoveryError> {
        raft::generation_of(&image.owner().group, &genesis.cluster().0).ok_or(RecoveryError::OtherCluster)?;
        let marked = image.committed().ok_or(RecoveryError::Empty)?;
        let warning = verify(&image, &Anchor::new(genesis.clone(), lineage)).await?;
        let mut tail = BTreeMap::new();
        for index in image.indexes().filter(|index| *index > marked) {
            if let Payload::App(bytes) = image.entry(index).await? {
                tail.extend(decode(index, &bytes)?.map(|entry| (index, entry)));
            }
        }
        // The stored commit index may lag. Nodes sign only committed blocks, so the cut advances to the
        // newest signed block of this log.
        let attestations = tail.iter().flat_map(|(at, entry)| match &entry.body {
            Body::Attestations { attestations } => {
                attestations.iter().filter(|signed| signed.index < *at).collect()
            }
            _ => Vec::new(),
        });
        let signed = attestations.map(|signed| (signed.index, signed.header)).max();
        let mut replayed = None;
        if let Some((index, header)) = signed.filter(|(index, _)| *index > marked) {
            let state = replay(&image, genesis, index).await?;
            replayed =
                (state.0.block(index).map(|block| block.digest) == Some(header)).then_some((index, state));
        }
        let (cut, (mut ledger, mut kept)) = match replayed {
            Some(replayed) => replayed,
            None => (marked, replay(&image, genesis, marked).await?),
        };
        if ledger.genesis().ok_or(RecoveryError::Empty)? != genesis {
            return Err(RecoveryError::OtherCluster);
        }

        let mut requests = Vec::new();
        for (index, mut entry) in tail.split_off(&(cut + 1)) {
            match &mut entry.body {
                // Signatures after the cut are still applied, because they may certify blocks before it.
                Body::Attestations { .. } => {
                    entry.at = Timestamp::ZERO;
                    ledger.apply(index, &entry);
                    keep(&mut kept, index, || {
                        Record::Entry(Payload::App(entry.encode().into()))
                    });
                }
                Body::Envelopes { envelopes } => {
                    envelopes.retain(|envelope| !changes_members(&envelope.action));
                    requests.push(entry);
                }
                _ => requests.push(entry),
            }
        }
        Ok(Source {
            image,
            ledger,
            kept,
            cut,
            tail: requests,
            warning,
            proposers: Mutex::default(),
        })
    }

    /// Why nothing proves that a majority of the voters computed the source's snapshot, if that is so.
    pub fn warning(&self) -> Option<&'static str> {
        self.warning
    }

    /// The ledger at the cut.
    pub fn ledger(&self) -> &Ledger {
        &self.ledger
    }

    /// The log up to the cut, if the cluster keeps it.
    pub fn kept_log(&self) -> Option<&Contents> {
        self.kept.as_ref()
    }

    /// The last log index that is kept.
    pub fn cut(&self) -> u64 {
        self.cut
    }

    /// The number of requests after the cut that are applied in the new generation.
    pub fn unconfirmed_requests(&self) -> usize {
        let requests = |entry: &Entry| match &entry.body {
            Body::Envelopes { envelopes } => envelopes.len(),
            _ => 0,
        };
        self.tail.iter().map(requests).sum()
    }

    /// Starts a generation with these members, in ascending order, and writes the disk of the member `node`
    /// to the empty disk `to`. The other members start with empty disks. `salt` must be random.
    pub async fn recover(
        self,
        members: Vec<Member>,
        (admin, salt): (&SigningKey, Digest),
        to: (NodeId, Arc<dyn Disk>),
    ) -> Result<(Recovery, Lineage), RecoveryError> {
        let recovery = self.propose(members, admin, salt);
        let lineage = self.carry_out(&recovery, Cosignatures::new(), to).await?;
        Ok((recovery, lineage))
    }

    /// The recovery with these members, signed by one admin.
    pub fn propose(&self, members: Vec<Member>, admin: &SigningKey, salt: Digest) -> Recovery {
        let ledger = &self.ledger;
        let mut recovery = Recovery {
            cluster: ledger.cluster(),
            parent: ledger.lineage().id(),
            salt,
            cut: self.cut,
            block: ledger.head().map_or(0, |block| block.header.index),
            head: ledger.head().map_or(Digest::ZERO, |block| block.digest),
            state: ledger.state(),
            members,
            admin: identity::public(admin),
            signature: Signature([0; 64]),
        };
        recovery.signature = Signature(admin.sign(&recovery.digest().0).to_bytes());
        self.proposers.lock().insert(recovery.admin, admin.clone());
        recovery
    }

    /// The second half of [`Source::recover`], for a recovery that further admins may have signed. From rules
    /// 4 on, its admin must have called [`Source::propose`] on this source.
    pub async fn carry_out(
        mut self,
        recovery: &Recovery,
        cosignatures: Cosignatures,
        (node, to): (NodeId, Arc<dyn Disk>),
    ) -> Result<Lineage, RecoveryError> {
        let ledger = &mut self.ledger;
        ledger
            .recover_jointly(recovery, &cosignatures)
            .map_err(RecoveryError::Refused)?;
        let mut index = ledger.applied().unwrap_or(0);
        keep(&mut self.kept, index, || {
            Record::Recovery(Box::new(recovery.clone()), cosignatures)
        });
        for entry in &self.tail {
            index += 1;
            apply(&self.image, ledger, index, entry).await?;
            keep(&mut self.kept, index, || {
                Record::Entry(Payload::App(entry.encode().into()))
            });
        }
        let lineage = ledger.lineage();
        let group = group_id(ledger.genesis().ok_or(RecoveryError::Empty)?, &lineage);
        let voters = recovery.members.iter();
        let voters: BTreeMap<NodeId, PeerAddr> = voters
            .map(|member| (member.node, PeerAddr(member.peer.clone())))
            .collect();
        let state = if ledger.rules() >= RULES {
            self.certify(&recovery.admin, &Position::seed(index, voters.clone())?)
                .await?
        } else {
            snapshot::uncertified(ledger, self.kept)
        };
        self.image
            .seed(Arc::clone(&to), (group, node), voters, (index, state))
            .await?;

        // A member that is still down must not hold back the requests that it is known to read.
        copy_seen_version(self.image.disk(), &*to).await?;
        Ok(lineage)
    }

    /// The first snapshot of a generation. There is no majority to sign it, so the recovery's admin does.
    async fn certify(&mut self, admin: &PublicKey, position: &Position) -> io::Result<Capture> {
        let key = self.proposers.get_mut().remove(admin);
        let key = key.ok_or_else(|| {
            io::Error::other("the recovery's admin must sign the new snapshot: call `propose` first")
        })?;
        let ledger = Arc::new(RwLock::new(std::mem::take(&mut self.ledger)));
        let kept = self.kept.take().map(Mutex::new);
        add_digests(&ledger, kept.as_ref(), &self.image).await?;
        let ledger = ledger.read();
        let state = State::capture(&ledger, kept.map(Mutex::into_inner));
        let state = state.ok_or_else(|| io::Error::other("an archived epoch has no digest"))?;
        let digest = state.digest(&mut DigestCache::default());
        let message = Context::new(&ledger, position.digest()).message(digest);
        let signatures = [(*admin, Signature(key.sign(&message.0).to_bytes()))].into();
        Ok(state.certified(Certificate::new(digest, signatures, ledger.links().endorsements)))
    }
}

/// Checks a disk's snapshot and its files. Returns the [warning](Source::warning).
async fn verify(image: &Image, anchor: &Anchor) -> Result<Option<&'static str>, RecoveryError> {
    let Some((body, position)) = image.snapshot().await?.zip(image.position()) else {
        return Ok(None);
    };
    let snapshot = Snapshot::decode(&body).map_err(io::Error::other)?;
    snapshot
        .check(anchor, position)
        .map_err(RecoveryError::Snapshot)?;
    let Some(certificate) = &snapshot.certificate else {
        return Ok(Some("Its snapshot is from before rules 4 and has no certificate"));
    };
    // One party can invent a recovery that `generation.json` doesn't list, and with it the voters.
    let needs_admin = snapshot.ledger.links().recoveries.last().is_some_and(|recovery| {
        certificate.signatures.contains_key(&recovery.admin) || !anchor.lineage().0.contains(&recovery.link())
    });
    let warning = (needs_admin && anchor.genesis().is_joint())
        .then_some("Its snapshot's certificate depends on one admin's signature under an earlier recovery");
    match check_files(snapshot, image.attachments(), image, &Known::default()).await {
        Ok(_) => Ok(warning),
        Err(VerifyError::Unavailable(error)) => Err(error.into()),
        Err(invalid) => Err(RecoveryError::Snapshot(invalid.to_string())),
    }
}

/// Whether a recovery drops this action after its cut. The recovery names the members, and an unconfirmed
/// request must not change them again.
pub fn changes_members(action: &Action) -> bool {
    matches!(
        action,
        Action::RegisterNode { .. } | Action::PromoteNode { .. } | Action::RevokeNode { .. }
    )
}

/// Decodes an entry; `None` for bytes that every build refuses.
pub(super) fn decode(index: u64, bytes: &[u8]) -> io::Result<Option<Entry>> {
    match Entry::unknown_version(bytes) {
        Some(version) => Err(io::Error::other(format!(
            "log entry {index} has version {version}, which this build doesn't know: recover with the cluster's newer build"
        ))),
        None => Ok(Entry::decode(bytes).ok()),
    }
}

fn keep(kept: &mut Option<Contents>, index: u64, record: impl FnOnce() -> Record) {
    if let Some(kept) = kept {
        kept.push(index, &record());
    }
}

/// Returns the ledger and the kept log after the entry at `last`.
async fn replay(image: &Image, genesis: &Genesis, last: u64) -> io::Result<(Ledger, Option<Contents>)> {
    let (mut ledger, mut kept) = restore(image, genesis).await?;
    apply_log(image, &mut ledger, &mut kept, last).await?;
    Ok((ledger, kept))
}

/// Returns the ledger and the kept log of the snapshot, or empty ones.
pub(super) async fn restore(image: &Image, genesis: &Genesis) -> io::Result<(Ledger, Option<Contents>)> {
    Ok(match image.snapshot().await? {
        Some(bytes) => {
            let snapshot = Snapshot::decode(&bytes).map_err(io::Error::other)?;
            (snapshot.ledger, snapshot.kept)
        }
        None => (Ledger::new(), genesis.keeps_log().then(Contents::default)),
    })
}

/// Applies the entries after the snapshot, up to the one at `last`.
pub(super) async fn apply_log(
    image: &Image,
    ledger: &mut Ledger,
    kept: &mut Option<Contents>,
    last: u64,
) -> io::Result<()> {
    for index in image.indexes().take_while(|index| *index <= last) {
        let payload = image.entry(index).await?;
        keep(kept, index, || Record::Entry(payload.clone()));
        match payload {
            Payload::Blank => ledger.apply_blank(index),
            Payload::Membership(configs) => ledger.apply_membership(index, configs),
            Payload::App(bytes) => match decode(index, &bytes)? {
                Some(entry) => apply(image, ledger, index, &entry).await?,
                None => drop(ledger.apply_raw(index, &bytes)),
            },
        }
    }
    Ok(())
}

/// Loads the archived epochs that an entry needs, and applies it.
async fn apply(image: &Image, ledger: &mut Ledger, index: u64, entry: &Entry) -> io::Result<()> {
    for epoch in ledger.needs(entry) {
        let mut contents = Vec::new();
        for file in ledger.uncached_files(epoch).unwrap_or_default() {
            contents.push(image.attachment(&archive::attachment(file)).await?);
        }
        ledger.load(&archive::decode(epoch, ledger.bounds(), &contents)?);
    }
    ledger.apply(index, entry);
    Ok(())
}

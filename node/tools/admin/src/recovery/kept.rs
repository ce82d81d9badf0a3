//! What a recovery keeps, in enough detail to tell whether another node has more.
//!
//! The admins who sign a request don't have its source, so the request carries this description.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use ledger::crypto::digest::digest;
use ledger::log::generation::{Lineage, Recovery};
use ledger::{Digest, Envelope, Genesis};
use protocol::response::node::status::Status;
use serde::{Deserialize, Serialize};
use server::cluster::history::History;
use server::cluster::recovery::{Source, changes_members};

use super::error::Error;
use super::rights::Rights;
use crate::disk_source;
use crate::error::at;

/// A recovery's source, including the unconfirmed requests that the new generation applies.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Kept {
    lineage: Lineage,
    pub(super) cut: u64,
    /// The running digest at the cut.
    pub(super) state: Digest,
    /// The term and index of the last entry, if they are known.
    last_entry: Option<(u64, u64)>,
    /// The digests of all blocks from the first of these up to the cut, by their indexes.
    blocks: BTreeMap<u64, Digest>,
    /// The index after which `actions` is complete.
    pub(super) listed_after: u64,
    /// The first index of each action, by its [`fingerprint`].
    actions: BTreeMap<Digest, u64>,
    pub(super) rights: Rights,
}

/// Identifies an action wherever it is in a log. A retry has the same, even if it was signed again.
pub(super) fn fingerprint(envelope: &Envelope) -> Digest {
    let parts = [
        &envelope.signer.0[..],
        &envelope.nonce,
        &envelope.action_digest().0,
    ];
    digest("kept-action", &parts.concat())
}

impl Kept {
    /// Describes the source that was loaded from `disk`.
    pub async fn of(disk: &Path, source: &Source, genesis: &Genesis) -> Result<Kept, Error> {
        let (_, image) = disk_source::read(disk, genesis).await?;
        let history = History::read(image, genesis).await.map_err(at(disk))?;

        let listed_after = history.snapshot_index();
        let mut actions = BTreeMap::new();
        let mut note = |index, envelope: &Envelope| {
            actions.entry(fingerprint(envelope)).or_insert(index);
        };
        history
            .visit_actions(listed_after, &mut note)
            .await
            .map_err(at(disk))?;

        let ledger = source.ledger();
        let blocks = ledger.blocks(0, usize::MAX);
        Ok(Kept {
            lineage: ledger.lineage(),
            cut: source.cut(),
            state: ledger.state(),
            last_entry: history.image().last(),
            blocks: blocks.map(|block| (block.header.index, block.digest)).collect(),
            listed_after,
            actions,
            rights: Rights::of(history.ledger()),
        })
    }

    /// What the signed fields alone tell. `lineage` is the generation that the recovery is assumed to end.
    pub(super) fn of_signed(recovery: &Recovery, lineage: Lineage) -> Kept {
        let head = (recovery.block > 0).then_some((recovery.block, recovery.head));
        Kept {
            lineage,
            cut: recovery.cut,
            state: recovery.state,
            last_entry: None,
            blocks: BTreeMap::from_iter(head),
            listed_after: recovery.cut,
            actions: BTreeMap::new(),
            rights: Rights::default(),
        }
    }

    /// The same with only the newest block and the actions after the cut, which is small enough for a request.
    pub(super) fn abridged(mut self) -> Kept {
        self.blocks = BTreeMap::from_iter(self.blocks.pop_last());
        self.actions.retain(|_, index| *index > self.cut);
        self.listed_after = self.cut;
        self
    }

    /// Whether the source is in this generation, or in one that descends from it.
    pub fn continues(&self, lineage: &Lineage) -> bool {
        self.lineage.0.starts_with(&lineage.0)
    }

    /// Whether it agrees with the signed fields.
    pub(super) fn describes(&self, recovery: &Recovery) -> bool {
        let head = self.blocks.last_key_value();
        let head = head.map_or((0, Digest::ZERO), |(index, digest)| (*index, *digest));
        self.lineage.id() == recovery.parent
            && (self.cut, self.state) == (recovery.cut, recovery.state)
            && head == (recovery.block, recovery.head)
    }

    /// Whether the source makes up for another disk's action, which that disk may know to be confirmed.
    pub(super) fn has_action(&self, envelope: &Envelope, is_confirmed: bool) -> bool {
        let Some(index) = self.actions.get(&fingerprint(envelope)) else {
            return false;
        };

        // No source would keep a change of members that no disk has confirmed.
        let is_dropped = *index > self.cut && changes_members(&envelope.action);
        !(is_dropped && is_confirmed)
    }

    /// Whether a log of this generation that ends with this term and index may have entries that the source
    /// lacks. Otherwise Raft guarantees that the source has all of its committed ones.
    pub(super) fn is_older_than(&self, (term, index): (u64, u64)) -> bool {
        match self.last_entry {
            Some(own) => (term, index) > own,
            None => index > self.cut,
        }
    }

    /// Like [`Kept::is_older_than`], for a log of the generation with this number.
    pub(super) fn ends_before(&self, generation: u32, last_entry: (u64, u64)) -> bool {
        let own = self.lineage.number();
        generation > own || (generation == own && self.is_older_than(last_entry))
    }

    pub(super) fn is_in_generation_of(&self, history: &History) -> bool {
        history.ledger().lineage() == self.lineage
    }

    /// Whether a running node may have an action that the source lacks.
    pub(super) fn may_lack_actions_of(&self, status: &Status) -> bool {
        if status.generation.id.0 != self.lineage.id() {
            // A node without a log has nothing, whatever its generation.json says.
            return status.generation.number >= self.lineage.number() && status.last_entry.index > 0;
        }

        // Ticks, elections and signatures leave the running digest as it is.
        let last = status.last_entry;
        let has_same_actions = status.state.0 == self.state && last.index <= status.applied;
        !has_same_actions && self.is_older_than((last.term, last.index))
    }

    /// The last index up to which a disk's committed entries are the source's. `None` for a disk of a
    /// generation that an earlier recovery has ended, because that one has decided what was kept.
    pub(super) fn shared_with(&self, history: &History) -> Option<u64> {
        let ledger = history.ledger();
        let lineage = ledger.lineage();
        let pairs = self.lineage.0.iter().zip(&lineage.0);
        let generations = pairs.take_while(|(ours, theirs)| ours == theirs).count();

        // Two generations part where the first of them left their common ancestor.
        let our_branch = self.lineage.0.get(generations).map(|link| link.block);
        let their_branch = ledger
            .links()
            .recoveries
            .get(generations)
            .map(|recovery| recovery.cut);
        if our_branch.is_some() && their_branch.is_none() {
            return None;
        }
        let end = our_branch
            .into_iter()
            .chain(their_branch)
            .fold(self.cut, u64::min);

        // Within one generation, nodes that were started from old copies may have gone their own way.
        let confirmed = end.min(history.image().committed().unwrap_or(0));
        let first = self.blocks.keys().next().copied().unwrap_or(0);
        let ours = self
            .blocks
            .range(..=confirmed)
            .map(|(index, digest)| (*index, *digest));
        let theirs = ledger
            .blocks(first, usize::MAX)
            .map(|block| (block.header.index, block.digest));
        let ours = BTreeSet::from_iter(ours);
        let theirs = BTreeSet::from_iter(theirs.take_while(|(index, _)| *index <= confirmed));
        if ours == theirs {
            return Some(end);
        }
        Some(ours.intersection(&theirs).last().map_or(0, |(index, _)| *index))
    }
}

#[cfg(test)]
mod tests {
    use ledger::{Action, Epoch, PublicKey, Signature, Timestamp};

    use super::*;

    const CUT: u64 = 10;

    /// Whether a source that has an action at this index makes up for another disk's copy.
    fn has_action(action: &Action, index: u64, is_confirmed: bool) -> bool {
        let envelope = Envelope {
            signer: PublicKey([1; 32]),
            nonce: Default::default(),
            not_after: Timestamp::ZERO,
            action: action.clone(),
            signature: Signature([0; 64]),
        };
        let kept = Kept {
            lineage: Lineage::default(),
            cut: CUT,
            state: Digest::ZERO,
            last_entry: None,
            blocks: BTreeMap::new(),
            listed_after: 0,
            actions: BTreeMap::from([(fingerprint(&envelope), index)]),
            rights: Rights::default(),
        };
        kept.has_action(&envelope, is_confirmed)
    }

    #[test]
    fn the_unconfirmed_tail_makes_up_for_all_but_a_confirmed_change_of_members() {
        let seal = Action::SealEpoch {
            epoch: Epoch::new(7).expect("an epoch"),
            under: None,
        };
        assert!(has_action(&seal, CUT + 1, true));

        let removal = Action::RevokeNode { node: 3 };
        assert!(has_action(&removal, CUT, true));
        assert!(has_action(&removal, CUT + 1, false));
        assert!(!has_action(&removal, CUT + 1, true));
    }
}

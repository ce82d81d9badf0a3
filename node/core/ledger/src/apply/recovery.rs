//! Starts a new generation after a recovery.

use crate::base::units::Timestamp;
use crate::log::generation::{Cosignatures, GenerationProof, INDEX_GAP, Lineage, Recovery};
use crate::log::refusal::Refusal;
use crate::state::ledger::Ledger;

impl Ledger {
    /// Starts a new generation at the log index `cut + INDEX_GAP`: the recovery's members become the only
    /// members and voters.
    ///
    /// A recovery is not a log entry. It is applied offline, and the nodes of the new generation start from
    /// the resulting snapshot.
    ///
    /// # Errors
    /// No admin signed it, it was made for another state of the ledger, or a key is revoked or used twice.
    /// Nothing is changed then.
    pub fn recover(&mut self, recovery: &Recovery) -> Result<(), Refusal> {
        self.recover_jointly(recovery, &Cosignatures::new())
    }

    /// [`Ledger::recover`] with the signatures of further admins.
    ///
    /// # Errors
    /// As for [`Ledger::recover`], or fewer current admins signed than an admin action requires.
    pub fn recover_jointly(
        &mut self,
        recovery: &Recovery,
        cosignatures: &Cosignatures,
    ) -> Result<(), Refusal> {
        let genesis = self.genesis.as_ref().ok_or(Refusal::NoGenesis {})?;
        let signed = recovery
            .signers(cosignatures)
            .intersection(&self.access.admins)
            .count();
        let by_admin = self.access.admins.contains(&recovery.admin) && recovery.is_signed();
        if recovery.cluster != self.cluster || !by_admin || signed < self.access.threshold() {
            return Err(Refusal::NotAdmin {});
        }

        let index = recovery.cut.saturating_add(INDEX_GAP);
        let newest_block = self.chain.blocks.keys().next_back().copied().unwrap_or(0);
        let has_same_state = recovery.parent == self.lineage().id()
            && recovery.head == self.chain.head()
            && recovery.state == self.state
            && recovery.block == newest_block;
        let is_cut_valid = recovery.block <= recovery.cut
            && self
                .applied
                .is_some_and(|applied| (recovery.cut..index).contains(&applied));
        let are_members_valid =
            !recovery.members.is_empty() && recovery.members.is_sorted_by(|a, b| a.node < b.node);
        if !has_same_state || !is_cut_valid || !are_members_valid {
            // The signature covers a state that this ledger is not in.
            return Err(Refusal::BadSignature {});
        }

        // This is the last step that can fail, so it precedes all other changes.
        self.membership.replace(&recovery.members, &genesis.nodes)?;
        self.generations.recoveries.push(recovery.clone());
        self.void_books();
        self.begin(index, Timestamp::ZERO);
        Ok(())
    }

    /// The current generation.
    pub fn lineage(&self) -> Lineage {
        self.generations.lineage_at(u64::MAX)
    }

    /// The generation proof of the block at this log index; `None` in generation 0.
    pub fn generation_proof(&self, block: u64) -> Option<GenerationProof> {
        self.generations.generation_proof(block)
    }
}

//! Decides which block headers this node may sign; the pure logic of [`super::attestor`].
//!
//! The header is rebuilt from the seal digests that the balancing actor computed (Merkle root and count), the
//! cluster id and the previous verified header, and must equal the ledger's. Blocks arrive in log order.
//! Verification stops at the first mismatch.
//!
//! `state` and `voters` are copied from the ledger unverified. If only `state` is wrong, the node signs
//! headers that the quorum contradicts, which also raises its alarm.

use ledger::crypto::merkle;
use ledger::crypto::salt::BlockKey;
use ledger::log::block::Header;
use ledger::{ClusterId, Digest};
use shadow::mismatch;

/// The result of checking a recomputed block.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// The header matches the node's own result and may be signed.
    Verified(Header),
    /// The ledger differs from the node's own result, so an alarm must be raised.
    Contradicted { index: u64, message: String },
}

/// The attestor's core logic, which verifies block headers.
#[derive(Debug)]
pub(crate) struct Attestation {
    cluster: ClusterId,
    /// The digest of the last verified header.
    head: Digest,
    /// Blocks up to this index precede a snapshot or an actor's restart, and are left for other nodes to
    /// sign. The log's first entry creates no block.
    restored_index: u64,
    /// Set by the first mismatch, and never cleared.
    contradicted: bool,
}

impl Attestation {
    /// Creates the state for an empty chain.
    pub(crate) fn new(cluster: ClusterId) -> Self {
        Attestation {
            cluster,
            head: Digest::ZERO,
            restored_index: 0,
            contradicted: false,
        }
    }

    /// Restarts after the entry at `index` and the header with digest `head` (zeros before the first block).
    /// Late reports about earlier entries are not verified.
    pub(crate) fn restart(&mut self, index: u64, head: Digest) {
        self.restored_index = index;
        self.head = head;
    }

    /// Verifies the ledger's block header against the seals and the key that this node has recomputed. Returns
    /// `None` for a block that this node neither signs nor reports.
    pub(crate) fn verify(
        &mut self,
        header: Header,
        seals: &[Digest],
        key: Option<&BlockKey>,
    ) -> Option<Verdict> {
        if self.contradicted || header.index <= self.restored_index {
            return None;
        }

        let own = Header {
            cluster: self.cluster,
            index: header.index,
            count: u32::try_from(seals.len()).unwrap_or(u32::MAX),
            root: merkle::block_root(seals, key),
            previous: self.head,
            state: header.state,
            voters: header.voters,
        };
        if own != header {
            let message = format!("block {}: {}", header.index, mismatch::between(&own, &header));
            return self.contradict(header.index, message);
        }

        // Only a verified header becomes the head, so the next one must continue a chain that this node has
        // checked.
        self.head = header.digest();
        Some(Verdict::Verified(header))
    }

    /// Reports a mismatch with the ledger outside a block header.
    pub(crate) fn contradict(&mut self, index: u64, message: String) -> Option<Verdict> {
        // Report only the first mismatch; later ones are its consequences.
        if self.contradicted {
            return None;
        }

        self.contradicted = true;
        Some(Verdict::Contradicted { index, message })
    }
}

#[cfg(test)]
mod tests {
    use ledger::crypto::salt::Secret;

    use super::*;

    fn seal(n: u8) -> Digest {
        Digest([n; 32])
    }

    fn header(index: u64, previous: Digest, seals: &[Digest]) -> Header {
        Header {
            cluster: Digest([7; 32]),
            index,
            count: u32::try_from(seals.len()).expect("few"),
            root: merkle::root(seals),
            previous,
            state: seal(99),
            voters: seal(98),
        }
    }

    #[test]
    fn blocks_are_verified_from_the_genesis_or_from_a_restore_point() {
        let mut core = Attestation::new(Digest([7; 32]));
        let first = header(5, Digest::ZERO, &[seal(1), seal(2)]);
        let second = header(9, first.digest(), &[seal(3)]);
        for (header, seals) in [(&first, vec![seal(1), seal(2)]), (&second, vec![seal(3)])] {
            assert_eq!(
                core.verify(header.clone(), &seals, None),
                Some(Verdict::Verified(header.clone()))
            );
        }
        let mut later = Attestation::new(Digest([7; 32]));
        later.restart(6, first.digest());
        assert_eq!(later.verify(first, &[], None), None, "it is left to others");
        assert_eq!(
            later.verify(second.clone(), &[seal(3)], None),
            Some(Verdict::Verified(second))
        );
    }

    #[test]
    fn a_salted_block_is_verified_only_with_its_own_key() {
        let secret = Secret::default();
        let salted = Header {
            root: merkle::block_root(&[seal(1)], Some(&secret.block_key(5))),
            ..header(5, Digest::ZERO, &[seal(1)])
        };
        let is_verified = |key: Option<BlockKey>| {
            let verdict = Attestation::new(Digest([7; 32])).verify(salted.clone(), &[seal(1)], key.as_ref());
            matches!(verdict, Some(Verdict::Verified(_)))
        };

        let keys = [Some(secret.block_key(5)), Some(secret.block_key(6)), None];
        assert_eq!(keys.map(is_verified), [true, false, false]);
    }

    #[test]
    fn nothing_is_verified_after_a_contradiction() {
        let wrong = header(5, Digest::ZERO, &[seal(1), seal(2)]);
        let next = header(9, wrong.digest(), &[seal(3)]);
        for seals in [
            vec![],
            vec![seal(1)],
            vec![seal(2), seal(1)],
            vec![seal(1), seal(3)],
        ] {
            let mut core = Attestation::new(Digest([7; 32]));
            let verdict = core.verify(wrong.clone(), &seals, None);
            assert!(
                matches!(verdict, Some(Verdict::Contradicted { index: 5, .. })),
                "{verdict:?}"
            );
            assert_eq!(core.verify(next.clone(), &[seal(3)], None), None);
            assert_eq!(core.contradict(9, "it goes on".to_owned()), None);
        }
    }

    #[test]
    fn a_header_of_another_cluster_or_chain_is_not_verified() {
        let good = header(5, Digest::ZERO, &[seal(1)]);
        for bad in [
            Header {
                cluster: seal(1),
                ..good.clone()
            },
            Header {
                previous: seal(1),
                ..good.clone()
            },
            Header {
                count: 2,
                ..good.clone()
            },
            Header {
                root: seal(1),
                ..good
            },
        ] {
            let verdict = Attestation::new(Digest([7; 32])).verify(bad, &[seal(1)], None);
            assert!(
                matches!(verdict, Some(Verdict::Contradicted { .. })),
                "{verdict:?}"
            );
        }
    }
}

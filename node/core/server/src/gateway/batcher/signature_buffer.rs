//! Buffers block signatures on the leader until they certify a block.
//!
//! A block then costs one extra log entry and sync instead of one per signer; later signatures are dropped.
//! Without a quorum they are proposed after [`MAX_DELAY`] anyway. Signatures are verified only when applied,
//! so an invalid one just flushes the buffer early.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ledger::base::canonical::Canonical;
use ledger::log::block::Attestation;
use ledger::{Ledger, NodeId};
use tokio::time::Instant;

use crate::gateway::offer::{Answers, Offer};

/// The maximum time that signatures are buffered while waiting for more.
const MAX_DELAY: Duration = Duration::from_millis(50);

/// A buffer of offers that contain only signatures.
#[derive(Default)]
pub(super) struct Signatures {
    /// The offers, each with the index of the newest block that it signs.
    offers: Vec<(u64, Offer)>,
    /// The signing nodes, by block index.
    signers: BTreeMap<u64, BTreeSet<NodeId>>,
    /// The arrival time of the oldest buffered signature.
    since: Option<Instant>,
}

impl Signatures {
    pub(super) fn add(&mut self, offer: Offer) {
        let signed = offer.attestations.iter();
        let mut newest = 0;
        for Attestation { node, index, .. } in signed.flat_map(|bytes| Attestation::from_bytes(bytes)) {
            self.signers.entry(index).or_default().insert(node);
            newest = newest.max(index);
        }

        self.since.get_or_insert_with(Instant::now);
        self.offers.push((newest, offer));
    }

    pub(super) fn is_empty(&self) -> bool {
        self.offers.is_empty()
    }

    /// The deadline for proposing the buffered signatures.
    pub(super) fn wait_until(&self) -> Instant {
        self.since.unwrap_or_else(Instant::now) + MAX_DELAY
    }

    /// On the leader: returns the waiters whose blocks are already certified, and the offers to propose now
    /// because they complete a certificate or have waited long enough.
    pub(super) fn sort_out(&mut self, ledger: &Ledger) -> (Answers, Option<Vec<Offer>>) {
        let certified = ledger.certified();
        let needless = self
            .offers
            .extract_if(.., |(newest, _)| Some(*newest) <= certified);
        let needless = needless.map(|(_, offer)| offer.answer).collect();
        self.signers.retain(|index, _| Some(*index) > certified);

        if self.offers.is_empty() {
            self.since = None;
            return (needless, None);
        }

        let completes_certificate = |(index, signers): (&u64, &BTreeSet<NodeId>)| {
            ledger.block(*index).is_some_and(|block| {
                let signers = block.signatures.keys().chain(signers).copied().collect();
                block.voters.certified_by(&signers)
            })
        };
        let due = self.wait_until() <= Instant::now() || self.signers.iter().rev().any(completes_certificate);
        (needless, due.then(|| self.take()))
    }

    /// Removes and returns all offers.
    pub(super) fn take(&mut self) -> Vec<Offer> {
        let Signatures { offers, .. } = std::mem::take(self);
        offers.into_iter().map(|(_, offer)| offer).collect()
    }
}

#[cfg(test)]
mod tests {
    use ed25519_dalek::{Signer as _, SigningKey};
    use ledger::{Action, Body, Entry, Epoch, PublicKey, Settlement, Signature, Timestamp, Wh};
    use tokio::sync::oneshot;

    use super::*;
    use crate::gateway::sign_envelope;
    use crate::testing::Founders;

    fn key(of: NodeId) -> SigningKey {
        SigningKey::from_bytes(&[u8::try_from(of).expect("few nodes"); 32])
    }

    /// A ledger of three nodes, with a block.
    struct Sealed {
        ledger: Ledger,
        block: u64,
    }

    impl Sealed {
        fn new() -> Self {
            let founders = Founders {
                nodes: 3,
                admin: 4,
                gateway: 4,
            };
            let epoch = Epoch::new(7).expect("an epoch");
            let settle = Action::Settle {
                settlements: vec![Settlement {
                    meter: "roof".try_into().expect("a name"),
                    epoch,
                    consumption: Wh::ZERO,
                    label: "virtual_1".try_into().expect("a label"),
                    co2eq: ledger::GramsCo2::ZERO,
                    autoseal: None,
                }],
            };
            let seal = Action::SealEpoch { epoch, under: None };
            let mut sealed = Sealed {
                ledger: Ledger::new(),
                block: 2,
            };
            sealed.apply(1, Body::founding(founders.genesis()));
            let cluster = sealed.ledger.cluster();
            let envelopes = [(1, settle), (2, seal)]
                .map(|(nonce, action)| sign_envelope(&key(4), cluster, [nonce; 16], Timestamp::ZERO, action));
            let envelopes = envelopes.to_vec();
            sealed.apply(2, Body::Envelopes { envelopes });
            assert!(sealed.ledger.block(2).is_some(), "it sealed");
            sealed
        }

        fn apply(&mut self, index: u64, body: Body) {
            let at = Timestamp::ZERO;
            self.ledger.apply(index, &Entry { at, body });
        }

        fn signed(&self, node: NodeId) -> Attestation {
            let header = &self.ledger.block(self.block).expect("a block").header;
            let public = PublicKey(key(node).verifying_key().to_bytes());
            let signature = key(node).sign(header.signing_input(&public).as_bytes());
            Attestation {
                node,
                index: self.block,
                header: header.digest(),
                signature: Signature(signature.to_bytes()),
            }
        }

        fn offer(&self, node: NodeId) -> Offer {
            Offer {
                envelopes: Vec::new(),
                attestations: vec![self.signed(node).to_bytes().into()],
                forwarded: true,
                answer: oneshot::channel().0,
            }
        }
    }

    /// The numbers of released waiters and of offers to propose.
    fn sort_out(signatures: &mut Signatures, ledger: &Ledger) -> (usize, usize) {
        let (needless, due) = signatures.sort_out(ledger);
        (needless.len(), due.map_or(0, |due| due.len()))
    }

    #[tokio::test(start_paused = true)]
    async fn a_quorum_of_signatures_is_proposed_together_and_later_ones_are_dropped() {
        let mut sealed = Sealed::new();
        let mut signatures = Signatures::default();
        signatures.add(sealed.offer(1));
        assert_eq!(
            sort_out(&mut signatures, &sealed.ledger),
            (0, 0),
            "one alone waits"
        );
        signatures.add(sealed.offer(2));
        assert_eq!(
            sort_out(&mut signatures, &sealed.ledger),
            (0, 2),
            "two of three certify"
        );
        signatures.add(sealed.offer(3));
        assert_eq!(
            sort_out(&mut signatures, &sealed.ledger),
            (0, 0),
            "the two are not applied yet"
        );
        let attestations = [1, 2].map(|node| sealed.signed(node)).to_vec();
        sealed.apply(3, Body::Attestations { attestations });
        assert_eq!(sort_out(&mut signatures, &sealed.ledger), (1, 0));
        assert!(signatures.is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn an_offer_is_dropped_only_once_all_its_blocks_are_certified() {
        for place in [0, 1] {
            let mut sealed = Sealed::new();
            let mut signatures = Signatures::default();
            let mut both = sealed.offer(3);
            let later = Attestation {
                index: sealed.block + 7,
                ..sealed.signed(3)
            };
            both.attestations.insert(place, later.to_bytes().into());
            signatures.add(both);
            let attestations = [1, 2].map(|node| sealed.signed(node)).to_vec();
            sealed.apply(3, Body::Attestations { attestations });
            assert_eq!(sort_out(&mut signatures, &sealed.ledger), (0, 0));
            assert!(!signatures.is_empty());
        }
    }

    #[tokio::test(start_paused = true)]
    async fn signatures_are_proposed_after_the_timeout_and_logged_ones_count_towards_the_quorum() {
        let mut sealed = Sealed::new();
        let mut signatures = Signatures::default();
        signatures.add(sealed.offer(1));
        tokio::time::sleep_until(signatures.wait_until()).await;
        assert_eq!(
            sort_out(&mut signatures, &sealed.ledger),
            (0, 1),
            "nobody else signs"
        );
        let attestations = vec![sealed.signed(1)];
        sealed.apply(3, Body::Attestations { attestations });
        signatures.add(sealed.offer(3));
        assert_eq!(
            sort_out(&mut signatures, &sealed.ledger),
            (0, 1),
            "with the first one it is enough"
        );
    }
}

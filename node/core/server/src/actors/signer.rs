//! Signs verified headers and gets the signatures into the log.
//!
//! - Only headers that this node verified are signed, in chain order, so the newest record covers its ancestors.
//! - The last header of a batch is durable ([`LastSigned`]) before any of its signatures is sent. If that write fails, the node
//!   stops.
//! - After a start, the recorded header must be in this node's chain. Otherwise the disk was swapped, and an alarm is raised.
//! - The ledger leaves its chain only through a snapshot, and only after an alarm, which ends all signing.
//! - A signature is offered again until the ledger has it or the block is certified without it.

use std::time::Duration;

use ed25519_dalek::SigningKey;
use ledger::base::canonical::Canonical;
use ledger::crypto::jws::thumbprint;
use ledger::log::block::{Attestation, Header};
use ledger::{NodeId, PublicKey, Signature};
use tokio::sync::{mpsc, watch};

use crate::fault_injection::byzantine::{self, ByzantineConfig};
use crate::gateway::{Backend as _, Gateway};
use crate::keys::last_signed::{LastSigned, Signed, SignedRange};
use crate::runtime::alarm::Alarms;

/// The maximum number of signatures per offer.
const BATCH: usize = 1024;
/// The delay before retrying an offer that found no leader.
const PAUSE: Duration = Duration::from_millis(100);

/// The signer's state and dependencies.
pub(crate) struct Signer {
    pub(crate) node: NodeId,
    pub(crate) key: SigningKey,
    pub(crate) record: LastSigned,
    pub(crate) verified: mpsc::UnboundedReceiver<Header>,
    pub(crate) gateway: Gateway,
    pub(crate) alarms: Alarms,
    pub(crate) signed: watch::Sender<Option<SignedRange>>,
    /// For demonstrations: makes the signer misbehave.
    pub(crate) falsify: Option<ByzantineConfig>,
}

impl Signer {
    /// Runs until the attestor is gone, an alarm is raised, or the disk fails.
    pub(crate) async fn run(mut self) {
        let mut alarmed = self.alarms.watch();
        tokio::select! {
            _ = alarmed.wait_for(|raised| *raised) => {}
            () = self.sign_all() => {}
        }
    }

    async fn sign_all(&mut self) {
        // Catch up with the log first, because it may already contain this node's signatures for the replayed blocks.
        if self.gateway.wait_ready().await.is_err() {
            return;
        }
        let mut own = None;
        if let Some(last) = self.record.last() {
            let known = self
                .gateway
                .ledger()
                .read()
                .block(last.index)
                .map(|block| block.digest);
            if known != Some(last.header) {
                self.alarms.raise(
                    last.index,
                    format!(
                        "this node signed header {}, but its ledger has {known:?} there",
                        last.header
                    ),
                );
                return;
            }
            own = Some(SignedRange::of(&last));
            self.signed.send_replace(own);
        }
        let mut headers = Vec::new();
        let mut was_unregistered = false;
        // Check the alarm after receiving, because the headers may be from after it.
        while self.verified.recv_many(&mut headers, BATCH).await > 0 && !self.alarms.raised() {
            let Some(last) = headers.last() else { continue };
            // Signatures with an unregistered key are ignored, so warn the operator once.
            let known = self.gateway.ledger().read().node_keys().get(&self.node).copied();
            let is_unregistered = known.is_some_and(|known| known != self.public());
            if is_unregistered && !was_unregistered {
                tracing::warn!(
                    signs_with = thumbprint(&self.public()),
                    registered = known.map(|known| thumbprint(&known)),
                    "this node's key is not the one registered for it: its signatures are ignored"
                );
            }
            was_unregistered = is_unregistered;
            let now = headers
                .iter()
                .fold(own, |own, header| Some(SignedRange::and(own, header)));
            let last = Signed {
                index: last.index,
                header: last.digest(),
                first: now.map_or(last.index, |own| own.first),
            };
            if self.record.last().is_none_or(|before| before.index < last.index)
                && let Err(error) = self.record.put(last).await
            {
                // This is a disk fault and not a wrong result, so stop the node instead of raising an alarm.
                tracing::error!(index = last.index, %error, "can't write the last-signed record");
                self.gateway.replica().disk_failed(&error);
                return;
            }
            own = now;
            let certified = self.gateway.ledger().read().certified();
            let signatures = headers
                .drain(..)
                .filter(|header| {
                    let is_needed = Some(header.index) > certified;
                    match is_needed {
                        true => tracing::debug!(index = header.index, "signed"),
                        false => tracing::debug!(
                            index = header.index,
                            "not signed, because it is certified already"
                        ),
                    }
                    is_needed
                })
                .flat_map(|header| byzantine::signed(self.falsify, header))
                .map(|header| self.sign(&header))
                .collect();
            self.signed.send_replace(own);
            self.place(signatures).await;
        }
    }

    fn public(&self) -> PublicKey {
        PublicKey(self.key.verifying_key().to_bytes())
    }

    fn sign(&self, header: &Header) -> Attestation {
        let public = self.public();
        let input = header.signing_input(&public);
        let signature = Signature::create(&self.key, input.as_bytes());
        Attestation {
            node: self.node,
            index: header.index,
            header: header.digest(),
            signature,
        }
    }

    /// Offers signatures until each is in the log or not needed any more.
    async fn place(&self, mut signatures: Vec<Attestation>) {
        loop {
            {
                let ledger = self.gateway.ledger().read();
                signatures.retain(|signed| {
                    ledger.block(signed.index).is_some_and(|block| {
                        // Submit only signatures that are still needed. A node that isn't among the block's voters submits none.
                        block.voters.contains(self.node)
                            && !block.certified
                            && !block.signatures.contains_key(&self.node)
                    })
                });
            }
            if signatures.is_empty() {
                return;
            }
            let offer = self.gateway.offer(
                Vec::new(),
                signatures.iter().map(|signed| signed.to_bytes().into()).collect(),
            );
            match offer.await {
                Ok(()) => return,
                Err(_) => tokio::time::sleep(PAUSE).await,
            }
        }
    }
}

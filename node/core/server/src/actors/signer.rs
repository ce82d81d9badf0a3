//! Signs verified headers and gets the signatures into the log.
//!
//! - Only headers that this node verified are signed, in chain order, so the newest record covers its
//!   ancestors.
//! - The last header of a batch is durable ([`LastSigned`]) before any of its signatures is sent. If that
//!   write fails, the node stops.
//! - After a start, the recorded header must be in this node's chain. Otherwise the disk was swapped, and an
//!   alarm is raised.
//! - The ledger leaves its chain only through a snapshot, and only after an alarm, which ends all signing.
//! - A signature is offered again until the ledger has it or the block is certified without it.

use std::io;
use std::time::Duration;

use ed25519_dalek::SigningKey;
use ledger::base::canonical::Canonical;
use ledger::crypto::jws::thumbprint;
use ledger::log::block::{Attestation, Header};
use ledger::{Ledger, NodeId, PublicKey, Signature};
use tokio::sync::{mpsc, watch};

use crate::base::seal_events::{SealEvent, SealObserver};
use crate::fault_injection::byzantine::{self, ByzantineConfig};
use crate::gateway::Gateway;
use crate::keys::last_signed::{LastSigned, Signed, SignedRange};
use crate::runtime::alarm::Alarms;

/// The maximum number of signatures per offer.
const MAX_BATCH: usize = 1024;
/// The delay before retrying an offer that found no leader.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// The signer's state and dependencies.
pub(crate) struct Signer {
    pub(crate) node: NodeId,
    pub(crate) key: SigningKey,
    pub(crate) record: LastSigned,
    pub(crate) verified: mpsc::UnboundedReceiver<Header>,
    pub(crate) gateway: Gateway,
    pub(crate) alarms: Alarms,
    pub(crate) seal_observer: SealObserver,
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
        // Catch up with the log first, because it may already contain this node's signatures for the replayed
        // blocks.
        if self.gateway.wait_ready().await.is_err() {
            return;
        }

        let mut range = None;
        if let Some(last) = self.record.last() {
            if let Err(message) = self.check_in_chain(&last) {
                self.alarms.raise(last.index, message);
                return;
            }
            range = Some(SignedRange::of(&last));
            self.signed.send_replace(range);
        }

        let mut was_unregistered = false;
        while let Some(headers) = self.next_batch().await {
            was_unregistered = self.warn_if_unregistered(was_unregistered);

            for header in &headers {
                range = Some(SignedRange::and(range, header));
            }

            // Record before signing. Otherwise a crash could make the node forget a signature that it has
            // already sent.
            if let Err(error) = self.record_newest(&headers, range).await {
                // This is a disk fault and not a wrong result, so stop the node instead of raising an alarm.
                self.gateway.replica().disk_failed(&error);
                return;
            }

            let signatures = self.sign_uncertified(headers);

            // Publish the range first, because submitting waits for as long as there is no leader.
            self.signed.send_replace(range);
            self.submit(signatures).await;
        }
    }

    /// Checks that the ledger has the header which this node signed last before it started. The error is the
    /// alarm's text.
    fn check_in_chain(&self, last: &Signed) -> Result<(), String> {
        let ledger = self.gateway.ledger().read();
        let known = ledger.block(last.index).map(|block| block.digest);
        if known == Some(last.header) {
            return Ok(());
        }

        Err(format!(
            "this node signed header {}, but its ledger has {known:?} there",
            last.header
        ))
    }

    /// Waits for headers that the attestor has verified. Returns `None` once the attestor is gone or an alarm
    /// is raised.
    async fn next_batch(&mut self) -> Option<Vec<Header>> {
        let mut headers = Vec::new();
        self.verified.recv_many(&mut headers, MAX_BATCH).await;

        // Check the alarm after receiving, because the headers may be from after it.
        if headers.is_empty() || self.alarms.raised() {
            return None;
        }
        Some(headers)
    }

    /// Warns the operator once if the ledger has another key for this node. Returns whether it has.
    fn warn_if_unregistered(&self, has_warned: bool) -> bool {
        let registered = self.gateway.ledger().read().node_keys().get(&self.node).copied();
        let is_unregistered = registered.is_some_and(|key| key != self.public());

        if is_unregistered && !has_warned {
            tracing::warn!(
                signs_with = thumbprint(&self.public()),
                registered = registered.map(|key| thumbprint(&key)),
                "this node's key is not the one registered for it: its signatures are ignored"
            );
        }
        is_unregistered
    }

    /// Makes the newest header of a batch durable. Its digest covers all earlier headers.
    async fn record_newest(&mut self, headers: &[Header], range: Option<SignedRange>) -> io::Result<()> {
        let Some(newest) = headers.last() else {
            return Ok(());
        };

        // A restarted node verifies old blocks again, and the record must not go back to them.
        if self.is_recorded(newest) {
            return Ok(());
        }

        let signed = Signed {
            index: newest.index,
            header: newest.digest(),
            first: range.map_or(newest.index, |range| range.first),
        };
        let result = self.record.put(signed).await;
        if let Err(error) = &result {
            tracing::error!(index = newest.index, %error, "can't write the last-signed record");
        }
        result
    }

    /// Whether the record on disk has this header or a later one.
    fn is_recorded(&self, header: &Header) -> bool {
        self.record.last().is_some_and(|last| last.index >= header.index)
    }

    /// Signs the headers whose blocks have no certificate yet.
    fn sign_uncertified(&self, headers: Vec<Header>) -> Vec<Attestation> {
        debug_assert!(
            headers.last().is_none_or(|newest| self.is_recorded(newest)),
            "a batch is recorded before it is signed"
        );

        let certified = self.gateway.ledger().read().certified();
        let mut signatures = Vec::new();
        for header in headers {
            let index = header.index;
            if certified.is_some_and(|certified| index <= certified) {
                tracing::debug!(index, "not signed, because it is certified already");
                continue;
            }

            // This yields just the header itself, unless the node was told to misbehave.
            for header in byzantine::signed(self.falsify, header) {
                signatures.push(self.sign(&header));
            }
            tracing::debug!(index, "signed");
            self.seal_observer.report(SealEvent::Signed { block: index });
        }
        signatures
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
    async fn submit(&self, mut signatures: Vec<Attestation>) {
        loop {
            // The block releases the ledger's lock before the offer waits.
            {
                let ledger = self.gateway.ledger().read();
                signatures.retain(|signature| self.is_needed(&ledger, signature));
            }
            if signatures.is_empty() {
                return;
            }

            let encoded = signatures
                .iter()
                .map(|signature| signature.to_bytes().into())
                .collect();
            match self.gateway.offer(Vec::new(), encoded).await {
                Ok(()) => return,
                Err(_) => tokio::time::sleep(RETRY_DELAY).await,
            }
        }
    }

    /// Whether a signature of this node would still count towards its block's certificate.
    fn is_needed(&self, ledger: &Ledger, signature: &Attestation) -> bool {
        let Some(block) = ledger.block(signature.index) else {
            return false;
        };

        let is_voter = block.voters.contains(self.node);
        is_voter && !block.certified && !block.signatures.contains_key(&self.node)
    }
}

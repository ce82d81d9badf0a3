//! Envelopes: an action with its signer, nonce, expiry and signature.

use crate::base::canonical::{Canonical, Encoder, canonical_struct};
use crate::base::units::Timestamp;
use crate::crypto::digest::{ClusterId, Digest};
use crate::crypto::key::{PublicKey, Signature};
use crate::log::action::Action;

/// The maximum lead of `not_after` over the ledger's time, in milliseconds.
pub const LIFETIME_MS: u64 = 15 * 60 * 1000;

/// 128 random bits chosen by the client.
pub type Nonce = [u8; 16];

/// Identifies an envelope across retries.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct EnvelopeRef {
    /// The signer's key.
    pub signer: PublicKey,
    /// Distinguishes the signer's envelopes.
    pub nonce: Nonce,
}

canonical_struct!(EnvelopeRef { signer, nonce });

impl std::fmt::Debug for EnvelopeRef {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}", self.signer, hex::encode(self.nonce))
    }
}

/// A signed action.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Envelope {
    /// The signer's key.
    pub signer: PublicKey,
    /// The nonce that deduplicates retries.
    pub nonce: Nonce,
    /// The expiry time.
    pub not_after: Timestamp,
    /// The requested action.
    pub action: Action,
    /// The signature over [`Envelope::signing_bytes`].
    pub signature: Signature,
}

canonical_struct!(Envelope {
    signer,
    nonce,
    not_after,
    action,
    signature
});

impl Envelope {
    /// The id by which a retry is recognized.
    pub fn id(&self) -> EnvelopeRef {
        EnvelopeRef {
            signer: self.signer,
            nonce: self.nonce,
        }
    }

    /// The signed bytes: `gridseal/envelope/v1\0`, then cluster, signer, nonce, not_after, action.
    pub fn signing_bytes(&self, cluster: ClusterId) -> Vec<u8> {
        signing_bytes(cluster, self.signer, self.nonce, self.not_after, &self.action)
    }

    /// Verifies the signer's signature for this cluster.
    pub fn verify(&self, cluster: ClusterId) -> bool {
        self.signer.verify(&self.signing_bytes(cluster), &self.signature)
    }

    /// The digest that distinguishes two actions with the same nonce. It covers only the action, so that a retry may carry a later
    /// `not_after`.
    pub fn action_digest(&self) -> Digest {
        self.action.digest()
    }
}

/// The bytes that a client signs; see [`Envelope::signing_bytes`].
pub fn signing_bytes(
    cluster: ClusterId,
    signer: PublicKey,
    nonce: Nonce,
    not_after: Timestamp,
    action: &Action,
) -> Vec<u8> {
    let mut out = Encoder::new();
    out.raw(b"gridseal/envelope/v1\0");
    cluster.encode(&mut out);
    signer.encode(&mut out);
    nonce.encode(&mut out);
    not_after.encode(&mut out);
    action.encode(&mut out);
    out.into_bytes()
}

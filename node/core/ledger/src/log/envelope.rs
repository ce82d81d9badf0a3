//! Envelopes: an action with its signer, nonce, expiry and signature.

use crate::base::canonical::{Canonical, Encoder, canonical_struct};
use crate::base::units::Timestamp;
use crate::crypto::digest::{ClusterId, Digest};
use crate::crypto::key::{CacheKey, PublicKey, Signature};
use crate::log::action::Action;
use ed25519_dalek::SigningKey;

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
    /// Signs an action for a cluster, and caches the signature as valid, so that this process need not verify
    /// it.
    pub fn sign(
        key: &SigningKey,
        cluster: ClusterId,
        nonce: Nonce,
        not_after: Timestamp,
        action: Action,
    ) -> Envelope {
        let signer = PublicKey(key.verifying_key().to_bytes());
        let message = signing_bytes(cluster, signer, nonce, not_after, &action);
        let fields = cached_fields(cluster, nonce, not_after, action.digest());
        let signature = Signature::create_cached(key, &message, CacheKey::Envelope(&fields));
        Envelope {
            signer,
            nonce,
            not_after,
            action,
            signature,
        }
    }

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
        self.verify_with(cluster, self.action_digest())
    }

    /// Like [`Envelope::verify`], for a caller that already has the
    /// [action's digest](Envelope::action_digest).
    pub(crate) fn verify_with(&self, cluster: ClusterId, action: Digest) -> bool {
        let fields = cached_fields(cluster, self.nonce, self.not_after, action);
        self.signer.verify_cached(
            CacheKey::Envelope(&fields),
            || self.signing_bytes(cluster),
            &self.signature,
        )
    }

    /// The digest that distinguishes two actions with the same nonce. It covers only the action, so that a
    /// retry may carry a later `not_after`.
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

/// Together with the signer, these determine the [`signing_bytes`].
fn cached_fields(cluster: ClusterId, nonce: Nonce, not_after: Timestamp, action: Digest) -> Vec<u8> {
    [&cluster.0[..], &nonce, &not_after.get().to_be_bytes(), &action.0].concat()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::units::Epoch;

    #[test]
    fn a_cached_signature_is_not_valid_for_any_other_field() {
        let (key, cluster) = (SigningKey::from_bytes(&[3; 32]), Digest([1; 32]));
        let seal = |epoch| Action::SealEpoch {
            epoch: Epoch::new(epoch).expect("an epoch"),
            under: None,
        };
        let signed = Envelope::sign(&key, cluster, [2; 16], Timestamp::ZERO, seal(7));
        assert!(
            key.verify_strict(&signed.signing_bytes(cluster), &signed.signature.0.into())
                .is_ok()
        );
        assert!(signed.verify(cluster));
        assert!(!signed.verify(Digest([9; 32])));
        let mut changed = vec![signed; 5];
        changed[0].signer = PublicKey([9; 32]);
        changed[1].nonce = [9; 16];
        changed[2].not_after = Timestamp::ZERO.plus(1);
        changed[3].action = seal(8);
        changed[4].signature.0[0] ^= 1;
        for envelope in changed {
            assert!(!envelope.verify(cluster), "{envelope:?}");
        }
    }
}

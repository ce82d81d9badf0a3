//! Ed25519 public keys and signatures.

mod verified;

use crate::base::canonical::{Canonical, DecodeError, Decoder, Encoder};
use crate::crypto::hex_text;
use ed25519_dalek::{Signer as _, SigningKey, VerifyingKey};
use std::cell::Cell;
use std::fmt;
pub(crate) use verified::CacheKey;

/// An Ed25519 public key as its 32 bytes. It need not be a valid point; such a key verifies nothing.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PublicKey(pub [u8; 32]);

/// An Ed25519 signature as its 64 bytes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Signature(pub [u8; 64]);

impl Signature {
    /// Signs `message`, and caches the signature as valid, so that this process need not verify it.
    pub fn create(key: &SigningKey, message: &[u8]) -> Signature {
        Signature::create_cached(key, message, CacheKey::Message(message))
    }

    /// Like [`Signature::create`]. `cache_key` must determine the message.
    pub(crate) fn create_cached(key: &SigningKey, message: &[u8], cache_key: CacheKey<'_>) -> Signature {
        let signature = Signature(key.sign(message).to_bytes());
        verified::or_else(
            &PublicKey(key.verifying_key().to_bytes()),
            cache_key,
            &signature,
            || true,
        );
        signature
    }
}

impl PublicKey {
    /// Verifies `signature` over `message` by the strict rules (no small-order keys, no malleable
    /// signatures), so that all implementations accept the same signatures.
    pub fn verify(&self, message: &[u8], signature: &Signature) -> bool {
        self.verify_cached(CacheKey::Message(message), || message, signature)
    }

    /// Like [`PublicKey::verify`], and needs the message only if `cache_key`, which must determine it, is not
    /// in the cache.
    pub(crate) fn verify_cached<M: AsRef<[u8]>>(
        &self,
        cache_key: CacheKey<'_>,
        message: impl FnOnce() -> M,
        signature: &Signature,
    ) -> bool {
        verified::or_else(self, cache_key, signature, || {
            self.decompress().is_some_and(|key| {
                key.verify_strict(
                    message().as_ref(),
                    &ed25519_dalek::Signature::from_bytes(&signature.0),
                )
                .is_ok()
            })
        })
    }

    /// The key's point on the curve, if it has one. Consecutive envelopes mostly have the same signer, so the
    /// last point is kept.
    fn decompress(&self) -> Option<VerifyingKey> {
        thread_local! {
            static LAST: Cell<Option<VerifyingKey>> = const { Cell::new(None) };
        }
        let known = LAST.get().filter(|last| *last.as_bytes() == self.0);
        let key = known.or_else(|| VerifyingKey::from_bytes(&self.0).ok());
        LAST.set(key);
        key
    }

    /// Verifies a signature ahead of time, so that [`PublicKey::verify`] finds it in the cache if it is
    /// valid.
    pub fn has_signed(&self, message: &[u8], signature: &Signature) {
        self.verify(message, signature);
    }

    /// Reads 64 hexadecimal digits.
    pub fn parse(text: &str) -> Option<PublicKey> {
        hex_text::decode(text).map(PublicKey)
    }
}

macro_rules! bytes_type {
    ($t:ident, $what:literal) => {
        impl fmt::Display for $t {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                hex_text::encode(&self.0, |text| f.write_str(text))
            }
        }

        impl fmt::Debug for $t {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                hex_text::encode(&self.0, |text| f.write_str(text))
            }
        }

        impl Canonical for $t {
            fn encode(&self, out: &mut Encoder) {
                out.raw(&self.0);
            }

            fn decode(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
                from.array().map($t)
            }
        }

        impl serde::Serialize for $t {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                hex_text::encode(&self.0, |text| serializer.serialize_str(text))
            }
        }

        impl<'de> serde::Deserialize<'de> for $t {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                hex_text::deserialize(deserializer, concat!("expected ", $what, " in hexadecimal")).map($t)
            }
        }
    };
}
bytes_type!(PublicKey, "a key of 32 bytes");
bytes_type!(Signature, "a signature of 64 bytes");

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_real_signature_is_cached_as_valid() {
        let secret = SigningKey::from_bytes(&[3; 32]);
        let (key, made_up) = (PublicKey(secret.verifying_key().to_bytes()), Signature([7; 64]));
        key.has_signed(b"ours", &made_up);
        assert!(!key.verify(b"ours", &made_up));

        let real = Signature::create(&secret, b"ours");
        assert!(
            verified::or_else(&key, CacheKey::Message(b"ours"), &real, || false),
            "it is cached"
        );
        assert!(secret.verify_strict(b"ours", &real.0.into()).is_ok());
        key.has_signed(b"another", &real);
        assert!(!key.verify(b"another", &real));
        assert!(!PublicKey([4; 32]).verify(b"ours", &real));
    }
}

//! A cache of valid signatures. An envelope is verified on arrival and again when it is applied, and a
//! header's signature with every proof; a hash costs a hundredth of a verification.
//!
//! The cache holds digests of key, signature and message together, so it changes no result. Invalid
//! signatures are not cached, so they can't evict valid ones.

use super::{PublicKey, Signature};
use crate::crypto::digest::{Digest, finish, hasher};
use std::sync::{Mutex, PoisonError};

/// The slots of the direct-mapped cache (512 KiB), which all nodes of a simulation share.
const PLACES: usize = 1 << 14;

static PLACED: Mutex<Vec<Digest>> = Mutex::new(Vec::new());

/// Identifies a signed message in the cache.
#[derive(Clone, Copy)]
pub(crate) enum CacheKey<'a> {
    /// The message itself.
    Message(&'a [u8]),
    /// An envelope's signed fields, with the action's digest in place of the action, so that a batch is not
    /// hashed once more.
    Envelope(&'a [u8]),
}

/// Calls `verify`, unless the signature is cached as valid.
pub(super) fn or_else(
    key: &PublicKey,
    message: CacheKey<'_>,
    signature: &Signature,
    verify: impl FnOnce() -> bool,
) -> bool {
    let (mut hash, bytes) = match message {
        CacheKey::Message(bytes) => (hasher("verified"), bytes),
        CacheKey::Envelope(bytes) => (hasher("verified-envelope"), bytes),
    };
    hash.update(key.0);
    hash.update(signature.0);
    hash.update(bytes);
    let name = finish(hash);
    let place = usize::from(u16::from_be_bytes([name.0[0], name.0[1]])) % PLACES;
    let known = PLACED
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .get(place)
        .is_some_and(|placed| *placed == name);
    if known {
        return true;
    }
    let good = verify();
    if good {
        let mut placed = PLACED.lock().unwrap_or_else(PoisonError::into_inner);
        placed.resize(PLACES, Digest::ZERO);
        placed[place] = name;
    }
    good
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn valid_signatures_are_cached_and_invalid_ones_are_not() {
        let (key, signature) = (PublicKey([1; 32]), Signature([2; 64]));
        let message = CacheKey::Message(b"a message");
        assert!(!or_else(&key, message, &signature, || false));
        assert!(or_else(&key, message, &signature, || true));
        assert!(or_else(&key, message, &signature, || unreachable!()));
        // A different key, signature or message misses the cache.
        assert!(!or_else(&PublicKey([3; 32]), message, &signature, || false));
        assert!(!or_else(&key, message, &Signature([3; 64]), || false));
        for other in [CacheKey::Message(b"another"), CacheKey::Envelope(b"a message")] {
            assert!(!or_else(&key, other, &signature, || false));
        }
    }
}

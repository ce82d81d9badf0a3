//! A cache of valid signatures. An envelope is verified on arrival and again when it is applied, and a header's signature
//! with every proof; a hash costs a hundredth of a verification.
//!
//! The cache holds digests of key, signature and message together, so it changes no result. Invalid signatures are not
//! cached, so they can't evict valid ones.

use super::{PublicKey, Signature};
use crate::crypto::digest::{Digest, finish, hasher};
use std::sync::{Mutex, PoisonError};

/// The slots of the direct-mapped cache (512 KiB), which all nodes of a simulation share.
const PLACES: usize = 1 << 14;

static PLACED: Mutex<Vec<Digest>> = Mutex::new(Vec::new());

/// Calls `verify`, unless the signature is cached as valid.
pub(super) fn or_else(
    key: &PublicKey,
    message: &[u8],
    signature: &Signature,
    verify: impl FnOnce() -> bool,
) -> bool {
    let mut hash = hasher("verified");
    hash.update(key.0);
    hash.update(signature.0);
    hash.update(message);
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
        assert!(!or_else(&key, b"a message", &signature, || false));
        assert!(or_else(&key, b"a message", &signature, || true));
        assert!(or_else(&key, b"a message", &signature, || unreachable!()));
        // A different key, signature or message misses the cache.
        assert!(!or_else(&PublicKey([3; 32]), b"a message", &signature, || false));
        assert!(!or_else(&key, b"a message", &Signature([3; 64]), || false));
        assert!(!or_else(&key, b"another", &signature, || false));
    }
}

//! Hashes of an epoch's statements as leaves of journals' Merkle trees. Each statement stands in two journals: while the whole epoch is closed,
//! its hash is kept for the second of them.

use crate::base::radix_map::Paged;
use crate::crypto::digest::Digest;
use crate::crypto::merkle;

/// Hashes by the statements' numbers, if they are kept.
#[derive(Clone, Debug, Default)]
pub struct Leaves(Option<Paged<Digest>>);

impl Leaves {
    /// Keeps those of one epoch.
    pub fn kept() -> Leaves {
        Leaves(Some(Paged::default()))
    }

    /// The hash of a statement, whose digest is only made if it is needed.
    pub fn of(&mut self, number: u32, digest: impl FnOnce() -> Digest) -> Digest {
        let known = self.0.as_ref().and_then(|kept| kept.get(number));
        if let Some(hash) = known {
            return *hash;
        }
        let hash = merkle::leaf(&digest());
        if let Some(kept) = &mut self.0 {
            *kept.entry(number) = hash;
        }
        hash
    }
}

//! A cache of the Merkle leaf hashes of an epoch's statements. Each statement is in two journals, so sealing
//! a whole epoch would otherwise hash it twice.

use crate::base::canonical::Encoder;
use crate::base::radix_map::RadixMap;
use crate::crypto::digest::{Digest, digest_each};
use crate::crypto::merkle;

/// The number of statements that are hashed as one batch.
const BATCH: usize = 1024;

/// Hashes by statement number. The default caches nothing.
#[derive(Clone, Debug, Default)]
pub(crate) struct LeafHashCache(Option<RadixMap<Digest>>);

impl LeafHashCache {
    /// An empty cache for one epoch.
    pub(crate) fn enabled() -> LeafHashCache {
        LeafHashCache(Some(RadixMap::default()))
    }

    pub(crate) fn is_enabled(&self) -> bool {
        self.0.is_some()
    }

    /// Stores a hash that the caller has already computed.
    pub(crate) fn insert(&mut self, number: u32, hash: Digest) {
        if let Some(kept) = &mut self.0 {
            *kept.entry(number) = hash;
        }
    }

    /// Hashes those of these statements that the cache lacks, in batches. A disabled cache does nothing.
    pub(crate) fn fill(
        &mut self,
        numbers: impl Iterator<Item = u32>,
        write_preimage: impl Fn(&u32, &mut Encoder),
    ) {
        let Some(kept) = &mut self.0 else { return };
        let mut missing: Vec<u32> = numbers.filter(|number| !kept.contains(*number)).collect();
        missing.sort_unstable();
        missing.dedup();
        for numbers in missing.chunks(BATCH) {
            let hashes = merkle::leaf_hashes(&digest_each(numbers, &write_preimage));
            for (number, hash) in numbers.iter().zip(hashes) {
                *kept.entry(*number) = hash;
            }
        }
    }

    /// The leaf hash of a statement. `digest` is called only on a cache miss.
    pub(crate) fn of(&mut self, number: u32, digest: impl FnOnce() -> Digest) -> Digest {
        let known = self.0.as_ref().and_then(|kept| kept.get(number));
        if let Some(hash) = known {
            return *hash;
        }
        let hash = merkle::leaf(&digest());
        self.insert(number, hash);
        hash
    }
}

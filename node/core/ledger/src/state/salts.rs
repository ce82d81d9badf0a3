//! The state from which rules 6 salt the leaves of blocks and the names of pending values.

use crate::base::canonical::{Canonical, DecodeError, Decoder, Encoder, canonical_struct};
use crate::base::chunks::Chunks;
use crate::crypto::digest::Digest;
use crate::crypto::salt::{BlockKey, Salt, Secret};
use std::collections::BTreeMap;

/// Empty before rules 6.
#[derive(Clone, Debug, Default)]
pub(crate) struct Salts {
    pub(crate) secret: Secret,
    pub(crate) blocks: BlockKeys,
    /// The salts of the pending actions that have an alias, by digest. An entry counts only while its action
    /// is pending.
    pub(crate) actions: BTreeMap<Digest, Salt>,
}

canonical_struct!(Salts {
    secret,
    blocks,
    actions
});

/// The keys of the salted blocks, in ascending order of their log indexes. Clones share their memory.
#[derive(Clone, Debug, Default)]
pub struct BlockKeys(Chunks<(u64, BlockKey)>);

impl BlockKeys {
    /// The key of the block at this log index; `None` if it was made before rules 6.
    pub fn get(&self, index: u64) -> Option<&BlockKey> {
        let (_, key) = self.0.search(&index, |(index, _)| *index)?;
        Some(key)
    }

    /// Adds the key of the newest block.
    pub(crate) fn push(&mut self, index: u64, key: BlockKey) {
        self.0.push((index, key));
    }
}

impl Canonical for BlockKeys {
    fn encode(&self, out: &mut Encoder) {
        out.count(self.0.len());
        self.0.iter().for_each(|entry| entry.encode(out));
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let mut keys = BlockKeys::default();
        for (index, key) in BTreeMap::decode(from)? {
            keys.push(index, key);
        }
        Ok(keys)
    }
}

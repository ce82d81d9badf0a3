//! The salts of rules 6, which keep a digest from confirming a guessed meter value.
//!
//! The ledger has no randomness, so every salt derives from the signatures of envelopes. Nobody can predict
//! another key's signature, and only those who hold the log, and so the values, ever see them all.

use crate::base::canonical::{Canonical, DecodeError, Decoder, Encoder};
use crate::crypto::digest::{Digest, digest_each, digest_of, digest_one, finish, hasher, write_domain};
use crate::crypto::hex_text;
use crate::crypto::key::Signature;
use std::fmt;

/// A hash chain over the signatures of all envelopes under rules 6. It must never appear in a response.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub struct Secret(Digest);

impl Secret {
    /// The secret after an entry whose envelopes have these signatures.
    #[must_use]
    pub fn after<'a>(self, signatures: impl Iterator<Item = &'a Signature>) -> Secret {
        let mut hash = hasher("secret");
        hash.update(self.0.0);
        for signature in signatures {
            hash.update(signature.0);
        }
        Secret(finish(hash))
    }

    /// The key of the block at this log index.
    pub fn block_key(&self, index: u64) -> BlockKey {
        BlockKey(digest_of("block-key", |out| {
            self.encode(out);
            index.encode(out);
        }))
    }
}

/// The source of one block's salts. A proof reveals a single salt, and never the key.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct BlockKey(Digest);

impl BlockKey {
    /// The salt of the leaf at this position.
    pub fn salt(&self, position: u32) -> Salt {
        Salt::of(digest_one(|out| self.write_preimage(position, out)))
    }

    /// The salts of the first `count` leaves, hashed as one batch.
    pub(crate) fn salts(&self, count: usize) -> impl Iterator<Item = Salt> {
        let positions: Vec<u32> = (0..).take(count).collect();
        let digests = digest_each(&positions, |position, out| self.write_preimage(*position, out));
        digests.into_iter().map(Salt::of)
    }

    /// These 53 bytes fit into one block of SHA-256, which a longer domain would not.
    fn write_preimage(&self, position: u32, out: &mut Encoder) {
        write_domain("salt", 1, out);
        out.raw(&self.0.0);
        out.raw(&position.to_be_bytes());
    }
}

/// The salt of a block's leaf, of a pending action or of a proposal. Written in lower-case hexadecimal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Salt(pub [u8; 16]);

impl Salt {
    fn of(digest: Digest) -> Salt {
        Salt(std::array::from_fn(|place| digest.0[place]))
    }

    /// The salt of a proposal, or of a pending action, whose first envelope has this signature.
    pub fn of_action(first: &Signature) -> Salt {
        Salt::of(digest_of("action-salt", |out| out.raw(&first.0)))
    }

    /// The name that stands for the digest of a pending action, or of proposed terms, with this salt.
    pub fn alias(&self, action: &Digest) -> Digest {
        digest_of("alias", |out| {
            action.encode(out);
            self.encode(out);
        })
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Secret").finish_non_exhaustive()
    }
}

impl fmt::Debug for BlockKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BlockKey").finish_non_exhaustive()
    }
}

impl Canonical for Secret {
    fn encode(&self, out: &mut Encoder) {
        self.0.encode(out);
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Digest::decode(from).map(Secret)
    }
}

impl Canonical for BlockKey {
    fn encode(&self, out: &mut Encoder) {
        self.0.encode(out);
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Digest::decode(from).map(BlockKey)
    }
}

impl Canonical for Salt {
    fn encode(&self, out: &mut Encoder) {
        out.raw(&self.0);
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        from.array().map(Salt)
    }
}

impl serde::Serialize for Salt {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        hex_text::encode(&self.0, |text| serializer.serialize_str(text))
    }
}

impl<'de> serde::Deserialize<'de> for Salt {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        hex_text::deserialize(deserializer, "expected 32 hexadecimal digits").map(Salt)
    }
}

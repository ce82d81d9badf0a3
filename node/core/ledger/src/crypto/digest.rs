//! SHA-256 digests with a domain prefix, so that values of different kinds never share a digest.

use crate::base::canonical::{Canonical, DecodeError, Decoder, Encoder};
use crate::crypto::hex_text;
use sha256::{LANES, Sha256};
use std::fmt;

/// A SHA-256 value. Written in lower-case hexadecimal everywhere.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Digest(pub [u8; 32]);

/// A cluster's id: the digest of its genesis.
pub type ClusterId = Digest;

impl Digest {
    /// The placeholder for a missing predecessor.
    pub const ZERO: Digest = Digest([0; 32]);

    /// Reads 64 hexadecimal digits.
    pub fn parse(text: &str) -> Option<Digest> {
        hex_text::decode(text).map(Digest)
    }
}

/// SHA-256 over `gridseal/<kind>/v1\0` and `bytes`.
pub fn digest(kind: &str, bytes: &[u8]) -> Digest {
    let mut hash = hasher(kind);
    hash.update(bytes);
    finish(hash)
}

/// The buffer size in bytes, enough for the prefix and content of nearly all frequently hashed values.
const ROOM: usize = 512;

/// The digest of the bytes that `fill` encodes. Prefix and content are hashed from one buffer in a single
/// call.
pub(crate) fn digest_of(kind: &str, fill: impl FnOnce(&mut Encoder)) -> Digest {
    digest_one(|out| {
        write_domain(kind, 1, out);
        fill(out);
    })
}

/// Writes the prefix with which a preimage begins. The version has a single digit.
pub(crate) fn write_domain(kind: &str, version: u8, out: &mut Encoder) {
    out.raw(b"gridseal/");
    out.raw(kind.as_bytes());
    out.raw(&[b'/', b'v', b'0' + version, 0]);
}

/// The digest of a preimage, which includes its prefix.
pub fn digest_one(write_preimage: impl FnOnce(&mut Encoder)) -> Digest {
    let mut out = Encoder::with_capacity(ROOM);
    write_preimage(&mut out);
    hash_and_clear(&mut out)
}

/// Like [`digest_one`] for each item, but hashes several at once on processors where that is faster.
pub fn digest_each<T>(items: &[T], write_preimage: impl Fn(&T, &mut Encoder)) -> Vec<Digest> {
    let mut digests = Vec::with_capacity(items.len());
    let mut out = Encoder::with_capacity(ROOM);
    if !sha256::prefers_batches() {
        for item in items {
            write_preimage(item, &mut out);
            digests.push(hash_and_clear(&mut out));
        }
        return digests;
    }
    for items in items.chunks(LANES) {
        let mut ranges = [const { 0..0 }; LANES];
        for (range, item) in ranges.iter_mut().zip(items) {
            *range = out.range_of(|out| write_preimage(item, out));
        }
        let preimages = ranges.map(|range| &out.as_bytes()[range]);
        digests.extend(sha256::digest_many(&preimages[..items.len()]).map(Digest));
        out.clear();
    }
    digests
}

fn hash_and_clear(out: &mut Encoder) -> Digest {
    let length = out.as_bytes().len();
    let (blocks, _) = out.pad_to((length + 9).next_multiple_of(64)).as_chunks_mut();
    let digest = Digest(sha256::digest_in_place(blocks, length));
    out.clear();
    digest
}

/// Creates a hasher initialized with the domain prefix of `kind`.
pub(crate) fn hasher(kind: &str) -> Sha256 {
    let mut hash = Sha256::new();
    hash.update(b"gridseal/");
    hash.update(kind.as_bytes());
    hash.update(b"/v1\0");
    hash
}

/// Finalizes a hasher and returns its digest.
pub(crate) fn finish(hash: Sha256) -> Digest {
    Digest(hash.finalize())
}

impl fmt::Display for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        hex_text::encode(&self.0, |text| f.write_str(text))
    }
}

impl fmt::Debug for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        hex_text::encode(&self.0, |text| f.write_str(text))
    }
}

impl Canonical for Digest {
    fn encode(&self, out: &mut Encoder) {
        out.raw(&self.0);
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        from.array().map(Digest)
    }
}

impl serde::Serialize for Digest {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        hex_text::encode(&self.0, |text| serializer.serialize_str(text))
    }
}

impl<'de> serde::Deserialize<'de> for Digest {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        hex_text::deserialize(deserializer, "expected 64 hexadecimal digits").map(Digest)
    }
}

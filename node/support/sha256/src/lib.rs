//! SHA-256 by the library that is faster on this processor.
//!
//! With SHA instructions that is `sha2`, which has the least overhead per message. Without them it is `ring`,
//! which has assembly where `sha2` falls back to portable code. With AVX2, hashing several messages at once
//! is faster still; see [`digest_many`].
//!
//! This crate is internal to GridSeal, and its interface may change in any release.

mod lanes;

use std::fmt;

use ring::digest::{Context, SHA256};
use sha2::Digest as _;

pub use lanes::LANES;

/// A digest that is being computed.
#[derive(Clone)]
pub struct Sha256(Backend);

#[derive(Clone)]
enum Backend {
    Sha2(sha2::Sha256),
    Ring(Context),
}

impl Sha256 {
    /// Starts an empty message.
    pub fn new() -> Sha256 {
        Sha256(if has_sha_instructions() {
            Backend::Sha2(sha2::Sha256::new())
        } else {
            Backend::Ring(Context::new(&SHA256))
        })
    }

    /// The digest of a whole message.
    pub fn digest(bytes: impl AsRef<[u8]>) -> [u8; 32] {
        digest(bytes.as_ref())
    }

    /// Appends to the message.
    pub fn update(&mut self, bytes: impl AsRef<[u8]>) {
        self.0.update(bytes.as_ref());
    }

    /// The digest of all that was appended.
    pub fn finalize(self) -> [u8; 32] {
        match self.0 {
            Backend::Sha2(hash) => hash.finalize().into(),
            Backend::Ring(hash) => to_array(&hash.finish()),
        }
    }
}

impl Backend {
    fn update(&mut self, bytes: &[u8]) {
        match self {
            Backend::Sha2(hash) => hash.update(bytes),
            Backend::Ring(hash) => hash.update(bytes),
        }
    }
}

impl Default for Sha256 {
    fn default() -> Sha256 {
        Sha256::new()
    }
}

impl fmt::Debug for Sha256 {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sha256").finish_non_exhaustive()
    }
}

fn digest(bytes: &[u8]) -> [u8; 32] {
    if has_sha_instructions() {
        sha2::Sha256::digest(bytes).into()
    } else {
        to_array(&ring::digest::digest(&SHA256, bytes))
    }
}

/// The digest of the first `length` bytes of `blocks`, whose remaining 9 to 72 bytes must be zeros.
///
/// This is for messages of a few blocks. With SHA instructions, copying those into a hasher costs as much as
/// hashing them.
#[inline]
pub fn digest_in_place(blocks: &mut [[u8; 64]], length: usize) -> [u8; 32] {
    if has_sha_instructions() {
        pad_and_compress(blocks, length)
    } else {
        digest(&blocks.as_flattened()[..length])
    }
}

/// Whether [`digest_many`] is faster on this processor than hashing the messages one by one.
pub fn prefers_batches() -> bool {
    !has_sha_instructions() && lanes::is_vectorized()
}

/// The digest of each message, in order. It is fastest if each run of [`LANES`] messages has similar lengths.
pub fn digest_many<'a>(messages: &'a [&[u8]]) -> impl Iterator<Item = [u8; 32]> + 'a {
    messages.chunks(LANES).flat_map(|messages| {
        let blocks = || messages.iter().map(|message| lanes::block_count(message));
        let fills_half = 2 * blocks().sum::<usize>() >= LANES * blocks().max().unwrap_or(0);
        let digests = if fills_half && uses_lanes() {
            lanes::digest(messages)
        } else {
            std::array::from_fn(|lane| messages.get(lane).map_or([0; 32], |message| digest(message)))
        };
        digests.into_iter().take(messages.len())
    })
}

/// Debug builds don't vectorize the lanes. This crate's tests use them anyway, and whichever library the
/// processor prefers.
#[inline]
fn uses_lanes() -> bool {
    cfg!(test) || (prefers_batches() && !cfg!(debug_assertions))
}

/// SHA-256's initial hash value.
const INITIAL: [u32; 8] = [
    0x6a09_e667,
    0xbb67_ae85,
    0x3c6e_f372,
    0xa54f_f53a,
    0x510e_527f,
    0x9b05_688c,
    0x1f83_d9ab,
    0x5be0_cd19,
];

#[inline]
fn pad_and_compress(blocks: &mut [[u8; 64]], length: usize) -> [u8; 32] {
    let bytes = blocks.as_flattened_mut();
    bytes[length] = 0x80;
    let bits = bytes.len() - 8;
    bytes[bits..].copy_from_slice(&(8 * length as u64).to_be_bytes());
    let mut state = INITIAL;
    sha2::block_api::compress256(&mut state, blocks);
    let mut digest = [0; 32];
    for (bytes, word) in digest.as_chunks_mut().0.iter_mut().zip(state) {
        *bytes = word.to_be_bytes();
    }
    digest
}

fn to_array(digest: &ring::digest::Digest) -> [u8; 32] {
    let mut bytes = [0; 32];
    bytes.copy_from_slice(digest.as_ref());
    bytes
}

#[inline]
fn has_sha_instructions() -> bool {
    cfg_select! {
        any(target_arch = "x86", target_arch = "x86_64") => { std::arch::is_x86_feature_detected!("sha") }
        target_arch = "aarch64" => { std::arch::is_aarch64_feature_detected!("sha2") }
        _ => { false }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_of_any_lengths_get_their_own_digests_when_hashed_together() {
        let bytes: Vec<u8> = (1..=u8::MAX).cycle().take(2_000).collect();
        for (shortest, step) in (0..200).flat_map(|shortest| [(shortest, 0), (shortest, 1), (shortest, 61)]) {
            let messages: Vec<&[u8]> = (0..shortest % 19)
                .map(|number| &bytes[number..][..shortest + step * (number * 7 % 19)])
                .collect();
            let expected: Vec<[u8; 32]> = messages.iter().map(Sha256::digest).collect();
            assert_eq!(Vec::from_iter(digest_many(&messages)), expected);
            // This covers the runs that are too short or too uneven for the lanes.
            for (messages, expected) in messages.chunks(LANES).zip(expected.chunks(LANES)) {
                assert_eq!(&lanes::digest(messages)[..messages.len()], expected);
            }
        }
    }

    #[test]
    fn full_runs_are_hashed_with_avx2_if_the_processor_has_it() {
        let messages = [&b"abc"[..]; 2 * LANES + 1];
        let expected: [u8; 32] = sha2::Sha256::digest(b"abc").into();
        let before = lanes::AVX2_RUNS.get();
        assert_eq!(Vec::from_iter(digest_many(&messages)), [expected; 2 * LANES + 1]);
        // The last message is hashed alone.
        let runs = if lanes::is_vectorized() { 2 } else { 0 };
        assert_eq!(lanes::AVX2_RUNS.get() - before, runs);
    }

    /// A processor uses only one library, but the nodes of a cluster may have different processors.
    #[test]
    fn both_libraries_give_the_same_digest_for_every_length() {
        for length in 0..300_usize {
            let message: Vec<u8> = (1..=u8::MAX).cycle().take(length).collect();
            let expected: [u8; 32] = sha2::Sha256::digest(&message).into();
            assert_eq!(Sha256::digest(&message), expected, "{length} bytes");
            for backend in [
                Backend::Sha2(sha2::Sha256::new()),
                Backend::Ring(Context::new(&SHA256)),
            ] {
                let mut hash = Sha256(backend);
                message.chunks(37).for_each(|part| hash.update(part));
                assert_eq!(hash.finalize(), expected, "{length} bytes");
            }
            for in_place in [digest_in_place, pad_and_compress] {
                let mut padded = message.clone();
                padded.resize((length + 9).next_multiple_of(64), 0);
                assert_eq!(
                    in_place(padded.as_chunks_mut().0, length),
                    expected,
                    "{length} bytes"
                );
            }
        }
    }
}

//! Digests, Merkle trees, public keys and signature verification.

pub(crate) mod checksum;
pub mod digest;
mod hex_text;
pub mod jws;
pub(crate) mod key;
pub(crate) mod leaf_cache;
pub mod merkle;
pub mod salt;

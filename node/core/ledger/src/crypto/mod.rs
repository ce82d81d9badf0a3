//! Digests, Merkle trees, public keys and signature verification.

pub mod digest;
pub mod jws;
pub mod key;
pub mod leaf_cache;
pub mod merkle;

//! TODO

pub mod leaf_cache;
pub mod merkle;
pub mod key;
pub mod jws;
pub mod digest;

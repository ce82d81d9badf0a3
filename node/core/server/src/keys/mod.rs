//! Keys on disk, signed tokens, and the record of the last signed block.

pub mod https;
pub mod identity;
pub(crate) mod last_signed;
pub(crate) mod peer_keys;

pub use gridseal_client::reader_token;
pub use proofs::{jwks, jwt};

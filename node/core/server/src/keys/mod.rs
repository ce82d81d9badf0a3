//! The record of the last signed block, and the keys that peers may show. The crate `config` reads the key files.

pub(crate) mod last_signed;
pub(crate) mod peer_keys;

pub(crate) use gridseal_client::reader_token;
pub(crate) use proofs::jwt;

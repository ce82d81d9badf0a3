//! TODO

pub mod tokens;
pub mod certificates;
pub mod attestation;

//! Checkers of what nodes sign: block headers, certificates and seal tokens.

pub mod attestation;
pub mod certificates;
pub mod tokens;

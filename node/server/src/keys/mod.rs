//! TODO

pub(crate) mod last_signed;
pub mod jwt;
pub mod jwks;
pub mod identity;

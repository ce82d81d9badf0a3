//! Has a cluster repeat and sign a part of a study ([`run`]), and verifies a folder of [`results`] against
//! those seals. The crate `study` computes the figures, and knows neither nodes nor proofs.
//!
//! This crate is internal to GridSeal, and its interface may change in any release.

pub mod comparison;
mod error;
pub mod group;
pub mod results;
pub mod run;

pub use error::{Error, LineFault};

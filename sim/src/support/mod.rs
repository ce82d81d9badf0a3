//! TODO

pub mod watchdog;
pub mod trace;
pub mod rng;
pub(crate) mod output;
pub mod child;
pub(crate) mod cargo;

//! GridSeal: parties who don't trust one machine agree on the seals of off-grid trades.
//!
//! The command line is [`cli`]. All other modules are the node's, which is the crate [`server`].

pub mod cli;

pub use server::*;

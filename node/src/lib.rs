//! GridSeal: parties who don't trust one machine agree on the seals of off-grid trades.
//!
//! The command line is [`cli`], and [`client`] calls a cluster from Rust. The node is the crate [`server`].

pub mod cli;

pub use gridseal_client as client;

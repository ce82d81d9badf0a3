//! Generates random ledger logs from a seed, denser and more varied than a cluster's.
//!
//! A [`Log`] consists of generated actions, signed with the keys of a [`cluster`]. An [`Archiving`] ledger
//! applies it while epochs are evicted and loaded. The ledger's and the checkers' tests and every simulator
//! run use these logs to reach states that are rare in a cluster: voters that change while a signature is in
//! flight, a late approval, or an epoch that is loaded for a batch that is then refused.
//!
//! Most logs are founded under the newest rules. The others begin under older rules and may adopt newer ones,
//! as the logs of existing clusters do.
//!
//! This crate doesn't check results; the oracle does.

mod actions;
mod archiving;
mod auctions;
mod batches;
pub mod cluster;
mod log;
mod marked;
mod market;
mod parties;
mod pools;
mod records;
mod rng;
mod versions;

pub use actions::ActionGenerator;
pub use archiving::Archiving;
pub use log::Log;
pub use rng::Rng;

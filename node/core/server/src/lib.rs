//! A GridSeal node: parties who don't trust a single machine agree on the seals of off-grid trades.
//!
//! [`api`] parses a request, the [`gateway`] signs and proposes it, the crate `raft` replicates it, and the
//! state machine applies it to the `ledger`. The balancing actor recomputes every seal on a shadow ledger.
//! The node signs a block only if both results match, and a quorum of signatures in the log makes it final.
//!
//! The log is the only input, `Ledger::apply` the only mutation, and its events the only output.
//! [`start::start`] wires a node to the [`base::seams`], in production and in the simulator alike.

mod actors;
pub mod api;
pub mod archive;
pub mod audit;
pub mod backend;
pub mod base;
mod billing;
mod checkpoint;
pub mod cluster;
mod community;
pub mod fault_injection;
pub mod gateway;
pub mod health;
mod keys;
mod leadership;
mod limits;
mod metrics;
pub mod node_backend;
pub mod runtime;
pub mod start;
mod state_machine;

#[cfg(test)]
mod testing;

pub use fault_injection::byzantine;
use proofs::bill;

//! Runs one case: starts the nodes, feeds the checkers and collects the result.
//!
//! There are three kinds of run: [`scenario`] runs the whole product, [`disaster`] adds an operator who loses
//! and recovers it, and [`raft_only`] runs the replicas without a ledger. [`run`] wraps each of them in a
//! trace. A scenario runs in the loop of [`simulation`], as a [community](crate::community) does.
//!
//! A run advances the [world](crate::env::world) step by step on one thread, so the same case always gives
//! the same trace. That trace depends on the order of the random draws, spawns, timers and drops in these
//! modules.

pub(crate) mod cluster;
pub(crate) mod disaster;
mod dishonest;
pub(crate) mod final_phase_faults;
pub(crate) mod ledger_fuzz;
mod misbehaviour;
pub(crate) mod observer;
pub(crate) mod product;
pub(crate) mod raft_only;
pub(crate) mod run;
pub(crate) mod scenario;
mod seal_follower;
pub(crate) mod simulation;

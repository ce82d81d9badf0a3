//! Runs one case: starts the nodes, feeds the checkers and collects the result.

pub mod cluster;
pub mod disaster;
mod dishonest;
pub(crate) mod final_phase_faults;
pub(crate) mod ledger_fuzz;
mod misbehaviour;
pub mod observer;
pub(crate) mod product;
pub mod raft_only;
pub mod run;
pub mod scenario;

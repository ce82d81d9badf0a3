//! TODO

pub mod disaster;
pub(crate) mod final_phase_faults;
pub mod raft_only;
pub(crate) mod ledger_fuzz;
pub(crate) mod product;
pub mod observer;
pub mod cluster;
pub mod scenario;
pub mod run;

//! Integration tests of the simulator, as a library and as a program.

mod action_logs;
mod causality;
mod community;
mod compat;
mod deadlines;
mod determinism;
mod evidence;
mod exhaust;
mod failed_pages;
mod folder;
mod outages;
mod own_scenarios;
mod programs;
mod promises;
mod random_deadlines;
mod random_trades;
mod regression_files;
mod reports;
mod routers;
mod scenarios;
mod single_faults;
mod stars;
mod steps;
mod sweeps;
mod timing;
mod trades;
mod unsound_nodes;
mod workload;

/// A test holds this lock while it runs a simulation in this process. Two runs of a seed are only equal if
/// tokio's task ids start at the same remainder, and a concurrent run would shift those ids (see
/// `sim/src/env/world`).
static SIMULATING: parking_lot::Mutex<()> = parking_lot::Mutex::new(());

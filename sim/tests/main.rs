//! Integration tests of the simulator, as a library and as a program.

mod community;
mod compat;
mod determinism;
mod promises;
mod scenarios;

/// Held by whoever simulates in this process. Two runs of a seed are equal only if they begin with equal remainders of tokio's task ids,
/// which another run at the same time would shift (see `sim::env::world`).
static SIMULATING: parking_lot::Mutex<()> = parking_lot::Mutex::new(());

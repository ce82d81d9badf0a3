//! Seeded randomness, traces and child processes.

pub(crate) mod availability;
pub(crate) mod cargo;
pub mod child;
pub(crate) mod followed_seal;
pub(crate) mod history_file;
pub(crate) mod latency;
pub(crate) mod output;
pub(crate) mod overwrite;
pub mod program;
pub(crate) mod program_report;
pub(crate) mod progress;
pub mod rng;
pub(crate) mod terminal;
pub mod trace;
pub(crate) mod warnings;
pub mod watchdog;

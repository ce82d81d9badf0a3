//! A deterministic simulator: runs the production node code under faults in virtual time and checks its
//! guarantees.
//!
//! Each module uses only those listed after it:
//! - [`commands`], [`examples`], `exhaust`, `explore_scenario`, `help`, [`chaos`], [`community`]: the command
//!   line, real processes, and scenarios in which a study's community trades.
//! - [`tools`]: seed exploration, shrinking and reports.
//! - [`harness`]: runs one case and feeds the [`checkers`], which are a separate crate.
//! - [`case`], [`mutants`]: scenario files, the result of a run, and the planted bugs.
//! - [`program`]: users' programs, which take part over HTTP.
//! - [`workload`]: HTTP clients that record their requests and responses in a [`checkers::history`].
//! - `trade`: a scenario's own meters, PPAs and changes.
//! - [`mod@env`]: simulated hosts, disks, clocks and network.
//! - `action_logs`: records the nodes' logs and messages, for the reports that show them.
//! - [`faults`], [`support`]: the fault plan, seeded randomness and the trace.
//!
//! Two runs of a seed have byte-identical traces, in one process or in two. Only a node's disk, network,
//! clock and randomness are replaced. A run uses one thread (plus the [`support::watchdog`]); seeds run in
//! parallel as separate processes.

#[cfg(not(any(tokio_unstable, doc)))]
compile_error!(
    "the simulator needs `--cfg tokio_unstable` (see .cargo/config.toml): without it tokio's scheduler is \
     not seeded and runs are not reproducible. RUSTFLAGS in the environment overrides that file; unset \
     it."
);

mod action_logs;
pub mod case;
pub mod chaos;
#[doc(hidden)]
pub mod cli;
pub mod commands;
pub mod community;
pub mod env;
pub mod examples;
mod exhaust;
mod explore_scenario;
pub mod faults;
pub mod harness;
mod help;
pub mod mutants;
pub mod program;
pub mod support;
pub mod tools;
mod trade;
pub mod workload;

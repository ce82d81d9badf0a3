//! A deterministic simulator: runs the production node code under faults in virtual time and checks its
//! guarantees.
//!
//! Each folder uses only those listed after it:
//! - [`cli`]: the command line.
//! - [`search`]: many runs, to find a failure, shrink it, or compare settings. It also has the planted bugs.
//! - [`chaos`]: runs on real processes.
//! - [`community`]: scenarios in which a study's community trades.
//! - [`report`]: the verdicts on a run, as text, JSON and pages.
//! - [`harness`]: runs one case and feeds the [`checkers`], which are a separate crate. They compare the
//!   nodes' results in [`checkers::consensus::agreement`].
//! - [`clients`]: the built-in workload and users' programs, which record their requests and responses in a
//!   [`checkers::history`].
//! - [`outcome`]: the raw result of a run.
//! - [`scenario`]: the input of a run. It reads and writes scenarios, with their trades and expectations.
//! - [`mod@env`]: simulated hosts, disks, clocks and network.
//! - `action_logs`: records the nodes' logs and messages, for the reports that show them.
//! - [`faults`]: the kinds of fault, the fault plan, and the timeline of what happened.
//! - [`support`]: seeded randomness, the trace, and other generic helpers.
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
mod chaos;
mod cli;
mod clients;
mod community;
mod env;
mod faults;
mod harness;
mod outcome;
mod report;
mod scenario;
mod search;
mod support;

pub use self::cli::main;

/// What the tests in `sim/tests` need to check a command line or run a case in their own process.
pub mod testing {
    pub use crate::cli::validate;
    pub use crate::faults::Plan;
    pub use crate::faults::syntax::names as fault_names;
    pub use crate::harness::raft_only::run as run_raft_only;
    pub use crate::harness::run::OutputArgs;
    pub use crate::harness::scenario::run;
    pub use crate::outcome::Report;
    pub use crate::report::text::findings::Detail;
    pub use crate::scenario::RunSpec;
    pub use crate::support::rng::Rng;
}

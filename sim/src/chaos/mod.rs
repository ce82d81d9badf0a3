//! `sim chaos`: the simulator's clients and checkers against real processes, real disks and a real network.
//!
//! It creates a cluster (keys, cluster file, free ports), starts the built `gridseal` for each node, runs the
//! clients over TCP, and injects the faults of a [`scenario`]: killed and stopped processes; cut, slow and
//! reset links; power cuts; failed syncs; full disks; wrong clocks. Then all faults end, the clients make
//! their final requests, and the [`checkers`] examine the client history and the logs and snapshots on the
//! nodes' disks.
//! Without a file, [`random`] draws the scenario.
//!
//! # Guarantees
//!
//! - Processes, namespaces and mounts are removed ([`cleanup::Cleanup`]) when the run ends, fails or panics,
//!   and on Ctrl-C.
//! - A fault that this machine doesn't support is reported with the reason, never silently skipped.
//! - All faults end and all nodes are restarted before the clients' final requests.
//!
//! # Limits
//!
//! Runs aren't reproducible: the seed fixes the faults and the clients' requests, but the operating system
//! decides the rest. Reproduce a failure in the simulator. A given cluster file sets the number of nodes and
//! their tuning, not their addresses.

mod binaries;
mod cleanup;
mod client_network;
mod clocks;
mod command;
mod disks;
mod event_log;
mod fault_class;
mod fsync_faults;
mod layout;
mod log_collector;
mod monitor;
mod netns;
mod nodes;
mod options;
mod random;
mod scenario;
mod testbed;

use std::io;

use rustix::process::{Resource, getrlimit, setrlimit};
use tokio::signal::unix::{SignalKind, signal};

pub(crate) use self::options::Options;
use crate::clients::history_file;
use crate::report::overwrite;
use crate::support::output::can_write;

/// Runs chaos and prints the report. Returns whether all checks passed.
///
/// # Errors
/// The cluster can't be set up on this machine, or the run was interrupted.
pub(crate) fn main(options: &Options) -> io::Result<bool> {
    // Without a majority, a hundred test writes can wait at each node. Most runs need far fewer descriptors,
    // so a refusal is ignored.
    let mut descriptors = getrlimit(Resource::Nofile);
    descriptors.current = descriptors.maximum;
    let _ = setrlimit(Resource::Nofile, descriptors);

    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()?;
    let interruptible = async {
        let mut stop = StopSignals::new()?;
        tokio::select! {
            biased;
            () = stop.received() => Err(io::Error::new(io::ErrorKind::Interrupted, "interrupted; nothing was checked")),
            passed = Box::pin(run_and_print(options)) => passed,
        }
    };
    let passed = history_file::record(options.history.as_deref(), || runtime.block_on(interruptible));
    // Don't let a pending file system call block the exit of a finished run.
    runtime.shutdown_background();
    passed
}

async fn run_and_print(options: &Options) -> io::Result<bool> {
    options.validate()?;
    overwrite::check(&options.inputs(), Vec::from_iter(options.html.clone()))?;
    can_write(options.html.as_deref())?;

    match &options.file {
        Some(file) => scenario::main(file, options).await,
        None => random::main(options).await,
    }
}

/// The signals that interrupt a run: SIGINT, SIGTERM and SIGHUP.
struct StopSignals([tokio::signal::unix::Signal; 3]);

impl StopSignals {
    fn new() -> io::Result<Self> {
        Ok(StopSignals([
            signal(SignalKind::interrupt())?,
            signal(SignalKind::terminate())?,
            signal(SignalKind::hangup())?,
        ]))
    }

    async fn received(&mut self) {
        let [interrupt, terminate, hangup] = &mut self.0;
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
            _ = hangup.recv() => {}
        }
    }
}

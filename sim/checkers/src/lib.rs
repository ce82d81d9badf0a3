//! Checkers for the product's guarantees: observations of a cluster go in, violations and [`evidence`] come
//! out.
//!
//! A checker sees only the clients' [`history`], the durable contents of disks ([`wal`]), the committed log
//! and certificates. It therefore works on simulated clusters and on real processes. [`monitor`] runs all
//! checkers; [`check`] those that need only the history.
//!
//! That the nodes agree on their seals, blocks and states is checked in [`consensus::agreement`].
//!
//! The [`oracle`] is a second implementation of docs/internals/rules.md that works from the bytes of the log.
//! The ledger under test is reached through [`oracle::subject`].
//!
//! This crate must not depend on the product, the Raft library, clocks, processes or the simulator.

mod checker;
pub mod clients;
pub mod consensus;
pub mod coverage;
pub mod evidence;
mod examined;
pub mod history;
pub mod market;
pub mod monitor;
pub mod oracle;
pub mod services;
pub mod signatures;
pub mod storage;
pub mod wal;
pub mod wording;

pub use checker::Checker;

use serde::Serialize;

use crate::history::History;

/// A violated guarantee.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Violation {
    /// When the violation was detected, in milliseconds since the run began.
    pub at_ms: u64,
    /// The checker that detected it.
    pub checker: Checker,
    /// The message.
    pub what: String,
}

/// The time of a violation that no single event caused, such as one in the nodes' final states. [`check`]
/// replaces it.
pub(crate) const NO_TIME: u64 = 0;

/// Runs the checkers that need only the client history. A violation without a time of its own gets that of
/// the last response.
pub fn check(history: &History) -> Vec<Violation> {
    let checks: [(Checker, Vec<(u64, String)>); 7] = [
        (Checker::HonestAnswers, history.oddities.clone()),
        (Checker::Agreement, consensus::agreement::check(history)),
        (Checker::ExactlyOnce, clients::exactly_once::repeated(history)),
        (Checker::Durability, clients::durability::check(history)),
        (Checker::Immutability, clients::immutability::check(history)),
        (Checker::LinearizableReads, clients::reads::check(history)),
        (Checker::Metrics, clients::metrics::check(history)),
    ];

    let last_ms = history.last_ms();
    let mut violations = Vec::new();
    for (checker, found) in checks {
        for (at_ms, what) in found {
            let at_ms = if at_ms == NO_TIME { last_ms } else { at_ms };
            violations.push(Violation { at_ms, checker, what });
        }
    }
    violations
}

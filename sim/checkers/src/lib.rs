//! The promises, one file each: what was seen of a cluster in, what was broken out.
//!
//! A checker knows the [`history`] of what clients asked and were answered, what became durable on disks ([`wal`]), the
//! log that these make, and certificates; nothing of how any of it was made. So it works alike on a simulated cluster
//! and on real processes. [`watch`] puts them together; [`check`] those that need the clients' history alone.
//!
//! The [`oracle`] computes the specification a second time, from the bytes of the log, by code of its own. The ledger
//! that is judged is a [`subject`]: whoever has one says what it did.
//!
//! Absent on purpose: the product, Raft's library, clocks, processes, and the simulator.

pub mod storage;
pub mod signatures;
pub mod clients;
pub mod consensus;
pub mod coverage;
pub mod history;
pub mod oracle;
pub mod wal;
pub mod monitor;

pub use oracle::subject;

use serde::Serialize;

use crate::history::History;

/// A promise that was broken.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Violation {
    /// When it was noticed, in milliseconds of the run.
    pub at_ms: u64,
    /// Which promise.
    pub checker: &'static str,
    /// How it was broken.
    pub what: String,
}

/// What clients saw of a run, as far as that needs nothing else. What only the whole of it shows was noticed with the last answer.
pub fn check(history: &History) -> Vec<Violation> {
    let checks: [(&'static str, Vec<(u64, String)>); 7] = [
        ("honest answers", history.oddities.clone()),
        ("agreement", consensus::agreement::check(history)),
        ("exactly once", clients::exactly_once::repeated(history)),
        ("durability", clients::durability::check(history)),
        ("immutability", clients::immutability::check(history)),
        ("linearizable reads", clients::reads::check(history)),
        ("metrics", clients::metrics::check(history)),
    ];
    let last_ms = history.last_ms();
    let found = checks.into_iter().flat_map(|(checker, found)| {
        found.into_iter().map(move |(at_ms, what)| Violation {
            at_ms: if at_ms == 0 { last_ms } else { at_ms },
            checker,
            what,
        })
    });
    found.collect()
}

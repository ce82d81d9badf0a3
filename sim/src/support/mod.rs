//! Generic helpers, which know nothing of scenarios or reports: seeded randomness, the trace and the logged
//! warnings, the watchdog, and output to files and terminals.

pub(crate) mod cargo;
pub(crate) mod output;
pub(crate) mod program;
pub(crate) mod progress;
pub(crate) mod rng;
pub(crate) mod terminal;
pub(crate) mod trace;
pub(crate) mod warnings;
pub(crate) mod watchdog;
pub(crate) mod written;

//! Generic helpers, which know nothing of scenarios or reports: seeded randomness, the trace and the logged
//! warnings, the watchdog, and output to files and terminals.

pub(crate) mod cargo;
pub(crate) mod output;
pub mod program;
pub(crate) mod progress;
pub mod rng;
pub(crate) mod terminal;
pub mod trace;
pub(crate) mod warnings;
pub mod watchdog;

#[doc(hidden)]
pub use crate::compat::support_names::*;

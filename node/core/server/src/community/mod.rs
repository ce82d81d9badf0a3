//! A community's billing runs, computed from the ledger. The crate `billing` has the arithmetic.
//!
//! Statements and records are only ever appended, so a run is a function of a log index. Every voter gets the
//! same result for a [`Query`], and a recorded run's invoices are not stored but computed again.

mod checks;
mod completeness;
mod compute;
mod directions;
mod history;
mod jobs;
mod records;
mod tally;
mod unsealed;
mod version;
mod version_1;

pub(crate) use compute::{Computed, Invoices, Progress, compute};
pub(crate) use history::{EpochRows, History, Resident};
pub(crate) use jobs::{Finished, Job, Jobs, RunStatus};
pub(crate) use records::{Community, Query, RunError, months};
pub(crate) use version::BILLING_VERSION;

#[cfg(test)]
pub(crate) mod example;

//! Judges the [outcome](crate::outcome) of a run, and presents it as text, JSON and pages.
//!
//! - Verdicts: `guarantees` and `expectations` give a `verdict` each. Deadlines limit the `waits`.
//! - Figures: `measurement` derives the `availability` and the `latency`. `agreement` shows each node's
//!   blocks around the faults, and `uncertified` the seals that they delayed.
//! - `assessment` collects all of that, and is the JSON. [`text`] and [`html`] render it, with the events of
//!   `related` and `log_timeline`, and the `notes`.
//!
//! Nothing here detects a violation. The [`checkers`] do that during the run.

pub(crate) mod agreement;
pub(crate) mod assessment;
pub(crate) mod availability;
mod client_write;
mod expectations;
pub(crate) mod guarantees;
pub(crate) mod html;
pub(crate) mod latency;
pub(crate) mod log_timeline;
mod measurement;
mod notes;
pub(crate) mod overwrite;
pub(crate) mod related;
mod roles;
#[cfg(test)]
mod test_events;
pub(crate) mod text;
pub(crate) mod uncertified;
pub(crate) mod verdict;
mod waits;

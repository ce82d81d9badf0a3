//! What takes several calls of the API, and more than one command needs: finding a confirmed [`leader`],
//! [`sealing`] many epochs, agreeing on the cluster's time [`zone`], and saying what a slow call waits for.
//!
//! A single call, with its signing and retries, is the client's job.
//!
//! This crate is internal to GridSeal, and its interface may change in any release.

pub mod bill;
pub mod certificate;
pub mod epoch_clock;
pub mod held;
pub mod idempotency;
pub mod leader;
pub mod pending;
pub mod poll;
pub mod ppas;
pub mod refusals;
pub mod rules;
pub mod seal_right;
pub mod sealing;
pub mod totals;
pub mod wait_notice;
pub mod zone;

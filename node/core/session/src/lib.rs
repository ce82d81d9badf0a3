//! A [`Session`] is one user's work with a cluster: the client with its key, the role that the work needs, the
//! time zone, and the reporter of progress and waits. It explains a refusal in that user's terms.
//!
//! The modules do what takes several calls of the API, such as finding a confirmed [`leader`] or [`sealing`]
//! many epochs. A single call, with its signing and retries, is the client's job.
//!
//! This crate is internal to GridSeal, and its interface may change in any release.

pub mod bill;
pub mod certificate;
pub mod epoch_clock;
mod error;
pub mod held;
pub mod idempotency;
pub mod leader;
pub mod pending;
pub mod poll;
pub mod ppas;
pub mod refusals;
mod response;
pub mod rules;
pub mod seal_right;
pub mod sealing;
mod session;
pub mod totals;
pub mod wait_notice;
pub mod zone;

pub use error::Error;
pub use response::Response;
pub use session::Session;

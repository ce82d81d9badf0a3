//! Checks and sends changes to PPAs.
//!
//! An [`editor`] adds the key's [`rights`] and the cluster's [`calendar`] to a session. Before a write,
//! [`conflicts`] compares it with the requests that are [`waiting`], [`pool`] with the seller's shared PPAs,
//! and [`merit_order`] with the order of its sales.
//!
//! This crate is internal to GridSeal, and its interface may change in any release.

pub mod booked;
pub mod calendar;
pub mod conflicts;
pub mod editor;
mod error;
pub mod generated;
pub mod limit;
pub mod merit_order;
pub mod pool;
pub mod rights;
pub mod waiting;
pub mod wording;

pub use error::{Conflict, Error, PoolProblem};

//! The parameters of `gridseal call`, as a person types them. [`units`] and [`local_times`] convert them into
//! what the API takes, and [`numbers`] finds likely slips. The crate does no I/O.
//!
//! This crate is internal to GridSeal, and its interface may change in any release.

pub mod local_times;
pub mod numbers;
pub mod units;

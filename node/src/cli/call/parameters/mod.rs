//! The parameters of `gridseal call`, as a person types them. [`units`] and [`local_times`] convert them into
//! what the API takes, and [`numbers`] finds likely slips. Nothing here does I/O.

pub(super) mod local_times;
pub(super) mod numbers;
pub(super) mod units;

//! Collects, rounds and reports the values of a file.

pub(crate) mod advances;
pub(crate) mod balance;
pub(crate) mod collector;
pub(crate) mod coverage;
pub(crate) mod grid;
pub(crate) mod interval;
pub(crate) mod issued;
pub(crate) mod outline;
pub(crate) mod repeats;
pub(crate) mod report;
pub(crate) mod rounding;
pub(crate) mod saved_layout;
mod summary;
pub(crate) mod summer_time;

use std::sync::Arc;

use self::interval::Interval;

/// What a meter counted in one quarter-hour.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Value {
    /// The meter's id, as the file has it.
    #[serde(rename = "meterId")]
    pub meter: Arc<str>,
    /// `floor(unix seconds / 900)`
    pub epoch: u64,
    /// Watt-hours drawn from the grid; negative if fed in.
    pub drawn: i64,
    /// The heading or register, as the file has it.
    pub label: Arc<str>,
    /// Whether it is a substitute value, or interpolated from a longer interval.
    pub estimated: bool,
    /// Whether rows are missing within its quarter-hour, so that it may be too small.
    #[serde(skip)]
    pub is_partial: bool,
    /// Whether its series begins or ends within its quarter-hour, so that it may be too small.
    #[serde(skip)]
    pub is_cut: bool,
    /// The quarter-hours with which it shares a measured reading.
    #[serde(skip)]
    pub interval: Interval,
    /// Its first line in the file.
    #[serde(skip)]
    pub line: u64,
}

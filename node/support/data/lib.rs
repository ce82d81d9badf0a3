//! One week of values from 170 meters of a low-voltage grid. See `README.md` in this folder for source and
//! licence.

/// The week as CSV: one row per quarter-hour, one column per meter.
pub const WEEK: &str = include_str!("simbench-lv3.101-2016w23.csv");

//! What 170 meters of one low-voltage grid read in a week. `README.md` beside this file has source and licence.

/// The week: a line a quarter-hour, a column a meter.
pub const WEEK: &str = include_str!("simbench-lv3.101-2016w23.csv");

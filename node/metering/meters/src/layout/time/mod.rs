//! Detects how a table tells time. [`time_columns`] chooses the columns, and the other modules handle special
//! ways of writing times. How long each value lasts is decided in `interval::step`.

pub(super) mod day_rows;
pub(super) mod end_dates;
pub(super) mod periods;
pub(super) mod stated_zone;
pub(super) mod time_columns;

//! Detects how a table tells time.

pub(super) mod day_rows;
pub(super) mod end_dates;
pub(super) mod periods;
pub(super) mod stated_zone;
pub(super) mod time_columns;

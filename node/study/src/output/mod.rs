//! A study's output: the result tables and the HTML report.

pub(crate) mod frames;
pub(crate) mod member_quarters;
pub(crate) mod report;
mod report_periods;
pub(crate) mod tables;

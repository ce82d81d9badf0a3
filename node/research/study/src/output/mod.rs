//! A study's output: the result tables, the HTML report and the manifest.

pub(crate) mod frames;
mod line_quarters;
pub(crate) mod manifest;
pub(crate) mod member_quarters;
pub(crate) mod overwrite;
pub(crate) mod report;
mod report_lines;
mod report_periods;
pub(crate) mod tables;
pub(crate) mod used_series;
mod used_trades;

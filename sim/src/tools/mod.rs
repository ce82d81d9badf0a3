//! Tools built on runs: exploring seeds, shrinking failures, benchmarks and reports.

pub mod bench;
pub mod explore;
pub(crate) mod findings;
pub mod html;
pub(crate) mod log_timeline;
pub(crate) mod scenario_report;
pub mod shrink;
pub mod text_report;
mod trade_findings;

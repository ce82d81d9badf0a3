//! A study's input: the community file with its variants and sweeps, and the members' meter values.

mod common_period;
pub(crate) mod community;
mod deduplication;
pub(crate) mod error;
pub(crate) mod findings;
pub(crate) mod gaps;
pub(crate) mod layout_syntax;
pub(crate) mod limits;
pub(crate) mod market_files;
pub(crate) mod meter_table;
pub(crate) mod meter_values;
pub(crate) mod names;
mod parallel;
pub(crate) mod price_rule;
pub(crate) mod quantity;
mod random_ppa;
pub(crate) mod rows;
pub(crate) mod schedule;
pub(crate) mod series;
pub(crate) mod served_meters;
pub(crate) mod sources;
mod sweep;
pub(crate) mod tariff;
pub(crate) mod timeline;
pub(crate) mod trade_files;
pub(crate) mod variant;

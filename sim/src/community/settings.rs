//! The options that change a scenario for one run.

use std::path::PathBuf;

use clap::Args;
use jiff::civil::Date;

use super::market::read_gate;
use crate::faults::clock::{read_day, read_grace};
use crate::faults::duration::read_duration;
use crate::scenario::parameters::read_parameter;

/// The options that replace what a scenario file says.
#[derive(Args, Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Settings {
    /// Replaces the file's seed; needs a single scenario.
    #[arg(long)]
    pub(crate) seed: Option<u64>,
    /// Replaces the file's number of nodes.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=9))]
    pub(crate) nodes: Option<u64>,
    /// With a community: replaces the file's grace period, as in `45m`.
    #[arg(long, value_parser = read_grace)]
    pub(crate) grace: Option<u64>,
    /// With a community: the folder for the page and the tables. By default `NAME-results` next to the file,
    /// and none with --json.
    #[arg(long)]
    pub(crate) out: Option<PathBuf>,
    /// With the cluster's market: replaces the file's gate, as in `5m`.
    #[arg(long, value_parser = read_gate)]
    pub(crate) gate: Option<u64>,
    /// With a community: replaces the file's variant.
    #[arg(long, value_name = "NAME")]
    pub(crate) variant: Option<String>,
    /// With a community: replaces the file's day, as in `2016-06-09`.
    #[arg(long, value_name = "DATE", value_parser = read_day)]
    pub(crate) day: Option<Date>,
    /// With a community: replaces the length of every fault that has one, as in `90m`. `0m` removes those
    /// faults.
    #[arg(long, value_name = "LENGTH", value_parser = read_fault_length)]
    pub(crate) fault_length: Option<u64>,
    /// Replaces a value in the file's table `parameters`. May be repeated.
    #[arg(long = "parameter", value_name = "NAME=VALUE", value_parser = read_parameter)]
    pub(crate) parameters: Vec<(String, String)>,
    /// With a community: replaces the seed in the variant's `bids = { random = SEED }`.
    #[arg(long, value_name = "SEED")]
    pub(crate) bid_seed: Option<u64>,
    /// The file through which the runs of a sweep share their fault-free run.
    #[arg(long, hide = true)]
    pub(crate) fault_free_cache: Option<PathBuf>,
}

/// Reads a fault's length as a number of minutes.
pub(crate) fn read_fault_length(text: &str) -> Result<u64, String> {
    match read_duration(text) {
        Ok(ms) if ms.is_multiple_of(60_000) => Ok(ms / 60_000),
        _ => Err("expected whole minutes on the community's clock, such as `0m`, `45m` or `2h`".to_owned()),
    }
}

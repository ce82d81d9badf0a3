//! Runs a scenario for every combination of settings, on each day and with each seed, one child process each.
//!
//! `grid` lists the combinations, and `runner` runs them. `community` sweeps a community: `results` and
//! `charts` present its runs, and `differences` compares them in pairs, with the confidence intervals of
//! `statistics`. `trade` and `trade_results` sweep a scenario's own trade. `printer` prints text or JSON.

mod charts;
mod community;
mod differences;
mod grid;
mod printer;
mod results;
mod runner;
mod statistics;
mod trade;
mod trade_results;

use std::io;
use std::ops::{Range, RangeInclusive};
use std::path::{Path, PathBuf};

use clap::Args;
use jiff::civil::Date;

use self::grid::{read_days, read_values};
use self::printer::Printer;
use self::runner::Runner;
use crate::community::is_scenario;
use crate::community::market::read_gate;
use crate::community::settings::read_fault_length;
use crate::faults::clock::read_grace;
use crate::scenario::examples;
use crate::search::child;
use crate::search::explore::read_range;

const MAX_RUNS: u64 = 10_000;

/// Arguments of `sim sweep`.
#[derive(Args, Clone, Debug)]
pub(crate) struct SweepArgs {
    /// A scenario file or a built-in example, with a trade or a community.
    pub file: PathBuf,
    /// The seed range: `0..5` is 0 to 4. They also reseed the variant's random bids. By default the file's
    /// seed.
    #[arg(long, value_parser = read_range)]
    pub seeds: Option<Range<u64>>,
    /// The numbers of nodes, as in `3,5`. By default the file's.
    #[arg(long, value_delimiter = ',', value_parser = clap::value_parser!(u64).range(1..=9))]
    pub nodes: Vec<u64>,
    /// With a community: the grace periods, as in `15m,1h`. By default the file's.
    #[arg(long, value_delimiter = ',', value_parser = read_grace)]
    pub grace: Vec<u64>,
    /// Number of parallel runs; by default one per core.
    #[arg(long, default_value_t = child::cores(), value_parser = clap::value_parser!(u64).range(1..=256))]
    pub jobs: u64,
    /// Timeout of one run, in real seconds.
    #[arg(long, default_value_t = 3_600)]
    pub limit_s: u64,
    /// The folder for the tables and the figure; by default `NAME-sweep` next to the file.
    #[arg(long)]
    pub out: Option<PathBuf>,
    /// With a community: the days on which to repeat every combination, as in `2016-06-06..2016-06-12`, which
    /// includes both, or as a list. By default the file's.
    #[arg(long, value_name = "DATES", value_delimiter = ',', value_parser = read_days)]
    day: Vec<RangeInclusive<Date>>,
    /// With the cluster's market: the gates, as in `5m,1h`. By default the file's.
    #[arg(long, value_delimiter = ',', value_parser = read_gate)]
    gate: Vec<u64>,
    /// A variant of the community; repeat it to compare several. By default the file's.
    #[arg(long, value_name = "NAME")]
    variant: Vec<String>,
    /// With a community: the lengths to give every fault that has one, as in `0m,30m,2h`. By default the
    /// file's.
    #[arg(long, value_name = "LENGTHS", value_delimiter = ',', value_parser = read_fault_length)]
    fault_length: Vec<u64>,
    /// The values of one of the file's `parameters`, as in `line=0ms,50ms`. Repeat it for other parameters.
    #[arg(long, value_name = "NAME=VALUES", value_parser = read_values)]
    parameter: Vec<(String, Vec<String>)>,
    /// Prints one JSON object instead of the text.
    #[arg(long)]
    json: bool,
}

impl SweepArgs {
    fn seeds_or(&self, file_seed: u64) -> Vec<u64> {
        self.seeds.clone().map_or(vec![file_seed], Vec::from_iter)
    }
}

/// Runs a sweep, and returns whether all checks passed in every run. An unmet expectation doesn't fail it.
/// `name` is what the user called the scenario.
pub(crate) fn run(args: &SweepArgs, name: &Path) -> io::Result<bool> {
    check_size(args)?;

    let printer = Printer::new(args.json);
    if let Some(warning) = examples::warning_of_copy(name) {
        printer.record_warning(&warning);
    }

    let runner = Runner { args, name, printer };
    let ok = if is_scenario(&args.file) {
        community::run(&runner)?
    } else {
        trade::run(&runner)?
    };
    runner.printer.finish(ok);
    Ok(ok)
}

fn check_size(args: &SweepArgs) -> io::Result<()> {
    let seed_count = args
        .seeds
        .as_ref()
        .map_or(1, |seeds| seeds.end.saturating_sub(seeds.start));
    let days = args.days();
    let count = seed_count
        .saturating_mul(days.len() as u64)
        .saturating_mul(args.size());
    if !(1..=MAX_RUNS).contains(&count) {
        let what = format!(
            "this sweep has {count} runs; expected 1 to {MAX_RUNS}: change --seeds, --day or the lists of settings"
        );
        return Err(io::Error::other(what));
    }
    Ok(())
}

//! The command line of `sim`, which is installed as `gridseal-sim`.
//!
//! This file declares the subcommands, and [`commands`] runs most of them. `help` groups them for `--help`,
//! and [`mod@bench`] measures the simulator's speed.

pub(crate) mod bench;
pub(crate) mod commands;
mod help;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand};

use crate::scenario::CaseError;
use crate::scenario::examples::{self, Source};
use crate::search::{exhaust, explore, mutants, shrink, sweep};
use crate::{chaos, community};

/// Stops mimalloc from returning free memory to the system after 10 ms: requesting it again would take a
/// seventh of a run's time. A process runs only one seed, so its memory doesn't accumulate.
fn keep_memory() {
    mimalloc::option_set(mimalloc::sys::mi_option_purge_delay, -1);
}

/// Runs the production node code under faults, in virtual time, and checks its guarantees.
#[derive(Parser)]
#[command(
    name = "gridseal-sim",
    version,
    arg_required_else_help = true,
    args_conflicts_with_subcommands = true
)]
struct Cli {
    /// Writes an example scenario into the working directory, such as `outage`. Without a name, lists them;
    /// `all` also lists GridSeal's own regression tests.
    #[arg(long, value_name = "NAME", num_args = 0..=1, default_missing_value = "")]
    example: Option<String>,
    /// Prints an error as `{"error": …, "places": …}` on standard output, so that the Python package can tell
    /// it from the progress, and leave out the lines of files that it has generated.
    #[arg(long, hide = true, global = true)]
    json_errors: bool,
    #[command(subcommand)]
    command: Option<Command>,
}

#[derive(Subcommand)]
enum Command {
    /// Runs one seed on the full product: nodes, clients, faults and all checkers.
    Run(commands::RunArgs),
    /// Runs one seed on the Raft replicas only, without the ledger.
    Raft(commands::SeedArgs),
    /// Runs the product through lost disks, restored copies and recoveries, and checks that its history
    /// doesn't fork.
    Disaster(commands::DisasterArgs),
    /// Runs a scenario file or generated faults with many seeds, on all cores, and reports the failures.
    Explore(explore::ExploreArgs),
    /// Holds every small topology of links until the cluster has settled, on all cores, and checks that the
    /// nodes agree and make the promised progress. With --steps, injects faults at every step of a seal
    /// instead.
    #[command(after_help = "Example:\n  gridseal-sim exhaust --nodes 3")]
    Exhaust(exhaust::Arguments),
    /// Minimizes a failing seed or case, writes it to a file and prints its timeline.
    Shrink(shrink::ShrinkArgs),
    /// Runs a case file and prints its timeline.
    Replay(commands::ReplayArgs),
    /// Runs scenario files or built-in examples, and reports whether the nodes agree and which expectations
    /// are met.
    #[command(after_help = "Example:\n  gridseal-sim scenario ppa-partition")]
    Scenario(commands::ScenarioArgs),
    /// Runs a scenario with several seeds and settings, and compares a trade's latencies and outages, or what
    /// the faults cost a community.
    Sweep(sweep::SweepArgs),
    /// Measures the speed of the simulation.
    Bench(bench::BenchArgs),
    #[command(after_help = "Example:\n  gridseal-sim chaos ppa-partition")]
    Chaos(chaos::Options),
    /// Plants known bugs one at a time and checks that a checker detects each. Needs a checkout of the
    /// sources.
    Mutants(mutants::Options),
}

impl Command {
    /// Checks what clap can't, as far as that needs no file.
    fn validate(&self) -> std::io::Result<()> {
        match self {
            Self::Run(args) => args.validate(),
            Self::Raft(args) => args.output.filter().map(drop),
            Self::Disaster(args) => args.output.filter().map(drop),
            Self::Exhaust(args) => args.validate(),
            Self::Replay(args) => args.validate(),
            Self::Scenario(args) => args.validate(),
            Self::Chaos(options) => options.validate(),
            Self::Mutants(options) => options.validate(),
            Self::Explore(_) | Self::Shrink(_) | Self::Sweep(_) | Self::Bench(_) => Ok(()),
        }
    }

    /// Whether it takes minutes in an unoptimised build. A single run with `--json` doesn't count, because
    /// other commands start such runs.
    fn is_long(&self) -> bool {
        match self {
            Self::Run(args) => !args.seed.output.json,
            Self::Disaster(args) => !args.output.json,
            Self::Scenario(args) => {
                !args.json
                    && matches!(&args.files[..], [name] if Source::find(name).is_ok_and(|source| community::is_scenario(&source.file)))
            }
            Self::Explore(_) | Self::Exhaust(_) | Self::Shrink(_) | Self::Sweep(_) | Self::Bench(_) => true,
            Self::Chaos(options) => options.file.is_none(),
            // `mutants` builds an optimised simulator for its runs.
            Self::Raft(_) | Self::Replay(_) | Self::Mutants(_) => false,
        }
    }
}

/// Parses and validates a command line, given without the program's name, and runs nothing.
pub fn validate(arguments: &[&str]) -> std::io::Result<()> {
    let cli = Cli::try_parse_from(["gridseal-sim"].iter().chain(arguments)).map_err(std::io::Error::other)?;
    cli.command.as_ref().map_or(Ok(()), Command::validate)
}

fn execute(command: Command) -> std::io::Result<bool> {
    command.validate()?;
    if env!("SIM_OPT_LEVEL") == "0" && command.is_long() {
        terminal::errln!("{}", terminal::output::UNOPTIMISED);
    }
    match command {
        Command::Run(args) => args.history.record(|| commands::run(&args)),
        Command::Raft(args) => commands::raft(&args),
        Command::Disaster(args) => args.history.record(|| commands::disaster(&args)),
        Command::Explore(args) => commands::explore(&args),
        Command::Exhaust(args) => exhaust::run(&args),
        Command::Shrink(args) => commands::shrink(&args),
        Command::Replay(args) => args.history.record(|| commands::replay(&args)),
        Command::Scenario(args) => args.history.record(|| commands::scenario(&args)),
        Command::Sweep(args) => commands::sweep(args),
        Command::Bench(args) => commands::bench(&args),
        Command::Mutants(args) => commands::mutants(&args),
        Command::Chaos(options) => chaos::main(&options),
    }
}

/// Runs the command line. The program should use mimalloc as its allocator.
pub fn main() -> ExitCode {
    keep_memory();
    crate::support::terminal::escape_all_output();
    let matches = match help::grouped(Cli::command()).try_get_matches() {
        Ok(matches) => matches,
        Err(message) => return terminal::help::print(&message, str::to_owned),
    };
    let cli = Cli::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
    let result = match cli.command {
        Some(command) => execute(command),
        None => examples::write(&cli.example.unwrap_or_default()),
    };
    match result {
        Ok(true) if terminal::output::has_failed() => ExitCode::from(2),
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) if cli.json_errors => {
            let of_file = error.get_ref().and_then(|inner| inner.downcast_ref());
            let places = of_file.map(CaseError::places);
            terminal::outln!(
                "{}",
                serde_json::json!({"error": error.to_string(), "places": places})
            );
            ExitCode::from(2)
        }
        Err(e) => {
            let called = PathBuf::from(std::env::args_os().next().unwrap_or_default());
            terminal::errln!("{}: {e}", called.file_name().unwrap_or("sim".as_ref()).display());
            ExitCode::from(2)
        }
    }
}

#[cfg(test)]
mod tests {
    use phrases::{Says as _, phrase};

    use super::*;

    #[test]
    fn the_help_lists_every_command_once() {
        let mut command = Cli::command();
        command.build();
        let mut all = Vec::from_iter(command.get_subcommands().map(clap::Command::get_name));
        let groups = help::GROUPS.iter().flat_map(|(_, commands)| *commands);
        let mut listed = Vec::from_iter(groups.map(|(name, _)| *name));
        assert_eq!(listed[..2], ["scenario", "exhaust"]);
        all.sort_unstable();
        listed.sort_unstable();
        assert_eq!(listed, all);
    }

    #[test]
    fn a_file_after_run_points_to_scenario() {
        for arguments in [
            &["run", "my file.toml"][..],
            &["run", "--seed", "1", "my file.toml"],
        ] {
            let line = ["gridseal-sim"].iter().chain(arguments);
            let error = Cli::try_parse_from(line).err().expect("an error").to_string();
            assert!(error.says(phrase!(" scenario 'my file.toml'`")), "{error}");
        }
    }
}

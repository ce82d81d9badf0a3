//! The command line of `sim`, which is installed as `gridseal-sim`.
//!
//! This file declares the subcommands, and [`commands`] runs most of them. `help` groups them for `--help`,
//! and [`mod@bench`] measures the simulator's speed.

pub mod bench;
pub mod commands;
mod help;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Args, CommandFactory as _, FromArgMatches as _, Parser, Subcommand};

use crate::clients::history_file;
use crate::report::text::findings::Detail;
use crate::scenario::SealChoice;
use crate::scenario::examples::{self, Source};
use crate::search::{exhaust, explore_scenario, mutants, shrink, sweep};
use crate::support::program;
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
    /// Writes an example scenario into the working directory, such as `outage`. Without a name, lists them.
    #[arg(long, value_name = "NAME", num_args = 0..=1, default_missing_value = "")]
    example: Option<String>,
    /// Prints an error as `{"error": …}` on standard output, so that the Python package can tell it from the
    /// progress.
    #[arg(long, hide = true, global = true)]
    json_errors: bool,
    #[command(subcommand)]
    command: Option<Command>,
}

/// The arguments of a command whose run has clients.
#[derive(Args)]
struct WithHistory<A: Args> {
    #[command(flatten)]
    args: A,
    /// Writes every request and its outcome to this file, as JSON lines; needs a single run.
    #[arg(long, value_name = "FILE")]
    history: Option<PathBuf>,
}

impl<A: Args> WithHistory<A> {
    fn run(&self, command: impl FnOnce(&A) -> std::io::Result<bool>) -> std::io::Result<bool> {
        history_file::record(self.history.as_deref(), || command(&self.args))
    }
}

/// The arguments of a command that runs a scenario file. A new field in their public structs would break
/// struct literals.
#[derive(Args)]
struct ForFile<A: Args> {
    #[command(flatten)]
    args: A,
    #[command(flatten)]
    settings: community::Settings,
    /// Lists every guarantee with its evidence, instead of counting them.
    #[arg(long)]
    guarantees: bool,
}

impl<A: Args> ForFile<A> {
    fn detail(&self) -> Detail {
        if self.guarantees {
            Detail::Full
        } else {
            Detail::Summary
        }
    }
}

/// The arguments of a command that runs one seed.
#[derive(Args)]
struct ForSeed<A: Args> {
    #[command(flatten)]
    args: A,
    #[command(flatten)]
    listing: commands::Listing,
    /// Never valid. It only improves the error for a user who tries to run a scenario in this way.
    #[arg(hide = true, value_name = "FILE", value_parser = refuse_file)]
    _file: Option<String>,
}

fn refuse_file(file: &str) -> Result<String, String> {
    let name = program::name();
    let file = formatting::shell_word(file);
    Err(format!(
        "this command draws its faults from --seed; to run a scenario, use `{name} scenario {file}`"
    ))
}

#[derive(Subcommand)]
enum Command {
    /// Runs one seed on the full product: nodes, clients, faults and all checkers.
    Run(WithHistory<ForSeed<commands::RunArgs>>),
    /// Runs one seed on the Raft replicas only, without the ledger.
    Raft(ForSeed<commands::SeedArgs>),
    /// Runs the product through lost disks, restored copies and recoveries, and checks that its history
    /// doesn't fork.
    Disaster(WithHistory<ForSeed<commands::DisasterArgs>>),
    /// Runs a scenario file or generated faults with many seeds, on all cores, and reports the failures.
    Explore(explore_scenario::Arguments),
    /// Holds every small topology of links until the cluster has settled, on all cores, and checks that the
    /// nodes agree and make the promised progress. With --steps, injects faults at every step of a seal
    /// instead.
    #[command(after_help = "Example:\n  gridseal-sim exhaust --nodes 3")]
    Exhaust(exhaust::Arguments),
    /// Minimizes a failing seed or case, writes it to a file and prints its timeline.
    Shrink(shrink::ShrinkArgs),
    /// Runs a case file and prints its timeline.
    Replay {
        #[command(flatten)]
        args: WithHistory<ForFile<commands::ReplayArgs>>,
        /// Adds the stages of an epoch's seal to the JSON. `exhaust --steps` uses it.
        #[arg(long, hide = true, value_name = "EPOCH", require_equals = true)]
        follow_seal: Option<Option<u64>>,
    },
    /// Runs scenario files or built-in examples, and reports whether the nodes agree and which expectations
    /// are met.
    #[command(after_help = "Example:\n  gridseal-sim scenario ppa-partition")]
    Scenario {
        #[command(flatten)]
        args: WithHistory<ForFile<commands::ScenarioArgs>>,
        #[command(flatten)]
        options: commands::ScenarioOptions,
    },
    /// Runs a scenario with several seeds and settings, and compares a trade's latencies and outages, or what
    /// the faults cost a community.
    Sweep {
        #[command(flatten)]
        args: sweep::SweepArgs,
        #[command(flatten)]
        grid: sweep::Grid,
    },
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
            Self::Run(given) => given.args.args.validate(),
            Self::Raft(given) => given.args.output.filter().map(drop),
            Self::Disaster(given) => given.args.args.output.filter().map(drop),
            Self::Exhaust(args) => args.validate(),
            Self::Replay { args: given, .. } => given.args.args.validate(),
            Self::Scenario {
                args: WithHistory { args: given, history },
                options,
            } => given.args.validate(options, &given.settings, history.is_some()),
            Self::Chaos(options) => options.validate(),
            Self::Mutants(options) => options.validate(),
            Self::Explore(_) | Self::Shrink(_) | Self::Sweep { .. } | Self::Bench(_) => Ok(()),
        }
    }

    /// Whether it takes minutes in an unoptimised build. A single run with `--json` doesn't count, because
    /// other commands start such runs.
    fn is_long(&self) -> bool {
        match self {
            Self::Run(given) => !given.args.args.seed.output.json,
            Self::Disaster(given) => !given.args.args.output.json,
            Self::Scenario { args: given, .. } => {
                let args = &given.args.args;
                !args.json
                    && matches!(&args.files[..], [name] if Source::find(name).is_ok_and(|source| community::is_scenario(&source.file)))
            }
            Self::Explore(_) | Self::Exhaust(_) | Self::Shrink(_) | Self::Sweep { .. } | Self::Bench(_) => {
                true
            }
            Self::Chaos(options) => options.file.is_none(),
            // `mutants` builds an optimised simulator for its runs.
            Self::Raft(_) | Self::Replay { .. } | Self::Mutants(_) => false,
        }
    }
}

/// Parses and validates a command line, given without the program's name, and runs nothing.
#[doc(hidden)]
#[doc(hidden)]
pub fn validate(arguments: &[&str]) -> std::io::Result<()> {
    let cli = Cli::try_parse_from(["gridseal-sim"].iter().chain(arguments)).map_err(std::io::Error::other)?;
    cli.command.as_ref().map_or(Ok(()), Command::validate)
}

fn execute(command: Command) -> std::io::Result<bool> {
    command.validate()?;
    if env!("SIM_OPT_LEVEL") == "0" && command.is_long() {
        server::errln!("{}", server::base::output::UNOPTIMISED);
    }
    match command {
        Command::Run(args) => args.run(|given| commands::run_with(&given.args, given.listing)),
        Command::Raft(given) => commands::raft_with(&given.args, given.listing),
        Command::Disaster(args) => args.run(|given| commands::disaster_with(&given.args, given.listing)),
        Command::Explore(args) => match &args.file {
            Some(file) => explore_scenario::run(file, &args.explore, &args.parameters),
            None => commands::explore(&args.explore),
        },
        Command::Exhaust(args) => exhaust::run(&args),
        Command::Shrink(args) => commands::shrink(&args),
        Command::Replay { args, follow_seal } => {
            let follows = follow_seal.map(SealChoice::of);
            args.run(|given| commands::replay_with(&given.args, &given.settings, given.detail(), follows))
        }
        Command::Scenario { args, options } => {
            args.run(|given| commands::scenario_with(&given.args, &options, &given.settings, given.detail()))
        }
        Command::Sweep { args, grid } => commands::sweep(args, &grid),
        Command::Bench(args) => commands::bench(&args),
        Command::Mutants(args) => commands::mutants(&args),
        Command::Chaos(options) => chaos::main(&options),
    }
}

/// Runs the command line. The program should use mimalloc as its allocator.
#[doc(hidden)]
pub fn main() -> ExitCode {
    keep_memory();
    crate::support::terminal::escape_all_output();
    let matches = match help::grouped(Cli::command()).try_get_matches() {
        Ok(matches) => matches,
        Err(message) => return server::base::help::print(&message, str::to_owned),
    };
    let cli = Cli::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
    let result = match cli.command {
        Some(command) => execute(command),
        None => examples::write(&cli.example.unwrap_or_default()),
    };
    match result {
        Ok(true) if server::base::output::has_failed() => ExitCode::from(2),
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) if cli.json_errors => {
            server::outln!("{}", serde_json::json!({"error": error.to_string()}));
            ExitCode::from(2)
        }
        Err(e) => {
            let called = PathBuf::from(std::env::args_os().next().unwrap_or_default());
            server::errln!("{}: {e}", called.file_name().unwrap_or("sim".as_ref()).display());
            ExitCode::from(2)
        }
    }
}

#[cfg(test)]
mod tests {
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
            let error = validate(arguments).unwrap_err().to_string();
            assert!(error.contains(" scenario 'my file.toml'`"), "{error}");
        }
    }
}

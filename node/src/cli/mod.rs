//! The `gridseal` command: one file or folder per subcommand, with its arguments, wiring and wording. No
//! command imports another: their shared options are in `support`, and their logic is in other crates.
//!
//! Data goes to standard output and everything else to standard error. An error is one line, and the exit
//! code gives its kind (`--help` lists them). Subcommands reach a running cluster only over HTTP, like any
//! other client.

mod asset;
mod audit;
mod backup;
mod bill;
mod book;
mod r#break;
mod call;
mod community;
mod completions;
mod down;
mod exit_code;
mod fault_wording;
mod forward;
mod help;
mod import;
mod invoice;
mod keys;
mod log;
mod market;
mod member;
mod node;
mod ppa;
mod printed_causes;
mod printed_commands;
mod recover;
mod role;
mod rules;
mod seal;
mod signing;
mod status;
mod study;
mod support;
mod up;
mod verify;

use std::path::PathBuf;
use std::process::ExitCode;

use causes::Failure;
use clap::{Args, CommandFactory as _, FromArgMatches as _, Parser, Subcommand};
use futures::FutureExt as _;
use futures::future::LocalBoxFuture;
use gridseal_client::Connector;

use self::printed_commands::Printed as _;

/// Settles off-grid electricity trades (PPAs) on a replicated ledger, with bills that verify offline.
#[derive(Debug, Parser)]
#[command(name = "gridseal", version, args_conflicts_with_subcommands = true)]
#[command(mut_subcommands = support::plain_text_option::add)]
struct Cli {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    up: up::Up,
    /// Trust the PEM certificates in this file for https:// addresses, besides the system's.
    #[arg(long, value_name = "FILE", global = true, display_order = 900)]
    ca: Option<PathBuf>,
    /// Whether the subcommand was given `--accept plain-text`.
    #[arg(skip)]
    accepts_plain_text: bool,
}

#[derive(Debug, Subcommand)]
enum Command {
    Up(up::Up),
    Down(down::Down),
    Node(node::Node),
    Call(call::Call),
    Token(signing::Token),
    Pending(signing::Pending),
    Approve(signing::Approve),
    Status(status::Status),
    Log(log::Command),
    Role(role::Command),
    Asset(asset::Command),
    Ppa(ppa::Command),
    Market(market::Command),
    Book(book::Book),
    Seal(seal::Command),
    Bill(bill::Command),
    Invoice(invoice::Command),
    Verify(verify::Verify),
    Audit(audit::Audit),
    Keys(keys::Keys),
    Member(member::Member),
    Rules(rules::Rules),
    Backup(backup::Backup),
    Recover(recover::Recover),
    Break(r#break::Break),
    Bench(bench::Bench),
    Study(study::Command),
    Import(Box<import::Import>),
    Forward(forward::Forward),
    Community(Box<community::Community>),
    Completions(completions::Completions),
}

/// The paths of the cluster file and the data directory.
#[derive(Debug, Clone, Args)]
struct ClusterPaths {
    /// The cluster file; by default the data directory's nodes.toml, else ./cluster.toml, else the
    /// built-in one (three nodes, ports 3000-3002 and 4000-4002).
    #[arg(long, value_name = "FILE")]
    cluster: Option<PathBuf>,
    /// The directory of keys, logs and ledgers.
    #[arg(long, value_name = "DIR", default_value = "data")]
    data: PathBuf,
}

/// Runs the command that the process was started with.
pub fn main() -> ExitCode {
    let cli = match parse().or_else(|error| action_help(&error).ok_or(error)) {
        Ok(cli) => cli,
        Err(help) => return terminal::help::print(&help, printed_commands::with_program_path),
    };
    let outcome = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(workers())
        .enable_all()
        .build()
        .map_err(|error| Failure::broken(format!("can't start the async runtime: {error}")))
        .and_then(|runtime| {
            let outcome = runtime.block_on(run(cli));
            // Don't wait for blocking tasks: a read of standard input could keep the process alive.
            runtime.shutdown_background();
            outcome
        });
    match outcome {
        Ok(()) if terminal::output::has_failed() => ExitCode::from(4),
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            printed_causes::print(&failure.causes);
            terminal::errln!("gridseal: {}", failure.message.printed());
            ExitCode::from(exit_code::of(&failure))
        }
    }
}

/// Parses the process's arguments. An error may also be a help text.
fn parse() -> Result<Cli, clap::Error> {
    let mut command = help::grouped(Cli::command());
    let mut matches = command.try_get_matches_from_mut(std::env::args_os())?;
    printed_commands::remember_connection(&matches);
    let accepts_plain_text = support::plain_text_option::is_given(&matches);
    let cli = Cli::from_arg_matches_mut(&mut matches).map_err(|error| error.format(&mut command))?;
    Ok(Cli {
        accepts_plain_text,
        ..cli
    })
}

/// The command that describes an action, if the arguments are `call ACTION --help`. clap would print the
/// general help of `call`.
fn action_help(error: &clap::Error) -> Option<Cli> {
    if error.kind() != clap::error::ErrorKind::DisplayHelp {
        return None;
    }
    let others = std::env::args_os().filter(|argument| !matches!(argument.to_str(), Some("--help" | "-h")));
    let mut cli = Cli::try_parse_from(others).ok()?;
    match &mut cli.command {
        Some(Command::Call(call)) if call.action.is_some() => call.describe = true,
        _ => return None,
    }
    Some(cli)
}

/// The number of async worker threads: one for every two cores. The log writer and the actors have their own
/// threads, and long computations use `threads::block_in_place`. With a second worker on two cores, nearly every
/// wake-up of a task wakes that thread too: a single settlement cost twice the CPU and took 1.7 times as
/// long.
fn workers() -> usize {
    std::thread::available_parallelism().map_or(1, |cores| (cores.get() / 2).max(1))
}

/// What the command line says to trust and accept. A command that reads a cluster file extends it.
fn connector_of(cli: &Cli) -> Result<Connector, Failure> {
    let mut connector = Connector::default();
    if cli.accepts_plain_text {
        connector = connector.with_plain_text();
    }
    if let Some(ca) = &cli.ca {
        connector = connector
            .with_ca_file(ca)
            .map_err(|why| Failure::usage(format!("--ca {why}")))?;
    }
    Ok(connector)
}

async fn run(cli: Cli) -> Result<(), Failure> {
    let connector = connector_of(&cli)?;
    let command = cli.command.unwrap_or(Command::Up(cli.up));
    let written = match &command {
        Command::Up(up) => vec![up.place.data.clone()],
        Command::Node(node) => node.written_paths(),
        Command::Member(member) => member.written_paths(),
        Command::Keys(keys) => keys.written_paths(),
        Command::Recover(recover) => vec![recover.place.data.clone()],
        _ => Vec::new(),
    };
    admin::ownership::preserving(
        written,
        &printed_commands::reporter(),
        dispatch(command, connector),
    )
    .await
}

/// Boxes each command's future. Unboxed, all of them would be inlined into one function, which every code
/// generation unit that polls it compiles again.
#[inline(never)]
fn dispatch(command: Command, connector: Connector) -> LocalBoxFuture<'static, Result<(), Failure>> {
    match command {
        Command::Up(command) => async move { command.run(&connector).await }.boxed_local(),
        Command::Down(command) => async move { command.run().await }.boxed_local(),
        Command::Node(command) => async move { command.run(&connector).await }.boxed_local(),
        Command::Call(command) => async move { command.run(&connector).await }.boxed_local(),
        Command::Token(command) => async move { command.run(&connector).await }.boxed_local(),
        Command::Pending(command) => async move { command.run(&connector).await }.boxed_local(),
        Command::Approve(command) => async move { command.run(&connector).await }.boxed_local(),
        Command::Status(command) => async move { command.run(&connector).await }.boxed_local(),
        Command::Log(command) => async move { command.run(&connector).await }.boxed_local(),
        Command::Role(command) => async move { command.run(&connector).await }.boxed_local(),
        Command::Asset(command) => async move { command.run(&connector).await }.boxed_local(),
        Command::Ppa(command) => async move { command.run(&connector).await }.boxed_local(),
        Command::Market(command) => async move { command.run(&connector).await }.boxed_local(),
        Command::Book(command) => async move { command.run(&connector).await }.boxed_local(),
        Command::Seal(command) => async move { command.run(&connector).await }.boxed_local(),
        Command::Bill(command) => async move { command.run(&connector).await }.boxed_local(),
        Command::Invoice(command) => async move { command.run() }.boxed_local(),
        Command::Verify(command) => async move { command.run() }.boxed_local(),
        Command::Audit(command) => async move { command.run(&connector).await }.boxed_local(),
        Command::Keys(command) => async move { command.run(&connector).await }.boxed_local(),
        Command::Member(command) => async move { command.run(&connector).await }.boxed_local(),
        Command::Rules(command) => async move { command.run(&connector).await }.boxed_local(),
        Command::Backup(command) => async move { command.run(&connector).await }.boxed_local(),
        Command::Recover(command) => async move { command.run(&connector).await }.boxed_local(),
        Command::Break(command) => async move { command.run(&connector).await }.boxed_local(),
        Command::Bench(command) => async move { command.run().await }.boxed_local(),
        Command::Study(command) => async move { command.run(&connector).await }.boxed_local(),
        Command::Import(command) => async move { command.run(&connector).await }.boxed_local(),
        Command::Forward(command) => async move { command.run(&connector).await }.boxed_local(),
        Command::Community(command) => async move { command.run(&connector).await }.boxed_local(),
        Command::Completions(command) => async move { command.run() }.boxed_local(),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use causes::Cause as _;
    use config::Exposure;

    use super::*;

    fn accepted_names(command: &clap::Command, names: &mut BTreeSet<String>) {
        let options = command.get_arguments();
        for option in options.filter(|option| option.get_long() == Some("accept")) {
            let values = option.get_possible_values();
            assert!(!values.is_empty(), "{} must list its causes", command.get_name());
            names.extend(values.iter().map(|value| value.get_name().to_owned()));
        }
        for subcommand in command.get_subcommands() {
            accepted_names(subcommand, names);
        }
    }

    #[test]
    fn the_reference_lists_each_cause_with_a_remedy_and_no_other() {
        let mut names = BTreeSet::new();
        accepted_names(&Cli::command(), &mut names);
        names.extend(Exposure::NAMES.iter().map(|&name| name.to_owned()));

        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/docs/reference/causes.md");
        let page = std::fs::read_to_string(path).expect("the reference");
        let mut listed = BTreeSet::new();
        for row in page.lines().filter(|line| line.starts_with("| `")) {
            let cells = Vec::from_iter(row.trim_matches('|').split(" | ").map(str::trim));
            assert!(cells.len() == 3 && !cells.contains(&""), "{row}");
            listed.insert(cells[0].trim_matches('`').to_owned());
        }

        assert_eq!(listed, names);
    }

    #[test]
    fn the_command_line_is_consistent() {
        Cli::command().debug_assert();
    }

    #[test]
    fn help_lists_every_command_once() {
        let help = help::grouped(Cli::command()).render_help().to_string();
        for name in Cli::command().get_subcommands().map(clap::Command::get_name) {
            let rows = help
                .lines()
                .filter(|line| line.starts_with(&format!("  {name} ")));
            assert_eq!(rows.count(), 1, "{name} needs one row in help.rs:\n{help}");
        }
    }

    #[test]
    fn help_is_short_and_begins_with_the_commands_of_a_trade() {
        let help = help::grouped(Cli::command()).render_long_help().to_string();
        assert!(help.lines().count() <= 56, "{help}");
        assert!(help.lines().all(|line| line.chars().count() <= 100), "{help}");

        let rows = help.lines().filter(|line| line.starts_with("  "));
        let names = Vec::from_iter(rows.filter_map(|row| row.split_whitespace().next()));
        assert_eq!(names[..6], ["up", "ppa", "book", "seal", "bill", "break"]);
    }

    #[test]
    fn no_subcommand_means_up_with_its_options() {
        let cli = Cli::try_parse_from(["gridseal", "--once", "--data", "d"]).expect("it parses");
        assert!(cli.command.is_none() && cli.up.once);
        assert_eq!(cli.up.place.data, PathBuf::from("d"));
        for (option, data) in [("--once", "data"), ("--market", "data-market")] {
            let cli = Cli::try_parse_from(["gridseal", option]).expect("it parses");
            assert_eq!(cli.up.place.data, PathBuf::from(data));
        }
        assert!(
            Cli::try_parse_from(["gridseal", "--once", "status"]).is_err(),
            "options of up belong to up"
        );
    }

    #[test]
    fn a_missing_period_is_asked_for_in_all_its_forms() {
        for arguments in [&["gridseal", "seal"][..], &["gridseal", "bill", "ann"]] {
            let error = Cli::try_parse_from(arguments).expect_err("no period").to_string();
            for option in ["--month", "--from", "--at"] {
                assert!(error.contains(option), "{error}");
            }
        }
    }

    /// Keys are base64url, so one in 64 begins with a hyphen.
    #[test]
    fn a_key_may_begin_with_a_hyphen() {
        let key = "-ZBWrWEXgIvT03xBBczJw_k1iUgoM8-qrFTjATqAilw";
        for arguments in [&["add", "--peer", "a:1"][..], &["key"]] {
            let all = [&["gridseal", "member"], arguments, &["--id", "4", "--key", key]].concat();
            assert!(Cli::try_parse_from(&all).is_ok(), "{all:?}");
        }
    }
}

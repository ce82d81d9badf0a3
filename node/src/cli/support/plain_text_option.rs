//! Gives `--accept plain-text` to every command that calls nodes, beside the command's own causes.

use clap::builder::PossibleValuesParser;
use clap::{Arg, ArgAction, ArgMatches, Command};
use config::Exposure;

const ACCEPT: &str = "accept";
const HELP: &str = "With plain-text, send the token to other hosts without HTTPS, as through a VPN";

/// Adds the option to a command, or to its subcommands.
pub(in crate::cli) fn add(command: Command) -> Command {
    add_below(command, false)
}

/// Several commands share their options for a connection but have different causes, so no derived struct can
/// declare this one.
fn add_below(command: Command, inherits_nodes: bool) -> Command {
    let is_for_connection = |option: &Arg| matches!(option.get_long(), Some("node" | "token"));
    let calls_nodes = inherits_nodes || command.get_arguments().any(is_for_connection);
    if command.has_subcommands() {
        return command.mut_subcommands(|subcommand| add_below(subcommand, calls_nodes));
    }
    if !calls_nodes {
        return command;
    }

    if command.get_arguments().any(|option| option.get_id() == ACCEPT) {
        return command.mut_args(extend);
    }
    command.arg(
        Arg::new(ACCEPT)
            .long(ACCEPT)
            .value_name("NAME")
            .action(ArgAction::Append)
            .value_parser([Exposure::PLAIN_TEXT])
            .help(HELP),
    )
}

/// Adds the name to a command's own `--accept`, and leaves its other options alone.
fn extend(option: Arg) -> Arg {
    let mut names = option.get_possible_values();
    if option.get_id() != ACCEPT || names.iter().any(|name| name.get_name() == Exposure::PLAIN_TEXT) {
        return option;
    }

    names.push(Exposure::PLAIN_TEXT.into());
    option.value_parser(PossibleValuesParser::new(names))
}

/// Whether the command line has `--accept plain-text`.
pub(in crate::cli) fn is_given(mut matches: &ArgMatches) -> bool {
    while let Some((_, inner)) = matches.subcommand() {
        matches = inner;
    }

    let names = matches.try_get_many::<String>(ACCEPT).ok().flatten();
    names
        .into_iter()
        .flatten()
        .any(|name| name == Exposure::PLAIN_TEXT)
}

/// The names of a command's `--accept` that concern its result, and not its connection.
pub(in crate::cli) fn others(names: &[String]) -> Vec<String> {
    let others = names.iter().filter(|name| *name != Exposure::PLAIN_TEXT);
    others.cloned().collect()
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;
    use crate::cli::Cli;

    fn parse(line: &str) -> Result<ArgMatches, clap::Error> {
        Cli::command().try_get_matches_from(format!("gridseal {line}").split(' '))
    }

    #[test]
    fn every_command_that_calls_nodes_takes_the_name_beside_its_own() {
        for line in [
            "status",
            "role list",
            "member list",
            "ppa list",
            "log",
            "forward",
            "study street",
            "community bill --month 2026-01",
            "bill ann --month 2026-01 --accept missing-values",
            "call asset.find --accept no-price",
        ] {
            assert!(!is_given(&parse(line).expect(line)), "{line}");
            let accepting = format!("{line} --accept plain-text");
            assert!(is_given(&parse(&accepting).expect(line)), "{line}");
        }

        for line in [
            "status --accept missing-values",
            "keys show --accept plain-text",
            "community bill --month 2026-01 --accept missing-values",
        ] {
            assert!(parse(line).is_err(), "{line}");
        }
    }
}

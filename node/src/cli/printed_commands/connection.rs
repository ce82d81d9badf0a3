//! The options with which the user reached the cluster, and which of them a printed command takes.

use std::path::Path;
use std::sync::OnceLock;

use ::causes::Command;
use clap::{Arg, ArgMatches};
use config::Exposure;

use super::CLI;

/// An option that printed commands inherit. The value's name tells `--key FILE` from the public `--key X` of
/// `member`.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Inherited {
    name: &'static str,
    value_name: &'static str,
}

const NODE: Inherited = Inherited::new("node", "URL");
const CLUSTER: Inherited = Inherited::new("cluster", "FILE");
const CA: Inherited = Inherited::new("ca", "FILE");
const KEY: Inherited = Inherited::new("key", "FILE");
const GENESIS: Inherited = Inherited::new("genesis", "FILE");
const DATA: Inherited = Inherited::new("data", "DIR");
/// Only its name `plain-text` belongs to the connection.
const ACCEPT: Inherited = Inherited::new("accept", "NAME");

/// `--token` is absent on purpose: it is a secret, and messages end up in logs and mails.
const INHERITED: [Inherited; 7] = [NODE, CLUSTER, CA, KEY, GENESIS, DATA, ACCEPT];

impl Inherited {
    const fn new(name: &'static str, value_name: &'static str) -> Self {
        Self { name, value_name }
    }

    fn find(self, arguments: &[&'static Arg]) -> Option<&'static Arg> {
        arguments.iter().copied().find(|argument| {
            let value_names = argument.get_value_names().unwrap_or_default();
            argument.get_long() == Some(self.name) && value_names == [self.value_name]
        })
    }
}

/// Inherited options with their values.
pub(super) struct Connection(Vec<(Inherited, String)>);

static REMEMBERED: OnceLock<Connection> = OnceLock::new();

pub(super) fn remembered() -> &'static Connection {
    static NONE: Connection = Connection(Vec::new());
    REMEMBERED.get().unwrap_or(&NONE)
}

/// Keeps the connection of this process's command line, if its command calls nodes.
pub(in crate::cli) fn remember_connection(matches: &ArgMatches) {
    if let Some(connection) = Connection::of(matches) {
        REMEMBERED.get_or_init(|| connection);
    }
}

/// Directs printed commands to a cluster that this process runs, and that they wouldn't find by themselves.
pub(in crate::cli) fn remember_cluster(file: Option<&Path>, data: &Path) {
    let mut options = Vec::from_iter(file.map(|file| (CLUSTER, file.display().to_string())));
    options.push((DATA, data.display().to_string()));
    REMEMBERED.get_or_init(|| Connection(options));
}

impl Connection {
    /// `None` for a command that calls no node. Its `--cluster` and `--data` are those of one host, and its
    /// advice is often for others.
    pub(super) fn of(mut matches: &ArgMatches) -> Option<Connection> {
        let mut names = Vec::new();
        while let Some((name, inner)) = matches.subcommand() {
            names.push(name);
            matches = inner;
        }
        let arguments = arguments_of(&names);
        NODE.find(&arguments)?;

        let mut options = Vec::new();
        for option in INHERITED {
            let Some(argument) = option.find(&arguments) else {
                continue;
            };
            for value in matches.get_raw(argument.get_id().as_str()).into_iter().flatten() {
                // `call` also takes an idempotency key as --key, which another write must not repeat.
                if option == KEY && !Path::new(value).exists() {
                    continue;
                }
                if option == ACCEPT && value != Exposure::PLAIN_TEXT {
                    continue;
                }

                let value = value.to_string_lossy();
                if option != NODE {
                    options.push((option, value.into_owned()));
                } else if value.contains(':') {
                    // Any other value is no address, but a mistake such as a node's id.
                    options.push((option, without_password(&value)));
                }
            }
        }
        Some(Connection(options))
    }

    /// The command with the options that it takes and lacks.
    pub(super) fn complete(&self, command: &Command) -> Command {
        let words = Vec::from_iter(command.leading_arguments().iter().map(String::as_str));
        let is_for_another_party = words.windows(2).any(|pair| pair == ["--key", "FILE"]);
        // Messages name the forwarder only as the source of values, and a grant only as what the admins can
        // do.
        let is_only_named = words == ["forward"] || words.starts_with(&["role", "grant"]);
        let arguments = arguments_of(&words);
        if is_for_another_party || is_only_named || NODE.find(&arguments).is_none() {
            return command.clone();
        }

        let mut completed = command.clone();
        for (option, value) in &self.0 {
            let flag = format!("--{}", option.name);
            let is_given = if *option == ACCEPT {
                words.contains(&value.as_str())
            } else {
                words.iter().any(|word| word.split('=').next() == Some(&flag))
            };
            if !is_given && option.find(&arguments).is_some() {
                completed = completed.option(option.name, value);
            }
        }
        completed
    }
}

/// A node's URL without a user name and password, which are as secret as a token.
fn without_password(url: &str) -> String {
    let Some((before, host)) = url.rsplit_once('@') else {
        return url.to_owned();
    };
    match before.split_once("://") {
        Some((scheme, _)) => format!("{scheme}://{host}"),
        None => host.to_owned(),
    }
}

/// The arguments of the subcommand with which the words begin, including the global ones of the commands
/// above it.
fn arguments_of(words: &[&str]) -> Vec<&'static Arg> {
    let mut command: &clap::Command = &CLI;
    let mut arguments = Vec::new();
    for word in words {
        let Some(inner) = command.find_subcommand(word) else {
            break;
        };
        arguments.extend(
            command
                .get_arguments()
                .filter(|argument| argument.is_global_set()),
        );
        command = inner;
    }

    arguments.extend(command.get_arguments());
    arguments
}

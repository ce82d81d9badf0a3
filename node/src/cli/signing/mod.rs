//! Commands for a key's holder: `gridseal token`, `pending` and `approve`.

mod approve;
mod context;
mod pending;
mod shown;

use std::path::PathBuf;
use std::time::Duration;

use admin::reachability;
use causes::Failure;
use clap::Args;
use gridseal_client::Connector;
use session::Session;
use session::refusals;
use terminal::outln;

use super::support::client::{self, Credentials};

pub(super) use approve::Approve;
pub(super) use pending::Pending;

const TIMEOUT: Duration = Duration::from_secs(20);

// This has no doc comment, because clap would put it at the top of each command's help.
#[derive(Debug, Args)]
struct Connection {
    #[command(flatten)]
    credentials: Credentials,
    /// Nodes to try, in order, as host:port or https://host:port; by default those of the cluster file.
    #[arg(long, value_name = "URL")]
    node: Vec<String>,
    /// The cluster file that names the nodes.
    #[arg(long, value_name = "FILE")]
    cluster: Option<PathBuf>,
}

impl Connection {
    async fn open(&self, needs_key: bool, connector: &Connector) -> Result<Session, Failure> {
        let nodes = client::addresses(&self.node, self.cluster.as_deref(), connector)?;
        let client = self.credentials.client(nodes.clone(), TIMEOUT)?;
        if needs_key && client.signer().is_none() {
            return Err(Failure::usage(refusals::NEEDS_KEY.to_owned()));
        }
        reachability::check_listening(&nodes).await?;
        Ok(client)
    }
}

/// Prints a line with its control characters escaped, because it contains other parties' text.
fn say(line: &str) {
    outln!("{}", formatting::printable(line));
}

/// Prints a sentence, and indented below it the dates of its epochs and its notes.
fn explain(sentence: &str, epochs: &[u64], notes: &[String], calendar: context::Calendar) {
    say(sentence);
    for line in calendar.dates(epochs).iter().chain(notes) {
        say(&format!("  {line}"));
    }
}

/// Print a reader token, with which a browser or another program reads what your key may read.
///
/// Whoever has the token can read until it expires, but can't write. Send it as
/// `Authorization: Bearer TOKEN`, or pass it with --token.
#[derive(Debug, Args)]
pub(super) struct Token {
    /// How long it is valid, by the ledger's time; at most a day.
    #[arg(long, value_name = "N", default_value_t = 60, value_parser = clap::value_parser!(u64).range(1..=1440))]
    minutes: u64,
    #[command(flatten)]
    connection: Connection,
}

impl Token {
    pub(super) async fn run(self, connector: &Connector) -> Result<(), Failure> {
        let client = self.connection.open(true, connector).await?;
        outln!("{}", client.token(Duration::from_secs(self.minutes * 60)).await?);
        Ok(())
    }
}

//! `gridseal community`: operates the community that a study's file describes.

mod apply;
mod bill;
mod differences;
mod import;
mod plan;
mod target;

use causes::Failure;
use clap::{Args, Subcommand};
use gridseal_client::Connector;

use crate::cli::printed_commands::printable_failure;

/// Operate the community of a study's file: enter it in a cluster, import its meter values, and bill it.
#[derive(Debug, Args)]
pub(super) struct Community {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Plan(plan::Command),
    Apply(apply::Command),
    Import(Box<import::Command>),
    Bill(bill::Command),
}

impl Community {
    pub(super) async fn run(self, connector: &Connector) -> Result<(), Failure> {
        let result = match self.command {
            Command::Plan(command) => command.run(connector).await,
            Command::Apply(command) => command.run(connector).await,
            Command::Import(command) => command.run(connector).await,
            Command::Bill(command) => command.run(connector).await,
        };
        result.map_err(printable_failure)
    }
}

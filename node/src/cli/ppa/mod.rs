//! `gridseal ppa`: the life of a PPA in kWh, cents and dates.
//!
//! Each write first reads the history. It sends nothing if all is as wanted already, or if it would undo an
//! earlier decision or conflict with a request that still waits.

mod add;
mod change;
mod end;
mod list;
mod options;
mod order;
mod place;
mod resealing;
mod rivals;
mod signatures;

use causes::Failure;
use clap::{Args, Subcommand};
use gridseal_client::Connector;

use crate::cli::printed_commands::printable_failure;

/// Add, change, end, order and list PPAs: the contracts under which a seller delivers energy to a buyer.
///
/// A write applies from the next epoch, unless --from says otherwise, and is safe to repeat. If it needs
/// another party's signature or new seals, it prints the command for that.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  gridseal ppa add sun --seller roof --buyer bakery --energy 5kWh --price 20ct --from 2026-11-01
  gridseal ppa change sun --price 21ct --from start         correct a mistake
  gridseal ppa change sun --price 22ct --from 2027-02-01    a new price from that day on
  gridseal ppa order roof sun                               serve this PPA first
  gridseal ppa end sun --from 2028-01-01
  gridseal ppa end sun --from start                         void it, to add it with other terms
  gridseal ppa list

Exit codes: 0 done, or signed and waiting for others; 1 refused, and nothing was changed; 2 invalid usage; 3 no response.")]
pub(super) struct Command {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Debug, Subcommand)]
enum Verb {
    Add(add::Add),
    Change(change::Change),
    End(end::End),
    Order(order::Order),
    List(list::List),
}

impl Command {
    pub(super) async fn run(self, connector: &Connector) -> Result<(), Failure> {
        let result = match self.verb {
            Verb::Add(command) => command.run(connector).await,
            Verb::Change(command) => command.run(connector).await,
            Verb::End(command) => command.run(connector).await,
            Verb::Order(command) => command.run(connector).await,
            Verb::List(command) => command.run(connector).await,
        };
        result.map_err(printable_failure)
    }
}

//! `gridseal market`: a market's settings, participants, orders and results in kWh, cents and local times.
//!
//! As in `ppa`, each write first reads what is there, and sends nothing if all is as wanted.

mod options;
mod orders;
mod participants;
mod place;
mod result;
mod settings;
mod show;
mod wording;

use causes::Failure;
use clap::{Args, Subcommand};
use gridseal_client::Connector;
use ledger::market::Side;

use crate::cli::printed_commands::printable_failure;

/// Open a market, bid and offer in its auctions, and show the results.
///
/// A market holds one auction for each epoch. It takes orders until the epoch's gate, and then clears them.
/// What a participant has bought or sold is its fill, which is binding and appears on its bill.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  gridseal market open village --max-energy 5kWh --max-price 40ct
  gridseal market admit village roof ann
  gridseal market offer village roof --energy 1kWh --price 10ct --epochs 60
  gridseal market bid village ann --energy 1kWh --price 20ct
  gridseal market orders village roof
  gridseal market result village ann --wait --out fill.json    wait for the gate, and save the proof
  gridseal market cancel village roof                          all orders whose gate is still open
  gridseal market show village

Exit codes: 0 done, or signed and waiting for others; 1 refused, and nothing was changed; 2 invalid usage; 3 no response.")]
pub(super) struct Command {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Debug, Subcommand)]
enum Verb {
    Open(settings::Open),
    Close(settings::Close),
    /// Admit assets as participants, or end their suspension.
    ///
    /// Where keys have roles, each asset's operator must have created it with `gridseal asset add`. Otherwise
    /// this command creates those that are missing.
    Admit(participants::Participants),
    /// Refuse the new orders of participants, until they are admitted again.
    ///
    /// Their existing orders stay binding, unless they cancel them before the gate.
    Suspend(participants::Participants),
    /// Bid to buy energy, at a price or less.
    ///
    /// The participant keeps its other orders, unless you add --replace. An order that it already has isn't
    /// placed twice.
    Bid(place::Place),
    /// Offer to sell energy, at a price or more.
    ///
    /// The participant keeps its other orders, unless you add --replace. An order that it already has isn't
    /// placed twice.
    Offer(place::Place),
    Cancel(place::Cancel),
    Orders(orders::Orders),
    Result(result::AuctionResult),
    Show(show::Show),
    List(show::List),
}

impl Command {
    pub(super) async fn run(self, connector: &Connector) -> Result<(), Failure> {
        let result = match self.verb {
            Verb::Open(command) => command.run(connector).await,
            Verb::Close(command) => command.run(connector).await,
            Verb::Admit(command) => command.admit(connector).await,
            Verb::Suspend(command) => command.suspend(connector).await,
            Verb::Bid(command) => command.run(Side::Bid, connector).await,
            Verb::Offer(command) => command.run(Side::Offer, connector).await,
            Verb::Cancel(command) => command.run(connector).await,
            Verb::Orders(command) => command.run(connector).await,
            Verb::Result(command) => command.run(connector).await,
            Verb::Show(command) => command.run(connector).await,
            Verb::List(command) => command.run(connector).await,
        };
        result.map_err(printable_failure)
    }
}

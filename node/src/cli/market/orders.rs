//! `gridseal market orders`: a participant's orders, with a row for each order and run of epochs.

use causes::Failure;
use clap::Args;
use formatting::{cents, kwh};
use gridseal_client::Connector;
use ledger::market::BookState;
use serde_json::json;
use terminal::text::say;
use trading::Desk;
use trading::orders::{Epochs, List, upcoming};

use super::options::{EpochOptions, Options};
use super::wording;
use crate::cli::printed_commands::quoted;
use crate::cli::support::client::print;
use crate::cli::support::id::parse_id;

/// Each column's heading, and whether it is aligned to the right.
const COLUMNS: [(&str, bool); 7] = [
    ("from", false),
    ("first epoch", true),
    ("epochs", true),
    ("side", false),
    ("energy", true),
    ("price", true),
    ("state", false),
];

/// Show a participant's orders: by default for all epochs that haven't ended.
///
/// Where keys have roles, only the participant's operator sees an order before its gate.
#[derive(Debug, Args)]
pub(super) struct Orders {
    /// The market.
    #[arg(value_parser = parse_id)]
    market: String,
    /// The participant.
    #[arg(value_parser = parse_id)]
    asset: String,
    #[command(flatten)]
    epochs: EpochOptions,
    /// Print a list with an item for each epoch, in Wh, millionths of the currency and Unix milliseconds.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    options: Options,
}

impl Orders {
    pub(super) async fn run(self, connector: &Connector) -> Result<(), Failure> {
        let session = self.options.operating(&self.asset, connector).await?;
        let desk = Desk::new(&session, &self.market).await?;
        let given = self.epochs.given(&desk)?;

        let market = desk.describe().await?;
        let next = market.open.first().map_or(market.epoch + 1, |open| open.epoch);
        let epochs = match given {
            Some(Epochs::Run { first, count }) => {
                let first = first.unwrap_or(next);
                Vec::from_iter(first..first + count)
            }
            Some(Epochs::AllOpen) | None => upcoming(&market),
        };
        let lists = desk.lists_with_orders(&self.asset, epochs.clone()).await?;

        if self.json {
            let item = |list: &List| json!({"epoch": list.epoch, "state": list.state.as_str(), "gate_at": list.gate_at, "orders": list.orders});
            return print(&Vec::from_iter(lists.iter().map(item)), true);
        }
        if lists.is_empty() {
            let meant = match given {
                Some(_) => wording::epochs(&desk, &epochs),
                None => "the running epoch or a later one".to_owned(),
            };
            say(&format!("{} has no orders for {meant}.", quoted(&self.asset)));
            return Ok(());
        }

        wording::print_table(&COLUMNS, &rows(&desk, &lists));
        let open = lists.iter().find(|list| list.state == BookState::Open);
        if let Some(gate_at) = open.and_then(|list| list.gate_at) {
            say(&format!(
                "The next gate of these orders closes {}.",
                wording::gate(&desk, gate_at, market.clock)
            ));
        }
        Ok(())
    }
}

fn rows(desk: &Desk<'_>, lists: &[List]) -> Vec<Vec<String>> {
    let continues = |list: &List, next: &List| {
        list.epoch + 1 == next.epoch && list.state == next.state && list.orders == next.orders
    };

    let mut rows = Vec::new();
    for run in lists.chunk_by(continues) {
        let first = &run[0];
        for order in &first.orders {
            rows.push(vec![
                desk.calendar.show(first.epoch),
                first.epoch.to_string(),
                run.len().to_string(),
                order.side.to_string(),
                kwh(order.energy),
                cents(order.price),
                first.state.as_str().to_owned(),
            ]);
        }
    }
    rows
}

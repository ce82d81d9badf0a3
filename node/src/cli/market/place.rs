//! `gridseal market bid`, `offer` and `cancel`.

use causes::{Command, Failure};
use clap::Args;
use formatting::quantity;
use gridseal_client::Connector;
use ledger::market::{BookState, Order, Side};
use ppa::limit::Limit;
use session::wait_notice::noting_missing_leader;
use terminal::text::{self, say};
use trading::Desk;
use trading::orders::{Change, Epochs};
use trading::placing::{self, Edit, Placed};

use super::options::{EpochOptions, Options, positive_limit};
use super::wording;
use crate::cli::printed_commands::{Printed as _, quoted};
use crate::cli::support::id::parse_id;

// This struct has no doc comment, because each of its two commands has its own.
#[derive(Debug, Args)]
#[command(mut_arg("at", |at| at.default_value("next")))]
pub(super) struct Place {
    /// The market.
    #[arg(value_parser = parse_id)]
    market: String,
    /// The participant.
    #[arg(value_parser = parse_id)]
    asset: String,
    /// The most that it trades in each epoch, such as 1kWh, or a power such as 4kW.
    #[arg(long, value_parser = positive_limit, allow_hyphen_values = true)]
    energy: Limit,
    /// The limit of the price, such as 20ct (per kWh) or 200EUR/MWh.
    #[arg(long, value_parser = quantity::price, allow_hyphen_values = true)]
    price: i64,
    #[command(flatten)]
    epochs: EpochOptions,
    /// Drop the participant's other bids and offers for these epochs.
    #[arg(long)]
    replace: bool,
    #[command(flatten)]
    options: Options,
}

impl Place {
    pub(super) async fn run(self, side: Side, connector: &Connector) -> Result<(), Failure> {
        let session = self.options.operating(&self.asset, connector).await?;
        noting_missing_leader(&session, async {
            self.place(&Desk::new(&session, &self.market).await?, side).await
        })
        .await
    }

    async fn place(&self, desk: &Desk<'_>, side: Side) -> Result<(), Failure> {
        let order = Order {
            side,
            energy: self.energy.per_epoch(desk.calendar.epoch_ms())?,
            price: self.price,
        };
        let change = if self.replace {
            Change::Replace(order)
        } else {
            Change::Add(order)
        };
        let epochs = self.epochs.given(desk)?.unwrap_or(Epochs::Run {
            first: None,
            count: 1,
        });

        let placed = placing::change(desk, &self.asset, epochs, change).await?;
        self.report(desk, order, &placed);
        Ok(())
    }

    fn report(&self, desk: &Desk<'_>, order: Order, placed: &Placed) {
        let edits = &placed.edits;
        let asset = quoted(&self.asset);
        let epochs = Vec::from_iter(edits.iter().map(|edit| edit.epoch));
        let each = if epochs.len() > 1 { "each of " } else { "" };
        let what = format!(
            "{}, for {each}{}",
            wording::orders([&order]),
            wording::epochs(desk, &epochs)
        );
        if edits.iter().any(Edit::is_change) {
            say(&format!("{asset} now has {what}."));
        } else {
            say(&format!("Nothing was changed: {asset} already has {what}."));
        }

        let before = edits.iter().flat_map(|edit| &edit.before);
        let others = wording::orders(before.filter(|other| **other != order));
        if !others.is_empty() && self.replace {
            say(&format!("That replaces {others}."));
        } else if !others.is_empty() {
            say(&format!(
                "It also has {others}. With --replace, only the new order stays."
            ));
        }

        if let Some(first) = edits.first() {
            let which = if edits.len() > 1 { "first gate" } else { "gate" };
            let result = Command::new("market result").operands(&[&self.market, &self.asset]);
            say(&format!(
                "The {which} closes {}. For the result, run:",
                wording::gate(desk, first.gate_at, placed.now)
            ));
            say(&format!(
                "  {}",
                result.option("at", first.epoch).flag("wait").printed()
            ));
        }
        if let Some(warning) = &placed.warning {
            text::note(&format!("warning: {warning}"));
        }
    }
}

/// Cancel a participant's orders: by default all whose gate is still open.
#[derive(Debug, Args)]
pub(super) struct Cancel {
    /// The market.
    #[arg(value_parser = parse_id)]
    market: String,
    /// The participant.
    #[arg(value_parser = parse_id)]
    asset: String,
    #[command(flatten)]
    epochs: EpochOptions,
    /// Only its bids, or only its offers.
    #[arg(long, value_parser = ["bid", "offer"])]
    side: Option<String>,
    /// Only its orders with this price limit, such as 20ct.
    #[arg(long, value_parser = quantity::price, allow_hyphen_values = true)]
    price: Option<i64>,
    #[command(flatten)]
    options: Options,
}

impl Cancel {
    pub(super) async fn run(self, connector: &Connector) -> Result<(), Failure> {
        let session = self.options.operating(&self.asset, connector).await?;
        noting_missing_leader(&session, async {
            self.cancel(&Desk::new(&session, &self.market).await?).await
        })
        .await
    }

    async fn cancel(&self, desk: &Desk<'_>) -> Result<(), Failure> {
        let change = Change::Cancel {
            side: Side::ALL
                .iter()
                .copied()
                .find(|side| Some(side.as_str()) == self.side.as_deref()),
            price: self.price,
        };
        let epochs = self.epochs.given(desk)?.unwrap_or(Epochs::AllOpen);
        let edits = placing::change(desk, &self.asset, epochs, change).await?.edits;

        let asset = quoted(&self.asset);
        let changed = Vec::from_iter(
            edits
                .iter()
                .filter(|edit| edit.is_change())
                .map(|edit| edit.epoch),
        );
        if changed.is_empty() {
            let meant = match epochs {
                Epochs::AllOpen => "any open epoch".to_owned(),
                Epochs::Run { .. } => {
                    wording::epochs(desk, &Vec::from_iter(edits.iter().map(|edit| edit.epoch)))
                }
            };
            say(&format!(
                "Nothing was changed: {asset} has no such orders for {meant}."
            ));
        } else {
            let dropped = edits
                .iter()
                .flat_map(|edit| edit.before.iter().filter(|order| !edit.after.contains(order)));
            say(&format!(
                "Cancelled for {asset}: {}, for {}.",
                wording::orders(dropped),
                wording::epochs(desk, &changed)
            ));
        }

        let kept = wording::orders(edits.iter().flat_map(|edit| &edit.after));
        if !kept.is_empty() {
            say(&format!("It still has {kept}."));
        }
        if let Some(first) = edits.first()
            && !matches!(epochs, Epochs::Run { first: Some(_), .. })
        {
            self.name_binding_orders(desk, first.epoch).await;
        }
        Ok(())
    }

    /// Points out the orders that the command came too late for, and whose delivery hasn't ended.
    async fn name_binding_orders(&self, desk: &Desk<'_>, first_open: u64) {
        let closed = Vec::from_iter(desk.calendar.current()..first_open);
        // The write has succeeded, so a failed read must not fail the command.
        let lists = desk
            .lists_with_orders(&self.asset, closed)
            .await
            .unwrap_or_default();
        let binding = lists.iter().filter(|list| list.state != BookState::Void);

        let epochs = Vec::from_iter(binding.map(|list| list.epoch));
        if !epochs.is_empty() {
            say(&format!(
                "Its orders for {} are past their gate, and stay binding.",
                wording::epochs(desk, &epochs)
            ));
        }
    }
}

//! `gridseal market open` and `close`.

use causes::{Command, Failure};
use clap::Args;
use formatting::quantity::{self, Quantity};
use gridseal_client::Connector;
use ledger::market::MAX_HORIZON;
use ppa::limit::Limit;
use protocol::actions::market::MILLION;
use terminal::text::say;
use trading::settings::{self, Opened, Settings};
use trading::{Desk, Outcome};

use super::options::{Options, positive_limit};
use super::wording;
use crate::cli::printed_commands::{Printed as _, quoted};
use crate::cli::support::id::{parse_id, parse_new_id};

/// Open a market, or change the settings that you name.
///
/// A new market needs --max-energy and --max-price. Once it has participants, a change applies only after the
/// epochs that already take orders, so that no order's terms change.
#[derive(Debug, Args)]
pub(super) struct Open {
    /// A name for the market, which bills show. Where keys have roles, yours needs `operator` on it.
    #[arg(value_parser = parse_new_id)]
    market: String,
    /// The most that a participant may order in an epoch, such as 5kWh, or a power such as 20kW.
    #[arg(long, value_name = "ENERGY", value_parser = positive_limit, allow_hyphen_values = true)]
    max_energy: Option<Limit>,
    /// The lowest price of an order; by default 0ct.
    #[arg(long, value_name = "PRICE", value_parser = quantity::price, allow_hyphen_values = true)]
    min_price: Option<i64>,
    /// The highest price of an order, such as 40ct (per kWh) or 400EUR/MWh.
    #[arg(long, value_name = "PRICE", value_parser = quantity::price, allow_hyphen_values = true)]
    max_price: Option<i64>,
    /// What a seller pays for energy that it sold and didn't deliver; at least --max-price, which is the default.
    #[arg(long, value_name = "PRICE", value_parser = quantity::price, allow_hyphen_values = true)]
    imbalance_buy: Option<i64>,
    /// What a buyer gets for energy that it bought and didn't use; at most --min-price, which is the default.
    #[arg(long, value_name = "PRICE", value_parser = quantity::price, allow_hyphen_values = true)]
    imbalance_sell: Option<i64>,
    /// How many epochs before the delivery the orders close, such as 0.5; by default 1.
    #[arg(long, value_name = "EPOCHS", value_parser = gate, allow_hyphen_values = true)]
    gate: Option<f64>,
    /// How many epochs ahead it takes orders; by default 96.
    #[arg(long, value_name = "EPOCHS", value_parser = clap::value_parser!(u64).range(1..=MAX_HORIZON))]
    horizon: Option<u64>,
    /// uniform, the default: all trade at one price. pay-as-bid: each at its own, and the market keeps the
    /// difference.
    #[arg(long, value_parser = ["uniform", "pay-as-bid"])]
    kind: Option<String>,
    /// The interval of a uniform price. range, the default: the prices at which supply equals demand.
    /// last-pair: from the highest filled offer to the lowest filled bid.
    #[arg(long, value_name = "RULE", value_parser = ["range", "last-pair"])]
    price_rule: Option<String>,
    /// Where a uniform price lies in that interval; by default 50%.
    #[arg(long, value_name = "PERCENT", value_parser = fraction, allow_hyphen_values = true)]
    k: Option<f64>,
    #[command(flatten)]
    options: Options,
}

fn gate(text: &str) -> Result<f64, &'static str> {
    match text.trim().replace(',', ".").parse() {
        Ok(epochs) if (0.0..MAX_HORIZON as f64).contains(&epochs) => Ok(epochs),
        _ => Err("expected a number of epochs without a unit, from 0 and less than the horizon, such as 0.5"),
    }
}

fn fraction(text: &str) -> Result<f64, &'static str> {
    match Quantity::Percentage.parse(text).map(u32::try_from) {
        Ok(Ok(millionths @ ..=MILLION)) => Ok(f64::from(millionths) / f64::from(MILLION)),
        _ => Err("expected a percentage from 0% to 100%"),
    }
}

impl Open {
    pub(super) async fn run(self, connector: &Connector) -> Result<(), Failure> {
        let session = self.options.operating(&self.market, connector).await?;
        let desk = Desk::new(&session, &self.market).await?;
        let max_energy = self
            .max_energy
            .map(|limit| limit.per_epoch(desk.calendar.epoch_ms()));
        let wanted = Settings {
            max_energy: max_energy.transpose()?,
            min_price: self.min_price,
            max_price: self.max_price,
            imbalance_buy: self.imbalance_buy,
            imbalance_sell: self.imbalance_sell,
            kind: self.kind,
            price_rule: self.price_rule,
            k: self.k,
            gate: self.gate,
            horizon: self.horizon,
        };

        let market = quoted(&self.market);
        match settings::open(&desk, &wanted).await? {
            Outcome::Unchanged => say(&format!(
                "Nothing was changed: {market} already has these settings."
            )),
            Outcome::Pending(waiting) => wording::print_pending(&waiting),
            Outcome::Done(Opened { terms, is_new: true }) => {
                say(&format!("Opened the market {market}, with these settings:"));
                wording::print_terms(&terms);
                let admit = Command::new("market admit").operands(&[&self.market, "ASSET"]);
                say(&format!("Admit its participants with `{}`.", admit.printed()));
            }
            Outcome::Done(Opened { terms, is_new: false }) => {
                say(&format!(
                    "From {}, {market} has these settings:",
                    desk.show(terms.valid_from)
                ));
                wording::print_terms(&terms);
                if terms.valid_from > desk.calendar.next() + 1 {
                    say("Earlier epochs keep the old ones, because they already take orders.");
                }
            }
        }
        Ok(())
    }
}

/// Close a market, after the epochs that already take orders. `gridseal market open` opens it again.
#[derive(Debug, Args)]
pub(super) struct Close {
    /// The market.
    #[arg(value_parser = parse_id)]
    market: String,
    #[command(flatten)]
    options: Options,
}

impl Close {
    pub(super) async fn run(self, connector: &Connector) -> Result<(), Failure> {
        let session = self.options.operating(&self.market, connector).await?;
        let desk = Desk::new(&session, &self.market).await?;

        let market = quoted(&self.market);
        match settings::close(&desk).await? {
            Outcome::Unchanged => say(&format!("Nothing was changed: {market} was already closed.")),
            Outcome::Pending(waiting) => wording::print_pending(&waiting),
            Outcome::Done(first) => say(&format!(
                "From {}, {market} is closed. Earlier epochs still take orders, and clear.",
                desk.show(first)
            )),
        }
        Ok(())
    }
}

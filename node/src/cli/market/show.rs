//! `gridseal market show` and `list`: what every known key may read of the markets.

use causes::Failure;
use clap::Args;
use formatting::{cents, kwh, list};
use gridseal_client::Connector;
use history::wording::trade;
use ppa::calendar::Calendar;
use protocol::request::market;
use protocol::response::books::market::MarketDescription;
use terminal::text::say;
use trading::participants::{self, Standing};
use trading::{Desk, settings};

use super::options::{Options, TIMEOUT};
use super::wording;
use crate::cli::printed_commands::{printed, quoted};
use crate::cli::support::client::print;
use crate::cli::support::id::parse_id;

/// How many of the newest auctions `show` has.
const AUCTIONS: usize = 5;
/// The most markets that the API returns at once.
const PAGE: usize = 1_000;

/// Each column's heading, and whether it is aligned to the right.
const COLUMNS: [(&str, bool); 5] = [
    ("market", false),
    ("participants", true),
    ("max energy", true),
    ("prices", false),
    ("next gate", false),
];

/// Show a market's settings, its next gate, its participants and its newest prices.
#[derive(Debug, Args)]
pub(super) struct Show {
    /// The market.
    #[arg(value_parser = parse_id)]
    market: String,
    /// Print the response of `market.get`: in Wh, millionths of the currency and Unix milliseconds.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    options: Options,
}

impl Show {
    pub(super) async fn run(self, connector: &Connector) -> Result<(), Failure> {
        let session = self.options.connect(TIMEOUT, connector).await?;
        let desk = Desk::new(&session, &self.market).await?;
        let market = desk.describe().await?;
        if self.json {
            return print(&market, true);
        }

        print_settings(&desk, &market).await?;
        print_participants(&desk, &market).await?;
        print_auctions(&desk).await
    }
}

async fn print_settings(desk: &Desk<'_>, market: &MarketDescription) -> Result<(), Failure> {
    let id = quoted(&market.id);
    match &market.terms {
        Some(terms) => {
            say(&format!("The market {id} has these settings:"));
            wording::print_terms(terms);
        }
        None => say(&format!("The market {id} is closed.")),
    }

    match (&market.terms, desk.newest_terms(market).await?) {
        (Some(present), Some(newest)) if settings::are_same(present, &newest) => {}
        (_, Some(newest)) => {
            say(&format!(
                "From {}, it has these settings:",
                desk.show(newest.valid_from)
            ));
            wording::print_terms(&newest);
        }
        (Some(_), None) => say("It was closed, and takes orders only for its remaining epochs."),
        (None, None) => {}
    }

    if let Some(next) = market.open.first() {
        let open = Vec::from_iter(market.open.iter().map(|open| open.epoch));
        say(&format!("It takes orders for {}.", wording::epochs(desk, &open)));
        say(&format!(
            "The next gate closes {}.",
            wording::gate(desk, next.gate_at, market.clock)
        ));
    }
    Ok(())
}

async fn print_participants(desk: &Desk<'_>, market: &MarketDescription) -> Result<(), Failure> {
    let active = participants::with(desk, Standing::Active).await?;
    let suspended = participants::with(desk, Standing::Suspended).await?;
    let hidden = market.members.saturating_sub(active.len() + suspended.len());

    let mut names = Vec::from_iter(active.iter().map(|asset| quoted(asset)));
    names.extend(suspended.iter().map(|asset| quoted(asset) + " (suspended)"));
    if hidden > 0 {
        names.push(format!("{hidden} that your key may not read"));
    }
    if names.is_empty() {
        names.push("none".to_owned());
    }
    say(&format!("Participants: {}.", list(names)));
    Ok(())
}

async fn print_auctions(desk: &Desk<'_>) -> Result<(), Failure> {
    let request = market::Clearings::new(desk.market).limit(AUCTIONS);
    let clearings = desk.session.fetch(0, &request).await?;
    if !clearings.is_empty() {
        say("Its newest auctions:");
    }

    for clearing in clearings {
        let kind = settings::kind_of(desk.terms_in(clearing.epoch).await?.as_ref());
        let traded = trade(clearing.volume, clearing.price, kind);
        say(&format!("  {}: {traded}", desk.show(clearing.epoch)));
    }
    Ok(())
}

/// List the markets.
#[derive(Debug, Args)]
pub(super) struct List {
    /// Print the items of `market.list`: in Wh, millionths of the currency and Unix milliseconds.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    options: Options,
}

impl List {
    pub(super) async fn run(self, connector: &Connector) -> Result<(), Failure> {
        let session = self.options.connect(TIMEOUT, connector).await?;
        let mut markets = Vec::new();
        loop {
            let page = session
                .fetch(0, &market::List::new().limit(PAGE).offset(markets.len()))
                .await?;
            let is_last = page.len() < PAGE;
            markets.extend(page);
            if is_last {
                break;
            }
        }

        if self.json {
            return print(&markets, true);
        }
        if markets.is_empty() {
            say(&format!(
                "There are no markets; `{}` opens one.",
                printed("market open")
            ));
            return Ok(());
        }
        let calendar = Calendar::fetch(&session).await?;
        let rows = Vec::from_iter(markets.iter().map(|market| row(market, &calendar)));
        wording::print_table(&COLUMNS, &rows);
        Ok(())
    }
}

fn row(market: &MarketDescription, calendar: &Calendar) -> Vec<String> {
    let terms = market.terms.as_ref();
    let prices = terms.map(|terms| format!("{} to {}", cents(terms.min_price), cents(terms.max_price)));
    let gate = market.open.first().map(|next| calendar.show_time(next.gate_at));
    vec![
        quoted(&market.id),
        market.members.to_string(),
        terms.map(|terms| kwh(terms.max_energy)).unwrap_or_default(),
        prices.unwrap_or_default(),
        gate.unwrap_or_else(|| "closed".to_owned()),
    ]
}

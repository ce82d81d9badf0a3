//! `gridseal market admit` and `suspend`.

use causes::Failure;
use clap::Args;
use gridseal_client::Connector;
use terminal::text::say;
use trading::{Desk, Outcome, participants};

use super::options::Options;
use super::wording::{self, names};
use crate::cli::printed_commands::quoted;
use crate::cli::support::id::{parse_id, parse_new_id};

// This struct has no doc comment, because each of its two commands has its own.
#[derive(Debug, Args)]
pub(super) struct Participants {
    /// The market.
    #[arg(value_parser = parse_id)]
    market: String,
    /// The assets.
    #[arg(required = true, value_name = "ASSET", value_parser = parse_new_id)]
    assets: Vec<String>,
    #[command(flatten)]
    options: Options,
}

impl Participants {
    pub(super) async fn admit(self, connector: &Connector) -> Result<(), Failure> {
        let session = self.options.operating(&self.market, connector).await?;
        let desk = Desk::new(&session, &self.market).await?;

        let market = quoted(&self.market);
        match participants::admit(&desk, &self.assets).await? {
            Outcome::Unchanged => say(&format!(
                "Nothing was changed: {market} has already admitted {}.",
                names(&self.assets)
            )),
            Outcome::Pending(waiting) => wording::print_pending(&waiting),
            Outcome::Done(admitted) => say(&format!("Admitted {} to {market}.", names(&admitted))),
        }
        Ok(())
    }

    pub(super) async fn suspend(self, connector: &Connector) -> Result<(), Failure> {
        let session = self.options.operating(&self.market, connector).await?;
        let desk = Desk::new(&session, &self.market).await?;

        let market = quoted(&self.market);
        match participants::suspend(&desk, &self.assets).await? {
            Outcome::Unchanged => say(&format!(
                "Nothing was changed: {market} has already suspended {}.",
                names(&self.assets)
            )),
            Outcome::Pending(waiting) => wording::print_pending(&waiting),
            Outcome::Done(suspended) => say(&format!(
                "Suspended {} from {market}. Existing orders stay binding, unless they are cancelled before their gate.",
                names(&suspended)
            )),
        }
        Ok(())
    }
}

//! `gridseal market result`: what a participant bought or sold in one auction.

use std::fs::File;
use std::io::{ErrorKind, Read as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use books::files::{folder_of, write_together};
use books::verify::clearing::is_proof;
use causes::{Command, Failure, at};
use clap::Args;
use formatting::{kwh, short_decimal};
use gridseal_client::Connector;
use history::wording::trade;
use ledger::Role;
use protocol::response::books::market::MemberFill;
use terminal::outln;
use terminal::text::{self, say};
use trading::orders::List;
use trading::results::{self, Auction};
use trading::{Desk, Error};

use super::options::{Options, TIMEOUT, epoch_at};
use super::wording;
use crate::cli::printed_commands::{Printed as _, quoted};
use crate::cli::support::client::print;
use crate::cli::support::id::parse_id;

/// No proof of a fill is larger.
const MAX_PROOF_BYTES: u64 = 4 << 20;

/// Show an auction's price, and what a participant bought or sold in it.
///
/// By default this is the last auction in which the participant had orders. With --wait it is its next one,
/// unless all its orders have cleared.
#[derive(Debug, Args)]
pub(super) struct AuctionResult {
    /// The market.
    #[arg(value_parser = parse_id)]
    market: String,
    /// The participant.
    #[arg(value_parser = parse_id)]
    asset: String,
    /// The epoch of delivery: a time in it (2026-11-01T06:00), its number, `last` for the newest that has
    /// ended, or `next` for the participant's next auction.
    #[arg(long, value_name = "WHEN")]
    at: Option<String>,
    /// Wait until the auction has cleared. Where keys have roles, this needs `operator` on the participant.
    #[arg(long)]
    wait: bool,
    /// How long --wait waits for a cluster that doesn't respond, clear or sign. The time until the gate doesn't
    /// count.
    #[arg(long, value_name = "SECONDS", default_value_t = 600, requires = "wait", value_parser = clap::value_parser!(u32).range(1..))]
    timeout: u32,
    /// Save the fill's proof for `gridseal verify`. It shows nobody else's orders, and replaces only another
    /// such proof.
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Print only the epoch's number, for the --at of `book`, `seal` and `bill`. --wait then also waits until
    /// the epoch has ended, so that it can be sealed.
    #[arg(long)]
    print_epoch: bool,
    /// Print the item of `market.fills`: in Wh and millionths of the currency.
    #[arg(long, conflicts_with = "print_epoch")]
    json: bool,
    #[command(flatten)]
    options: Options,
}

impl AuctionResult {
    pub(super) async fn run(self, connector: &Connector) -> Result<(), Failure> {
        if let Some(file) = &self.out {
            check_replaceable(file)?;
        }

        // A call is retried until its timeout, which carries --wait through an outage.
        let (role, call_timeout) = if self.wait {
            (Role::Operator, self.patience())
        } else {
            (Role::Reader, TIMEOUT)
        };
        let session = self.options.connect(call_timeout, connector).await?;
        let session = session.needing(role, Some(&self.asset));
        let desk = Desk::new(&session, &self.market).await?;

        let mut list = self.choose(&desk).await?;
        if self.wait {
            list = results::await_clearing(&desk, &self.asset, list, self.patience()).await?;
        }
        let auction = results::read(&desk, &self.asset, &list).await?;

        // The fill is binding even if its proof can't be had yet.
        if self.json {
            print(&auction.fill, true)?;
        } else if !self.print_epoch {
            self.describe(&desk, &list, &auction);
        }
        if let Some(file) = &self.out {
            self.save(&desk, list.epoch, file).await?;
        }

        if self.print_epoch {
            if self.wait {
                results::await_delivery(&desk, list.epoch).await?;
            }
            outln!("{}", list.epoch);
        }
        Ok(())
    }

    fn patience(&self) -> Duration {
        if self.wait {
            Duration::from_secs(self.timeout.into())
        } else {
            Duration::ZERO
        }
    }

    /// The participant's orders in the auction that is meant.
    async fn choose(&self, desk: &Desk<'_>) -> Result<List, Failure> {
        let given = epoch_at(self.at.as_deref(), desk)?;
        desk.describe().await?;

        let found = match given {
            Some(epoch) => Some(desk.list(&self.asset, epoch).await?),
            None if self.wait || self.at.is_some() => self.next_or_last(desk).await?,
            None => self.last_or_next(desk).await?,
        };
        let no_orders = Error::NoRecentOrders {
            asset: self.asset.clone(),
            auctions: results::MAX_SEARCHED,
        };
        Ok(found.ok_or(no_orders)?)
    }

    /// A short epoch's gate can close before this command starts, so it falls back on the last auction.
    async fn next_or_last(&self, desk: &Desk<'_>) -> Result<Option<List>, Error> {
        if let Some(next) = results::next(desk, &self.asset).await? {
            return Ok(Some(next));
        }

        let last = results::last(desk, &self.asset).await?;
        if last.is_some() {
            text::note("note: all its orders have cleared, so this is its last auction");
        }
        Ok(last)
    }

    async fn last_or_next(&self, desk: &Desk<'_>) -> Result<Option<List>, Error> {
        let next = results::next(desk, &self.asset).await;
        let Some(last) = results::last(desk, &self.asset).await? else {
            return next;
        };

        // A key that may only read gets no open orders, and needs none here.
        if let Ok(Some(next)) = next
            && next.epoch > last.epoch
        {
            text::note(&format!(
                "note: its orders for {} haven't cleared yet; --wait waits for them",
                desk.show(next.epoch)
            ));
        }
        Ok(Some(last))
    }

    fn describe(&self, desk: &Desk<'_>, list: &List, auction: &Auction) {
        let Auction { summary, kind, fill } = auction;
        say(&format!(
            "The market {} cleared {}: {}.",
            quoted(&self.market),
            desk.show(list.epoch),
            trade(summary.volume, summary.price, *kind)
        ));

        let traded = match (fill.bought, fill.sold) {
            (0, 0) => "traded nothing".to_owned(),
            (bought, 0) => format!("bought {} for {}", kwh(bought), amount(fill.payment)),
            (_, sold) => format!("sold {} for {}", kwh(sold), amount(-fill.payment)),
        };
        say(&format!(
            "{} {traded}, with {}.",
            quoted(&self.asset),
            wording::orders(&list.orders)
        ));
        if let Some(sentence) = imbalance(fill) {
            say(&sentence);
        }
    }

    async fn save(&self, desk: &Desk<'_>, epoch: u64, file: &Path) -> Result<(), Failure> {
        let proof = results::proof(desk, &self.asset, epoch, self.patience()).await?;
        check_replaceable(file)?;
        write_together(&[(file, proof.as_bytes())])?;

        let verify = Command::new("verify")
            .operand(file.display())
            .option("genesis", self.options.genesis().display());
        text::note(&format!("Saved the proof, which `{}` checks.", verify.printed()));
        Ok(())
    }
}

/// Money as a bill shows it: without a currency, and exactly.
fn amount(millionths: i64) -> String {
    short_decimal(millionths, 6, 2)
}

/// `None` without a fill, and until the epoch is sealed.
fn imbalance(fill: &MemberFill) -> Option<String> {
    let energy = fill.imbalance?;
    let payment = fill.imbalance_payment?;
    if fill.bought + fill.sold == 0 {
        return None;
    }

    if !fill.missing_meters.is_empty() {
        let meters = wording::names(&fill.missing_meters);
        return Some(format!(
            "Its imbalance isn't known until there are values of {meters}."
        ));
    }
    Some(match energy {
        0 => "It has no imbalance.".to_owned(),
        _ if fill.sold > 0 => format!(
            "It didn't deliver {} of that, and pays {} for this imbalance.",
            kwh(energy),
            amount(payment)
        ),
        _ => format!(
            "It didn't use {} of that, and gets {} for this imbalance.",
            kwh(energy),
            amount(-payment)
        ),
    })
}

/// A proof can be fetched again, but any other file would be lost.
fn check_replaceable(path: &Path) -> Result<(), Failure> {
    let metadata = match path.metadata() {
        Ok(metadata) => metadata,
        Err(error) if error.kind() == ErrorKind::NotFound && folder_of(path).is_some_and(Path::is_dir) => {
            return Ok(());
        }
        Err(error) => return Err(at(path)(error)),
    };

    let mut content = Vec::new();
    if metadata.is_file() {
        let file = File::open(path).map_err(at(path))?;
        file.take(MAX_PROOF_BYTES)
            .read_to_end(&mut content)
            .map_err(at(path))?;
    }
    if metadata.is_file() && (content.is_empty() || is_proof(&String::from_utf8_lossy(&content))) {
        return Ok(());
    }
    Err(at(path)(
        "it exists, and isn't the proof of a fill; choose another name for --out",
    ))
}

//! Reports the auctions that have cleared.
//!
//! It reads only cleared books, so no order is shown before its gate. Outside a development cluster the
//! narrator's key reads no asset, and gets only prices and volumes.

use formatting::{counted, kwh};
use gridseal_client::{Client, Error};
use history::wording::{self, name};
use ledger::market::{MarketKind, Side};
use protocol::request::market;
use protocol::response::books::market::{FilledOrder, OrderBook, Summary};
use protocol::response::node::status::Status;
use tokio::time::timeout;
use trading::orders::order_of;
use trading::settings::kind_of;

use super::TIMEOUT;

/// The orders of a larger book are summed up as its number of participants.
const MAX_ORDERS: usize = 4;
/// The most auctions of one market that are reported at once, as after an outage.
const MAX_AUCTIONS: usize = 20;

#[derive(Default)]
pub(super) struct Auctions {
    /// The newest block whose clearings were reported, or are from before the narrator's start.
    reported: u64,
    /// A market that isn't reported.
    pub(super) skipped: Option<&'static str>,
}

fn newest_block(status: &Status) -> u64 {
    status.newest_block.as_ref().map_or(0, |block| block.index)
}

impl Auctions {
    /// Takes the present blocks as known.
    pub(super) fn begin(&mut self, statuses: &[Status]) {
        self.reported = statuses.iter().map(newest_block).max().unwrap_or(0);
    }

    /// The lines on the auctions since the last call. `ids` are the client's nodes.
    pub(super) async fn news(&mut self, client: &Client, ids: &[u64], statuses: &[Status]) -> Vec<String> {
        // A cluster without auctions isn't asked for its markets.
        let sources = statuses
            .iter()
            .filter(|status| status.alarms.is_empty() && status.actors.clearings > 0);
        let Some(source) = sources.max_by_key(|status| newest_block(status)) else {
            return Vec::new();
        };
        let newest = newest_block(source);
        let Some(node) = ids.iter().position(|id| *id == source.node) else {
            return Vec::new();
        };
        if newest <= self.reported {
            return Vec::new();
        }

        // After a failure, the next call reads the same blocks again.
        let Ok(Ok(lines)) = timeout(TIMEOUT, self.read(client, node, newest)).await else {
            return Vec::new();
        };
        self.reported = newest;
        lines
    }

    async fn read(&self, client: &Client, node: usize, newest: u64) -> Result<Vec<String>, Error> {
        let mut lines = Vec::new();
        for market in client.fetch_local_from(node, &market::List::new()).await? {
            if self.skipped == Some(&market.id) {
                continue;
            }

            let request = market::Clearings::new(&market.id).limit(MAX_AUCTIONS);
            let mut clearings = client.fetch_local_from(node, &request).await?;
            clearings.retain(|clearing| self.reported < clearing.block && clearing.block <= newest);

            for clearing in clearings.iter().rev() {
                let request = market::Get::new(&market.id).epoch(clearing.epoch);
                let terms = client.fetch_local_from(node, &request).await?.terms;
                let request = market::Book::new(&market.id, clearing.epoch).limit(MAX_ORDERS);
                let book = client.fetch_local_from(node, &request).await?;
                lines.extend(describe(
                    clearing,
                    kind_of(terms.as_ref()),
                    &book,
                    market.epoch_ms,
                ));
            }
        }
        Ok(lines)
    }
}

/// `None` if all orders were cancelled.
fn describe(clearing: &Summary, kind: MarketKind, book: &OrderBook, epoch_ms: u64) -> Option<String> {
    if book.complete && book.orders.is_empty() {
        return None;
    }

    let start_ms = clearing.epoch.saturating_mul(epoch_ms).cast_signed();
    let start = jiff::Timestamp::from_millisecond(start_ms).ok()?;
    let mut sentences = vec![format!(
        "The market {} cleared {} (epoch {}): {}.",
        name(&clearing.market),
        start.strftime("%H:%M:%S%.f"),
        clearing.epoch,
        wording::trade(clearing.volume, clearing.price, kind)
    )];
    if book.complete && book.next.is_none() {
        sentences.extend(book.orders.iter().map(outcome));
    } else {
        sentences.push(format!("It had {}.", counted(clearing.members, "participant")));
    }
    Some(sentences.join(" "))
}

fn outcome(filled: &FilledOrder) -> String {
    let order = order_of(&filled.order);
    let verb = match order.side {
        Side::Bid => "bought",
        Side::Offer => "sold",
    };
    let energy = match filled.filled {
        0 => "nothing".to_owned(),
        energy => kwh(energy),
    };
    format!(
        "{} {verb} {energy}, with {}.",
        name(&filled.asset),
        wording::order(&order)
    )
}

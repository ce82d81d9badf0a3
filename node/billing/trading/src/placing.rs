//! Changes a participant's orders in several epochs, all or none.
//!
//! The API replaces whole lists. Each new list gets the revision after the one that was read, so the ledger
//! refuses it if another command has changed the list in between. The change is then made again on top of that.

use std::collections::BTreeMap;
use std::time::Duration;

use causes::{Explain as _, Kind};
use futures::TryStreamExt as _;
use ledger::market::Order;
use protocol::Call as _;
use protocol::request::market::{self, SetOrders, SetOrdersMany};
use protocol::response::books::market::{MarketDescription, OpenEpoch, Terms};
use protocol::response::books::write::AcceptedOrders;
use session::Response;
use session::poll::Poll;

use crate::orders::{Change, Epochs, List, violations};
use crate::{Desk, Error};

/// The pause before another attempt, and how long attempts are made.
const PAUSE: Duration = Duration::from_millis(20);
const PATIENCE: Duration = Duration::from_secs(60);

/// A change to the orders of one epoch.
pub struct Edit {
    /// The epoch of delivery.
    pub epoch: u64,
    /// In Unix milliseconds.
    pub gate_at: u64,
    /// The orders that were there.
    pub before: Vec<Order>,
    /// The orders that are there now.
    pub after: Vec<Order>,
    revision: u64,
}

impl Edit {
    /// Whether the orders differ.
    pub fn is_change(&self) -> bool {
        self.before != self.after
    }
}

/// A change that is in effect.
pub struct Placed {
    /// One for each epoch that was meant, ascending.
    pub edits: Vec<Edit>,
    /// The cluster's time, in Unix milliseconds.
    pub now: u64,
    /// The node's warning that a PPA may leave nothing to back a fill.
    pub warning: Option<String>,
}

/// Makes a change. If a gate closes meanwhile, epochs that weren't named by a number are chosen again.
pub async fn change(desk: &Desk<'_>, asset: &str, epochs: Epochs, change: Change) -> Result<Placed, Error> {
    let poll = Poll::new(PAUSE, PATIENCE);
    // Reading many lists can take longer than an epoch, so they are kept when only a gate has closed.
    let mut known: BTreeMap<u64, List> = BTreeMap::new();
    loop {
        let market = desk.describe().await?;
        let open = choose(desk, &market, epochs)?;
        let unknown = open
            .iter()
            .map(|open| open.epoch)
            .filter(|epoch| !known.contains_key(epoch));
        let read: Vec<List> = desk.lists(asset, unknown.collect()).try_collect().await?;
        known.extend(read.into_iter().map(|list| (list.epoch, list)));

        let edits = Vec::from_iter(open.iter().map(|open| {
            let list = &known[&open.epoch];
            Edit {
                epoch: open.epoch,
                gate_at: open.gate_at,
                before: list.orders.clone(),
                after: change.apply(&list.orders),
                revision: list.revision + 1,
            }
        }));
        let changed = Vec::from_iter(edits.iter().filter(|edit| edit.is_change()));
        if changed.is_empty() {
            return Ok(Placed {
                edits,
                now: market.clock,
                warning: None,
            });
        }
        check(desk, &changed).await?;

        let unknown_outcome = |error: session::Error| match error.kind() {
            Kind::Unavailable => Error::UnknownOutcome {
                market: desk.market.to_owned(),
                asset: asset.to_owned(),
                first: matches!(epochs, Epochs::Run { first: None, .. }).then_some(open[0].epoch),
                error: Box::new(error),
            },
            _ => Error::Session(error),
        };
        let response = send(desk, asset, &changed).await.map_err(unknown_outcome)?;
        match response.code() {
            "gate_closed" => {}
            "stale_revision" => known.clear(),
            "member_suspended" => {
                return Err(Error::Suspended {
                    market: desk.market.to_owned(),
                    asset: asset.to_owned(),
                    admission: desk.admission(asset),
                });
            }
            _ => {
                let now = response.now.unwrap_or(market.clock);
                let accepted = response.parse_done::<AcceptedOrders>(SetOrdersMany::NAME);
                let warning = accepted.map_err(unknown_outcome)?.note;
                return Ok(Placed { edits, now, warning });
            }
        }

        if !poll.again().await {
            return Err(Error::Overtaken);
        }
    }
}

/// The epochs that are meant at this moment, which must all take orders.
fn choose<'a>(
    desk: &Desk<'_>,
    market: &'a MarketDescription,
    epochs: Epochs,
) -> Result<&'a [OpenEpoch], Error> {
    let Epochs::Run { first, count } = epochs else {
        return Ok(&market.open);
    };
    let (Some(next), Some(last)) = (market.open.first(), market.open.last()) else {
        return Err(Error::NoOpenEpoch {
            market: market.id.clone(),
        });
    };

    let first = first.unwrap_or(next.epoch);
    if first < next.epoch {
        return Err(Error::GateClosed {
            epoch: desk.show(first),
            next: desk.show(next.epoch),
        });
    }

    let from_first = &market.open[market.open.partition_point(|open| open.epoch < first)..];
    let consecutive = from_first.iter().zip(first..first + count);
    let available = consecutive
        .take_while(|(open, epoch)| open.epoch == *epoch)
        .count();
    if (available as u64) < count {
        return Err(Error::NotOpen {
            epoch: desk.show(first + available as u64),
            last: desk.show(last.epoch),
            available,
        });
    }
    Ok(&from_first[..available])
}

async fn check(desk: &Desk<'_>, changed: &[&Edit]) -> Result<(), Error> {
    // Terms name only their first epoch, so going backwards reads each of them once.
    let mut terms: Option<Terms> = None;
    for edit in changed.iter().rev().filter(|edit| !edit.after.is_empty()) {
        if terms.as_ref().is_none_or(|terms| edit.epoch < terms.valid_from) {
            terms = desk.terms_in(edit.epoch).await?;
        }

        let found = terms
            .as_ref()
            .map(|terms| violations(&edit.after, terms))
            .unwrap_or_default();
        if !found.is_empty() {
            return Err(Error::InvalidOrders {
                epoch: desk.show(edit.epoch),
                violations: found,
            });
        }
    }
    Ok(())
}

async fn send(desk: &Desk<'_>, asset: &str, changed: &[&Edit]) -> Result<Response, session::Error> {
    let lists = changed.iter().map(|edit| {
        let orders = edit
            .after
            .iter()
            .map(|&Order { side, energy, price }| market::Order { side, energy, price });
        SetOrders::new(
            desk.market,
            asset,
            edit.epoch,
            edit.revision,
            Vec::from_iter(orders),
        )
    });
    desk.send(&SetOrdersMany(lists.collect())).await
}

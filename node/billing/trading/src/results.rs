//! Finds a participant's auction, waits for it, and reads its result.

use std::pin::pin;
use std::time::Duration;

use futures::TryStreamExt as _;
use gridseal_client::ApiRequest;
use ledger::market::{BookState, MarketKind};
use protocol::Call as _;
use protocol::request::market;
use protocol::response::books::market::{MemberFill, Summary};
use session::poll::Poll;
use tokio::time::sleep;

use crate::orders::{List, upcoming};
use crate::{Desk, Error, settings};

/// How many of a market's newest auctions are searched for a participant's last one.
pub const MAX_SEARCHED: usize = 1_000;
const PAUSE: Duration = Duration::from_millis(200);

/// The result of an auction for one participant.
pub struct Auction {
    /// The price and the volume.
    pub summary: Summary,
    /// It decides what the price means.
    pub kind: MarketKind,
    /// What the participant bought or sold.
    pub fill: MemberFill,
}

/// The participant's first orders that haven't cleared.
pub async fn next(desk: &Desk<'_>, asset: &str) -> Result<Option<List>, Error> {
    let epochs = upcoming(&desk.describe().await?);
    first_with_orders(desk, asset, epochs, &[BookState::Open, BookState::Closed]).await
}

/// The participant's newest orders that have cleared.
pub async fn last(desk: &Desk<'_>, asset: &str) -> Result<Option<List>, Error> {
    let request = market::Clearings::new(desk.market).limit(MAX_SEARCHED);
    let clearings = desk.session.fetch(0, &request).await?;
    let epochs = clearings.iter().map(|clearing| clearing.epoch).collect();
    first_with_orders(desk, asset, epochs, &[BookState::Cleared]).await
}

async fn first_with_orders(
    desk: &Desk<'_>,
    asset: &str,
    epochs: Vec<u64>,
    states: &[BookState],
) -> Result<Option<List>, Error> {
    let mut lists = pin!(desk.lists(asset, epochs));
    while let Some(list) = lists.try_next().await? {
        if !list.orders.is_empty() && states.contains(&list.state) {
            return Ok(Some(list));
        }
    }
    Ok(None)
}

/// Waits for a list's gate, and at most `timeout` more for its clearing. Returns the list as it is then.
pub async fn await_clearing(
    desk: &Desk<'_>,
    asset: &str,
    mut list: List,
    timeout: Duration,
) -> Result<List, Error> {
    if list.orders.is_empty() {
        return Ok(list);
    }
    if let (BookState::Open, Some(gate_at)) = (list.state, list.gate_at) {
        sleep_until(desk, gate_at, "the gate closes").await?;
    }

    let poll = Poll::new(PAUSE, timeout);
    // The orders may be cancelled meanwhile.
    while matches!(list.state, BookState::Open | BookState::Closed) && !list.orders.is_empty() {
        if !poll.again().await {
            let epoch = desk.show(list.epoch);
            return Err(Error::ClearingOverdue { epoch });
        }
        list = desk.list(asset, list.epoch).await?;
    }
    Ok(list)
}

/// Waits until an epoch has ended, and so can be sealed.
pub async fn await_delivery(desk: &Desk<'_>, epoch: u64) -> Result<(), Error> {
    sleep_until(desk, (epoch + 1) * desk.calendar.epoch_ms(), "the epoch ends").await
}

/// Waits for a time on the cluster's clock, which may differ from this machine's.
async fn sleep_until(desk: &Desk<'_>, time_ms: u64, event: &str) -> Result<(), Error> {
    let mut now = desk.describe().await?.clock;
    if now < time_ms {
        let time = desk.calendar.show_time(time_ms);
        desk.session
            .reporter()
            .note(format!("Waiting until {event}, at {time}."));
    }
    while now < time_ms {
        sleep(Duration::from_millis(time_ms - now)).await;
        now = desk.describe().await?.clock;
    }
    Ok(())
}

/// The result of a participant's orders, which must have cleared.
pub async fn read(desk: &Desk<'_>, asset: &str, list: &List) -> Result<Auction, Error> {
    let epoch = list.epoch;
    if list.state == BookState::Void {
        let epoch = desk.show(epoch);
        return Err(Error::Void { epoch });
    }
    if list.orders.is_empty() {
        return Err(Error::NoOrders {
            asset: asset.to_owned(),
            epoch: desk.show(epoch),
        });
    }

    let clearings = market::Clearings::new(desk.market).from(epoch).to(epoch);
    let fills = market::Fills::new(desk.market, asset).from(epoch).to(epoch);
    let summary = desk.session.fetch(0, &clearings).await?.pop();
    let fill = desk.session.fetch(0, &fills).await?.pop();
    let (Some(summary), Some(fill)) = (summary, fill) else {
        return Err(Error::NotCleared {
            epoch: desk.show(epoch),
            gate: desk.calendar.show_time(list.gate_at.unwrap_or_default()),
        });
    };

    let kind = settings::kind_of(desk.terms_in(epoch).await?.as_ref());
    Ok(Auction { summary, kind, fill })
}

/// The certified proof of a participant's fill, as the file that `gridseal verify` takes.
pub async fn proof(desk: &Desk<'_>, asset: &str, epoch: u64, timeout: Duration) -> Result<String, Error> {
    let request = ApiRequest::of(&market::Clearing::new(desk.market, epoch).asset_id(asset));
    let poll = Poll::new(PAUSE, timeout);
    let mut is_noted = false;
    loop {
        let proof = desk.session.call(0, &request).await?.ok(market::Clearing::NAME)?;
        if proof["certified"] == true {
            return Ok(format!("{proof:#}\n"));
        }

        if !poll.again().await {
            let epoch = desk.show(epoch);
            return Err(Error::NotCertified { epoch });
        }
        if !is_noted {
            desk.session
                .reporter()
                .note("Waiting until enough nodes have signed the result.");
            is_noted = true;
        }
    }
}

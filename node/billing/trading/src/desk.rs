//! The reads of a market that all commands share, and sending.

use causes::{Command, Message};
use futures::{Stream, StreamExt as _, TryStreamExt as _, stream};
use gridseal_client::ApiRequest;
use ledger::market::MAX_HORIZON;
use ppa::calendar::Calendar;
use ppa::rights::KeyRights;
use protocol::Call;
use protocol::request::market;
use protocol::response::books::market::{MarketDescription, MemberOrders, Terms};
use session::idempotency::random_key;
use session::{Response, Session};

use crate::Error;
use crate::orders::List;

/// The API returns the orders of one epoch at a time, so this many are asked for at once.
const PARALLEL_READS: usize = 8;

/// One command's work on a market, which need not exist yet.
pub struct Desk<'a> {
    /// The user's session.
    pub session: &'a Session,
    /// The market's id.
    pub market: &'a str,
    /// The cluster's epochs when the command began.
    pub calendar: Calendar,
    pub(crate) rights: KeyRights,
}

/// What became of a change by the market's operator.
pub enum Outcome<T> {
    /// All was as wanted, so nothing was sent.
    Unchanged,
    /// It is signed, and waits for those whom the message names.
    Pending(Message),
    /// It is in effect.
    Done(T),
}

impl<'a> Desk<'a> {
    /// Reads the cluster's clock and the key's rights.
    pub async fn new(session: &'a Session, market: &'a str) -> Result<Desk<'a>, Error> {
        Ok(Desk {
            session,
            market,
            calendar: Calendar::fetch(session).await?,
            rights: KeyRights::read(session).await?,
        })
    }

    /// The market's open epochs at this moment.
    pub async fn describe(&self) -> Result<MarketDescription, Error> {
        self.get(market::Get::new(self.market)).await
    }

    /// `None` if the market doesn't trade that epoch.
    pub async fn terms_in(&self, epoch: u64) -> Result<Option<Terms>, Error> {
        Ok(self.get(market::Get::new(self.market).epoch(epoch)).await?.terms)
    }

    /// The terms that were set last, which may not apply yet. `None` if the market was closed instead.
    pub async fn newest_terms(&self, market: &MarketDescription) -> Result<Option<Terms>, Error> {
        self.terms_in(market.epoch + MAX_HORIZON + 1).await
    }

    async fn get(&self, request: market::Get) -> Result<MarketDescription, Error> {
        let found = self.session.find(0, &request).await?;
        found.ok_or_else(|| Error::UnknownMarket {
            market: self.market.to_owned(),
        })
    }

    /// A participant's orders for an epoch.
    pub async fn list(&self, asset: &str, epoch: u64) -> Result<List, Error> {
        let request = ApiRequest::of(&market::Orders::new(self.market, asset, epoch));
        let response = self.session.call(0, &request).await?;
        if response.code() == "not_admitted" {
            return Err(self.not_admitted(asset));
        }

        // The refusal of an open book names no role, so the session has no remedy for it.
        if response.code() == "missing_role" && response.body["error"]["role"].is_null() {
            return Err(Error::SealedOrders {
                asset: asset.to_owned(),
                key: self.session.signer(),
            });
        }
        Ok(List::from(response.parse::<MemberOrders>(market::Orders::NAME)?))
    }

    /// A participant's lists for these epochs, in their order.
    pub(crate) fn lists(&self, asset: &str, epochs: Vec<u64>) -> impl Stream<Item = Result<List, Error>> {
        stream::iter(epochs)
            .map(move |epoch| self.list(asset, epoch))
            .buffered(PARALLEL_READS)
    }

    /// The lists that have orders, among those of these epochs.
    pub async fn lists_with_orders(&self, asset: &str, epochs: Vec<u64>) -> Result<Vec<List>, Error> {
        let mut lists: Vec<List> = self.lists(asset, epochs).try_collect().await?;
        lists.retain(|list| !list.orders.is_empty());
        Ok(lists)
    }

    /// Sends a write with a new idempotency key.
    pub(crate) async fn send(&self, request: &impl Call) -> Result<Response, session::Error> {
        let request = ApiRequest::of(request).with_key(random_key()?);
        self.session.call(0, &request).await
    }

    pub(crate) fn not_admitted(&self, asset: &str) -> Error {
        Error::NotAdmitted {
            market: self.market.to_owned(),
            asset: asset.to_owned(),
            admission: self.admission(asset),
        }
    }

    /// The command that admits an asset. It may be for another party.
    pub fn admission(&self, asset: &str) -> Command {
        let command = Command::new("market admit").operands(&[self.market, asset]);
        if self.rights.operates(self.market) {
            return command;
        }
        command.option("key", "FILE")
    }

    /// An epoch by its start and its number.
    pub fn show(&self, epoch: u64) -> String {
        format!("{} (epoch {epoch})", self.calendar.show(epoch))
    }
}

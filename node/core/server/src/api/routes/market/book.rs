//! `market.book`: a cleared book's orders, and its supply and demand curves.

use std::collections::BTreeMap;
use std::sync::Arc;

use ledger::Timestamp;
use ledger::market::{Cleared, Position, Side};
use protocol::actions::market::market_and_epoch;
use protocol::request;
use protocol::response::books::market::{Curves, FilledOrder, OrderBook, PriceLevel};

use super::require_market;
use crate::api::http::spec::ReadScope;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Page, Route};
use crate::api::reader::Part;

/// The maximum number of orders on a page. The curves of a larger book are computed off the async executor.
const MAX_PAGE: usize = 10_000;
/// The memory that a response needs for each order of the book, in bytes.
const ORDER_BYTES: usize = 128;

pub(crate) const ROUTES: &[Route] = &[
    Route::new::<request::market::Book>(|request| Box::pin(book(request)))
        .scope(ReadScope::Filtered)
        .refusals(&["unknown_market"]),
];

/// The energy that was bid and offered at each price, best price first.
fn curves(cleared: &Cleared) -> Curves {
    let levels = |side: Side| {
        let mut energy_by_price = BTreeMap::<i64, i64>::new();
        let orders = cleared
            .positions
            .iter()
            .flat_map(|position| &position.placed.orders);
        for order in orders.filter(|order| order.side == side) {
            *energy_by_price.entry(order.price).or_default() += order.energy;
        }
        energy_by_price
            .into_iter()
            .map(|(price, energy)| PriceLevel { price, energy })
    };
    Curves {
        demand: levels(Side::Bid).rev().collect(),
        supply: levels(Side::Offer).collect(),
    }
}

/// One page of these members' orders, and the offset of the next.
fn orders<'a>(
    positions: impl Iterator<Item = &'a Position>,
    page: Page,
) -> (Vec<FilledOrder>, Option<usize>) {
    let (rows, next) = page.take(positions.flat_map(|position| {
        let with_results = position.placed.orders.iter().zip(&position.results);
        with_results.map(|(order, result)| (&position.placed.asset, order, *result))
    }));

    let rows = rows
        .into_iter()
        .map(|(asset, order, (filled, payment))| FilledOrder {
            asset: asset.to_string(),
            order: order.into(),
            filled,
            payment,
        });
    (rows.collect(), next)
}

async fn book(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let (market, epoch) = market_and_epoch(&request, &request.params)?;
    let page = Page::within(&request.params, 1000, MAX_PAGE)?;
    let ledger = request.ledger_at(epoch).await?;
    require_market(&ledger, &market)?;

    let mut book = OrderBook {
        market: market.to_string(),
        epoch: epoch.get(),
        state: ledger.book_state(&market, epoch).as_str().into(),
        gate_at: ledger.gate_at(&market, epoch).map(Timestamp::get),
        price: None,
        volume: 0,
        complete: false,
        orders: Vec::new(),
        next: None,
        curves: None,
    };
    let Some(cleared) = ledger
        .clearing(&market, epoch)
        .map(|record| Arc::clone(&record.cleared))
    else {
        return Ok(ApiResponse::json(book));
    };
    let readable = request.reader.readable(&ledger, Part::Whole);
    drop(ledger);

    // A reader of the market sees all orders. Others see only those of the members that they may read.
    let complete = readable.has(&market);
    let visible = cleared
        .positions
        .iter()
        .filter(|position| complete || readable.has(&position.placed.asset));
    (book.orders, book.next) = orders(visible, page);
    book.price = cleared.clearing.price;
    book.volume = cleared.clearing.volume;
    book.complete = complete;

    // The curves add up everybody's orders, so they come only with the first page of a complete book.
    let next = book.next;
    let (offset, _) = page.offset_and_limit();
    if !complete || offset > 0 {
        return Ok(ApiResponse::json(book).with_next(next));
    }

    let size = cleared.weight();
    let with_curves = async move {
        Ok(threads::block_in_place_if(size > MAX_PAGE, || {
            book.curves = Some(curves(&cleared));
            serde_json::to_string(&book)
        })?)
    };
    Ok(ApiResponse::document("application/json", size * ORDER_BYTES, with_curves).with_next(next))
}

//! Opening and closing markets, admitting and suspending members, and reading terms and gates.

use ledger::state::markets::Market;
use ledger::{AssetId, Epoch, Ledger, Timestamp};
use protocol::actions::market::{MILLION, admit, close, open, suspend};
use protocol::request;
use protocol::response::books::market::{MarketDescription, OpenEpoch, Terms};

use super::require_market;
use crate::api::http::parse;
use crate::api::http::spec::ReadScope;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Page, Route};
use crate::api::reader::Part;
use crate::api::wire::outcome;

pub(crate) const ROUTES: &[Route] =
    &[
        Route::new::<request::market::Open>(|request| Box::pin(outcome::write(request, open))).refusals(&[
            "asset_exists",
            "invalid_terms",
            "rules_too_old",
        ]),
        Route::new::<request::market::Close>(|request| Box::pin(outcome::write(request, close)))
            .refusals(&["unknown_market", "rules_too_old"]),
        Route::new::<request::market::Admit>(|request| Box::pin(outcome::write(request, admit))).refusals(&[
            "unknown_market",
            "unknown_asset",
            "root_is_no_party",
            "market_asset",
            "market_full",
            "rules_too_old",
        ]),
        Route::new::<request::market::Suspend>(|request| Box::pin(outcome::write(request, suspend)))
            .refusals(&["unknown_market", "not_admitted", "rules_too_old"]),
        Route::new::<request::market::Get>(|request| Box::pin(get(request)))
            .scope(ReadScope::KnownKey)
            .refusals(&["unknown_market"]),
        Route::new::<request::market::List>(|request| Box::pin(markets(request))).scope(ReadScope::KnownKey),
        Route::new::<request::market::Members>(|request| Box::pin(members(request)))
            .scope(ReadScope::Filtered)
            .refusals(&["unknown_market"]),
    ];

/// `None` if the market is closed in that epoch, or not open yet.
fn terms_in(market: &Market, epoch: u64) -> Option<Terms> {
    let (valid_from, terms) = market
        .dated_terms()
        .iter()
        .take_while(|(from, _)| from.get() <= epoch)
        .last()?;
    terms.map(|terms| Terms {
        valid_from: valid_from.get(),
        kind: terms.kind.as_str().into(),
        price_rule: terms.price_rule.as_str().into(),
        k: f64::from(terms.k) / f64::from(MILLION),
        gate: terms.gate as f64 / f64::from(MILLION),
        horizon: terms.horizon,
        max_energy: terms.max_energy,
        min_price: terms.min_price,
        max_price: terms.max_price,
        imbalance_buy: terms.imbalance_buy,
        imbalance_sell: terms.imbalance_sell,
    })
}

/// Describes a market at the time `clock`, with at most `max_open` open epochs.
fn describe(
    ledger: &Ledger,
    id: &AssetId,
    market: &Market,
    clock: Timestamp,
    max_open: usize,
) -> MarketDescription {
    let clock = clock.max(ledger.now());
    let epoch_ms = ledger.epoch_ms().unwrap_or(1);
    let open = ledger.open_epochs(id, clock).take(max_open);
    let open: Vec<_> = open
        .map(|(epoch, gate)| OpenEpoch {
            epoch: epoch.get(),
            gate_at: gate.get(),
        })
        .collect();

    let epoch = clock.get() / epoch_ms;
    MarketDescription {
        id: id.as_str().into(),
        members: market.members().len(),
        epoch_ms,
        now: ledger.now().get(),
        clock: clock.get(),
        epoch,
        // Show the terms under which the next order would be placed.
        terms: terms_in(market, open.first().map_or(epoch + 1, |first| first.epoch)),
        open,
    }
}

async fn get(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let id = request.params.required("marketId", parse::asset)?;
    let epoch = request.params.terms_of()?.map(Epoch::get);

    let clock = request.backend.clock();
    let ledger = request.ledger();
    let market = require_market(&ledger, &id)?;
    let mut description = describe(&ledger, &id, market, clock, usize::MAX);
    if let Some(epoch) = epoch {
        description.terms = terms_in(market, epoch);
    }
    Ok(ApiResponse::json(description))
}

async fn markets(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let page = Page::within(&request.params, 1000, 1000)?;
    let clock = request.backend.clock();
    let ledger = request.ledger();
    let (markets, next) = page.take(ledger.markets());
    let described = markets
        .into_iter()
        .map(|(id, market)| describe(&ledger, id, market, clock, 1));
    Ok(ApiResponse::list(described).with_next(next))
}

async fn members(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let id = request.params.required("marketId", parse::asset)?;
    let suspended = request.params.optional("suspended", parse::flag)?;
    let page = Page::from_params(&request.params)?;

    let ledger = request.ledger();
    let readable = request.reader.readable(&ledger, Part::Whole);
    let members = require_market(&ledger, &id)?.members().iter();
    let members =
        members.filter(|member| suspended.is_none_or(|wanted| ledger.is_suspended(&id, member) == wanted));
    // A reader of the market sees all members. Others see only those that they may read.
    let (members, next) = page.take(members.filter(|member| readable.has(&id) || readable.has(member)));
    Ok(ApiResponse::json(members).with_next(next))
}

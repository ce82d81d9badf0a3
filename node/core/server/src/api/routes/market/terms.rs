//! Opening and closing markets, admitting members, and reading terms and gates.

use ledger::market::{MAX_HORIZON, MarketKind, MarketTerms, PriceRule};
use ledger::state::markets::Market;
use ledger::{Action, AssetId, Epoch, Ledger, Timestamp};
use protocol::response::books::market::{MarketDescription, OpenEpoch, Terms};
use protocol::response::books::write::{AcceptedItems, Written};

use super::{MARKET, require_market};
use crate::api::http::paging::{LIMIT, OFFSET};
use crate::api::http::parse::{self, list, millionths, whole, word};
use crate::api::http::spec::{ReadScope, limit_param, optional, required, schema};
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Input, Page, Route};
use crate::api::reader::Part;
use crate::api::wire::outcome;

const MILLION: u32 = 1_000_000;
const DEFAULT_HORIZON: u64 = 96;

pub(crate) const ROUTES: &[Route] = &[
    Route {
        name: "market.open",
        about: "Creates a market and its asset, or replaces all its terms for the epochs beyond its horizon.",
        params: &[
            MARKET,
            optional(
                "kind",
                r#"{"type":"string","enum":["uniform","pay-as-bid"]}"#,
                "uniform by default",
            ),
            optional(
                "price_rule",
                r#"{"type":"string","enum":["range","last-pair"]}"#,
                "the interval of a uniform price; range by default",
            ),
            optional(
                "k",
                r#"{"type":"number","minimum":0,"maximum":1}"#,
                "where the price is in that interval; default 0.5",
            ),
            optional(
                "gate",
                r#"{"type":"number","minimum":0}"#,
                "how many epochs before delivery a book closes; default 1",
            ),
            optional(
                "horizon",
                schema::LIMIT,
                "how many epochs ahead it takes orders; default 96",
            ),
            required(
                "max_energy",
                schema::ENERGY,
                "Wh that a member may order per epoch",
            ),
            required("min_price", schema::SIGNED, "millionths per kWh"),
            required("max_price", schema::SIGNED, "millionths per kWh"),
            required(
                "imbalance_buy",
                schema::SIGNED,
                "millionths that a seller pays per undelivered kWh",
            ),
            required(
                "imbalance_sell",
                schema::SIGNED,
                "millionths that a buyer gets per unused kWh",
            ),
        ],
        response: schema::of::<Written>,
        refusals: &["asset_exists", "invalid_terms", "rules_too_old"],
        to_action: Some(open),
        handler: |request| Box::pin(outcome::write(request, open)),
        ..Route::WRITE
    },
    Route {
        name: "market.close",
        about: "Closes a market for the epochs beyond its horizon. Earlier books still take orders and clear.",
        params: &[MARKET],
        response: schema::of::<Written>,
        refusals: &["unknown_market", "rules_too_old"],
        to_action: Some(close),
        handler: |request| Box::pin(outcome::write(request, close)),
        ..Route::WRITE
    },
    Route {
        name: "market.admit",
        about: "Admits existing assets as members, in this order, all or none.",
        params: &[
            MARKET,
            required(
                "assets",
                r#"{"type":"array","items":{"type":"string"},"minItems":1}"#,
                "the new members",
            ),
        ],
        response: schema::of::<AcceptedItems>,
        refusals: &[
            "unknown_market",
            "unknown_asset",
            "root_is_no_party",
            "market_asset",
            "market_full",
            "rules_too_old",
        ],
        to_action: Some(admit),
        handler: |request| Box::pin(outcome::write(request, admit)),
        ..Route::WRITE
    },
    Route {
        name: "market.get",
        scope: ReadScope::KnownKey,
        about: "A market's terms, the time, and the epochs that take orders with their gates.",
        params: &[
            MARKET,
            optional(
                "epoch",
                schema::DATED,
                "the terms of this epoch; by default of the first open one",
            ),
        ],
        response: schema::of::<MarketDescription>,
        refusals: &["unknown_market"],
        handler: |request| Box::pin(get(request)),
        ..Route::READ
    },
    Route {
        name: "market.list",
        scope: ReadScope::KnownKey,
        about: "The markets, each with only its first open epoch.",
        params: &[
            limit_param("maximum number of markets; default and at most 1000"),
            OFFSET,
        ],
        response: schema::of::<Vec<MarketDescription>>,
        handler: |request| Box::pin(markets(request)),
        ..Route::READ
    },
    Route {
        name: "market.members",
        scope: ReadScope::Filtered,
        about: "The members in order of admission: all for a reader of the market's asset, else those that the key may read.",
        params: &[MARKET, LIMIT, OFFSET],
        response: schema::of::<Vec<String>>,
        refusals: &["unknown_market"],
        handler: |request| Box::pin(members(request)),
        ..Route::READ
    },
];

fn open(input: &Input) -> Result<Action, ApiError> {
    let params = &input.params;
    let market = params.required("marketId", parse::asset)?;
    let price = |name| params.required(name, parse::money).map(|price| price.get());
    let k = millionths(0..=MILLION, "a number from 0 to 1");
    let gate = millionths(
        0..=MAX_HORIZON * u64::from(MILLION),
        "a number of epochs, from 0 and less than the horizon",
    );
    let terms = MarketTerms {
        kind: params
            .optional("kind", word(MarketKind::ALL, MarketKind::as_str))?
            .unwrap_or(MarketKind::Uniform),
        price_rule: params
            .optional("price_rule", word(PriceRule::ALL, PriceRule::as_str))?
            .unwrap_or(PriceRule::Range),
        k: params.optional("k", k)?.unwrap_or(MILLION / 2),
        gate: params.optional("gate", gate)?.unwrap_or(MILLION.into()),
        horizon: params
            .optional("horizon", whole(1, MAX_HORIZON.cast_signed()))?
            .map_or(DEFAULT_HORIZON, i64::unsigned_abs),
        max_energy: params.required("max_energy", parse::energy)?.get(),
        min_price: price("min_price")?,
        max_price: price("max_price")?,
        imbalance_buy: price("imbalance_buy")?,
        imbalance_sell: price("imbalance_sell")?,
    };
    // The ledger checks this too, but its message would state the gate in millionths of an epoch.
    if terms.gate >= terms.horizon * u64::from(MILLION) {
        let expected = format!(
            "fewer epochs than the horizon of {}; the default is 1",
            terms.horizon
        );
        return Err(params.invalid("gate", expected));
    }
    Ok(Action::OpenMarket { market, terms })
}

fn close(input: &Input) -> Result<Action, ApiError> {
    let market = input.params.required("marketId", parse::asset)?;
    Ok(Action::CloseMarket { market })
}

fn admit(input: &Input) -> Result<Action, ApiError> {
    const ASSETS: &str = r#"a list of at least one asset id, such as ["roof"]"#;
    let market = input.params.required("marketId", parse::asset)?;
    let assets = input.params.required("assets", list(ASSETS, parse::asset))?;
    match assets.is_empty() {
        true => Err(input.params.invalid("assets", ASSETS)),
        false => Ok(Action::AdmitMembers { market, assets }),
    }
}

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

/// Describes a market at the time `clock`, with at most `epochs` open epochs.
fn describe(
    ledger: &Ledger,
    id: &AssetId,
    market: &Market,
    clock: Timestamp,
    epochs: usize,
) -> MarketDescription {
    let (clock, epoch_ms) = (clock.max(ledger.now()), ledger.epoch_ms().unwrap_or(1));
    let open = ledger.open_epochs(id, clock).take(epochs);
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
        terms: terms_in(market, open.first().map_or(epoch + 1, |first| first.epoch)),
        open,
    }
}

async fn get(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let id = request.params.required("marketId", parse::asset)?;
    let epoch = request.params.terms_of()?.map(Epoch::get);
    let (clock, ledger) = (request.backend.clock(), request.ledger());
    let market = require_market(&ledger, &id)?;
    let mut description = describe(&ledger, &id, market, clock, usize::MAX);
    if let Some(epoch) = epoch {
        description.terms = terms_in(market, epoch);
    }
    Ok(ApiResponse::json(description))
}

async fn markets(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let page = Page::within(&request.params, 1000, 1000)?;
    let (clock, ledger) = (request.backend.clock(), request.ledger());
    let (markets, next) = page.take(ledger.markets());
    let described = markets
        .into_iter()
        .map(|(id, market)| describe(&ledger, id, market, clock, 1));
    Ok(ApiResponse::list(described).with_next(next))
}

async fn members(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let id = request.params.required("marketId", parse::asset)?;
    let page = Page::from_params(&request.params)?;
    let ledger = request.ledger();
    let readable = request.reader.readable(&ledger, Part::Whole);
    let members = require_market(&ledger, &id)?.members().iter();
    let (members, next) = page.take(members.filter(|member| readable.has(&id) || readable.has(member)));
    Ok(ApiResponse::json(members).with_next(next))
}

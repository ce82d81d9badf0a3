//! Placing a member's orders, and looking them up.

use ledger::base::units::MAX_FIGURE;
use ledger::market::{BookState, Order, OrderList, Side};
use ledger::{Action, AssetId, Epoch, Outcome, PublicKey, Role, Timestamp};
use protocol::response::books::market::{LimitOrder, MemberOrders};
use protocol::response::books::write::AcceptedOrders;

use super::{DELIVERY, MARKET, market_and_epoch, require_member};
use crate::api::http::error::Denial;
use crate::api::http::params::Params;
use crate::api::http::parse::{self, ParseError, list, whole, word};
use crate::api::http::request::ToAction;
use crate::api::http::spec::{ASSET, Body, Param, ReadScope, required, schema};
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Input, Json, Route};
use crate::api::reader::{Part, Reader};
use crate::api::wire::outcome;
use crate::backend::Receipt;
use crate::base::id_text::quoted_id;

const LIST: &[Param] = &[
    MARKET,
    ASSET,
    DELIVERY,
    required(
        "revision",
        schema::LIMIT,
        "higher than that of the orders to replace",
    ),
    required(
        "orders",
        r#"{"type":"array","items":{"type":"object","required":["side","energy","price"],"additionalProperties":false,"properties":{
            "side":{"type":"string","enum":["bid","offer"]},"energy":{"type":"integer","minimum":1},"price":{"type":"integer"}}}}"#,
        "limit orders, in Wh and millionths per kWh; an empty list cancels",
    ),
];

const REFUSALS: &[&str] = &[
    "unknown_market",
    "not_admitted",
    "market_closed",
    "gate_closed",
    "beyond_horizon",
    "invalid_orders",
    "order_limit",
    "self_crossing",
    "stale_revision",
    "other_market",
    "community_billed",
    "contract_above",
    "market_full",
    "rules_too_old",
];

pub(crate) const ROUTES: &[Route] = &[
    Route {
        name: "market.setOrders",
        about: "Replaces a member's orders for an epoch, until its gate. After a refusal the earlier orders stay.",
        params: LIST,
        response: schema::of::<AcceptedOrders>,
        refusals: REFUSALS,
        to_action: Some(one_list),
        handler: |request| Box::pin(set(request, one_list)),
        ..Route::WRITE
    },
    Route {
        name: "market.setOrdersMany",
        body: Body::Items,
        about: "market.setOrders for several members or epochs, all or none.",
        params: LIST,
        response: schema::of::<AcceptedOrders>,
        refusals: REFUSALS,
        to_action: Some(many_lists),
        handler: |request| Box::pin(set(request, many_lists)),
        ..Route::WRITE
    },
    Route {
        name: "market.orders",
        scope: ReadScope::Asset,
        about: "A member's orders and their revision. Before the gate, a private read needs the role operator on the member.",
        params: &[MARKET, ASSET, DELIVERY],
        response: schema::of::<MemberOrders>,
        refusals: &["unknown_market", "not_admitted"],
        handler: |request| Box::pin(get(request)),
        ..Route::READ
    },
];

/// Parses an order. Fractions are refused instead of rounded: they suggest kWh or cents, and an order is binding.
fn order(json: &Json) -> Result<Order, ParseError> {
    let is_known = |name: &String| ["side", "energy", "price"].contains(&name.as_str());
    let fields = match json {
        Json::Object(fields) if fields.keys().all(is_known) => fields,
        _ => {
            return Err(ParseError::Expected(
                "an object with only side, energy and price".to_owned(),
            ));
        }
    };
    let field = |name: &str| fields.get(name).unwrap_or(&Json::Null);
    let locate =
        |error: ParseError, name: &str, hint: &str| error.and(hint).within(format!(".{name}"), field(name));
    Ok(Order {
        side: word(Side::ALL, Side::as_str)(field("side"))
            .map_err(|error| locate(error, "side", ": a bid buys, an offer sells"))?,
        energy: whole(0, MAX_FIGURE)(field("energy"))
            .map_err(|error| locate(error, "energy", ", in Wh: 1.5 kWh are 1500"))?,
        price: whole(-MAX_FIGURE, MAX_FIGURE)(field("price"))
            .map_err(|error| locate(error, "price", ", in millionths per kWh: 0.12 are 120000"))?,
    })
}

fn order_list(input: &Input, params: &Params) -> Result<OrderList, ApiError> {
    const ORDERS: &str = r#"a list such as [{"side": "bid", "energy": 500, "price": 250000}]"#;
    let (market, epoch) = market_and_epoch(input, params)?;
    // `list` would parse `{}` as an empty list, which would cancel the member's orders.
    let orders = |json: &Json| match json {
        Json::Object(fields) if fields.is_empty() => Err(ParseError::Expected(ORDERS.to_owned())),
        _ => list(ORDERS, order)(json),
    };
    Ok(OrderList {
        market,
        asset: params.required("assetId", parse::asset)?,
        epoch,
        revision: params.required("revision", whole(1, MAX_FIGURE))?.unsigned_abs(),
        orders: params.required("orders", orders)?,
    })
}

fn one_list(input: &Input) -> Result<Action, ApiError> {
    let lists = vec![order_list(input, &input.params)?];
    Ok(Action::SetOrders { lists })
}

fn many_lists(input: &Input) -> Result<Action, ApiError> {
    let lists = input.items("members' orders", |_, params| order_list(input, params))?;
    Ok(Action::SetOrders { lists })
}

async fn set(request: ApiRequest, to_action: ToAction) -> Result<ApiResponse, ApiError> {
    let action = to_action(&request)?;
    let members = ordering_members(&action);
    let receipt = request.submit(action).await?;
    response(&request, request.reader, receipt, &members).await
}

/// The members and epochs for which an action places orders.
pub(crate) fn ordering_members(action: &Action) -> Vec<(AssetId, Epoch)> {
    let Action::SetOrders { lists } = action else {
        return Vec::new();
    };
    lists
        .iter()
        .filter(|list| !list.orders.is_empty())
        .map(|list| (list.asset.clone(), list.epoch))
        .collect()
}

/// The response to accepted orders. It warns of the first contract that may leave nothing to back a fill.
pub(crate) async fn response(
    request: &ApiRequest,
    reader: Reader,
    receipt: Receipt,
    members: &[(AssetId, Epoch)],
) -> Result<ApiResponse, ApiError> {
    let Outcome::Batch {
        index,
        count: accepted,
    } = receipt.outcome
    else {
        return outcome::response(request, receipt).await;
    };
    let ledger = request.ledger();
    let note = members.iter().find_map(|(asset, epoch)| {
        let contract = quoted_id(ledger.contracts_by_need(asset, *epoch).first()?);
        reader.reads(&ledger, Part::Whole, asset).then(|| {
            format!("contract {contract} of {} is served before the market in epoch {epoch}; a fill beyond what it leaves is imbalance", quoted_id(asset))
        })
    });
    Ok(ApiResponse::json(AcceptedOrders {
        index,
        accepted,
        note,
    })
    .at(Some(receipt.now)))
}

async fn get(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let (market, epoch) = market_and_epoch(&request, &request.params)?;
    let asset = request.params.required("assetId", parse::asset)?;
    let ledger = request.ledger_at(epoch).await?;
    require_member(&ledger, &market, &asset)?;
    let state = ledger.book_state(&market, epoch);
    let operates = |key: &PublicKey| ledger.access().holds(key, Role::Operator, &asset);
    if state == BookState::Open && !request.reader.passes(&ledger, operates) {
        return Err(Denial::OpenBook.into());
    }
    let placed = ledger.orders(&market, &asset, epoch);
    Ok(ApiResponse::json(MemberOrders {
        market: market.as_str().into(),
        asset: asset.as_str().into(),
        epoch: epoch.get(),
        state: state.as_str().into(),
        gate_at: ledger.gate_at(&market, epoch).map(Timestamp::get),
        revision: placed.map_or(0, |placed| placed.revision),
        orders: placed
            .iter()
            .flat_map(|placed| &placed.orders)
            .map(LimitOrder::from)
            .collect(),
    }))
}

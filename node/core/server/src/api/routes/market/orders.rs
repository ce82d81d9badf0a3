//! Placing a member's orders, and looking them up.

use ledger::market::BookState;
use ledger::{Action, AssetId, Epoch, Outcome, PublicKey, Role, Timestamp};
use protocol::actions::market::{many_lists, market_and_epoch, one_list};
use protocol::request;
use protocol::response::books::market::{LimitOrder, MemberOrders};
use protocol::response::books::write::AcceptedOrders;

use super::require_member;
use crate::api::http::error::Denial;
use crate::api::http::parse;
use crate::api::http::request::ToAction;
use crate::api::http::spec::ReadScope;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Route};
use crate::api::reader::{Part, Reader};
use crate::api::wire::outcome;
use crate::backend::Receipt;
use crate::base::id_text::quoted_id;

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
    "member_suspended",
    "other_market",
    "community_billed",
    "contract_above",
    "market_full",
    "rules_too_old",
];

pub(crate) const ROUTES: &[Route] = &[
    Route::new::<request::market::SetOrders>(|request| Box::pin(set(request, one_list))).refusals(REFUSALS),
    Route::new::<request::market::SetOrdersMany>(|request| Box::pin(set(request, many_lists)))
        .refusals(REFUSALS),
    Route::new::<request::market::Orders>(|request| Box::pin(get(request)))
        .scope(ReadScope::Asset)
        .refusals(&["unknown_market", "not_admitted"]),
];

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

    // Contracts are allocated before fills are backed (docs/internals/rules.md, "Backing and imbalance").
    let ledger = request.ledger();
    let note = members.iter().find_map(|(asset, epoch)| {
        let contract = quoted_id(ledger.contracts_by_need(asset, *epoch).first()?);
        if !reader.reads(&ledger, Part::Whole, asset) {
            return None;
        }
        Some(format!(
            "contract {contract} of {} is served before the market in epoch {epoch}; a fill beyond what it \
             leaves is imbalance",
            quoted_id(asset)
        ))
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

    // Until the gate, only the member's operator may see its orders.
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

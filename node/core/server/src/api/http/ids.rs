//! Applies the normalization of ids ([`protocol::input::ids`]) to requests.
//!
//! An id that the ledger already has in another form, from before this rule or from a node without it, is
//! used as sent. An action that can't be changed, because it is signed or named by its digest, is refused if
//! it would create an unnormalized id.

use ledger::{Action, AssetId, Ledger, Settlement};
use protocol::input::ids::{Kind, each_id, normalized};

use super::batch_errors::in_batch;
use super::error::ApiError;
use super::json::Json;
use super::params::Params;
use super::spec::Access;
use crate::backend::Backend;

/// Whether the ledger has an object with exactly this id.
fn exists(ledger: &Ledger, kind: Kind, id: &str) -> bool {
    match kind {
        Kind::Asset | Kind::Search => id.parse().is_ok_and(|id: AssetId| ledger.asset(&id).is_some()),
        Kind::Contract => id.parse().is_ok_and(|id| ledger.contract(&id).is_some()),
    }
}

/// The replacement for an id that the ledger doesn't have in the form in which it was sent.
fn replacement(ledger: &Ledger, kind: Kind, id: &str) -> Option<String> {
    let normalized = normalized(id)?;
    if exists(ledger, kind, id) {
        return None;
    }

    // A search text may be a regular expression, so it is replaced only by the id of an existing asset.
    if kind == Kind::Search && !exists(ledger, kind, &normalized) {
        return None;
    }
    Some(normalized)
}

/// Normalizes every id in a request's parameters and in the items of its batch.
pub(crate) async fn normalize_params(
    backend: &dyn Backend,
    params: &mut Params,
    batch: &mut [Params],
    access: Access,
) -> Result<(), ApiError> {
    let mut has_unnormalized = false;
    each_id(params, batch, &mut |_, id| {
        has_unnormalized |= normalized(id).is_some();
    });
    if !has_unnormalized {
        return Ok(());
    }

    // The id may have been created through another node. A read has passed the barrier already.
    if access == Access::Write {
        backend.barrier().await?;
    }
    let ledger = backend.query();
    each_id(params, batch, &mut |kind, id| {
        if let Some(normalized) = replacement(&ledger, kind, id) {
            *id = normalized;
        }
    });
    Ok(())
}

/// Returns the error for the first unnormalized id that an action would create. `item` is the action's
/// position in a batch.
fn first_unnormalized(
    action: &Action,
    item: Option<usize>,
    is_existing: &dyn Fn(Kind, &str) -> bool,
) -> Option<ApiError> {
    // A field's path is built only for an error, because a batch may have thousands of ids.
    let check = |kind: Kind, id: &str, path: &dyn Fn() -> String| {
        let normalized = normalized(id)?;
        if is_existing(kind, id) {
            return None;
        }
        Some(unnormalized_error(path(), id, &normalized))
    };
    let path = |field: &str| item.map_or_else(|| field.to_owned(), |item| in_batch(item, field));
    let check_asset = |id: &AssetId, field: &str| check(Kind::Asset, id.as_str(), &|| path(field));

    match action {
        Action::UpsertAssets { .. } | Action::AddContracts { .. } => {
            let mut items = action.items().enumerate();
            items.find_map(|(position, item)| first_unnormalized(&item, Some(position), is_existing))
        }
        Action::UpsertAsset { asset: id, rule, .. } | Action::UpsertAssetFrom { asset: id, rule, .. } => {
            check_asset(id, "assetId")
                .or_else(|| check_asset(rule.as_ref()?.from.as_ref()?, "balancerule.from"))
                .or_else(|| check_asset(rule.as_ref()?.to.as_ref()?, "balancerule.to"))
        }
        Action::AddContract { terms, .. } | Action::ProposeContract { terms, .. } => {
            check(Kind::Contract, terms.id.as_str(), &|| path("contractId"))
                .or_else(|| check_asset(&terms.asset, "assetId"))
                .or_else(|| check_asset(&terms.partner, "partnerId"))
        }
        Action::Settle { settlements }
        | Action::SetTotals { totals: settlements }
        | Action::SetMarkedTotals {
            totals: settlements, ..
        } => settlements.iter().enumerate().find_map(|(row, settlement)| {
            check(Kind::Asset, settlement.meter.as_str(), &|| {
                in_batch(row, "meterId")
            })
        }),
        Action::ReplaceContract { replacement } => {
            check(Kind::Contract, replacement.new_id.as_str(), &|| path("newId"))
        }
        Action::Grant { grant } => check(Kind::Asset, &grant.scope.to_string(), &|| path("scope")),
        Action::OpenMarket { market, .. } => check_asset(market, "marketId"),
        Action::UpdateReading { meter, .. } => check_asset(meter, "meterId"),
        Action::AddRoster { meters } => meters
            .iter()
            .enumerate()
            .find_map(|(place, meter)| check(Kind::Asset, meter.as_str(), &|| format!("meters[{place}]"))),
        _ => None,
    }
}

fn unnormalized_error(field: String, id: &str, normalized: &str) -> ApiError {
    let expected = format!(
        "{normalized:?}: new ids must be in Unicode NFC, without leading or trailing spaces or invisible characters"
    );
    ApiError::invalid(field, Json::Text(id.to_owned()).excerpt(), expected)
}

/// Refuses an action that can't be rewritten and would create an id that is not normalized.
pub(crate) async fn check(backend: &dyn Backend, action: &Action) -> Result<(), ApiError> {
    // The common case, which needs no barrier.
    if first_unnormalized(action, None, &|_, _| false).is_none() {
        return Ok(());
    }

    // The id may have been created through another node.
    backend.barrier().await?;
    let ledger = backend.query();
    first_unnormalized(action, None, &|kind, id| exists(&ledger, kind, id)).map_or(Ok(()), Err)
}

/// Normalizes the meter ids of unsigned settlements.
pub(crate) async fn normalize_meters(
    backend: &dyn Backend,
    settlements: &mut [Settlement],
) -> Result<(), ApiError> {
    if settlements
        .iter()
        .all(|settlement| normalized(settlement.meter.as_str()).is_none())
    {
        return Ok(());
    }

    // The meter may have been created through another node.
    backend.barrier().await?;
    let ledger = backend.query();
    for settlement in settlements {
        let normalized = replacement(&ledger, Kind::Asset, settlement.meter.as_str());
        if let Some(meter) = normalized.and_then(|id| id.parse().ok()) {
            settlement.meter = meter;
        }
    }
    Ok(())
}

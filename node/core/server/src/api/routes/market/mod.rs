//! The `market` service: terms and members, orders, and the results of clearings.

pub(crate) mod book;
pub(crate) mod clearings;
pub(crate) mod orders;
pub(crate) mod terms;

use ledger::state::markets::Market;
use ledger::{AssetId, Epoch, Ledger};

use crate::api::http::epochs::{self, DayEdge};
use crate::api::http::params::Params;
use crate::api::http::spec::{Param, required, schema};
use crate::api::http::{ApiError, Input, parse};
use crate::base::id_text::quoted_id;

const MARKET: Param = required("marketId", schema::ID, "the market");
const DELIVERY: Param = required("epoch", schema::DATED, "the epoch of delivery, or a time in it");

/// The market and the epoch that a request, or an item of its batch, names.
fn market_and_epoch(input: &Input, params: &Params) -> Result<(AssetId, Epoch), ApiError> {
    let market = params.required("marketId", parse::asset)?;
    Ok((
        market,
        params.required("epoch", epochs::dated(input.limits.epoch_ms, DayEdge::First))?,
    ))
}

fn require_market<'a>(ledger: &'a Ledger, id: &AssetId) -> Result<&'a Market, ApiError> {
    ledger.market(id).ok_or_else(|| ApiError::NotFound {
        code: "unknown_market",
        message: format!("there is no market {}; market.list shows all", quoted_id(id)),
        field: "marketId",
    })
}

/// Like [`require_market`], but refuses an asset that isn't a member: a mistyped id must not look like one without orders.
fn require_member<'a>(ledger: &'a Ledger, id: &AssetId, asset: &AssetId) -> Result<&'a Market, ApiError> {
    let market = require_market(ledger, id)?;
    match market.is_member(asset) {
        true => Ok(market),
        false => Err(ApiError::Conflict {
            code: "not_admitted",
            message: format!(
                "{} is not a member of {}; the market's operator admits it with market.admit",
                quoted_id(asset),
                quoted_id(id)
            ),
            field: "assetId",
        }),
    }
}

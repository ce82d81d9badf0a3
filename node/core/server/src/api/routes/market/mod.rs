//! The `market` service: terms and members, orders, and the results of clearings.

pub(crate) mod book;
pub(crate) mod clearings;
pub(crate) mod orders;
pub(crate) mod terms;

use ledger::state::markets::Market;
use ledger::{AssetId, Ledger};

use crate::api::http::ApiError;
use crate::base::id_text::quoted_id;

fn require_market<'a>(ledger: &'a Ledger, id: &AssetId) -> Result<&'a Market, ApiError> {
    ledger.market(id).ok_or_else(|| ApiError::NotFound {
        code: "unknown_market",
        message: format!("there is no market {}; market.list shows all", quoted_id(id)),
        field: "marketId",
    })
}

/// Like [`require_market`], but refuses an asset that isn't a member: a mistyped id must not look like one
/// without orders.
fn require_member<'a>(ledger: &'a Ledger, id: &AssetId, asset: &AssetId) -> Result<&'a Market, ApiError> {
    let market = require_market(ledger, id)?;
    if market.is_member(asset) {
        Ok(market)
    } else {
        Err(ApiError::Conflict {
            code: "not_admitted",
            message: format!(
                "{} is not a member of {}; the market's operator admits it with market.admit",
                quoted_id(asset),
                quoted_id(id)
            ),
            field: "assetId",
        })
    }
}

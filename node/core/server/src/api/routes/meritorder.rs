//! The merit order: an asset's contracts in the order they are served.

use protocol::actions::meritorder::set;
use protocol::request;

use crate::api::http::parse;
use crate::api::http::request::require_asset;
use crate::api::http::spec::ReadScope;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Page, Route};
use crate::api::wire::{self, outcome};

pub(crate) const ROUTES: &[Route] = &[
    Route::new::<request::meritorder::Get>(|request| Box::pin(get(request))).scope(ReadScope::Asset),
    Route::new::<request::meritorder::Set>(|request| Box::pin(outcome::write(request, set))).refusals(&[
        "unknown_contract",
        "foreign_contract",
        "repeated_contract",
        "rules_too_old",
    ]),
];

async fn get(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let asset = request.params.required("assetId", parse::asset)?;
    let page = Page::from_params(&request.params)?;
    let epoch = request.params.terms_of()?;
    require_asset(&request.ledger(), &asset)?;
    let epoch = epoch.unwrap_or_else(|| request.ledger().epoch_now());
    let order = request.ledger_at(epoch).await?.order_in(epoch);
    Ok(ApiResponse::streamed(0, move |out| {
        let contracts = request.ledger().list_contracts_of(&asset).by_rank(order);
        out.list(page, contracts.len(), move |out, place| {
            out.item(&wire::listed(&contracts, place, epoch));
        })
    }))
}

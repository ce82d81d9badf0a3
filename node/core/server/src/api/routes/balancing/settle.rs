//! Settlements: `balancing.addSettlement`, `.addSettlements`, `.setSettlement`, `.setSettlements`,
//! `.addRoster`.

use protocol::actions::settle::{ADD, Mode, SET, batch, roster, single};
use protocol::request;

use crate::api::http::spec::Methods;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Route, batch_errors};
use crate::api::wire::outcome::{self, Submitted};

const REFUSALS: &[&str] = &["root_is_no_meter", "out_of_range"];

pub(crate) const ROUTES: &[Route] = &[
    Route::new::<request::balancing::AddSettlement>(|request| Box::pin(one(request, ADD)))
        .methods(Methods::GetPost)
        .refusals(REFUSALS),
    Route::new::<request::balancing::AddSettlements>(|request| Box::pin(many(request, ADD))).refusals(&[
        "root_is_no_meter",
        "out_of_range",
        "unknown_roster",
    ]),
    Route::new::<request::balancing::SetSettlement>(|request| Box::pin(one(request, SET))).refusals(&[
        "root_is_no_meter",
        "out_of_range",
        "rules_too_old",
        "covered_by_readings",
    ]),
    Route::new::<request::balancing::SetSettlements>(|request| Box::pin(many(request, SET))).refusals(&[
        "root_is_no_meter",
        "out_of_range",
        "unknown_roster",
        "rules_too_old",
        "covered_by_readings",
    ]),
    Route::new::<request::balancing::AddRoster>(|request| Box::pin(outcome::write(request, roster)))
        .refusals(&["root_is_no_meter"]),
];

async fn one(request: ApiRequest, mode: Mode) -> Result<ApiResponse, ApiError> {
    let action = single(&request, mode)?;
    let settled = Submitted::signed(&action);
    let submitted = request.submit(action).await;
    let receipt = submitted.map_err(|error| {
        batch_errors::locate(error, &*request.backend, batch_errors::single, || {
            single(&request, mode).ok()
        })
    })?;
    outcome::settlement_response(&request, receipt, settled).await
}

async fn many(request: ApiRequest, mode: Mode) -> Result<ApiResponse, ApiError> {
    let action = batch(&request, mode)?;
    let settled = Submitted::many(&action);
    let submitted = request.submit(action).await;
    let rebuild_action = || batch(&request, mode).ok();
    let receipt = submitted.map_err(|error| {
        batch_errors::locate(error, &*request.backend, batch_errors::in_batch, rebuild_action)
    })?;
    outcome::settlement_response(&request, receipt, settled).await
}

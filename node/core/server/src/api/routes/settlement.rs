//! `settlement.retrieve`: splits a consumption over a period by tariff.
//!
//! This module only calculates, with [`ledger::model::tariff`], and books nothing.

use ledger::base::units::MAX_SETTLEMENT;
use ledger::model::tariff;
use protocol::request;
use protocol::response::books::metering::Tariffs;

use crate::api::http::parse::{rounded, whole};
use crate::api::http::spec::{Methods, ReadScope};
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Route};
use crate::api::wire::Sum;

/// The maximum timestamp, in milliseconds. No client needs the full range of epochs.
const LATEST: i64 = 1 << 50;

pub(crate) const ROUTES: &[Route] =
    &[
        Route::new::<request::settlement::Retrieve>(|request| Box::pin(retrieve(request)))
            .methods(Methods::Post)
            .scope(ReadScope::Public),
    ];

async fn retrieve(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let consumption = request
        .params
        .required("consumption", rounded(-MAX_SETTLEMENT, MAX_SETTLEMENT))?;
    let start = request.params.required("startTime", whole(0, LATEST))?;
    let end = request.params.required("endTime", whole(0, LATEST))?;
    if end <= start {
        return Err(request.params.invalid("endTime", "a time after startTime").into());
    }
    let consumption = i128::from(consumption);
    let split = tariff::split(consumption, start.unsigned_abs(), end.unsigned_abs());
    let [virtual_1, virtual_2] = split.map(|share| (share != 0).then_some(Sum(share)));
    Ok(ApiResponse::json(Tariffs {
        virtual_1,
        virtual_2,
        co2eq: Sum(tariff::co2(consumption)),
    }))
}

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
const MAX_TIME_MS: i64 = 1 << 50;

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
    let start = request.params.required("startTime", whole(0, MAX_TIME_MS))?;
    let end = request.params.required("endTime", whole(0, MAX_TIME_MS))?;
    if end <= start {
        return Err(request.params.invalid("endTime", "a time after startTime").into());
    }

    let consumption = i128::from(consumption);
    let [day_wh, night_wh] = tariff::split(consumption, start.unsigned_abs(), end.unsigned_abs());
    let unless_zero = |energy_wh: i128| (energy_wh != 0).then_some(Sum(energy_wh));
    Ok(ApiResponse::json(Tariffs {
        virtual_1: unless_zero(day_wh),
        virtual_2: unless_zero(night_wh),
        co2eq: Sum(tariff::co2(consumption)),
    }))
}

//! `settlement.retrieve`: splits a consumption over a period by tariff.
//!
//! This module only calculates, with [`ledger::model::tariff`], and books nothing.

use ledger::base::units::MAX_SETTLEMENT;
use ledger::model::tariff;
use protocol::response::books::metering::Tariffs;

use crate::api::http::parse::{rounded, whole};
use crate::api::http::spec::{Methods, ReadScope, required, schema};
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Route};
use crate::api::wire::Sum;

/// The maximum timestamp, in milliseconds. No client needs the full range of epochs.
const LATEST: i64 = 1 << 50;
const TIME: &str = r#"{"type":"integer","minimum":0,"maximum":1125899906842624}"#;

pub(crate) const ROUTES: &[Route] = &[Route {
    name: "settlement.retrieve",
    scope: ReadScope::Public,
    methods: Methods::Post,
    about: "Splits a consumption over a period into the tariffs `virtual_1` (06:00 to 22:00 UTC) and `virtual_2` (the \
            night), with its CO2 at 380 g/kWh. Books nothing.",
    params: &[
        required("consumption", schema::SETTLED, "in Wh"),
        required("startTime", TIME, "in milliseconds since 1970"),
        required("endTime", TIME, "in milliseconds since 1970, after startTime"),
    ],
    response: schema::of::<Tariffs>,
    handler: |request| Box::pin(retrieve(request)),
    ..Route::LOCAL
}];

async fn retrieve(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let consumption = request
        .params
        .required("consumption", rounded(-MAX_SETTLEMENT, MAX_SETTLEMENT))?;
    let start = request.params.required("startTime", whole(0, LATEST))?;
    let end = request.params.required("endTime", whole(0, LATEST))?;
    if end <= start {
        return Err(request.params.invalid("endTime", "a time after startTime"));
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

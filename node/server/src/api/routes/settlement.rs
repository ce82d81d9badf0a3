//! `settlement.retrieve`: what a consumption over a time comes to by tariff.
//!
//! It is a calculator by the tariff of [`ledger::model::tariff`], and books nothing.

use serde_json::{Map, Value};

use crate::api::http::parse::{rounded, whole};
use crate::api::http::spec::{Access, Body, Methods, required, schema};
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Route};
use crate::api::wire;
use ledger::base::units::MAX_SETTLEMENT;
use ledger::model::statement::LABELS_OF_READINGS;
use ledger::model::tariff;

/// The latest moment: as far as epochs reach is farther than any client needs.
const LATEST: i64 = 1 << 50;
const TIME: &str = r#"{"type":"integer","minimum":0,"maximum":1125899906842624}"#;

pub(crate) const ROUTES: &[Route] = &[Route {
    name: "settlement.retrieve",
    methods: Methods::Post,
    access: Access::Local,
    body: Body::Fields,
    about: "Splits a consumption over a time into the tariffs `virtual_1` (06:00 to 22:00 UTC) and `virtual_2` (the \
            night), with its CO2 at 380 g/kWh. Books nothing.",
    params: &[
        required("consumption", schema::SETTLED, "in Wh"),
        required("startTime", TIME, "in milliseconds since 1970"),
        required("endTime", TIME, "in milliseconds since 1970, after startTime"),
    ],
    answer: r##"{"$ref":"#/components/schemas/Tariffs"}"##,
    refusals: &[],
    handler: |request| Box::pin(retrieve(request)),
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
    let mut body = Map::new();
    for (label, share) in LABELS_OF_READINGS.iter().zip(split) {
        if share != 0 {
            body.insert(label.to_string(), wire::sum(share));
        }
    }
    body.insert("co2eq".to_owned(), wire::sum(tariff::co2(consumption)));
    Ok(Value::Object(body).into())
}

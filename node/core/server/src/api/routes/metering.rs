//! Meter register readings: `metering.updateReading`, `.exchange`, `.setDirection`, `.lastReading`, `.assets`.
//!
//! The ledger stores each meter's last reading and books the consumption since. A reading that spans more epochs than one log entry
//! may fill, or more archived epochs than can be loaded at once, is submitted in stages, as interpolated readings. If the request is
//! aborted, the last stage remains and the next reading continues from it.

use ledger::model::reading::{AHEAD_MS, MOST_EPOCHS, Reading};
use ledger::{Action, AssetId, Ledger, Timestamp, Wh};
use protocol::response::books::metering::CounterReading;
use protocol::response::books::write::Written;

use super::asset::search_pattern;
use crate::api::http::spec::{ReadScope, optional, required, schema};
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Input, Route, batch_errors, epochs, parse};
use crate::api::reader::Part;
use crate::api::wire::{self, outcome};
use crate::backend::RequestError;

/// The maximum number of meters per response.
const NEWEST: usize = 50;

pub(crate) const ROUTES: &[Route] = &[
    Route {
        name: "metering.updateReading",
        about: "Records a register reading. The first is the baseline; each later one books the consumption since the previous one, \
                spread evenly over the epochs between. One that isn't newer, or is lower, changes nothing: `processed` is false.",
        params: &[
            required("meterId", schema::ID, "the meter; created if it is new"),
            required("reading", schema::ENERGY, "the register value, in Wh"),
            optional(
                "time",
                schema::TIME,
                "when it was read, in milliseconds since 1970 or as a date; now if not given",
            ),
        ],
        response: schema::of::<CounterReading>,
        refusals: &[
            "root_is_no_meter",
            "out_of_range",
            "rules_too_old",
            "archive_busy",
        ],
        to_action: Some(reading),
        handler: |request| Box::pin(update(request)),
        ..Route::WRITE
    },
    Route {
        name: "metering.exchange",
        about: "Declares that a meter's device was replaced: later readings count from this one. It books nothing, so send the old \
                device's final reading first.",
        params: &[
            required("meterId", schema::ID, "the meter"),
            required(
                "reading",
                schema::ENERGY,
                "the new device's register value, in Wh",
            ),
            optional(
                "time",
                schema::TIME,
                "when it was installed, not before the last reading; now if not given",
            ),
        ],
        response: schema::of::<CounterReading>,
        refusals: &["no_reading", "out_of_range", "rules_too_old"],
        to_action: Some(exchange),
        handler: |request| Box::pin(outcome::write(request, exchange)),
        ..Route::WRITE
    },
    Route {
        name: "metering.setDirection",
        about: "Says whether a meter's later readings and positive added settlements are drawn or fed in, whatever its rule.",
        params: &[
            required("meterId", schema::ID, "the meter"),
            required(
                "direction",
                r#"{"type":"string","enum":["drawn","fed_in"]}"#,
                "what it counts",
            ),
        ],
        response: schema::of::<Written>,
        refusals: &["unknown_asset", "root_is_no_meter", "rules_too_old"],
        to_action: Some(set_direction),
        handler: |request| Box::pin(outcome::write(request, set_direction)),
        ..Route::WRITE
    },
    Route {
        name: "metering.lastReading",
        scope: ReadScope::Meter("meterId"),
        about: "The last reading of a meter's register; null if there is none.",
        params: &[required("meterId", schema::ID, "the meter")],
        response: schema::of::<Option<CounterReading>>,
        handler: |request| Box::pin(last(request)),
        ..Route::READ
    },
    Route {
        name: "metering.assets",
        scope: ReadScope::Filtered,
        about: "The last readings of the 50 meters that were read most recently, optionally filtered by `q`.",
        params: &[optional(
            "q",
            schema::STRING,
            "a meter's exact id, or a regular expression",
        )],
        response: schema::of::<Vec<CounterReading>>,
        handler: |request| Box::pin(assets(request)),
        ..Route::READ
    },
];

/// The next intermediate reading, if a reading is too far from the last one to be booked at once. It is interpolated at the start of
/// the first epoch beyond the limit.
fn stage(ledger: &Ledger, action: &Action, most_archived: usize) -> Option<Action> {
    let Action::UpdateReading {
        meter, time, reading, ..
    } = action
    else {
        return None;
    };
    let (last, epoch_ms) = (ledger.last_reading(meter)?, ledger.epoch_ms()?);
    let (from, to) = (last.time.get(), time.unwrap_or(ledger.now()).get());
    let archived = ledger.needs_of(action).into_iter().nth(most_archived);
    let many = from.checked_div(epoch_ms)? + MOST_EPOCHS;
    let begins = epoch_ms.checked_mul(archived.map_or(many, |epoch| epoch.get().min(many)))?;
    // Book no intermediate readings if the ledger will refuse or ignore the final one.
    let is_ahead = to > ledger.now().plus(AHEAD_MS).get();
    if is_ahead || !(from + 1..to).contains(&begins) || *reading < last.reading {
        return None;
    }
    let flowed = reading.wide() - last.reading.wide();
    let flowed = flowed * i128::from(begins - from) / i128::from(to - from);
    Some(Action::UpdateReading {
        meter: meter.clone(),
        time: Some(Timestamp::new(begins).ok()?),
        reading: Wh::new(last.reading.wide() + flowed).ok()?,
        stage: true,
    })
}

fn reading(input: &Input) -> Result<Action, ApiError> {
    let params = &input.params;
    Ok(Action::UpdateReading {
        meter: params.required("meterId", parse::asset)?,
        time: params.optional("time", epochs::moment)?,
        reading: params.required("reading", parse::energy)?,
        stage: false,
    })
}

fn exchange(input: &Input) -> Result<Action, ApiError> {
    let params = &input.params;
    Ok(Action::ExchangeMeter {
        meter: params.required("meterId", parse::asset)?,
        time: params.optional("time", epochs::moment)?,
        reading: params.required("reading", parse::energy)?,
    })
}

fn set_direction(input: &Input) -> Result<Action, ApiError> {
    let direction = parse::word(&[false, true], |fed_in| if fed_in { "fed_in" } else { "drawn" });
    Ok(Action::SetMeterDirection {
        meter: input.params.required("meterId", parse::asset)?,
        fed_in: input.params.required("direction", direction)?,
    })
}

async fn update(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let action = reading(&request)?;
    // The previous reading may have come through another node.
    request.backend.barrier().await?;
    let mut most_archived = usize::MAX;
    loop {
        let stage = stage(&request.ledger(), &action, most_archived);
        let submitted = match &stage {
            Some(stage) => request.submit_without_key(stage.clone()).await,
            None => request.submit(action.clone()).await,
        };
        match submitted {
            Ok(_) if stage.is_some() => {}
            Ok(receipt) => return outcome::response(&request, receipt).await,
            Err(ApiError::Request(RequestError::TooManyArchived { most, .. })) if most < most_archived => {
                most_archived = most;
            }
            Err(error) => {
                let (backend, name) = (&*request.backend, batch_errors::single);
                return Err(batch_errors::locate(error, backend, name, || Some(action)));
            }
        }
    }
}

async fn last(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let meter = request.params.required("meterId", parse::asset)?;
    let ledger = request.ledger();
    let last = ledger.last_reading(&meter);
    let reading = last.map(|last| wire::reading(&meter, last, !last.stage));
    Ok(ApiResponse::json(reading))
}

async fn assets(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let search_pattern = search_pattern(&request.params)?;
    let ledger = request.ledger();
    let readable = request.reader.readable(&ledger, Part::Values);
    let is_match = |meter: &AssetId| {
        readable.has(meter)
            && search_pattern
                .as_ref()
                .is_none_or(|(q, pattern)| q == meter.as_str() || pattern.is_match(meter.as_str()))
    };
    let mut found: Vec<(&AssetId, &Reading)> =
        ledger.readings().filter(|(meter, _)| is_match(meter)).collect();
    found.sort_by_key(|(meter, reading)| (std::cmp::Reverse(reading.time), *meter));
    found.truncate(NEWEST);
    let visible = found
        .into_iter()
        .map(|(meter, reading)| wire::reading(meter, reading, !reading.stage));
    Ok(ApiResponse::list(visible))
}

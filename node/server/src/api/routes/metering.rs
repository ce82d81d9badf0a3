//! Readings of counters: `metering.updateReading`, `.lastReading`, `.assets`.
//!
//! The ledger keeps the last reading of each meter and books what has flowed since. A reading that follows after more epochs than one log
//! entry may fill, or more archived ones than may come back into memory at once, is taken in stages, as if the counter had been read
//! on the way. Who breaks off leaves the last stage; the next reading goes on from there.

use ledger::model::reading::{AHEAD_MS, MOST_EPOCHS, Reading};
use ledger::{Action, AssetId, Ledger, Timestamp, Wh};

use super::asset::search_pattern;
use crate::api::http::spec::{optional, required, schema};
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Route, batch_errors, epochs, parse};
use crate::api::wire::{self, outcome};
use crate::backend::RequestError;

/// Meters in one answer.
const NEWEST: usize = 50;

pub(crate) const ROUTES: &[Route] = &[
    Route {
        name: "metering.updateReading",
        about: "Takes down what a counter shows. The first reading begins; with each later one, what has flowed since is booked, spread \
                evenly over the epochs between. One that isn't newer, or is lower, changes nothing: `processed` is false.",
        params: &[
            required(
                "meterId",
                schema::ID,
                "the meter; it becomes an asset if it is none yet",
            ),
            required("reading", schema::ENERGY, "what the counter shows, in Wh"),
            optional(
                "time",
                schema::TIME,
                "when it was read, in milliseconds since 1970 or as a date; now if not given",
            ),
        ],
        response: schema::of::<wire::CounterReading>,
        refusals: &[
            "root_is_no_meter",
            "out_of_range",
            "rules_too_old",
            "archive_busy",
        ],
        handler: |request| Box::pin(update(request)),
        ..Route::WRITE
    },
    Route {
        name: "metering.lastReading",
        about: "The last reading of a meter's counter; null if there is none.",
        params: &[required("meterId", schema::ID, "the meter")],
        response: schema::of::<Option<wire::CounterReading>>,
        handler: |request| Box::pin(last(request)),
        ..Route::READ
    },
    Route {
        name: "metering.assets",
        about: "The last readings of the 50 meters that were read last, or of those that match.",
        params: &[optional(
            "q",
            schema::STRING,
            "a meter's exact id, or a regular expression",
        )],
        response: schema::of::<Vec<wire::CounterReading>>,
        handler: |request| Box::pin(assets(request)),
        ..Route::READ
    },
];

/// The next stage on the way to a reading that is too far from the last one to be taken at once: what the counter showed when the first
/// epoch began that is one too many.
fn stage(ledger: &Ledger, asked: &Action, most_archived: usize) -> Option<Action> {
    let Action::UpdateReading {
        meter, time, reading, ..
    } = asked
    else {
        return None;
    };
    let (last, epoch_ms) = (ledger.last_reading(meter)?, ledger.epoch_ms()?);
    let (from, to) = (last.time.get(), time.unwrap_or(ledger.now()).get());
    let archived = ledger.needs_of(asked).into_iter().nth(most_archived);
    let many = from.checked_div(epoch_ms)? + MOST_EPOCHS;
    let begins = epoch_ms.checked_mul(archived.map_or(many, |epoch| epoch.get().min(many)))?;
    // What will be refused in the end isn't begun.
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

async fn update(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let params = &request.params;
    let asked = Action::UpdateReading {
        meter: params.required("meterId", parse::asset)?,
        time: params.optional("time", epochs::moment)?,
        reading: params.required("reading", parse::energy)?,
        stage: false,
    };
    // Another node may have taken down the last one.
    request.backend.barrier().await?;
    let mut most_archived = usize::MAX;
    loop {
        let stage = stage(&request.ledger(), &asked, most_archived);
        let submitted = match &stage {
            Some(stage) => request.submit_without_key(stage.clone()).await,
            None => request.submit(asked.clone()).await,
        };
        match submitted {
            Ok(_) if stage.is_some() => {}
            Ok(receipt) => return outcome::response(&request, receipt).await,
            Err(ApiError::Request(RequestError::TooManyArchived { most, .. })) if most < most_archived => {
                most_archived = most;
            }
            Err(error) => {
                return Err(batch_errors::locate(
                    error,
                    &*request.backend,
                    batch_errors::single,
                    || Some(asked),
                ));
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
    let is_match = |meter: &AssetId| {
        search_pattern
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

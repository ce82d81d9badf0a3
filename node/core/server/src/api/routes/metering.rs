//! Meter register readings: `metering.updateReading`, `.exchange`, `.setDirection`, `.lastReading`,
//! `.assets`.
//!
//! The ledger stores each meter's last reading and books the consumption since. A reading that spans more
//! epochs than one log entry may fill, or more archived epochs than can be loaded at once, is submitted in
//! stages, as interpolated readings. If the request is aborted, the last stage remains and the next reading
//! continues from it.

use ledger::model::reading::{MOST_EPOCHS, Reading, interpolate};
use ledger::{Action, AssetId, Ledger, Refusal, Timestamp};
use protocol::actions::metering::{exchange, reading, set_direction};
use protocol::request;

use super::asset::Search;
use crate::api::http::spec::ReadScope;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Route, batch_errors, parse};
use crate::api::reader::Part;
use crate::api::wire::{self, outcome};
use crate::backend::RequestError;

/// The maximum number of meters per response.
const MAX_METERS: usize = 50;

pub(crate) const ROUTES: &[Route] = &[
    Route::new::<request::metering::UpdateReading>(|request| Box::pin(update(request))).refusals(&[
        "root_is_no_meter",
        "out_of_range",
        "rules_too_old",
        "archive_busy",
        "covered_by_totals",
    ]),
    Route::new::<request::metering::Exchange>(|request| Box::pin(outcome::write(request, exchange)))
        .refusals(&["no_reading", "out_of_range", "rules_too_old"]),
    Route::new::<request::metering::SetDirection>(|request| Box::pin(outcome::write(request, set_direction)))
        .refusals(&["unknown_asset", "root_is_no_meter", "rules_too_old"]),
    Route::new::<request::metering::LastReading>(|request| Box::pin(last(request)))
        .scope(ReadScope::Meter("meterId")),
    Route::new::<request::metering::Assets>(|request| Box::pin(assets(request))).scope(ReadScope::Filtered),
];

/// The next intermediate reading, if a reading is too far from the last one to be booked at once. It is
/// interpolated at the start of the first epoch beyond the limit.
fn stage(ledger: &Ledger, action: &Action, max_archived: usize) -> Option<Action> {
    let Action::UpdateReading {
        meter, time, reading, ..
    } = action
    else {
        return None;
    };
    let last = ledger.last_reading(meter)?;
    let epoch_ms = ledger.epoch_ms()?;
    let end = time.unwrap_or(ledger.now());

    // The ledger refuses a reading that spans too many epochs (docs/internals/rules.md, "Meter readings").
    let beyond_archive_limit = ledger.needs_of(action).into_iter().nth(max_archived);
    let beyond_span_limit = last.time.get().checked_div(epoch_ms)? + MOST_EPOCHS;
    let stage_epoch =
        beyond_archive_limit.map_or(beyond_span_limit, |epoch| epoch.get().min(beyond_span_limit));
    let stage_time = Timestamp::new(epoch_ms.checked_mul(stage_epoch)?).ok()?;

    Some(Action::UpdateReading {
        meter: meter.clone(),
        time: Some(stage_time),
        reading: interpolate(
            (last.time, last.reading),
            (end, *reading),
            stage_time,
            ledger.now(),
        )?,
        stage: true,
    })
}

/// Refuses a reading that conflicts with totals in any of its stages, since the earlier stages would book a
/// share of their energy.
fn check_all_stages(ledger: &Ledger, action: &Action) -> Result<(), Refusal> {
    match action {
        Action::UpdateReading {
            meter, time, reading, ..
        } => ledger.check_against_totals(meter, time.unwrap_or(ledger.now()), *reading),
        _ => Ok(()),
    }
}

/// Checks a signed reading as a whole, if this error would make its sender book it in stages.
pub(super) async fn check_before_stages(
    request: &ApiRequest,
    action: &Action,
    error: &ApiError,
) -> Result<(), ApiError> {
    let is_too_large = matches!(
        error,
        ApiError::Request(RequestError::TooManyArchived { .. })
            | ApiError::Refused {
                refusal: Refusal::OverBudget { .. },
                ..
            }
    );
    if is_too_large {
        request.backend.barrier().await?;
        check_all_stages(&request.backend.query(), action)?;
    }
    Ok(())
}

async fn update(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let action = reading(&request)?;
    // The previous reading may have come through another node.
    request.backend.barrier().await?;

    // The archive's limit is unknown until a refusal names it.
    let mut max_archived = usize::MAX;
    loop {
        let stage = stage(&request.ledger(), &action, max_archived);
        let submitted = match &stage {
            Some(stage) => {
                check_all_stages(&request.ledger(), &action)?;
                request.submit_without_key(stage.clone()).await
            }
            None => request.submit(action.clone()).await,
        };

        match submitted {
            Ok(_) if stage.is_some() => {}
            Ok(receipt) => return outcome::reading_response(&request, receipt, &action).await,
            Err(ApiError::Request(RequestError::TooManyArchived { most, .. })) if most < max_archived => {
                max_archived = most;
            }
            Err(error) => {
                let backend = &*request.backend;
                let name = batch_errors::single;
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
    let search = Search::of(&request.params)?;
    let ledger = request.ledger();
    let readable = request.reader.readable(&ledger, Part::Values);
    let is_match = |meter: &AssetId| {
        readable.has(meter)
            && search
                .as_ref()
                .is_none_or(|search| search.text == meter.as_str() || search.matches(meter))
    };

    let mut found: Vec<(&AssetId, &Reading)> =
        ledger.readings().filter(|(meter, _)| is_match(meter)).collect();
    found.sort_by_key(|(meter, reading)| (std::cmp::Reverse(reading.time), *meter));
    found.truncate(MAX_METERS);

    let visible = found
        .into_iter()
        .map(|(meter, reading)| wire::reading(meter, reading, !reading.stage));
    Ok(ApiResponse::list(visible))
}

//! Settlements: `balancing.addSettlement`, `.addSettlements`, `.setSettlement`, `.setSettlements`, `.addRoster`.

use ledger::base::canonical::Canonical;
use ledger::{Action, GramsCo2, RosterBatch, Settlement};
use protocol::response::books::write::{Accepted, Roster, Set, SetMany, Settled};

use crate::api::http::params::Params;
use crate::api::http::parse::{LAST_EPOCH, list, whole};
use crate::api::http::spec::{Body, Methods, Param, optional, required, schema};
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Input, Route, batch_errors, parse};
use crate::api::wire::outcome::{self, Submitted};

const PARAMS: &[Param] = &[
    required("meterId", schema::ID, "the meter; created if it is new"),
    required("epoch", schema::EPOCH, "the market time unit it was measured in"),
    required(
        "consumption",
        schema::SETTLED,
        "in Wh; negative swaps the sides; a fraction is rounded",
    ),
    required(
        "label",
        schema::ID,
        "the tariff or channel; labels that start with a dot are reserved for the ledger",
    ),
    optional("co2eq", schema::SETTLED, "grams of CO2 equivalent; default 0"),
    optional(
        "autoseal",
        schema::COUNT,
        "after booking, seal this meter's epoch that is this many epochs earlier",
    ),
];
const TOTAL: &[Param] = &[
    PARAMS[0],
    PARAMS[1],
    required(
        "drawn",
        schema::SETTLED,
        "what the meter drew in the epoch under this label, in Wh; negative: what it fed in",
    ),
    PARAMS[3],
    optional(
        "co2eq",
        schema::SETTLED,
        "grams of CO2 equivalent of the amount given; default 0",
    ),
];
const REFUSALS: &[&str] = &["root_is_no_meter", "out_of_range"];

pub(crate) const ROUTES: &[Route] = &[
    Route {
        name: "balancing.addSettlement",
        methods: Methods::GetPost,
        about: "Books a metered amount.",
        params: PARAMS,
        response: schema::of::<Settled>,
        refusals: REFUSALS,
        to_action: Some(|input| Ok((ADD.listed)(vec![(ADD.read)(&input.params)?]))),
        handler: |request| Box::pin(one(request, ADD)),
        ..Route::WRITE
    },
    Route {
        name: "balancing.addSettlements",
        body: Body::Batch,
        about: "Books metered amounts in the order given, all or none. Packed (`application/vnd.gridseal.batch`): roster \
                (32 bytes), epoch (8), label (length in 2 bytes, UTF-8), number of rows (4), then 20 bytes a row: the meter's \
                place in the roster from 0 (4), consumption in Wh (8), co2eq in g (8), big-endian.",
        params: PARAMS,
        response: schema::of::<Accepted>,
        refusals: &["root_is_no_meter", "out_of_range", "unknown_roster"],
        to_action: Some(|input| batch(input, ADD)),
        handler: |request| Box::pin(many(request, ADD)),
        ..Route::WRITE
    },
    Route {
        name: "balancing.setSettlement",
        about: "Sets the total that a meter drew in an epoch under a label. The difference from the booked total is booked, so a \
                repeated value changes nothing and a new one corrects it.",
        params: TOTAL,
        response: schema::of::<Set>,
        refusals: &["root_is_no_meter", "out_of_range", "rules_too_old"],
        to_action: Some(|input| Ok((SET.listed)(vec![(SET.read)(&input.params)?]))),
        handler: |request| Box::pin(one(request, SET)),
        ..Route::WRITE
    },
    Route {
        name: "balancing.setSettlements",
        body: Body::Batch,
        about: "Sets many totals, all or none: `booked` of them changed something, `late` of those came after a seal. Packed as for \
                addSettlements, with `drawn` in place of the consumption.",
        params: TOTAL,
        response: schema::of::<SetMany>,
        refusals: &[
            "root_is_no_meter",
            "out_of_range",
            "unknown_roster",
            "rules_too_old",
        ],
        to_action: Some(|input| batch(input, SET)),
        handler: |request| Box::pin(many(request, SET)),
        ..Route::WRITE
    },
    Route {
        name: "balancing.addRoster",
        about: "Registers an immutable list of meters, so that packed batches can refer to each by its position. The roster's \
                name is the digest of the list; sending a list again changes nothing.",
        params: &[required(
            "meters",
            r#"{"type":"array","minItems":1,"items":{"type":"string","minLength":1,"maxLength":128}}"#,
            "the meters, in the order in which batches count them from 0",
        )],
        response: schema::of::<Roster>,
        refusals: &["root_is_no_meter"],
        to_action: Some(roster),
        handler: |request| Box::pin(outcome::write(request, roster)),
        ..Route::WRITE
    },
];

/// Parses a settlement. `energy` names the parameter that holds the watt-hours.
fn settlement(params: &Params, energy: &'static str) -> Result<Settlement, ApiError> {
    Ok(Settlement {
        meter: params.required("meterId", parse::asset)?,
        epoch: params.settled_epoch()?,
        consumption: params.required(energy, parse::signed_energy)?,
        label: params.required("label", parse::label)?,
        co2eq: params.optional("co2eq", parse::co2)?.unwrap_or(GramsCo2::ZERO),
        autoseal: None,
    })
}

fn with_autoseal(params: &Params) -> Result<Settlement, ApiError> {
    let mut settlement = settlement(params, "consumption")?;
    let autoseal = params.optional("autoseal", whole(0, LAST_EPOCH))?;
    settlement.autoseal = autoseal.map(i64::unsigned_abs);
    Ok(settlement)
}

/// How settlements are booked.
#[derive(Clone, Copy)]
struct Mode {
    read: fn(&Params) -> Result<Settlement, ApiError>,
    listed: fn(Vec<Settlement>) -> Action,
    packed: fn(RosterBatch) -> Action,
}

/// Adds the values to the existing totals.
const ADD: Mode = Mode {
    read: with_autoseal,
    listed: |settlements| Action::Settle { settlements },
    packed: |batch| Action::SettleRoster { batch },
};
/// Replaces the existing totals.
const SET: Mode = Mode {
    read: |params| settlement(params, "drawn"),
    listed: |totals| Action::SetTotals { totals },
    packed: |batch| Action::SetRosterTotals { batch },
};

async fn one(request: ApiRequest, mode: Mode) -> Result<ApiResponse, ApiError> {
    let settlement = (mode.read)(&request.params)?;
    let action = || (mode.listed)(vec![settlement.clone()]);
    let submitted = request.submit(action()).await;
    let receipt = submitted.map_err(|error| {
        batch_errors::locate(error, &*request.backend, batch_errors::single, || Some(action()))
    })?;
    outcome::settlement_response(&request, receipt, Submitted::Single(settlement.epoch)).await
}

async fn many(request: ApiRequest, mode: Mode) -> Result<ApiResponse, ApiError> {
    let action = batch(&request, mode)?;
    let settled = Submitted::many(&action);
    let submitted = request.submit(action).await;
    let again = || batch(&request, mode).ok();
    let receipt = submitted
        .map_err(|error| batch_errors::locate(error, &*request.backend, batch_errors::in_batch, again))?;
    outcome::settlement_response(&request, receipt, settled).await
}

/// Parses the submitted batch from any supported encoding.
fn batch(input: &Input, mode: Mode) -> Result<Action, ApiError> {
    if let Some(bytes) = &input.bytes {
        return Ok((mode.packed)(packed(bytes, input.limits.batch)?));
    }
    if let Some(settlements) = &input.settlements {
        return Ok((mode.listed)(settlements.clone()));
    }
    let settlements = input.items("settlements", |_, params| (mode.read)(params))?;
    Ok((mode.listed)(settlements))
}

fn packed(bytes: &[u8], limit: usize) -> Result<RosterBatch, ApiError> {
    let batch = RosterBatch::from_bytes(bytes).map_err(|error| ApiError::invalid_bytes("body", bytes, format!(
            "a packed batch: roster (32 bytes), epoch (8), label (2 + n), number of rows (4), 20 bytes a row ({error})"
        )))?;
    match batch.rows.len() {
        count if count > limit => Err(ApiError::BatchTooLarge { count, limit }),
        _ => Ok(batch),
    }
}

fn roster(input: &Input) -> Result<Action, ApiError> {
    let meters = input
        .params
        .required("meters", list("a list of meters' ids", parse::asset))?;
    if meters.is_empty() {
        return Err(ApiError::missing("meters", "at least one meter"));
    }
    Ok(Action::AddRoster {
        meters: meters.into(),
    })
}

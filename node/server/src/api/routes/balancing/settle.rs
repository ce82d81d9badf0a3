//! Settlements: `balancing.addSettlement`, `.addSettlements`, `.setSettlement`, `.setSettlements`, `.addRoster`.

use ledger::base::canonical::Canonical;
use ledger::{Action, GramsCo2, RosterBatch, Settlement};

use crate::api::answer::Answer;
use crate::api::call::Call;
use crate::api::error::Fault;
use crate::api::outcome::Settled;
use crate::api::params::{self, LAST_EPOCH, Params, list, whole};
use crate::api::route::{Access, Body, Methods, Param, Route, optional, required, schema};
use crate::api::{outcome, rows};

const PARAMS: &[Param] = &[
    required(
        "meterId",
        schema::ID,
        "the meter; it becomes an asset if it is none yet",
    ),
    required("epoch", schema::EPOCH, "the market time unit it was measured in"),
    required(
        "consumption",
        schema::SETTLED,
        "in Wh; negative swaps the sides; a fraction is rounded",
    ),
    required(
        "label",
        schema::ID,
        "the tariff or channel; labels that start with a dot are the ledger's",
    ),
    optional(
        "co2eq",
        schema::SETTLED,
        "grams of CO2 equivalent; 0 if not given",
    ),
    optional(
        "autoseal",
        schema::COUNT,
        "seal this meter so many epochs earlier once this is booked",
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
        "grams of CO2 equivalent of the amount given; 0 if not given",
    ),
];
const REFUSALS: &[&str] = &["root_is_no_meter", "out_of_range"];

pub(crate) const ROUTES: &[Route] = &[
    Route {
        name: "balancing.addSettlement",
        methods: Methods::GetPost,
        access: Access::Write,
        body: Body::Fields,
        about: "Books a metered amount.",
        params: PARAMS,
        answer: r##"{"$ref":"#/components/schemas/Settled"}"##,
        refusals: REFUSALS,
        handler: |call| Box::pin(one(call, ADD)),
    },
    Route {
        name: "balancing.addSettlements",
        methods: Methods::Post,
        access: Access::Write,
        body: Body::Batch,
        about: "Books metered amounts in the order given, all or none. Packed (`application/vnd.gridseal.batch`): roster \
                (32 bytes), epoch (8), label (length in 2 bytes, UTF-8), number of rows (4), then 20 bytes a row: the meter's \
                place in the roster from 0 (4), consumption in Wh (8), co2eq in g (8), big-endian.",
        params: PARAMS,
        answer: r##"{"$ref":"#/components/schemas/Accepted"}"##,
        refusals: &["root_is_no_meter", "out_of_range", "unknown_roster"],
        handler: |call| Box::pin(many(call, ADD)),
    },
    Route {
        name: "balancing.setSettlement",
        methods: Methods::Post,
        access: Access::Write,
        body: Body::Fields,
        about: "Says how much a meter drew in an epoch under a label. What that is more or less than what is there is booked: a \
                value that is sent again changes nothing, and a better one corrects it.",
        params: TOTAL,
        answer: r##"{"$ref":"#/components/schemas/Set"}"##,
        refusals: &["root_is_no_meter", "out_of_range", "rules_too_old"],
        handler: |call| Box::pin(one(call, SET)),
    },
    Route {
        name: "balancing.setSettlements",
        methods: Methods::Post,
        access: Access::Write,
        body: Body::Batch,
        about: "The same for many, all or none: `booked` of them changed something, `late` of those came after a seal. Packed as for \
                addSettlements, with what was drawn for the consumption.",
        params: TOTAL,
        answer: r##"{"$ref":"#/components/schemas/SetMany"}"##,
        refusals: &[
            "root_is_no_meter",
            "out_of_range",
            "unknown_roster",
            "rules_too_old",
        ],
        handler: |call| Box::pin(many(call, SET)),
    },
    Route {
        name: "balancing.addRoster",
        methods: Methods::Post,
        access: Access::Write,
        body: Body::Fields,
        about: "Takes down a list of meters, once and for all, so that packed batches name each by its place. The roster's \
                name is the digest of the list; giving a list again changes nothing.",
        params: &[required(
            "meters",
            r#"{"type":"array","minItems":1,"items":{"type":"string","minLength":1,"maxLength":128}}"#,
            "the meters, in the order in which batches count them from 0",
        )],
        answer: r##"{"$ref":"#/components/schemas/Roster"}"##,
        refusals: &["root_is_no_meter"],
        handler: |call| Box::pin(roster(call)),
    },
];

fn settlement(params: &Params) -> Result<Settlement, Fault> {
    Ok(Settlement {
        meter: params.required("meterId", params::asset)?,
        epoch: params.settled_epoch()?,
        consumption: params.required("consumption", params::signed_energy)?,
        label: params.required("label", params::label)?,
        co2eq: params.optional("co2eq", params::co2)?.unwrap_or(GramsCo2::ZERO),
        autoseal: params
            .optional("autoseal", whole(0, LAST_EPOCH))?
            .map(i64::unsigned_abs),
    })
}

fn total(params: &Params) -> Result<Settlement, Fault> {
    Ok(Settlement {
        meter: params.required("meterId", params::asset)?,
        epoch: params.settled_epoch()?,
        consumption: params.required("drawn", params::signed_energy)?,
        label: params.required("label", params::label)?,
        co2eq: params.optional("co2eq", params::co2)?.unwrap_or(GramsCo2::ZERO),
        autoseal: None,
    })
}

/// What becomes of settlements.
#[derive(Clone, Copy)]
struct Purpose {
    /// Reads one.
    read: fn(&Params) -> Result<Settlement, Fault>,
    /// The action on a list of them.
    listed: fn(Vec<Settlement>) -> Action,
    /// The action on a packed batch.
    packed: fn(RosterBatch) -> Action,
}

/// They are added to what is there.
const ADD: Purpose = Purpose {
    read: settlement,
    listed: |settlements| Action::Settle { settlements },
    packed: |batch| Action::SettleRoster { batch },
};
/// They are what should be there.
const SET: Purpose = Purpose {
    read: total,
    listed: |totals| Action::SetTotals { totals },
    packed: |batch| Action::SetRosterTotals { batch },
};

async fn one(call: Call, purpose: Purpose) -> Result<Answer, Fault> {
    let settlement = (purpose.read)(&call.params)?;
    let action = || (purpose.listed)(vec![settlement.clone()]);
    let submitted = call.submit(action()).await;
    let receipt =
        submitted.map_err(|fault| rows::explained(fault, &*call.backend, rows::alone, || Some(action())))?;
    outcome::settled(&call, receipt, Settled::Alone(settlement.epoch)).await
}

async fn many(call: Call, purpose: Purpose) -> Result<Answer, Fault> {
    let action = batch(&call, purpose)?;
    let settled = Settled::many(&action);
    let submitted = call.submit(action).await;
    let again = || batch(&call, purpose).ok();
    let receipt = submitted.map_err(|fault| rows::explained(fault, &*call.backend, rows::in_batch, again))?;
    outcome::settled(&call, receipt, settled).await
}

/// What was sent, in whichever encoding.
fn batch(call: &Call, purpose: Purpose) -> Result<Action, Fault> {
    if let Some(bytes) = &call.bytes {
        return Ok((purpose.packed)(packed(bytes, call.limits.batch)?));
    }
    if call.batch.is_empty() {
        return Err(Fault::Missing {
            field: "body".to_owned(),
            expected: "a JSON array of settlements, or NDJSON, with at least one".to_owned(),
        });
    }
    let settlements = call.batch.iter().map(purpose.read).collect::<Result<_, _>>()?;
    Ok((purpose.listed)(settlements))
}

fn packed(bytes: &[u8], limit: usize) -> Result<RosterBatch, Fault> {
    let batch = RosterBatch::from_bytes(bytes).map_err(|error| Fault::Invalid {
        field: "body".to_owned(),
        got: format!("{} bytes", bytes.len()),
        expected: format!(
            "a packed batch: roster (32 bytes), epoch (8), label (2 + n), number of rows (4), 20 bytes a row ({error})"
        ),
    })?;
    match batch.rows.len() {
        count if count > limit => Err(Fault::BatchTooLarge { count, limit }),
        _ => Ok(batch),
    }
}

async fn roster(call: Call) -> Result<Answer, Fault> {
    let meters = call
        .params
        .required("meters", list("a list of meters' ids", params::asset))?;
    if meters.is_empty() {
        return Err(Fault::Missing {
            field: "meters".to_owned(),
            expected: "at least one meter".to_owned(),
        });
    }
    let receipt = call
        .submit(Action::AddRoster {
            meters: meters.into(),
        })
        .await?;
    outcome::answer(&call, receipt).await
}

//! Epochs at a glance: `balancing.epochs`, `balancing.epoch`, `balancing.course`.

use ledger::query::overview::{EpochState, Flows, Party};
use ledger::{AssetId, Epoch, Ledger, ROOT};
use serde_json::{Value, json};

use crate::api::http::parse::page;
use crate::api::http::request::require_asset;
use crate::api::http::spec::{Access, Body, Methods, optional, required, schema};
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Route, parse};
use crate::api::wire;

/// Epochs in one answer.
const MOST: usize = 1000;
/// Assets that are named in an answer, and contracts.
const NAMED: usize = 100;
/// Epochs that are read from the archive for one answer.
const READ: usize = 48;
/// Groups within each other that are looked through.
const DEEPEST: usize = 8;

pub(crate) const ROUTES: &[Route] = &[
    Route {
        name: "balancing.epochs",
        methods: Methods::GetPost,
        access: Access::ReadSealed,
        body: Body::Fields,
        about: "How far the newest epochs are, newest first: how many statements and seals each has, how many assets are open. Of an \
                epoch in the archive, which is sealed and certified, it only says that it is there.",
        params: &[
            optional("before", schema::EPOCH, "only epochs before this one"),
            optional(
                "limit",
                schema::LIMIT,
                "at most so many; 100 if not given, at most 1000",
            ),
        ],
        answer: r##"{"type":"array","items":{"$ref":"#/components/schemas/Epoch"}}"##,
        refusals: &[],
        handler: |request| Box::pin(epochs(request)),
    },
    Route {
        name: "balancing.epoch",
        methods: Methods::GetPost,
        access: Access::ReadSealed,
        body: Body::Fields,
        about: "Who delivered to whom in an epoch, among an asset and those directly below it, each with all that is below; what \
                contracts delivered; and what is open, with the reason. The largest are named, the others are one.",
        params: &[
            required("epoch", schema::EPOCH, "the epoch"),
            optional(
                "assetId",
                schema::ID,
                "the group; if not given the outermost one that has more than one part",
            ),
            optional(
                "limit",
                schema::LIMIT,
                "name at most so many; 20 if not given, at most 100",
            ),
        ],
        answer: r##"{"$ref":"#/components/schemas/EpochFlows"}"##,
        refusals: &["unknown_asset"],
        handler: |request| Box::pin(epoch(request)),
    },
    Route {
        name: "balancing.course",
        methods: Methods::GetPost,
        access: Access::ReadSealed,
        body: Body::Fields,
        about: "What an asset, with everything below it, got from others and gave them in each of its newest epochs, newest first. With \
                each of them only the difference counts. Of the epochs in the archive it reads the newest 48, and only says of others that they are there.",
        params: &[
            required("assetId", schema::ID, "the asset"),
            optional("before", schema::EPOCH, "only epochs before this one"),
            optional(
                "limit",
                schema::LIMIT,
                "at most so many; 48 if not given, at most 1000",
            ),
        ],
        answer: r##"{"type":"array","items":{"$ref":"#/components/schemas/Exchanged"}}"##,
        refusals: &[],
        handler: |request| Box::pin(time_series(request)),
    },
];

fn state(state: &EpochState, epoch_ms: u64) -> Value {
    let mut value = json!({
        "epoch": state.epoch,
        "time": state.epoch.get().saturating_mul(epoch_ms),
        "archived": state.figures.is_none(),
        "certified": state.figures.is_none_or(|figures| figures.certified),
    });
    if let Some(figures) = state.figures {
        value["statements"] = figures.statements.into();
        value["seals"] = figures.seals.into();
        value["corrections"] = figures.corrections.into();
        value["open"] = figures.open.into();
    }
    value
}

async fn epochs(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let before = request.params.optional("before", parse::epoch)?;
    let limit = request.params.optional("limit", page(MOST))?.unwrap_or(100);
    let ledger = request.ledger();
    let epoch_ms = ledger.epoch_ms().unwrap_or_default();
    let states = ledger.epoch_states(before, limit);
    let states = states.iter().map(|known| state(known, epoch_ms));
    Ok(Value::from_iter(states).into())
}

async fn time_series(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let asset = request.params.required("assetId", parse::asset)?;
    let before = request.params.optional("before", parse::epoch)?;
    let limit = request.params.optional("limit", page(MOST))?.unwrap_or(48);
    let (epochs, epoch_ms) = {
        let ledger = request.ledger();
        require_asset(&ledger, &asset)?;
        let epochs = ledger.epochs_of(&asset, before, limit);
        (epochs, ledger.epoch_ms().unwrap_or_default())
    };
    let mut read = 0;
    let mut series = Vec::with_capacity(epochs.len());
    for epoch in epochs {
        let here = {
            let ledger = request.ledger();
            let is_here = ledger.uncached_files(epoch).is_none();
            is_here.then(|| raft::block_in_place(|| ledger.exchanged(epoch, &asset)))
        };
        let exchanged = match here {
            None if read < READ => {
                read += 1;
                request.backend.exchanged(epoch, &asset).await
            }
            here => here,
        };
        let mut value = json!({ "epoch": epoch, "time": epoch.get().saturating_mul(epoch_ms) });
        if let Some((got, gave)) = exchanged {
            (value["got"], value["gave"]) = (wire::sum(got), wire::sum(gave));
        }
        series.push(value);
    }
    Ok(Value::from(series).into())
}

async fn epoch(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let epoch = request.params.required("epoch", parse::epoch)?;
    let group = request.params.optional("assetId", parse::asset)?;
    let limit = request.params.optional("limit", page(NAMED))?.unwrap_or(20);
    let ledger = request.ledger_at(epoch).await?;
    if let Some(group) = group.as_ref().filter(|group| **group != *ROOT) {
        require_asset(&ledger, group)?;
    }
    // An epoch may have a million statements.
    let ((group, flows), (deliveries, contracts)) = raft::block_in_place(|| {
        (
            flows(&ledger, epoch, group, limit),
            ledger.deliveries(epoch, limit),
        )
    });
    let deliveries = deliveries.iter().filter_map(|(id, energy)| {
        let terms = &ledger.contract(id)?.terms;
        Some(json!({
            "contractId": id, "assetId": terms.asset, "partnerId": terms.partner, "direction": terms.direction,
            "energy": wire::sum(*energy), "price": terms.price,
        }))
    });
    let held = ledger.open_and_why(epoch, limit);
    let held = held.iter().map(|(asset, is_sealed, refusal)| {
        json!({ "assetId": asset, "late": is_sealed, "error": refusal.as_ref().map(wire::refusal) })
    });
    let mut value = state(&ledger.epoch_state(epoch), ledger.epoch_ms().unwrap_or_default());
    value["assetId"] = json!(group);
    value["deliveries"] = Value::from_iter(deliveries);
    value["contracts"] = contracts.into();
    value["held"] = Value::from_iter(held);
    value["upstream"] = json!(upstream(&ledger, &group));
    draw(&mut value, &flows);
    Ok(value.into())
}

/// Who delivered to whom in a group, or in the outermost one that has more than one part.
fn flows(ledger: &Ledger, epoch: Epoch, group: Option<AssetId>, limit: usize) -> (AssetId, Flows) {
    if let Some(group) = group {
        let flows = ledger.flows(epoch, &group, limit);
        return (group, flows);
    }
    let (mut group, mut flows) = (ROOT.clone(), ledger.flows(epoch, &ROOT, limit));
    for _ in 0..DEEPEST {
        let Some(only) = flows.only_group(&group).cloned() else {
            break;
        };
        flows = ledger.flows(epoch, &only, limit);
        group = only;
    }
    (group, flows)
}

/// The group in which this one is.
fn upstream(ledger: &Ledger, group: &AssetId) -> Option<AssetId> {
    let rule = &ledger.asset(group)?.rule;
    let to = rule.upstream_to();
    (group != &*ROOT).then(|| if to == *ROOT { rule.upstream_from() } else { to })
}

fn draw(value: &mut Value, flows: &Flows) {
    let parties = flows.parties.iter().map(|party| match party {
        Party::Asset { asset, is_group } => json!({ "assetId": asset, "group": is_group }),
        Party::Others(count) => json!({ "others": count }),
        Party::Outside => json!({ "outside": true }),
    });
    let lines = flows.flows.iter();
    let lines =
        lines.map(|(from, to, energy)| json!({ "from": from, "to": to, "energy": wire::sum(*energy) }));
    value["parties"] = Value::from_iter(parties);
    value["flows"] = Value::from_iter(lines);
}

//! The JSON shapes of the ledger's things. Wire types are not domain types: names here are the API's.

use std::ops::Not;

use ledger::model::asset::{Asset, AssetId};
use ledger::model::balancing_rule::Rule;
use ledger::model::contract::{Contract, Delivery, Record, WHOLE_SHARE};
use ledger::model::reading::Reading;
use ledger::model::seal::Served;
use ledger::model::statement::KindName;
use ledger::query::listing::Listing;
use ledger::state::journal::SealRecord;
use ledger::{ContractId, Epoch, GramsCo2, MicroCurrency, Refusal, Statement, StatementId, Wh};
use serde::{Serialize, Serializer};
use serde_json::{Map, Value, json};

use crate::api::http::ApiError;
use crate::runtime::status::BlockSummary;

/// Sums are wider than any single figure; JSON readers are exact up to 2^53 and near beyond.
pub(crate) fn sum(figure: i128) -> Value {
    i64::try_from(figure).map_or_else(|_| Value::from(figure as f64), Value::from)
}

/// An asset with the rule that it has in some epoch: EAF's fields, then its other fields as they were given.
pub(crate) fn asset(asset: &Asset, rule: &Rule) -> Value {
    let mut fields: Map<String, Value> = asset
        .metadata
        .iter()
        // A signed envelope may carry what is no JSON; it is shown as the text that it is.
        .map(|(name, text)| {
            (
                name.clone(),
                serde_json::from_str(text).unwrap_or_else(|_| text.as_str().into()),
            )
        })
        .collect();
    fields.insert("assetId".to_owned(), json!(asset.id));
    fields.insert("type".to_owned(), json!(asset.kind));
    fields.insert("balancerule".to_owned(), json!(rule));
    Value::Object(fields)
}

/// A contract with what it has booked so far.
pub(crate) fn contract(contract: &Contract) -> Value {
    let terms = &contract.terms;
    let mut value = json!({
        "contractId": terms.id,
        "assetId": terms.asset,
        "partnerId": terms.partner,
        "direction": terms.direction,
        "status": contract.status,
        "priority": contract.priority,
        "delivery": terms.delivery,
        "energy": terms.energy,
        "load_min": terms.load_min,
        "load_max": terms.load_max,
        "energy_total": terms.energy_total,
        "valid_from": terms.valid_from,
        "valid_until": terms.valid_until,
        "price": terms.price,
        "balanced": sum(contract.balanced),
    });
    if let Delivery::Shared { share } = terms.delivery {
        value["share"] = json!(share.map(|share| f64::from(share) / f64::from(WHOLE_SHARE)));
    }
    value
}

/// One of a list, as it is in an epoch, with its number in the order in which all were made.
pub(crate) fn listed(contracts: &Listing<Record>, place: usize, epoch: Epoch) -> Value {
    let mut value = contract(&contracts.at(place).as_of(epoch));
    value["age"] = json!(contracts.number(place));
    value
}

/// A contract that was made or changed: `valid_from` says from which epoch on.
pub(crate) fn contract_from(changed: &Contract, valid_from: Epoch) -> Value {
    let mut value = contract(changed);
    value["valid_from"] = json!(valid_from);
    value
}

/// A statement as it is shown. There may be a million of them, so none is made a [`Value`] first; its fields stand in the order
/// of their names, as those of every value do.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Booking<'a> {
    /// For whom it is late, in a list of such.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) asset_id: Option<&'a AssetId>,
    /// Whether it takes something back.
    #[serde(skip_serializing_if = "Not::not")]
    back: bool,
    co2eq: GramsCo2,
    #[serde(skip_serializing_if = "Option::is_none")]
    contract_id: Option<&'a ContractId>,
    energy: Wh,
    epoch: Epoch,
    from: &'a AssetId,
    #[serde(serialize_with = "as_text")]
    id: StatementId,
    /// Whether the other side is the asset's upstream, as EAF marks it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) is_upstream: Option<bool>,
    kind: KindName,
    label: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    meter: Option<&'a AssetId>,
    /// Whether a seal covers it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) sealed: Option<bool>,
    /// When its epoch begins.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) time: Option<u64>,
    to: &'a AssetId,
    #[serde(skip_serializing_if = "Option::is_none")]
    value: Option<MicroCurrency>,
}

fn as_text<S: Serializer>(id: &StatementId, out: S) -> Result<S::Ok, S::Error> {
    out.collect_str(id)
}

/// A statement.
pub(crate) fn statement(statement: &Statement) -> Booking<'_> {
    Booking {
        asset_id: None,
        back: statement.back,
        co2eq: statement.co2eq,
        contract_id: statement.contract(),
        energy: statement.energy,
        epoch: statement.epoch,
        from: &statement.from,
        id: statement.id,
        is_upstream: None,
        kind: statement.kind_name(),
        label: statement.label(),
        meter: statement.meter(),
        sealed: None,
        time: None,
        to: &statement.to,
        value: statement.value(),
    }
}

/// A reading of a counter, as EAF shows it.
pub(crate) fn reading(meter: &AssetId, reading: &Reading, processed: bool) -> Value {
    json!({
        "meterId": meter,
        "time": reading.time.get(),
        "reading": reading.reading,
        "virtual_0": sum(reading.by_day.wide() + reading.by_night.wide()),
        "virtual_1": reading.by_day,
        "virtual_2": reading.by_night,
        "consumption": reading.consumption,
        "co2eq": reading.co2eq,
        "processed": processed,
    })
}

/// A seal by its name and digest.
pub(crate) fn seal_name(record: &SealRecord) -> Value {
    let seal = &record.seal;
    json!({ "assetId": seal.asset, "epoch": seal.epoch, "version": seal.version, "digest": record.digest })
}

/// A contract's turn in a seal: `{contractId, energy}`, and the reason only where the energy is 0.
pub(crate) fn served(served: &Served) -> Value {
    let mut value = json!({ "contractId": served.contract, "energy": served.energy });
    if let Some(total) = served.total {
        value["total"] = json!(total);
    }
    if let Some(reason) = served.reason {
        value["reason"] = json!(reason);
    }
    value
}

/// An asset that a whole-epoch sealing left open, or an autoseal that was refused.
pub(crate) fn held(asset: &AssetId, refusal: &Refusal) -> Value {
    json!({ "assetId": asset, "code": refusal.code() })
}

/// A refusal that stands within an answer.
pub(crate) fn refusal(refusal: &Refusal) -> Value {
    ApiError::from(refusal.clone()).to_json()
}

/// A block and how many signed it.
pub(crate) fn block(block: &BlockSummary) -> Value {
    let header = &block.header;
    json!({
        "index": header.index,
        "count": header.count,
        "root": header.root,
        "previous": header.previous,
        "state": header.state,
        "digest": block.digest,
        "signatures": block.signatures,
        "certified": block.certified,
    })
}

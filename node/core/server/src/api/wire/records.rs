//! The JSON forms of ledger records. Wire types are separate from domain types, and use the API's names.

use std::ops::Not;

use ledger::model::balancing_rule::Rule;
use ledger::model::contract::{self, Delivery, Record, WHOLE_SHARE};
use ledger::model::reading::Reading;
use ledger::model::statement::KindName;
use ledger::query::listing::Listing;
use ledger::{AssetId, ContractId, Epoch, Ledger, MicroCurrency, Statement, StatementId, Wh};
pub(crate) use protocol::response::{Hex, Sum};
use schemars::JsonSchema;
use serde::{Serialize, Serializer};
use serde_json::{Map, Value, json};

use crate::runtime::status::BlockSummary;

pub(crate) type Object = Map<String, Value>;

/// Converts a sum, which may exceed 64 bits, to JSON. JSON readers are exact up to 2^53 and approximate beyond.
pub(crate) fn sum(figure: i128) -> Value {
    i64::try_from(figure).map_or_else(|_| Value::from(figure as f64), Value::from)
}

/// An asset, with any other fields that it was given.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Asset<'a> {
    // First, so that the fields below win over metadata of the same name.
    #[serde(flatten)]
    metadata: Object,
    #[serde(rename = "assetId")]
    id: &'a str,
    r#type: Option<&'a str>,
    #[schemars(with = "RuleSchema")]
    balancerule: &'a Rule,
}

#[derive(JsonSchema)]
#[expect(dead_code, reason = "schema only")]
#[schemars(inline)]
struct RuleSchema {
    #[serde(skip_serializing_if = "Option::is_none")]
    from: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    to: Option<String>,
}

/// An [`Asset`] with the rule that it has in some epoch.
pub(crate) fn asset(asset: &ledger::model::asset::Asset, rule: &Rule) -> Value {
    // A signed envelope may carry invalid JSON, which is returned as a string.
    let parse = |text: &str| serde_json::from_str(text).unwrap_or_else(|_| text.into());
    let metadata = asset.metadata.iter();
    json!(Asset {
        metadata: metadata.map(|(name, text)| (name.clone(), parse(text))).collect(),
        id: asset.id.as_str(),
        r#type: asset.kind.as_deref(),
        balancerule: rule
    })
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct ContractFields<'a> {
    #[serde(rename = "contractId")]
    id: &'a str,
    #[serde(rename = "assetId")]
    asset: &'a str,
    #[serde(rename = "partnerId")]
    partner: &'a str,
    direction: &'static str,
    status: &'static str,
    priority: i64,
    delivery: &'static str,
    energy: i64,
    load_min: i64,
    load_max: Option<i64>,
    energy_total: Option<i64>,
    valid_from: Option<u64>,
    valid_until: Option<u64>,
    price: i64,
    balanced: Sum,
    /// The contract's share, or null to share by need. Present only for the delivery `shared`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("nullable" = true))]
    share: Option<Option<f64>>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Contract<'a> {
    #[serde(flatten)]
    fields: ContractFields<'a>,
    /// The contract's zero-based number in creation order. Sellers with the same claim take turns in this order.
    #[serde(skip_serializing_if = "Option::is_none")]
    age: Option<u32>,
    #[serde(flatten)]
    offer: Option<Offer>,
}

/// The additional fields of a contract that was created with `contract.propose`.
#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Offer {
    /// The notice period, in epochs.
    notice: u64,
    /// The digest of the terms and the notice period, which a confirmation names.
    terms: Hex,
    /// The asset whose side must confirm the proposal.
    offered_to: String,
    /// Whether the proposal was confirmed. `status` stays `proposed` until the contract's first epoch.
    confirmed: bool,
    /// Whether the proposal has lapsed and can no longer be confirmed.
    #[serde(skip_serializing_if = "Not::not")]
    lapsed: bool,
    /// The proposer's existing commitments. Present for an open proposal in contract.get and access.pending.
    #[serde(skip_serializing_if = "Option::is_none")]
    disclosure: Option<Disclosure>,
}

/// The proposer's existing commitments. Energies are upper bounds, in Wh per epoch.
#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Disclosure {
    /// The energy of competing contracts that are firm, or have the same or a better priority.
    ahead: Sum,
    /// If the proposer sells: the energy of its firm purchases, which need not be backed by a meter.
    firm_supply: Sum,
    /// The first later epoch for which another balancing rule is set already.
    rules_change: Option<u64>,
}

/// [`offered`] with the [`Disclosure`], which takes a pass over all contracts.
pub(crate) fn disclosed<'a>(ledger: &Ledger, contract: &'a contract::Contract) -> Contract<'a> {
    let mut shown = offered(ledger, contract);
    if let Some(offer) = &mut shown.offer {
        offer.disclosure = ledger.disclosure(&contract.terms.id).map(|found| Disclosure {
            ahead: Sum(found.ahead),
            firm_supply: Sum(found.firm_supply),
            rules_change: found.rules_change.map(Epoch::get),
        });
    }
    shown
}

pub(crate) fn offer(ledger: &Ledger, terms: &contract::Terms) -> Option<Offer> {
    let agreement = ledger.access().agreement(&terms.id)?;
    Some(Offer {
        notice: agreement.notice,
        terms: Hex(terms.digest(agreement.notice)),
        offered_to: agreement.offered_to.to_string(),
        confirmed: agreement.confirmation.is_some(),
        lapsed: ledger.has_lapsed(&terms.id),
        disclosure: None,
    })
}

/// A [`Contract`] with its [`Offer`], if it has one.
pub(crate) fn offered<'a>(ledger: &Ledger, contract: &'a contract::Contract) -> Contract<'a> {
    Contract {
        fields: contract_fields(contract, None),
        age: ledger.contract_age(&contract.terms.id),
        offer: offer(ledger, &contract.terms),
    }
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct WrittenContract<'a> {
    #[serde(flatten)]
    pub(crate) fields: ContractFields<'a>,
    pub(crate) index: u64,
    /// A warning about effects of this contract that may be unexpected.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) note: Option<String>,
    #[serde(flatten)]
    pub(crate) offer: Option<Offer>,
}

/// A contract with what it has booked so far. `changed_from` replaces `valid_from` in the response to a change.
pub(crate) fn contract_fields(
    contract: &contract::Contract,
    changed_from: Option<Epoch>,
) -> ContractFields<'_> {
    let terms = &contract.terms;
    let fraction = |share| f64::from(share) / f64::from(WHOLE_SHARE);
    ContractFields {
        id: terms.id.as_str(),
        asset: terms.asset.as_str(),
        partner: terms.partner.as_str(),
        direction: terms.direction.as_str(),
        status: contract.status.as_str(),
        priority: contract.priority,
        delivery: terms.delivery.as_str(),
        energy: terms.energy.get(),
        load_min: terms.load_min.get(),
        load_max: terms.load_max.map(Wh::get),
        energy_total: terms.energy_total.map(Wh::get),
        valid_from: changed_from.or(terms.valid_from).map(Epoch::get),
        valid_until: terms.valid_until.map(Epoch::get),
        price: terms.price.get(),
        balanced: Sum(contract.balanced),
        share: match terms.delivery {
            Delivery::Shared { share } => Some(share.map(fraction)),
            _ => None,
        },
    }
}

pub(crate) fn contract(
    contract: &contract::Contract,
    changed_from: Option<Epoch>,
    age: Option<u32>,
) -> Value {
    let fields = contract_fields(contract, changed_from);
    json!(Contract {
        fields,
        age,
        offer: None
    })
}

/// A [`Contract`] of a list, with its terms in an epoch.
pub(crate) fn listed(contracts: &Listing<Record>, place: usize, epoch: Epoch) -> Value {
    let age = contracts.number(place);
    contract(&contracts.at(place).as_of(epoch), None, Some(age))
}

// A response may have a million of these, so they are not converted to a `Value` first. The fields are declared in the order of
// their names, as a `Value` would write them.
#[derive(Serialize, JsonSchema)]
#[serde(rename = "Statement", rename_all = "camelCase")]
pub(crate) struct Booking<'a> {
    /// In a list of late statements: the asset for which it is late.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) asset_id: Option<&'a str>,
    /// Whether the statement reverses an excess of another one, and so runs in the opposite direction.
    #[serde(skip_serializing_if = "Not::not")]
    back: bool,
    co2eq: i64,
    #[serde(skip_serializing_if = "Option::is_none")]
    contract_id: Option<&'a str>,
    #[schemars(range(min = 0))]
    energy: i64,
    epoch: u64,
    from: &'a str,
    /// The log index of the entry that booked the statement, and its position in that entry.
    #[serde(serialize_with = "as_text")]
    #[schemars(with = "String")]
    id: StatementId,
    /// Whether the other side is the asset's upstream.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) is_upstream: Option<bool>,
    #[schemars(with = "String", extend("enum" = KindName::ALL))]
    kind: KindName,
    label: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    meter: Option<&'a str>,
    /// Whether a seal covers the statement.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) sealed: Option<bool>,
    /// The start of the statement's epoch, in Unix milliseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) time: Option<u64>,
    to: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    value: Option<i64>,
}

fn as_text<S: Serializer>(id: &StatementId, out: S) -> Result<S::Ok, S::Error> {
    out.collect_str(id)
}

pub(crate) fn statement(statement: &Statement) -> Booking<'_> {
    Booking {
        asset_id: None,
        back: statement.back,
        co2eq: statement.co2eq.get(),
        contract_id: statement.contract().map(ContractId::as_str),
        energy: statement.energy.get(),
        epoch: statement.epoch.get(),
        from: statement.from.as_str(),
        id: statement.id,
        is_upstream: None,
        kind: statement.kind_name(),
        label: statement.label(),
        meter: statement.meter().map(AssetId::as_str),
        sealed: None,
        time: None,
        to: statement.to.as_str(),
        value: statement.value().map(MicroCurrency::get),
    }
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct CounterReading<'a> {
    #[serde(rename = "meterId")]
    meter: &'a str,
    time: u64,
    reading: i64,
    /// The total consumption since the first reading, in Wh.
    virtual_0: Sum,
    /// The daytime part of `virtual_0`, in Wh.
    virtual_1: i64,
    /// The night-time part of `virtual_0`, in Wh.
    virtual_2: i64,
    /// The consumption since the previous reading, in Wh.
    consumption: i64,
    co2eq: i64,
    processed: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) index: Option<u64>,
}

pub(crate) fn reading<'a>(meter: &'a AssetId, reading: &Reading, processed: bool) -> CounterReading<'a> {
    CounterReading {
        meter: meter.as_str(),
        time: reading.time.get(),
        reading: reading.reading.get(),
        virtual_0: Sum(reading.by_day.wide() + reading.by_night.wide()),
        virtual_1: reading.by_day.get(),
        virtual_2: reading.by_night.get(),
        consumption: reading.consumption.get(),
        co2eq: reading.co2eq.get(),
        processed,
        index: None,
    }
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Block {
    index: u64,
    count: u32,
    root: Hex,
    previous: Hex,
    state: Hex,
    digest: Hex,
    signatures: usize,
    certified: bool,
}

pub(crate) fn block(block: &BlockSummary) -> Block {
    let header = &block.header;
    Block {
        index: header.index,
        count: header.count,
        root: Hex(header.root),
        previous: Hex(header.previous),
        state: Hex(header.state),
        digest: Hex(block.digest),
        signatures: block.signatures,
        certified: block.certified,
    }
}

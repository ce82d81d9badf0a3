//! Converts ledger records to the protocol's response types.

use ledger::model::balancing_rule::Rule;
use ledger::model::contract::ppa::Ppa;
use ledger::model::contract::{self, Delivery, WHOLE_SHARE};
use ledger::model::reading::Reading;
use ledger::{AssetId, Epoch, Ledger, MicroCurrency, Statement, Wh};
use protocol::response::books::asset::Asset;
use protocol::response::books::audit::Block;
use protocol::response::books::contract::{Contract, ContractFields, Disclosure, Offer};
use protocol::response::books::metering::CounterReading;
use protocol::response::books::ppa::{self, DatedPriority, DatedStatus, Version};
use protocol::response::books::statement::Booking;
pub(crate) use protocol::response::{Hex, Sum};
use serde_json::{Value, json};

use crate::runtime::status::BlockSummary;

/// Converts a sum, which may exceed 64 bits, to JSON. JSON readers are exact up to 2^53 and approximate
/// beyond.
pub(crate) fn sum(figure: i128) -> Value {
    i64::try_from(figure).map_or_else(|_| Value::from(figure as f64), Value::from)
}

/// An [`Asset`] with the rule that it has in some epoch.
pub(crate) fn asset(asset: &ledger::model::asset::Asset, rule: &Rule) -> Value {
    // A signed envelope may carry invalid JSON, which is returned as a string.
    let parse = |text: &str| serde_json::from_str(text).unwrap_or_else(|_| text.into());
    let metadata = asset.metadata.iter();
    json!(Asset {
        metadata: metadata.map(|(name, text)| (name.clone(), parse(text))).collect(),
        id: asset.id.as_str().into(),
        r#type: asset.kind.clone(),
        balancerule: rule.clone()
    })
}

/// A contract with its [`Offer`] and the [`Disclosure`], which takes a pass over all contracts.
pub(crate) fn disclosed(ledger: &Ledger, contract: &contract::Contract) -> Contract {
    let ppa = ledger.ppa(&contract.terms.id);
    let mut shown = Contract {
        fields: contract_fields(contract, None),
        age: ppa.map(Ppa::age),
        version_id: None,
        note: None,
        mentions: Vec::new(),
        offer: ppa.and_then(|ppa| offer(ledger, ppa.terms())),
    };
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
    let digest = terms.digest(agreement.notice);
    let salt = ledger.proposal_salt(&terms.id);
    Some(Offer {
        notice: agreement.notice,
        terms: Hex(salt.map_or(digest, |salt| salt.alias(&digest))),
        salt,
        offered_to: agreement.offered_to.to_string(),
        confirmed: agreement.confirmation.is_some(),
        lapsed: ledger.has_lapsed(&terms.id),
        disclosure: None,
    })
}

/// [`listed`] with the [`Offer`], if there is one.
pub(crate) fn offered(ledger: &Ledger, ppa: Ppa<'_>, epoch: Epoch) -> Contract {
    Contract {
        offer: offer(ledger, ppa.terms()),
        ..listed(ppa, epoch)
    }
}

/// A contract with what it has booked so far. `changed_from` replaces `valid_from` in the response to a
/// change.
pub(crate) fn contract_fields(contract: &contract::Contract, changed_from: Option<Epoch>) -> ContractFields {
    let terms = &contract.terms;
    let fraction = |share| f64::from(share) / f64::from(WHOLE_SHARE);
    ContractFields {
        id: terms.id.as_str().into(),
        asset: terms.asset.as_str().into(),
        partner: terms.partner.as_str().into(),
        direction: terms.direction.as_str().into(),
        status: contract.status.as_str().into(),
        priority: contract.priority,
        delivery: terms.delivery.as_str().into(),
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

/// A PPA with its terms in an epoch.
pub(crate) fn listed(ppa: Ppa<'_>, epoch: Epoch) -> Contract {
    let version = &ppa.terms_in(epoch).id;
    Contract {
        fields: contract_fields(&ppa.as_of(epoch), None),
        age: Some(ppa.age()),
        version_id: (*version != ppa.terms().id).then(|| version.to_string()),
        note: None,
        mentions: Vec::new(),
        offer: None,
    }
}

/// Adds a PPA's history to its current state.
pub(crate) fn history(ppa: Ppa<'_>, current: Contract) -> ppa::Ppa {
    let version = |terms: &contract::Terms| {
        let from = terms.valid_from.unwrap_or_default();
        Version {
            id: terms.id.to_string(),
            valid_from: from.get(),
            price: terms.price.get(),
            energy: terms.energy.get(),
            dropped: ppa.terms_in(from).id != terms.id,
        }
    };
    let status = |(from, status): (Epoch, &contract::Status)| DatedStatus {
        valid_from: from.get(),
        status: status.to_string(),
    };
    let priority = |(from, &priority): (Epoch, &i64)| DatedPriority {
        valid_from: from.get(),
        priority,
    };
    ppa::Ppa {
        current,
        cancelled_from: ppa.cancelled_from().map(Epoch::get),
        statuses: ppa.statuses().iter().map(status).collect(),
        priorities: ppa.priorities().iter().map(priority).collect(),
        versions: ppa.versions().map(version).collect(),
    }
}

pub(crate) fn statement(statement: &Statement) -> Booking {
    Booking {
        asset_id: None,
        back: statement.back,
        co2eq: statement.co2eq.get(),
        contract_id: statement.contract().map(|id| id.as_str().into()),
        energy: statement.energy.get(),
        epoch: statement.epoch.get(),
        from: statement.from.as_str().into(),
        id: statement.id,
        is_upstream: None,
        kind: statement.kind_name().as_str().into(),
        label: statement.label().into(),
        meter: statement.meter().map(|id| id.as_str().into()),
        sealed: None,
        time: None,
        to: statement.to.as_str().into(),
        value: statement.value().map(MicroCurrency::get),
    }
}

pub(crate) fn reading(meter: &AssetId, reading: &Reading, processed: bool) -> CounterReading {
    CounterReading {
        meter: meter.as_str().into(),
        time: reading.time.get(),
        reading: reading.reading.get(),
        virtual_0: Sum(reading.by_day.wide() + reading.by_night.wide()),
        virtual_1: reading.by_day.get(),
        virtual_2: reading.by_night.get(),
        consumption: reading.consumption.get(),
        co2eq: reading.co2eq.get(),
        processed,
        index: None,
        reason: None,
    }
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

//! Turns a trade into requests of the API.

use std::collections::BTreeMap;

use checkers::history::Reported;
use ledger::model::contract::WHOLE_SHARE;
use serde_json::{Value, json};

use super::{Change, ChangeKind, Delivery, Ppa, Subject, Trade};

/// The actions with which the sites report their meter values and seal them.
const REPORT: &str = "balancing.addSettlements";
const SEAL: &str = "balancing.sealEpoch";

/// A write.
#[derive(Debug)]
pub(crate) struct Request {
    pub(crate) action: &'static str,
    pub(crate) body: Value,
    /// The meter values in the body.
    pub(crate) values: Vec<Reported>,
}

impl Request {
    fn new(action: &'static str, body: Value) -> Self {
        Request {
            action,
            body,
            values: Vec::new(),
        }
    }

    pub(crate) fn seal(epoch: u64) -> Self {
        Request::new(SEAL, json!({"epoch": epoch}))
    }
}

/// The newest version of a PPA.
struct Version {
    number: u64,
    terms: Ppa,
}

impl Version {
    fn id(&self) -> String {
        match self.number {
            1 => self.terms.id.clone(),
            number => format!("{}@{number}", self.terms.id),
        }
    }

    /// Advances to the next version, and returns the request that creates it.
    fn replace(&mut self, price: Option<i64>, energy_wh: Option<i64>) -> Request {
        let replaced = self.id();
        self.number += 1;
        self.terms.price = price.unwrap_or(self.terms.price);
        self.terms.energy_wh = energy_wh.unwrap_or(self.terms.energy_wh);

        let body = json!({"contractId": replaced, "newId": self.id(), "price": self.terms.price, "energy": self.terms.energy_wh});
        Request::new("contract.replace", body)
    }
}

impl Trade {
    /// The batches that create the assets and then the PPAs.
    pub(crate) fn creation(&self) -> Vec<Request> {
        let batches = [self.asset_creation(), self.ppa_creation()];
        batches.into_iter().flatten().collect()
    }

    /// The other meters come into being with their first value.
    fn asset_creation(&self) -> Option<Request> {
        let mut items = Vec::new();
        for meter in &self.meters {
            if let Some(upstream) = &meter.upstream {
                let rule = json!({"from": upstream, "to": upstream});
                items.push(json!({"assetId": meter.name, "type": "balance", "balancerule": rule}));
            } else if meter.values.is_none() {
                items.push(json!({"assetId": meter.name, "type": "balance"}));
            }
        }
        (!items.is_empty()).then(|| Request::new("asset.upsertMany", items.into()))
    }

    /// The PPAs are valid only in the trade's epochs, because the final checks seal others.
    fn ppa_creation(&self) -> Option<Request> {
        if self.ppas.is_empty() {
            return None;
        }

        let items = self.ppas.iter().enumerate().map(|(position, ppa)| {
            // A pool has the priority of its first PPA.
            let place = match self.pool(&ppa.seller).next() {
                Some((first, _)) if ppa.delivery == Delivery::Shared => first,
                _ => position,
            };
            let mut item = json!({
                "contractId": ppa.id, "assetId": ppa.seller, "partnerId": ppa.buyer, "direction": "to", "delivery": ppa.delivery,
                "energy": ppa.energy_wh, "price": ppa.price, "priority": place + 1, "valid_from": 1, "valid_until": self.epochs,
            });
            if let Some(total_wh) = ppa.total_wh {
                item["energy_total"] = json!(total_wh);
            }
            if let Some(share) = ppa.share {
                item["share"] = json!(f64::from(share) / f64::from(WHOLE_SHARE));
            }
            item
        });
        Some(Request::new("contract.addMany", items.collect()))
    }

    /// The batch with an epoch's values of a node's meters, if it has any.
    pub(crate) fn report(&self, node: u64, epoch: u64) -> Option<Request> {
        let mut values = Vec::new();
        for meter in &self.meters {
            let Some(own) = meter.values.as_ref().filter(|own| own.node == node) else {
                continue;
            };
            let drawn = own.wh[epoch as usize - 1];
            values.push(Reported {
                meter: meter.name.clone(),
                epoch,
                // The API counts a positive value as feed-in once the asset's rule has a `to`.
                consumption: if meter.upstream.is_some() { -drawn } else { drawn },
                // The checkers tell a meter's values apart by their labels.
                label: format!("epoch-{epoch}"),
            });
        }
        if values.is_empty() {
            return None;
        }

        let item = |value: &Reported| json!({"meterId": value.meter, "epoch": epoch, "consumption": value.consumption, "label": value.label});
        Some(Request {
            action: REPORT,
            body: values.iter().map(item).collect(),
            values,
        })
    }

    /// The changes with their requests. Those in one queue must wait for each other, and the queues are
    /// independent.
    pub(crate) fn change_queues(&self) -> Vec<Vec<(&Change, Request)>> {
        let first_version = |terms: Ppa| Version { number: 1, terms };
        let mut versions = Vec::from_iter(self.ppas.iter().cloned().map(first_version));
        let mut order = Vec::from_iter(0..self.ppas.len());
        let mut queues: BTreeMap<Subject, Vec<_>> = BTreeMap::new();

        for change in &self.changes {
            let mut request = match &change.kind {
                ChangeKind::Terms {
                    ppa,
                    price,
                    energy_wh,
                } => versions[*ppa].replace(*price, *energy_wh),
                ChangeKind::End { ppa } => {
                    Request::new("contract.cancel", json!({"contractId": self.ppas[*ppa].id}))
                }
                ChangeKind::Order(first) => self.reorder(&mut order, first),
            };
            request.body["valid_from"] = json!(change.from_epoch);
            queues
                .entry(self.subject(change))
                .or_default()
                .push((change, request));
        }
        queues.into_values().collect()
    }

    /// Moves some PPAs of a seller to the front, and returns the request with all of that seller's PPAs.
    fn reorder(&self, order: &mut Vec<usize>, first: &[usize]) -> Request {
        order.retain(|ppa| !first.contains(ppa));
        order.splice(..0, first.iter().copied());

        let seller = &self.ppas[first[0]].seller;
        let sales = order
            .iter()
            .map(|ppa| &self.ppas[*ppa])
            .filter(|ppa| ppa.seller == *seller);
        let ids = Vec::from_iter(sales.map(|ppa| &ppa.id));
        Request::new("meritorder.set", json!({"assetId": seller, "mol": ids}))
    }
}

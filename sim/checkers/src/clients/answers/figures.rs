//! The figures of a balance in EAF's format.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};

use super::{Verdict, check_fields};
use crate::oracle::allocation::Mix;
use crate::oracle::model::{Served, Statement};

/// Converts a figure to JSON. Sums may be wider than 64 bits.
pub(super) fn figure(figure: i128) -> Value {
    i64::try_from(figure).map_or_else(|_| Value::from(figure as f64), Value::from)
}

/// An asset's inflow, its outflow, and its net inflow from its upstream.
pub(super) struct Flows {
    pub(super) inward: Mix,
    pub(super) outward: Mix,
    pub(super) upstream: Mix,
}

impl Flows {
    pub(super) fn of(asset: &str, statements: &[&Statement], upstream_from: &str, upstream_to: &str) -> Self {
        let sum = |is_included: &dyn Fn(&str, &str) -> bool| {
            let mut sum = Mix::default();
            for (from, to, energy, co2) in statements.iter().map(|s| s.counts()) {
                if is_included(from, to) {
                    sum.energy += energy;
                    sum.co2 += co2;
                }
            }
            sum
        };

        let drawn = sum(&|from, to| to == asset && from == upstream_from);
        let delivered = sum(&|from, to| from == asset && to == upstream_to);
        Flows {
            inward: sum(&|_, to| to == asset),
            outward: sum(&|from, _| from == asset),
            upstream: Mix {
                energy: drawn.energy - delivered.energy,
                co2: drawn.co2 - delivered.co2,
            },
        }
    }

    pub(super) fn check(&self, actual: &Value) -> Verdict {
        check_fields(
            actual,
            [
                ("in", figure(self.inward.energy)),
                ("out", figure(self.outward.energy)),
                ("in_co2eq", figure(self.inward.co2)),
                ("out_co2eq", figure(self.outward.co2)),
                ("upstreamenergy", figure(self.upstream.energy)),
                ("upstreamco2eq", figure(self.upstream.co2)),
            ],
        )
    }
}

/// Computes `balancesum` as EAF does.
pub(super) fn balance_sum(flows: &Flows) -> i128 {
    if flows.outward.energy > flows.inward.energy {
        -flows.outward.energy
    } else {
        flows.inward.energy
    }
}

/// The CO2 of the residual statements among these, with EAF's sign: towards the asset is positive.
pub(super) fn residual_co2(asset: &str, statements: &[&Statement]) -> i128 {
    let mut sum = 0;
    for s in statements.iter().filter(|s| s.kind == "residual") {
        let (_, to, _, co2) = s.counts();
        sum += if to == asset { co2 } else { -co2 };
    }
    sum
}

/// A contract's entry in a sealed balance.
pub(super) fn served_contract(served: &Served) -> Value {
    let mut item = json!({"contractId": served.contract, "energy": figure(served.energy)});
    if let Some(total) = served.total {
        item["total"] = figure(total);
    }
    if let Some(reason) = served.reason {
        item["reason"] = json!(reason);
    }
    item
}

/// The expected `peers` field: how much each peer delivered to each other one. A peer's energy is split in
/// proportion by the largest remainder method, with ties going to the smallest id. Residual statements belong
/// to no peer.
pub(super) fn peers(asset: &str, statements: &[&Statement]) -> Value {
    let mut suppliers: BTreeMap<&str, i128> = BTreeMap::new();
    let mut receivers: BTreeMap<&str, i128> = BTreeMap::new();
    for s in statements.iter().filter(|s| s.kind != "residual") {
        let (from, to, energy, _) = s.counts();
        if to == asset {
            *suppliers.entry(from).or_default() += energy;
        }
        if from == asset {
            *receivers.entry(to).or_default() += energy;
        }
    }

    json!({"from": side(&suppliers, &receivers), "to": side(&receivers, &suppliers)})
}

/// Each peer's energy, and how it is split among the peers on the opposite side.
fn side(peers: &BTreeMap<&str, i128>, opposite: &BTreeMap<&str, i128>) -> Value {
    let mut side = Map::new();
    for (peer, energy) in peers {
        let entry = json!({"energy": figure(*energy), "tx": shares(*energy, opposite)});
        side.insert((*peer).to_owned(), entry);
    }
    side.into()
}

/// Splits `total` by `weights`. All shares are 0 unless the weights have a positive sum.
fn shares(total: i128, weights: &BTreeMap<&str, i128>) -> Value {
    let sum: i128 = weights.values().sum();
    if sum <= 0 {
        let zeros = weights.keys().map(|id| ((*id).to_owned(), figure(0)));
        return Map::from_iter(zeros).into();
    }

    let whole_part = |weight: i128| total * weight / sum;
    let left_over = total - weights.values().map(|weight| whole_part(*weight)).sum::<i128>();

    // The sort is stable, so equal remainders stay in the order of their ids.
    let mut by_remainder: Vec<(&str, i128)> = weights.iter().map(|(id, weight)| (*id, *weight)).collect();
    by_remainder.sort_by_key(|(_, weight)| std::cmp::Reverse(total * weight % sum));

    let mut shares = Map::new();
    for (rank, (id, weight)) in (0..).zip(by_remainder) {
        let share = whole_part(weight) + i128::from(rank < left_over);
        shares.insert(id.to_owned(), figure(share));
    }
    shares.into()
}

//! Checks that a logged action matches the HTTP request it came from: no field is lost, swapped or invented.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};

use crate::oracle::entry::{Action, Key, Settlement};

/// Describes how a logged action differs from its request. Contracts are compared through their responses
/// instead ([`crate::history::write_response`]). Actions on nodes are skipped, because the admin signs them
/// directly.
/// [`crate::market`] compares orders.
pub(crate) fn differs(request: &Value, action: &Action) -> Option<String> {
    match action {
        Action::UpsertAsset {
            asset,
            kind,
            rule,
            metadata,
            valid_from,
        } => {
            let fields = [
                ("assetId", json!(asset)),
                ("type", json!(kind)),
                ("valid_from", json!(valid_from)),
            ];
            field_mismatch(request, fields)
                .or_else(|| mismatch("balancerule", &requested_rule(request), rule))
                .or_else(|| metadata_mismatch(request, metadata))
        }
        Action::SetMeritOrder {
            asset,
            contracts,
            valid_from,
        } => field_mismatch(
            request,
            [
                ("assetId", json!(asset)),
                ("mol", json!(contracts)),
                ("valid_from", json!(valid_from)),
            ],
        ),
        Action::Replace(new) => field_mismatch(
            request,
            [
                ("contractId", json!(new.contract)),
                ("newId", json!(new.new_id)),
                ("price", json!(new.price)),
                ("energy", json!(new.energy)),
                ("valid_from", json!(new.valid_from)),
            ],
        )
        .or_else(|| mismatch("drop_later", &(request["drop_later"] == true), &new.drop_later)),
        Action::ChangeContract { valid_from, .. } => {
            field_mismatch(request, [("valid_from", json!(valid_from))])
        }
        Action::Settle { settlements }
        | Action::SetTotals {
            totals: settlements, ..
        } => {
            let single = std::slice::from_ref(request);
            let requests = request.as_array().map_or(single, Vec::as_slice);
            let mut pairs = requests.iter().zip(settlements);
            mismatch("settlements", &requests.len(), &settlements.len())
                .or_else(|| pairs.find_map(|(request, settlement)| settlement_mismatch(request, settlement)))
                .or_else(|| flow_mismatch(requests, action))
        }
        Action::SettleRoster {
            roster,
            epoch,
            label,
            rows,
            ..
        } => field_mismatch(
            request,
            [
                ("roster", json!(hex::encode(roster))),
                ("epoch", json!(epoch)),
                ("label", json!(label)),
                ("rows", json!(rows)),
            ],
        ),
        Action::Seal { asset, epoch }
        | Action::Correct { asset, epoch }
        | Action::Approve { asset, epoch } => {
            field_mismatch(request, [("assetId", json!(asset)), ("epoch", json!(epoch))])
        }
        Action::SealEpoch { epoch, under } => {
            field_mismatch(request, [("epoch", json!(epoch)), ("under", json!(under))])
        }
        Action::SealEpochs { first, last } => {
            let requested = request["epochs"].as_array().map_or(&[][..], Vec::as_slice);
            let invented = (*first..=*last).find(|epoch| !requested.contains(&json!(epoch)));
            mismatch("epochs that weren't requested", &None, &invented)
        }
        Action::SetAuditRule {
            asset,
            approvals,
            auditors,
        } => {
            let fields = [("assetId", json!(asset)), ("approvals", json!(approvals))];
            field_mismatch(request, fields).or_else(|| auditors_mismatch(request, auditors))
        }
        Action::Batch { items } => {
            let requests = request.as_array().map_or(&[][..], Vec::as_slice);
            let mut pairs = requests.iter().zip(items);
            mismatch("items", &requests.len(), &items.len())
                .or_else(|| pairs.find_map(|(request, item)| batch_item_mismatch(request, item)))
        }
        Action::AddRoster { meters, .. } => field_mismatch(request, [("meters", json!(meters))]),
        Action::UpdateReading { meter, .. }
        | Action::SetDirection { meter, .. }
        | Action::Exchange { meter, .. } => field_mismatch(request, [("meterId", json!(meter))]),
        Action::AddContract { .. }
        | Action::Propose { .. }
        | Action::Confirm { .. }
        | Action::Access(_)
        | Action::RegisterNode { .. }
        | Action::RevokeNode { .. }
        | Action::PromoteNode { .. }
        | Action::KnowRules { .. }
        | Action::Endorse { .. }
        | Action::Allow(_)
        | Action::Cosign(_)
        | Action::Record(..)
        | Action::Market(_)
        | Action::AdoptRules { .. } => None,
    }
}

/// The upstreams `from` and `to` of the balancing rule in a request, if it has one.
fn requested_rule(request: &Value) -> Option<[Option<String>; 2]> {
    let rule = &request["balancerule"];
    if rule.is_null() {
        return None;
    }
    Some(["from", "to"].map(|side| rule[side].as_str().map(str::to_owned)))
}

/// An asset's other fields are logged as its metadata, each as JSON text.
fn metadata_mismatch(request: &Value, metadata: &BTreeMap<String, String>) -> Option<String> {
    let mut requested = request.as_object().cloned().unwrap_or_default();
    requested.retain(|name, _| !matches!(name.as_str(), "assetId" | "type" | "balancerule" | "valid_from"));

    let parsed = |(name, text): (&String, &String)| Some((name.clone(), serde_json::from_str(text).ok()?));
    let logged: Map<String, Value> = metadata.iter().filter_map(parsed).collect();
    mismatch("other fields", &requested, &logged)
}

fn auditors_mismatch(request: &Value, auditors: &[Key]) -> Option<String> {
    // A request without `auditors` means the auditors that the node knows.
    if request["auditors"].is_null() {
        return None;
    }

    let listed = request["auditors"].as_array().into_iter().flatten();
    let mut requested: Vec<String> = listed.filter_map(Value::as_str).map(str::to_owned).collect();
    requested.sort_unstable();

    let logged: Vec<String> = auditors.iter().map(hex::encode).collect();
    mismatch("auditors", &requested, &logged)
}

/// The response to a batch doesn't show its contracts, so every field that the request gives is compared
/// here.
fn batch_item_mismatch(request: &Value, item: &Action) -> Option<String> {
    let Action::AddContract {
        terms,
        status,
        priority,
    } = item
    else {
        return differs(request, item);
    };
    let logged = json!({
        "contractId": terms.id, "assetId": terms.asset, "partnerId": terms.partner, "direction": terms.direction,
        "delivery": terms.delivery.word(), "energy": terms.energy, "load_min": terms.load_min, "load_max": terms.load_max,
        "energy_total": terms.energy_total, "valid_from": terms.valid_from, "valid_until": terms.valid_until,
        "price": terms.price, "status": status, "priority": priority,
    });
    let mut logged = logged.as_object()?.iter();
    logged.find_map(|(name, logged)| match &request[name] {
        Value::Null => None,
        requested => mismatch(name, requested, logged),
    })
}

fn flow_mismatch(requests: &[Value], action: &Action) -> Option<String> {
    let Action::SetTotals { flows, .. } = action else {
        return None;
    };
    let requested: Vec<_> = requests
        .iter()
        .map(|request| request["flow"].as_str().map(str::to_owned))
        .collect();
    let logged = flows.clone().unwrap_or_else(|| vec![None; requests.len()]);
    mismatch("flows", &requested, &logged)
}

fn settlement_mismatch(request: &Value, settlement: &Settlement) -> Option<String> {
    let fields = [
        ("meterId", json!(settlement.meter)),
        ("epoch", json!(settlement.epoch)),
        ("label", json!(settlement.label)),
        ("autoseal", json!(settlement.autoseal)),
    ];
    let is_total = !request["drawn"].is_null();
    let energy_field = if is_total { "drawn" } else { "consumption" };
    let figure_mismatch =
        |name: &str, logged: i64| mismatch(name, &round_figure(&request[name]), &Some(logged));

    field_mismatch(request, fields)
        .or_else(|| figure_mismatch(energy_field, settlement.consumption))
        .or_else(|| figure_mismatch("co2eq", settlement.co2eq))
}

/// Rounds a figure as the ledger books it: to the nearest integer, with halves away from zero. A missing
/// figure is 0.
fn round_figure(figure: &Value) -> Option<i64> {
    if figure.is_null() {
        return Some(0);
    }
    let rounded = || format!("{:.0}", figure.as_f64()?.round()).parse().ok();
    figure.as_i64().or_else(rounded)
}

fn field_mismatch<const N: usize>(request: &Value, logged: [(&str, Value); N]) -> Option<String> {
    let mut logged = logged.into_iter();
    logged.find_map(|(name, logged)| mismatch(name, &request[name], &logged))
}

fn mismatch<T: PartialEq + serde::Serialize>(field: &str, requested: &T, logged: &T) -> Option<String> {
    (requested != logged).then(|| {
        format!(
            "{field}: the request has {}, the log {}",
            json!(requested),
            json!(logged)
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settlement(meter: &str) -> Settlement {
        Settlement {
            meter: meter.to_owned(),
            epoch: 7,
            consumption: -5,
            label: "l".to_owned(),
            co2eq: 3,
            autoseal: None,
        }
    }

    #[test]
    fn figures_are_rounded_and_may_be_left_out() {
        for (requested, booked) in [
            (json!(-36.5), -37),
            (json!(8.4), 8),
            (json!(1u64 << 40), 1 << 40),
            (json!(null), 0),
        ] {
            assert_eq!(round_figure(&requested), Some(booked), "{requested}");
        }
        assert_eq!(round_figure(&json!("8")), None);
    }

    #[test]
    fn a_field_lost_or_swapped_between_request_and_log_is_reported() {
        let (asset, epoch) = (|| "a".to_owned(), 7);
        let settle = |settlements| Action::Settle { settlements };
        let meter = json!({"meterId": "a", "epoch": 7, "consumption": -5, "label": "l", "co2eq": 3});
        let upsert = |rule, metadata: &[(&str, &str)]| Action::UpsertAsset {
            asset: asset(),
            kind: None,
            rule,
            metadata: metadata
                .iter()
                .map(|(name, text)| ((*name).to_owned(), (*text).to_owned()))
                .collect(),
            valid_from: None,
        };
        let rule = json!({"assetId": "a", "balancerule": {"from": "g"}, "n": 1});
        let audit = json!({"assetId": "a", "approvals": 1, "auditors": ["02".repeat(32), "01".repeat(32)]});
        let audited = |approvals| Action::SetAuditRule {
            asset: asset(),
            approvals,
            auditors: vec![[1; 32], [2; 32]],
        };
        let order = |contracts: [&str; 2]| Action::SetMeritOrder {
            asset: asset(),
            contracts: contracts.map(str::to_owned).into(),
            valid_from: None,
        };
        let rows = |row| Action::SettleRoster {
            roster: [3; 32],
            epoch,
            label: "l".to_owned(),
            rows: vec![row],
            totals: false,
        };
        let roster = |meters: [&str; 2]| Action::AddRoster {
            roster: [3; 32],
            meters: meters.map(str::to_owned).into(),
        };
        let under = |under| Action::SealEpoch { epoch, under };
        let packed = json!({"roster": "03".repeat(32), "epoch": 7, "label": "l", "rows": [[0, -5, 3]]});
        for (request, correct, wrong) in [
            (
                &meter,
                settle(vec![settlement("a")]),
                vec![settle(vec![settlement("b")]), settle(Vec::new())],
            ),
            (
                &json!([meter]),
                settle(vec![settlement("a")]),
                vec![settle(vec![Settlement {
                    co2eq: 0,
                    ..settlement("a")
                }])],
            ),
            (
                &rule,
                upsert(Some([Some("g".to_owned()), None]), &[("n", "1")]),
                vec![
                    upsert(Some([None, Some("g".to_owned())]), &[("n", "1")]),
                    upsert(None, &[("n", "1")]),
                    upsert(Some([Some("g".to_owned()), None]), &[]),
                ],
            ),
            (&audit, audited(1), vec![audited(2)]),
            (
                &json!({"assetId": "a", "mol": ["k", "c"]}),
                order(["k", "c"]),
                vec![order(["c", "k"])],
            ),
            (&packed, rows((0, -5, 3)), vec![rows((0, 3, -5))]),
            (
                &json!({"epoch": 7, "under": "a"}),
                under(Some(asset())),
                vec![under(None)],
            ),
            (
                &json!({"assetId": "a", "epoch": 7}),
                Action::Seal {
                    asset: asset(),
                    epoch,
                },
                vec![Action::Seal {
                    asset: asset(),
                    epoch: 8,
                }],
            ),
            (
                &json!({"meters": ["a", "b"]}),
                roster(["a", "b"]),
                vec![roster(["b", "a"])],
            ),
        ] {
            assert_eq!(differs(request, &correct), None);
            for wrong in wrong {
                assert!(differs(request, &wrong).is_some(), "{request} became {wrong:?}");
            }
        }
    }
}

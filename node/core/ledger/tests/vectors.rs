//! The worked examples of `docs/internals/rules.md`: statements in order, seals, refusal codes and the
//! amounts that contracts booked.

use crate::common::Cluster;
use checkers::oracle::book::Book;
use checkers::oracle::model;
use ledger::base::units::{Epoch, GramsCo2, MicroCurrency, Wh, round_decimal};
use ledger::model::balancing_rule::Rule;
use ledger::model::contract::{Change, Delivery, Direction, Status, Terms};
use ledger::state::rules_version::NEWEST;
use ledger::{
    Action, AssetId, AssetUpsert, Body, ContractId, Entry, NewContract, Outcome, Settlement, Statement,
};
use serde_json::{Map, Value, json};

/// The vectors in a folder of `tests/vectors`, in order.
fn vectors(folder: &str) -> Vec<Value> {
    let folder = format!("{}/../../../tests/vectors/{folder}", env!("CARGO_MANIFEST_DIR"));
    let mut files: Vec<_> = std::fs::read_dir(folder)
        .expect("the vectors are here")
        .map(|entry| entry.expect("readable").path())
        .filter(|path| path.extension().is_some_and(|extension| extension == "json"))
        .collect();
    files.sort();
    assert!(files.len() >= 10, "the vectors are missing");

    let read = |file| serde_json::from_slice(&std::fs::read(file).expect("readable")).expect("JSON");
    files.iter().map(read).collect()
}

#[test]
fn the_vectors_of_the_newest_rules_pass_step_by_step() {
    for vector in vectors("") {
        assert_eq!(vector["rules"], NEWEST, "{} belongs in a folder", vector["name"]);
        run(NEWEST, &vector);
    }
}

#[test]
fn the_vectors_of_older_rules_keep_their_results() {
    for rules in [2, 1] {
        for vector in vectors(&format!("rules_{rules}")) {
            assert_eq!(vector["rules"], rules, "{}", vector["name"]);
            run(rules, &vector);
        }
    }
}

/// Only the random ones have cases that later rules decide differently.
#[test]
fn the_written_vectors_of_rules_2_also_hold_under_the_newest_rules() {
    for vector in vectors("rules_2") {
        if !vector["name"].as_str().expect("a name").contains("random") {
            run(NEWEST, &vector);
        }
    }
}

fn run(rules: u32, vector: &Value) {
    let name = &format!("{} under rules {rules}", vector["name"]);
    let mut cluster = Cluster::with_rules(rules);
    let mut refused = Vec::new();
    for (number, step) in vector["steps"].as_array().expect("steps").iter().enumerate() {
        let call = step["call"].as_str().expect("a call");
        let action = match &step["params"] {
            Value::Array(items) => batch(call, items),
            params => action(call, params.as_object().expect("parameters")),
        };
        let outcome = cluster.act(action);
        let answer = answer(&cluster, &outcome);
        let expected = &step["expect"];
        assert_eq!(&answer, expected, "{name}, step {number}: {step}");
        refused.extend(expected["error"].as_str());
    }
    let booked: Vec<Value> = cluster.booked.iter().map(statement).collect();
    assert_eq!(
        booked,
        *vector["statements"].as_array().expect("statements"),
        "{name}: statements"
    );
    for epoch in cluster.ledger.epochs() {
        let of_epoch: Vec<Value> = cluster.ledger.statements(epoch).map(|s| statement(&s)).collect();
        let expected: Vec<Value> = booked
            .iter()
            .filter(|s| s["epoch"] == json!(epoch.get()))
            .cloned()
            .collect();
        assert_eq!(of_epoch, expected, "{name}: statements as stored");
    }
    let mut seals = Vec::new();
    for asset in cluster.ledger.assets() {
        for epoch in cluster.ledger.epochs() {
            seals.extend(
                cluster
                    .ledger
                    .seals(&asset.id, epoch)
                    .iter()
                    .map(|record| seal(&record.seal)),
            );
        }
    }
    assert_eq!(
        seals,
        *vector["seals"].as_array().expect("seals"),
        "{name}: seals"
    );
    for (id, balanced) in vector["contracts"].as_object().expect("contracts") {
        let contract = cluster
            .ledger
            .contract(&ContractId::try_from(id.as_str()).expect("an id"));
        let contract = contract.unwrap_or_else(|| panic!("{name}: contract {id} is missing"));
        assert_eq!(
            i64::try_from(contract.balanced).ok(),
            balanced.as_i64(),
            "{name}: contract {id}"
        );
    }
    let known = vector["contracts"].as_object().map_or(0, Map::len);
    assert_eq!(
        cluster.ledger.contracts(None, None, None).count(),
        known,
        "{name}: number of contracts"
    );
    the_oracle_has_the_same(name, vector, &cluster, &refused);
    if let Some(block) = vector.get("block") {
        the_newest_block_is(name, block, &cluster);
    }
}

/// Checks the signatures that the salts derive from, and then each leaf of the block and its root.
fn the_newest_block_is(name: &str, expected: &Value, cluster: &Cluster) {
    let mut signatures = Vec::new();
    for (_, bytes) in &cluster.log {
        if let Body::Envelopes { envelopes } = Entry::decode(bytes).expect("an entry").body {
            signatures.extend(envelopes.iter().map(|envelope| hex::encode(envelope.signature.0)));
        }
    }

    let ledger = &cluster.ledger;
    let header = &ledger.head().expect("a block").header;
    let mut leaves = Vec::new();
    for leaf in expected["leaves"].as_array().expect("leaves") {
        let asset = leaf["assetId"].as_str().expect("an id").parse().expect("an id");
        let epoch = Epoch::new(leaf["epoch"].as_u64().expect("an epoch")).expect("in range");
        let proof = ledger.proof(&asset, epoch, None).expect("a seal");
        leaves.push(json!({
            "assetId": asset, "epoch": epoch, "digest": proof.seal.digest(), "path": proof.path,
        }));
    }

    let found =
        json!({ "signatures": signatures, "index": header.index, "leaves": leaves, "root": header.root });
    assert!(found == *expected, "{name}: the block is {found}");
}

/// Checks that the oracle derives the same refusals, bookings, seals and counts from the log.
fn the_oracle_has_the_same(name: &str, vector: &Value, cluster: &Cluster, refused: &[&str]) {
    let mut book = Book::default();
    let applied = cluster
        .log
        .iter()
        .map(|(index, bytes)| book.apply(*index, bytes, [0; 32]));
    let answers: Vec<_> = applied.flat_map(|applied| applied.answers).collect();
    let codes: Vec<&str> = answers
        .iter()
        .filter_map(|answered| answered.answer.code())
        .collect();
    assert_eq!(codes, refused, "{name}: what the oracle refuses");
    let oracle = &book.oracle;
    let booked: Vec<Value> = oracle.statements.iter().map(oracle_statement).collect();
    let expected = vector["statements"].as_array().expect("statements");
    assert_eq!(booked, *expected, "{name}: the oracle's statements");
    let mut seals: Vec<&model::Seal> = oracle.seals.iter().collect();
    seals.sort_by_key(|seal| (&seal.asset, seal.epoch, seal.version));
    let seals: Vec<Value> = seals.into_iter().map(oracle_seal).collect();
    let expected = vector["seals"].as_array().expect("seals");
    assert_eq!(seals, *expected, "{name}: the oracle's seals");
    for (id, balanced) in vector["contracts"].as_object().expect("contracts") {
        let counted = i64::try_from(oracle.balanced(id)).expect("in range");
        assert_eq!(json!(counted), *balanced, "{name}: the oracle's contract {id}");
    }
}

fn narrow(figure: i128) -> i64 {
    i64::try_from(figure).expect("in range")
}

fn oracle_statement(s: &model::Statement) -> Value {
    let mut value = json!({
        "from": s.from, "to": s.to, "epoch": s.epoch, "energy": narrow(s.energy), "co2eq": narrow(s.co2),
        "kind": s.kind, "label": s.label,
    });
    if let Some(contract) = &s.contract {
        value["contractId"] = json!(contract);
        value["value"] = json!(s.value.map(narrow));
    }
    if s.back {
        value["back"] = json!(true);
    }
    value
}

fn oracle_seal(s: &model::Seal) -> Value {
    let served = |served: &model::Served| {
        let mut value = json!({ "contractId": served.contract, "energy": narrow(served.energy) });
        if let Some(total) = served.total {
            value["total"] = json!(narrow(total));
        }
        if let Some(reason) = served.reason {
            value["reason"] = json!(reason);
        }
        value
    };
    let mut value = json!({
        "assetId": s.asset, "epoch": s.epoch, "version": s.version, "watermark": s.watermark,
        "residual": narrow(s.residual), "position": narrow(s.position),
        "contracts": s.contracts.iter().map(served).collect::<Vec<_>>(),
    });
    if let Some(standing) = s.standing {
        value["standing"] = json!(narrow(standing));
    }
    value
}

fn batch(call: &str, items: &[Value]) -> Action {
    let (mut assets, mut contracts) = (Vec::new(), Vec::new());
    for item in items {
        let single = call.strip_suffix("Many").expect("a batch");
        match action(single, item.as_object().expect("parameters")) {
            Action::UpsertAsset {
                asset,
                kind,
                rule,
                metadata,
            } => assets.push(AssetUpsert {
                asset,
                kind,
                rule,
                metadata,
                valid_from: None,
            }),
            Action::AddContract {
                terms,
                status,
                priority,
            } => contracts.push(NewContract {
                terms,
                status,
                priority,
            }),
            other => panic!("an item that this test doesn't know: {other:?}"),
        }
    }
    match call {
        "asset.upsertMany" => Action::UpsertAssets { assets },
        _ => Action::AddContracts { contracts },
    }
}

fn action(call: &str, p: &Map<String, Value>) -> Action {
    let text = |key: &str| p.get(key).and_then(Value::as_str).map(str::to_owned);
    let asset =
        |key: &str| AssetId::try_from(text(key).unwrap_or_else(|| panic!("{key} in {p:?}"))).expect("an id");
    let int = |key: &str| {
        p.get(key)
            .map(|v| round_decimal(&v.to_string()).expect("a number"))
    };
    let wh = |key: &str| int(key).map(|n| Wh::new(n).expect("in range"));
    let epoch = |key: &str| {
        p.get(key)
            .map(|v| Epoch::new(v.as_u64().expect("an epoch")).expect("in range"))
    };
    let contract = || ContractId::try_from(text("contractId").expect("a contract")).expect("an id");
    let valid_from = epoch("valid_from");
    let change = |change: Change| match valid_from {
        None => Action::ChangeContract {
            contract: contract(),
            change,
        },
        Some(valid_from) => Action::ChangeContractFrom {
            contract: contract(),
            change,
            valid_from,
        },
    };
    match call {
        "asset.upsert" if valid_from.is_some() => Action::UpsertAssetFrom {
            asset: asset("assetId"),
            kind: text("type"),
            rule: p
                .get("balancerule")
                .map(|rule| serde_json::from_value::<Rule>(rule.clone()).expect("a rule")),
            metadata: Default::default(),
            valid_from: valid_from.expect("it is there"),
        },
        "asset.upsert" => Action::UpsertAsset {
            asset: asset("assetId"),
            kind: text("type"),
            rule: p
                .get("balancerule")
                .map(|rule| serde_json::from_value::<Rule>(rule.clone()).expect("a rule")),
            metadata: Default::default(),
        },
        "contract.add" => Action::AddContract {
            terms: Terms {
                id: contract(),
                asset: asset("assetId"),
                partner: asset("partnerId"),
                direction: Direction::parse(&text("direction").expect("a direction")).expect("a direction"),
                delivery: match text("delivery").map(|d| Delivery::parse(&d).expect("a delivery")) {
                    None => Delivery::AsAvailable,
                    Some(Delivery::Shared { .. }) => Delivery::Shared {
                        share: p.get("share").map(|share| millionths(&share.to_string())),
                    },
                    Some(delivery) => delivery,
                },
                energy: wh("energy").expect("energy"),
                load_min: wh("load_min").unwrap_or_default(),
                load_max: wh("load_max"),
                energy_total: wh("energy_total"),
                valid_from: epoch("valid_from"),
                valid_until: epoch("valid_until"),
                price: MicroCurrency::new(int("price").unwrap_or(0)).expect("in range"),
            },
            status: text("status").map_or(Status::Active, |s| Status::parse(&s).expect("a status")),
            priority: int("priority").unwrap_or(1),
        },
        "contract.suspend" => change(Change::Suspend),
        "contract.activate" => change(Change::Activate),
        "contract.cancel" => change(Change::Cancel),
        "meritorder.set" => Action::SetMeritOrderFrom {
            asset: asset("assetId"),
            contracts: p["mol"]
                .as_array()
                .expect("a list")
                .iter()
                .map(|id| id.as_str().expect("an id").parse().expect("an id"))
                .collect(),
            valid_from: valid_from.expect("an epoch"),
        },
        "balancing.setSettlement" => Action::SetTotals {
            totals: vec![Settlement {
                meter: asset("meterId"),
                epoch: epoch("epoch").expect("an epoch"),
                consumption: wh("drawn").expect("drawn"),
                label: text("label").expect("a label").try_into().expect("a label"),
                co2eq: GramsCo2::new(int("co2eq").unwrap_or(0)).expect("in range"),
                autoseal: None,
            }],
        },
        "balancing.addSettlement" => Action::Settle {
            settlements: vec![Settlement {
                meter: asset("meterId"),
                epoch: epoch("epoch").expect("an epoch"),
                consumption: wh("consumption").expect("consumption"),
                label: text("label").expect("a label").try_into().expect("a label"),
                co2eq: GramsCo2::new(int("co2eq").unwrap_or(0)).expect("in range"),
                autoseal: None,
            }],
        },
        "balancing.seal" => Action::Seal {
            asset: asset("assetId"),
            epoch: epoch("epoch").expect("an epoch"),
        },
        "balancing.correct" => Action::Correct {
            asset: asset("assetId"),
            epoch: epoch("epoch").expect("an epoch"),
        },
        "balancing.sealEpoch" => Action::SealEpoch {
            epoch: epoch("epoch").expect("an epoch"),
            under: p.get("under").map(|_| asset("under")),
        },
        other => panic!("a call that this test doesn't know: {other}"),
    }
}

fn answer(cluster: &Cluster, outcome: &Outcome) -> Value {
    let sealed = |id: &ledger::model::seal::SealRef| {
        let record = cluster
            .ledger
            .seal_record(&id.asset, id.epoch, Some(id.version))
            .expect("a seal that was made");
        seal(&record.seal)
    };
    match outcome {
        Outcome::Refused { refusal } => {
            let mut error = json!({ "error": refusal.code() });
            if let ledger::Refusal::DownstreamOpen { assets, .. } = refusal {
                error["assets"] = json!(assets);
            }
            if let ledger::Refusal::InBatch { item, .. } = refusal {
                error["item"] = json!(item);
            }
            error
        }
        Outcome::Batch { count, .. } => json!({ "accepted": count }),
        Outcome::Asset { .. } | Outcome::Contract { .. } => json!({}),
        Outcome::AssetFrom { valid_from, .. }
        | Outcome::ContractFrom { valid_from, .. }
        | Outcome::MeritOrderFrom { valid_from, .. } => json!({ "valid_from": valid_from }),
        Outcome::Totals { count, .. } => {
            let booked = &cluster.booked[cluster.booked.len() - *count as usize..];
            json!({ "statements": booked.iter().map(statement).collect::<Vec<_>>() })
        }
        Outcome::Settled { .. } => {
            json!({ "statement": statement(cluster.booked.last().expect("one was booked")) })
        }
        Outcome::Sealed { seal, .. } => json!({ "seal": sealed(seal) }),
        Outcome::EpochSealed { seals, held, .. } => {
            let held: Vec<Value> = held
                .iter()
                .map(|h| json!({ "assetId": h.asset, "code": h.refusal.code() }))
                .collect();
            json!({ "seals": seals.iter().map(sealed).collect::<Vec<_>>(), "held": held })
        }
        other => panic!("an outcome that no vector expects: {other:?}"),
    }
}

fn statement(s: &Statement) -> Value {
    let mut value = json!({
        "from": s.from, "to": s.to, "epoch": s.epoch, "energy": s.energy, "co2eq": s.co2eq,
        "kind": s.kind_name(), "label": s.label(),
    });
    if let Some(contract) = s.contract() {
        value["contractId"] = json!(contract);
        value["value"] = json!(s.value());
    }
    if s.back {
        value["back"] = json!(true);
    }
    value
}

/// Parses a share with up to six decimals into millionths.
fn millionths(share: &str) -> u32 {
    let millionths = round_decimal(&format!("{share}e6")).expect("a share");
    millionths.try_into().expect("in range")
}

fn seal(s: &ledger::model::seal::Seal) -> Value {
    let contracts: Vec<Value> = s
        .contracts
        .iter()
        .map(|served| {
            let mut value = json!({ "contractId": served.contract, "energy": served.energy });
            if let Some(total) = served.total {
                value["total"] = json!(total);
            }
            if let Some(reason) = served.reason {
                value["reason"] = json!(reason);
            }
            value
        })
        .collect();
    let mut value = json!({
        "assetId": s.asset, "epoch": s.epoch, "version": s.version, "watermark": s.watermark,
        "residual": s.residual, "position": s.position, "contracts": contracts,
    });
    if let Some(standing) = s.standing {
        value["standing"] = json!(standing);
    }
    value
}

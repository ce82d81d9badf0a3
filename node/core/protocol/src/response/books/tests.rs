//! Checks the types against the responses that `tests/compat` has recorded from each release.

use std::path::Path;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::*;

/// The action and the body of every successful response, with valid values in place of the recordings' placeholders.
fn recorded() -> Vec<(String, Value)> {
    let releases = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../tests/compat");
    let mut responses = Vec::new();
    for release in releases.read_dir().expect("the fixtures") {
        let Ok(text) = std::fs::read_to_string(release.expect("an entry").path().join("client.txt")) else {
            continue;
        };
        let text = text
            .replace("\"<number>\"", "1")
            .replace("<statement>", "1.0")
            // The members of a set must differ.
            .replace("\"<digest>\"]", &format!("\"{}\"]", "1".repeat(64)))
            // The recording of 0.3.0 omits these fields, which differ between runs.
            .replace("\"recorded\":", "\"entry\":1,\"recorded\":")
            .replace("\"incomplete\":", "\"entry\":1,\"recorded_at\":1,\"incomplete\":")
            .replace("<digest>", &"0".repeat(64))
            .replace("<key>", &"0".repeat(64));
        responses.extend(text.split("\n[").filter_map(|step| {
            let (request, response) = step.split_once("\n  = 200 application/json")?;
            let path = request
                .lines()
                .next()?
                .split_once(" /api/")?
                .1
                .split(['?', ' '])
                .next()?;
            let body = response.lines().find_map(|line| line.strip_prefix("  < "))?;
            Some((path.replace('/', "."), serde_json::from_str(body).ok()?))
        }));
    }
    responses
}

/// Whether `new` has everything that `old` has. Defaults may add fields.
fn keeps(new: &Value, old: &Value) -> bool {
    match (new, old) {
        (Value::Object(new), Value::Object(old)) => old
            .iter()
            .all(|(name, old)| new.get(name).is_some_and(|new| keeps(new, old))),
        (Value::Array(new), Value::Array(old)) => {
            new.len() == old.len() && new.iter().zip(old).all(|(new, old)| keeps(new, old))
        }
        _ if new.is_f64() => new.as_f64() == old.as_f64(),
        _ => new == old,
    }
}

fn round_trip<T: DeserializeOwned + Serialize>(body: Value) -> serde_json::Result<Value> {
    serde_json::to_value(T::deserialize(body)?)
}

#[test]
fn responses_of_all_releases_are_read_without_loss() {
    let (mut checked, mut failures) = (0, Vec::new());
    for (action, body) in recorded() {
        let read = match action.as_str() {
            _ if body.get("pending").is_some() => round_trip::<write::Pending>,
            "asset.upsert" => round_trip::<write::Written>,
            "asset.get" => round_trip::<asset::Asset>,
            "contract.add" => round_trip::<contract::WrittenContract>,
            "contract.get" => round_trip::<contract::Contract>,
            "contract.list" => round_trip::<Vec<contract::Contract>>,
            "audit.requestApproval" => round_trip::<audit::Approval>,
            "metering.updateReading" => round_trip::<metering::CounterReading>,
            "balancing.addSettlement" => round_trip::<write::Settled>,
            "balancing.addSettlements" => round_trip::<write::Accepted>,
            "balancing.addRoster" => round_trip::<write::Roster>,
            "balancing.setSettlement" => round_trip::<write::Set>,
            "balancing.setSettlements" => round_trip::<write::SetMany>,
            "balancing.seal" => round_trip::<balance::Sealed>,
            "balancing.sealEpoch" => round_trip::<seal::EpochSealed>,
            "balancing.sealEpochs" => round_trip::<Vec<seal::EpochResult>>,
            "balancing.balance" => round_trip::<balance::AnyBalance>,
            "balancing.latestBalances" => round_trip::<Vec<balance::AnyBalance>>,
            "balancing.journal" => round_trip::<statement::Journal>,
            "balancing.statements" => round_trip::<Vec<statement::Booking>>,
            "balancing.epochs" => round_trip::<Vec<epoch::EpochSummary>>,
            "balancing.epoch" => round_trip::<epoch::EpochFlows>,
            "balancing.course" => round_trip::<Vec<epoch::Exchanged>>,
            "balancing.proof" => round_trip::<proof::SealProof>,
            "market.get" => round_trip::<market::MarketDescription>,
            "market.book" => round_trip::<market::OrderBook>,
            "community.layout" => round_trip::<community::CommunityLayout>,
            "community.runs" => round_trip::<community::RecordedRuns>,
            "community.completeness" => round_trip::<run::Polled<run::Checked>>,
            "community.run" => round_trip::<run::Polled<run::BillingRun>>,
            _ => continue,
        };
        checked += 1;
        match read(body.clone()) {
            Ok(again) if keeps(&again, &body) => {}
            Ok(again) => failures.push(format!("{action}: {body} became {again}")),
            Err(error) => failures.push(format!("{action}: {error} in {body}")),
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    assert!(checked > 250, "only {checked} responses were found");
}

#[test]
fn a_missing_field_is_an_error_instead_of_another_variant() {
    let responses = recorded();
    let without = |action: &str, field: &str| {
        let mut bodies = responses
            .iter()
            .filter(|(name, _)| name == action)
            .map(|(_, body)| body.clone());
        bodies
            .find_map(|mut body| {
                body.as_object_mut()?.remove(field)?;
                Some(body)
            })
            .expect("a response with this field")
    };
    assert!(round_trip::<balance::AnyBalance>(without("balancing.seal", "digest")).is_err());
    assert!(round_trip::<seal::EpochSealed>(without("balancing.sealEpoch", "held")).is_err());
    assert!(round_trip::<epoch::EpochFlows>(without("balancing.epoch", "open")).is_err());
    assert!(round_trip::<contract::Contract>(without("contract.get", "valid_until")).is_err());
    assert!(round_trip::<run::Polled<run::Checked>>(json!({"done": true})).is_err());
}

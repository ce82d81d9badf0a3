//! Parses the response to a write: the log index, and the outcome in the oracle's notation.

use serde_json::{Value, json};

/// The parsed response to an acknowledged write.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WriteResponse {
    /// The log index of the entry, if the response has one.
    pub index: Option<u64>,
    /// The outcome, in the notation of [`crate::oracle::answer::Answer::heard`].
    pub words: String,
    /// The number of booked settlements, if the response has one.
    pub accepted: Option<u64>,
    /// How the response differs from the request, such as a returned contract with other terms.
    pub differs: Option<String>,
}

/// Parses the response to an acknowledged write.
pub fn parse(action: &str, request: &Value, body: &Value) -> WriteResponse {
    let words = match action {
        "balancing.addSettlement" => format_autoseals(std::slice::from_ref(&body["autoseal"])),
        "balancing.addSettlements" => {
            format_autoseals(body["autoseals"].as_array().map_or(&[], Vec::as_slice))
        }
        "balancing.seal" | "balancing.correct" => format!("sealed: {}", format_seal(body)),
        "balancing.sealEpoch" => {
            let list = |name: &str| body[name].as_array().cloned().unwrap_or_default();
            let seals: Vec<String> = list("seals").iter().map(format_seal).collect();
            let held: Vec<String> = list("held")
                .iter()
                .map(|held| format!("{} {}", text(&held["assetId"]), text(&held["code"])))
                .collect();
            format!("sealed: {seals:?}, held: {held:?}")
        }
        "envelope.submit" if !body["pending"].is_null() => {
            let missing = &body["missing"];
            let parties: Vec<&str> = missing["parties"]
                .as_array()
                .into_iter()
                .flatten()
                .map(text)
                .collect();
            match body["valid_from"].as_u64() {
                Some(from) => format!("pending: {parties:?} or from {from}"),
                None => format!("pending: {parties:?} or {} admins", missing["admins"]),
            }
        }
        "audit.approve" => format!("approved: {}", body["approvals"]),
        _ => "done".to_owned(),
    };
    if matches!(action, "asset.upsertMany" | "contract.addMany") {
        return WriteResponse {
            index: body["index"].as_u64(),
            words,
            accepted: None,
            differs: batch_mismatch(action, request, body),
        };
    }
    WriteResponse {
        index: body["index"].as_u64(),
        words,
        // Totals that are sent twice count once.
        accepted: body["accepted"].as_u64().filter(|_| body["unchanged"].is_null()),
        differs: contract_mismatch(action, request, body)
            .or_else(|| autoseal_position_mismatch(request, body)),
    }
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn format_seal(body: &Value) -> String {
    format!(
        "{}/{} v{}",
        text(&body["assetId"]),
        body["epoch"],
        body["version"]
    )
}

/// Formats the outcome of each `autoseal`. Settlements without one are left out.
fn format_autoseals(autoseals: &[Value]) -> String {
    let one = |autoseal: &Value| match &autoseal["error"] {
        Value::Null => format_seal(&autoseal["seal"]),
        error => text(&error["code"]).to_owned(),
    };
    let all: Vec<String> = autoseals
        .iter()
        .filter(|autoseal| !autoseal.is_null())
        .map(one)
        .collect();
    format!("settled: {all:?}")
}

/// Checks that each `autoseal` result has the position of the settlement that requested it.
fn autoseal_position_mismatch(request: &Value, body: &Value) -> Option<String> {
    let actual = body["autoseals"].as_array()?;
    let actual: Vec<&Value> = actual.iter().map(|autoseal| &autoseal["settlement"]).collect();
    let requested = request.as_array()?.iter().enumerate();
    let requested: Vec<usize> = requested
        .filter(|(_, settlement)| !settlement["autoseal"].is_null())
        .map(|(position, _)| position)
        .collect();
    (json!(actual) != json!(requested)).then(|| {
        format!(
            "autoseals are reported for the settlements {}, expected {}",
            json!(actual),
            json!(requested)
        )
    })
}

/// Checks that the response to a batch counts all items, and lists the contract ids in request order.
fn batch_mismatch(action: &str, request: &Value, body: &Value) -> Option<String> {
    let items = request.as_array()?;
    if body["accepted"] != items.len() {
        return Some(format!(
            "accepted is {}, expected {}",
            body["accepted"],
            items.len()
        ));
    }
    let ids = &body["contractIds"];
    let is_listed = |(position, item): (usize, &Value)| match &item["contractId"] {
        Value::Null => ids[position].is_string(),
        id => ids[position] == *id,
    };
    (action == "contract.addMany" && !items.iter().enumerate().all(is_listed))
        .then(|| format!("contractIds is {ids}"))
}

/// Checks that the returned contract is the requested one, and has the status that the action gives it.
fn contract_mismatch(action: &str, request: &Value, body: &Value) -> Option<String> {
    let status = match action {
        "contract.add" => request["status"].as_str().unwrap_or("active"),
        "contract.confirm" | "contract.activate" => "active",
        "contract.suspend" => "suspended",
        "contract.cancel" => "cancelled",
        _ => return None,
    };
    if body["status"] != status {
        return Some(format!("status is {}, expected {status}", body["status"]));
    }
    let requested = request.as_object().into_iter().flatten();
    // The server must fill in a field that was `null` in the request.
    let mut requested = requested.filter(|(name, value)| match value {
        Value::Null => body[*name].is_null(),
        value => body[*name] != **value,
    });
    requested
        .next()
        .map(|(name, value)| format!("{name} is {}, expected {value}", body[name]))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(action: &str, body: &Value) -> String {
        parse(action, &json!({}), body).words
    }

    #[test]
    fn seals_held_assets_and_approvals_are_parsed() {
        let one = json!({"assetId": "a", "epoch": 7, "version": 1, "index": 9});
        assert_eq!(words("balancing.seal", &one), "sealed: a/7 v1");
        assert_eq!(parse("balancing.correct", &json!({}), &one).index, Some(9));
        let epoch = json!({"seals": [one], "held": [{"assetId": "b", "code": "downstream_open"}]});
        let all = "sealed: [\"a/7 v1\"], held: [\"b downstream_open\"]";
        assert_eq!(words("balancing.sealEpoch", &epoch), all);
        assert_eq!(words("audit.approve", &json!({"approvals": 2})), "approved: 2");
        assert_eq!(words("asset.upsert", &json!({"index": 3})), "done");
    }

    #[test]
    fn a_batch_is_answered_with_its_count_and_ids() {
        let requested = json!([{"contractId": "c"}, {}]);
        for (accepted, ids, is_valid) in [
            (2, json!(["c", "generated"]), true),
            (1, json!(["c", "generated"]), false),
            (2, json!(["generated", "c"]), false),
            (2, json!(["c"]), false),
        ] {
            let body = json!({"accepted": accepted, "contractIds": ids});
            assert_eq!(
                parse("contract.addMany", &requested, &body).differs.is_none(),
                is_valid,
                "{body}"
            );
        }
    }

    #[test]
    fn autoseal_outcomes_are_parsed() {
        let (succeeded, failed) = (
            json!({"settlement": 0, "seal": {"assetId": "a", "epoch": 7, "version": 0}}),
            json!({"settlement": 2, "error": {"code": "already_sealed", "message": "x"}}),
        );
        let many = json!({"accepted": 3, "index": 4, "autoseals": [succeeded, failed]});
        let requested = json!([{"autoseal": 0}, {}, {"autoseal": 3}]);
        let parsed = parse("balancing.addSettlements", &requested, &many);
        assert_eq!(parsed.differs, None);
        let others = parse(
            "balancing.addSettlements",
            &json!([{}, {"autoseal": 0}, {"autoseal": 3}]),
            &many,
        );
        assert!(others.differs.is_some());
        assert_eq!(parsed.words, "settled: [\"a/7 v0\", \"already_sealed\"]");
        assert_eq!((parsed.accepted, parsed.index), (Some(3), Some(4)));
        assert_eq!(
            words("balancing.addSettlements", &json!({"accepted": 1})),
            "settled: []"
        );
        let single = json!({"statement": {}, "autoseal": succeeded});
        assert_eq!(words("balancing.addSettlement", &single), "settled: [\"a/7 v0\"]");
        assert_eq!(words("balancing.addSettlement", &json!({})), "settled: []");
    }

    #[test]
    fn the_returned_contract_must_match_the_request() {
        let differs = |action: &str, request: Value, body: Value| parse(action, &request, &body).differs;
        let requested = json!({"contractId": "c", "energy": 5});
        let returned =
            |status: &str| json!({"contractId": "c", "energy": 5, "priority": 1, "status": status});
        assert_eq!(
            differs("contract.add", requested.clone(), returned("active")),
            None
        );
        let proposed = json!({"contractId": "c", "status": "proposed"});
        assert_eq!(
            differs("contract.add", proposed.clone(), returned("proposed")),
            None
        );
        for (action, status) in [
            ("contract.confirm", "active"),
            ("contract.activate", "active"),
            ("contract.suspend", "suspended"),
            ("contract.cancel", "cancelled"),
        ] {
            let request = json!({"contractId": "c"});
            assert_eq!(
                differs(action, request.clone(), returned(status)),
                None,
                "{action}"
            );
            assert!(
                differs(action, request, returned("proposed")).is_some(),
                "{action}"
            );
        }
        assert!(
            differs(
                "contract.add",
                requested,
                json!({"contractId": "c", "energy": 6, "status": "active"})
            )
            .is_some()
        );
        assert!(differs("contract.add", proposed, returned("active")).is_some());
        let without_id = json!({"contractId": null});
        assert_eq!(
            differs("contract.add", without_id.clone(), returned("active")),
            None
        );
        assert!(differs("contract.add", without_id, json!({"status": "active"})).is_some());
    }
}

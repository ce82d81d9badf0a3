//! The protocol's types must read the responses that every release gave.

use protocol::request::{self, balancing, community};
use protocol::response::books::write::Pending;
use protocol::{Call as _, ErrorBody};
use serde::Deserialize as _;
use serde::de::Error as _;
use serde_json::{Value, json};

use super::all_fixtures;
use super::recording::{Recording, Step};

/// Replaces the placeholders of a recording with values of the type that they stand for.
fn unmask(value: &Value) -> Value {
    match value {
        Value::Object(fields) => fields
            .iter()
            .map(|(name, value)| (name.replace("<digest>", &"0".repeat(64)), unmask(value)))
            .collect(),
        // The members of a set must differ.
        Value::Array(items) if items.iter().all(|item| item == "<digest>") => {
            (0..items.len()).map(|at| format!("{at:064x}")).collect()
        }
        Value::Array(items) => items.iter().map(unmask).collect(),
        _ => match value.as_str() {
            Some("<number>") => json!(1),
            Some("<digest>") => json!("0".repeat(64)),
            Some("<key>") => json!("A".repeat(43)),
            Some("<signature>") => json!("A".repeat(86)),
            Some("<token>") => json!("0".repeat(128)),
            Some("<statement>") => json!("1.0"),
            _ => value.clone(),
        },
    }
}

/// Puts back the fields that 0.3.0 sent, but that its recording leaves out because they differ between runs.
fn restore_unrecorded(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            if fields.contains_key("dropped_log_lines") {
                fields.entry("disk_free_bytes").or_insert(json!(1));
            }
            let is_run = fields.contains_key("recorded") || fields.contains_key("content");
            if is_run && fields.contains_key("number") {
                fields.entry("entry").or_insert(json!(1));
            }
            if fields.contains_key("incomplete") {
                fields.entry("entry").or_insert(json!(1));
                fields.entry("recorded_at").or_insert(json!(1));
            }
            fields.values_mut().for_each(restore_unrecorded);
        }
        Value::Array(items) => items.iter_mut().for_each(restore_unrecorded),
        _ => {}
    }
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

/// The step's action and the body of its response. `None` if it calls no action.
fn response(step: &Step) -> Option<(&'static str, Value)> {
    let path = step.target.strip_prefix("/api/")?.split('?').next()?;
    let name = request::find(&path.trim_end_matches('/').replace('/', "."))?.name;
    let mut body = unmask(&step.answer.body);
    restore_unrecorded(&mut body);
    Some((name, body))
}

/// Decodes the step's response, and checks that a successful one loses nothing. `None` if it is not the JSON
/// response of an action.
fn decode(step: &Step) -> Option<serde_json::Result<()>> {
    let (name, body) = response(step)?;
    let is_kept = |again: Value| match keeps(&again, &body) {
        true => Ok(()),
        false => Err(serde_json::Error::custom(format!("{body} became {again}"))),
    };
    Some(match step.answer.head.split_once(' ')? {
        _ if step.method == "HEAD" => return None,
        ("200", "application/json") => match name {
            // A recording masks a bill's encoded statements and terms. `documents` decodes each release's
            // real proofs instead.
            balancing::Bill::NAME => return None,
            community::Invoice::NAME if body.get("format").is_some() => {
                billing::Proof::deserialize(&body).map(drop)
            }
            _ if body.get("pending").is_some() => {
                Pending::deserialize(&body).and_then(|read| is_kept(json!(read)))
            }
            _ => request::reencode(name, &body)?.and_then(is_kept),
        },
        ("200", _) => return None,
        _ => ErrorBody::deserialize(&body).map(drop),
    })
}

#[test]
fn recorded_responses_decode_into_their_types_without_loss() {
    let (mut successes, mut failures) = (0, Vec::new());
    for file in all_fixtures("client.txt") {
        let before = successes;
        for step in Recording::read(&file).steps {
            match decode(&step) {
                Some(Ok(())) => successes += usize::from(step.answer.head.starts_with("200")),
                Some(Err(error)) => failures.push(format!("{} [{}]: {error}", file.display(), step.name)),
                None => {}
            }
        }
        assert!(
            successes > before,
            "no response in {} was decoded",
            file.display()
        );
    }
    assert!(failures.is_empty(), "\n{}", failures.join("\n"));
    assert!(successes > 250, "only {successes} responses were found");
}

#[test]
fn a_missing_field_is_an_error_instead_of_another_variant() {
    let mut responses = Vec::new();
    for file in all_fixtures("client.txt") {
        responses.extend(Recording::read(&file).steps.iter().filter_map(response));
    }
    let decodes = |action: &str, body: &Value| request::reencode(action, body).expect("an action").is_ok();
    for (recorded, field, read_as) in [
        ("balancing.seal", "digest", "balancing.balance"),
        ("balancing.sealEpoch", "held", "balancing.sealEpoch"),
        ("balancing.epoch", "open", "balancing.epoch"),
        ("contract.get", "valid_until", "contract.get"),
    ] {
        let found = responses
            .iter()
            .find(|(name, body)| *name == recorded && body.get(field).is_some());
        let mut body = found.expect("a response with this field").1.clone();
        assert!(decodes(read_as, &body), "{recorded}");
        body.as_object_mut().expect("an object").remove(field);
        assert!(!decodes(read_as, &body), "{recorded} without {field}");
    }
    assert!(!decodes("community.completeness", &json!({"done": true})));
}

//! The protocol's types must read the responses that every release gave.

use protocol::request::{self, balancing, community};
use protocol::{Call as _, ErrorBody};
use serde::Deserialize as _;
use serde_json::{Value, json};

use super::fixtures;
use super::recording::{Recording, Step};

/// Replaces the placeholders of a recording with values of the type that they stand for.
fn unmask(value: &Value) -> Value {
    match value {
        Value::Object(fields) => fields
            .iter()
            .map(|(name, value)| (name.replace("<digest>", &"0".repeat(64)), unmask(value)))
            .collect(),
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

/// Decodes the step's response. `None` if it is not the JSON response of an action.
fn decode(step: &Step) -> Option<serde_json::Result<()>> {
    let path = step.target.strip_prefix("/api/")?.split('?').next()?;
    let name = request::find(&path.trim_end_matches('/').replace('/', "."))?.name;
    let mut body = unmask(&step.answer.body);
    restore_unrecorded(&mut body);
    Some(match step.answer.head.split_once(' ')? {
        _ if step.method == "HEAD" => return None,
        ("200", "application/json") => match name {
            // A recording masks a bill's encoded statements and terms. `documents` decodes each release's real proofs instead.
            balancing::Bill::NAME => return None,
            community::Invoice::NAME if body.get("format").is_some() => {
                billing::Proof::deserialize(&body).map(drop)
            }
            _ => request::reencode(name, &body)?.map(drop),
        },
        ("200", _) => return None,
        _ => ErrorBody::deserialize(&body).map(drop),
    })
}

#[test]
fn recorded_responses_decode_into_their_types() {
    let mut failures = Vec::new();
    for file in fixtures("client.txt") {
        let mut decoded = 0;
        for step in Recording::read(&file).steps {
            match decode(&step) {
                Some(Ok(())) => decoded += 1,
                Some(Err(error)) => failures.push(format!("{} [{}]: {error}", file.display(), step.name)),
                None => {}
            }
        }
        assert!(decoded > 0, "no response in {} was decoded", file.display());
    }
    assert!(failures.is_empty(), "\n{}", failures.join("\n"));
}

//! Compares current responses with recorded ones.

use serde_json::Value;

/// Fails unless `current` has all that was recorded. It may have more fields.
#[track_caller]
pub(crate) fn assert_unchanged(what: &str, recorded: &Value, current: &Value) {
    let found = between("", recorded, current);
    assert!(found.is_empty(), "{what}:\n{}", found.join("\n"));
}

/// Describes each place under `path` where `current` lacks what was recorded.
pub(crate) fn between(path: &str, recorded: &Value, current: &Value) -> Vec<String> {
    let mut found = Vec::new();
    match (recorded, current) {
        (Value::Object(recorded), Value::Object(current)) => {
            for (name, recorded) in recorded {
                let path = format!("{path}.{name}");
                match current.get(name) {
                    Some(current) => found.extend(between(&path, recorded, current)),
                    None => found.push(format!("{path} was {recorded}, and is missing")),
                }
            }
        }
        (Value::Array(recorded), Value::Array(current)) if recorded.len() == current.len() => {
            for (index, (recorded, current)) in recorded.iter().zip(current).enumerate() {
                found.extend(between(&format!("{path}[{index}]"), recorded, current));
            }
        }
        _ if recorded == current => {}
        _ => found.push(format!("{path} was {recorded}, and is {current}")),
    }
    found
}

//! The part of a response that a retry must repeat.

use serde_json::Value;

/// What the outcome of a request determines of its response.
pub(super) fn repeatable_part(action: &str, request: &Value, response: &Value) -> Value {
    if action == "meritorder.set"
        && let Some(listed) = request["mol"].as_array()
        && let Some(order) = response.as_array()
    {
        // The response has all of the owner's contracts, and other clients add some.
        let own = order.iter().filter(|item| listed.contains(&item["contractId"]));
        return own.map(without_version).collect();
    }
    without_volatile_fields(response)
}

/// A merit order shows the figures of each PPA's present version, which a replacement may change between two
/// attempts.
fn without_version(item: &Value) -> Value {
    let mut item = without_volatile_fields(item);
    if let Some(fields) = item.as_object_mut() {
        fields.retain(|name, _| !matches!(name.as_str(), "versionId" | "price" | "energy"));
    }
    item
}

/// A response body without the fields that may differ between nodes that agree: the convenience token, which
/// each node signs itself, the current time, and a contract's note with the commands that it mentions, whose
/// advice depends on that time and on what has been sealed since.
fn without_volatile_fields(body: &Value) -> Value {
    match body {
        Value::Object(fields) => {
            let is_contract = fields.contains_key("partnerId");
            let kept = fields
                .iter()
                .filter(|(name, _)| !matches!(name.as_str(), "seal" | "now"))
                .filter(|(name, _)| !(is_contract && matches!(name.as_str(), "note" | "mentions")));
            let kept = kept.map(|(name, value)| (name.clone(), without_volatile_fields(value)));
            Value::Object(kept.collect())
        }
        Value::Array(items) => items.iter().map(without_volatile_fields).collect(),
        other => other.clone(),
    }
}

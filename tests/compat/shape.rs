//! Normalizes a response for comparison: masks human-readable text and values that differ between runs.
//!
//! Keys, digests, signatures, log indices and times become placeholders such as `<digest>`. Error messages
//! and text that isn't JSON become `<words>`, since programs use codes and fields. Help texts are reduced to
//! their flags, the OpenAPI document to its names, and metrics to names and types.

use phrases::{Says as _, phrase};
use serde_json::{Map, Value, json};

/// The answer's text: JSON, lines of JSON, words, or nothing.
pub(crate) fn of(text: &str) -> Value {
    if text.trim().is_empty() {
        return Value::Null;
    }
    let lines = |_| text.lines().map(serde_json::from_str::<Value>).collect();
    match serde_json::from_str(text).or_else(lines) {
        Ok(value) => value_of("", value),
        Err(_) => json!("<words>"),
    }
}

/// A CSV file without commas in cells, by column: its position and its cells. So columns may be appended, but
/// not moved.
pub(crate) fn table(text: &str) -> Value {
    let rows: Vec<Vec<&str>> = text.lines().map(|line| line.split(',').collect()).collect();
    let names = rows.first().into_iter().flatten().enumerate();
    let column = |(at, name): (usize, &&str)| {
        let is_today = *name == "issued";
        let cells: Vec<&str> = rows[1..]
            .iter()
            .map(|row| if is_today { "<date>" } else { row[at] })
            .collect();
        ((*name).to_owned(), json!([at, cells.join(",")]))
    };
    names.map(column).collect()
}

fn value_of(field: &str, value: Value) -> Value {
    match value {
        // It is null until a check in the background has ended.
        _ if field == "storage_checked_at" => json!("<time or null>"),
        Value::String(_) | Value::Array(_) if WORDS.contains(&field) => json!("<words>"),
        Value::Object(fields) => fields
            .into_iter()
            .map(|(name, value)| {
                let value = value_of(&name, value);
                (text_of("", &name).map_or(name, str::to_owned), value)
            })
            .collect(),
        Value::Array(list) => list.into_iter().map(|value| value_of(field, value)).collect(),
        Value::String(text) => match text_of(field, &text) {
            Some(shape) => json!(shape),
            None => Value::String(text),
        },
        Value::Number(_) if NUMBERS.contains(&field) => json!("<number>"),
        other => other,
    }
}

/// Only which fields there are, and of which kind: of answers that follow the clock.
pub(crate) fn kinds(value: Value) -> Value {
    match value {
        Value::Object(fields) => fields
            .into_iter()
            .map(|(name, value)| (name, kinds(value)))
            .collect(),
        Value::Array(list) => list.into_iter().map(kinds).collect(),
        Value::Number(_) => json!("<number>"),
        other => other,
    }
}

/// Fields whose numbers differ between runs or, as the newest rules do, between builds.
const NUMBERS: &[&str] = &[
    "applied",
    "asOfBlock",
    "as_of",
    "block",
    "committed",
    "created",
    "disk_free_bytes",
    "disk_wait_ms",
    "earlierBlock",
    "entry",
    "expires",
    "iat",
    "index",
    "lag",
    "lag_ms",
    "last_index",
    "leaf_index",
    "memory_free_bytes",
    "newest",
    "now",
    "recorded_at",
    "salt",
    "skew_ms",
    "snapshot",
    "term",
];

/// Fields with words for people.
const WORDS: &[&str] = &[
    "advice",
    "agreement",
    "error",
    "expected",
    "got",
    "known",
    "mentions",
    "message",
    "note",
    "summary",
    "verdict",
];

/// What a text is, if it differs from run to run.
fn text_of(field: &str, text: &str) -> Option<&'static str> {
    let is_hex = text.bytes().all(|byte| byte.is_ascii_hexdigit());
    let is_token = text
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
    let is_statement = || {
        let parts = text.split_once('.');
        parts.is_some_and(|(index, place)| index.parse::<u64>().is_ok() && place.parse::<u64>().is_ok())
    };
    match (field, text.len()) {
        ("auditId", _) => Some("<id>"),
        // Each forwarder draws an id of its own.
        ("label", _) if text.starts_with("measured#1 forwarder ") => Some("<forwarder>"),
        ("invoice" | "proof", _) if text.starts_with(['<', '{']) => Some("<file>"),
        (_, 64) if is_hex => Some("<digest>"),
        (_, 32) if is_hex => Some("<nonce>"),
        (_, 43) if is_token => Some("<key>"),
        (_, 86) if is_token => Some("<signature>"),
        (_, 90..) if is_token => Some("<token>"),
        ("id", _) if is_statement() => Some("<statement>"),
        _ if text.starts_with("127.0.0.1:") => Some("<address>"),
        _ if text.starts_with("-----BEGIN ") || text.starts_with("gridseal:") => Some("<key>"),
        _ => None,
    }
}

/// The flags and subcommands of a help text.
pub(crate) fn flags(help: &str) -> Value {
    let mut found = Map::new();
    let mut commands = false;
    for line in help.lines() {
        if !line.starts_with(' ') {
            commands = line.to_lowercase().says(phrase!("commands")) && line.ends_with(':');
        }
        let words = line
            .split([' ', ',', '[', ']', '='])
            .filter(|word| !word.is_empty());
        if line.starts_with("  ") && (commands || line.trim_start().starts_with('-')) {
            let named = words
                .take_while(|word| commands || word.starts_with('-'))
                .take(if commands { 1 } else { usize::MAX });
            found.extend(named.map(|word| (word.to_owned(), json!(true))));
        }
    }
    Value::Object(found)
}

/// Names and types of the metrics.
pub(crate) fn metrics(text: &str) -> Value {
    let types = text
        .lines()
        .filter_map(|line| line.strip_prefix("# TYPE ")?.split_once(' '));
    types.map(|(name, kind)| (name.to_owned(), json!(kind))).collect()
}

/// Of an OpenAPI document: each action's methods and parameters, each schema's fields.
pub(crate) fn interface(document: &Value) -> Value {
    let empty = Map::new();
    let names = |value: &Value| -> Value {
        let fields = value.as_object().unwrap_or(&empty);
        fields.keys().map(|name| (name.clone(), json!(true))).collect()
    };
    let paths = document["paths"].as_object().expect("paths");
    let actions = paths.iter().flat_map(|(path, methods)| {
        let methods = methods.as_object().expect("methods");
        methods.iter().map(move |(method, action)| {
            let mut parameters =
                names(&action["requestBody"]["content"]["application/json"]["schema"]["properties"]);
            for parameter in action["parameters"].as_array().into_iter().flatten() {
                parameters[parameter["name"].as_str().expect("a name")] = json!(true);
            }
            (format!("{method} {path}"), parameters)
        })
    });
    let schemas = document["components"]["schemas"].as_object().expect("schemas");
    let fields = schemas
        .iter()
        .map(|(name, schema)| (name.clone(), names(&schema["properties"])));
    actions.chain(fields).collect()
}

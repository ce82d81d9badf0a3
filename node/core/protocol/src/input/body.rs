//! Splits a JSON or NDJSON body into the objects that hold parameters.

use std::collections::BTreeMap;

use serde::de::IgnoredAny;

use super::error::InputError;
use super::json::{Json, Malformed};
use super::query;

/// Whether a body declared as a form looks like JSON. curl declares every body as a form by default.
pub(super) fn looks_like_json(body: &[u8]) -> bool {
    matches!(body.trim_ascii_start().first(), Some(b'{' | b'['))
}

pub(super) fn form_is_not_text() -> InputError {
    InputError::Query(query::Malformed {
        name: "the form".to_owned(),
        message: "it is not UTF-8",
    })
}

pub(super) fn object(body: &[u8]) -> Result<BTreeMap<String, Json>, InputError> {
    match Json::parse(body)? {
        Json::Object(fields) => Ok(fields),
        other => Err(unexpected("body", &other, "a JSON object")),
    }
}

fn unexpected(field: impl Into<String>, got: &Json, expected: &str) -> InputError {
    let got = format!("{} ({})", got.kind(), got.excerpt());
    InputError::invalid(field.into(), got, expected)
}

pub(super) fn items(body: &[u8]) -> Result<Vec<BTreeMap<String, Json>>, InputError> {
    let parsed = Json::parse(body).map_err(|mut error| {
        if has_trailing_text(body) {
            error.0 += "; for one object per line, use the Content-Type application/x-ndjson";
        }
        error
    })?;
    let items = match parsed {
        Json::List(items) => items,
        other => {
            let expected = "a JSON array of objects, or NDJSON (application/x-ndjson)";
            return Err(unexpected("body", &other, expected));
        }
    };
    items
        .into_iter()
        .enumerate()
        .map(|(i, item)| match item {
            Json::Object(fields) => Ok(fields),
            other => Err(unexpected(format!("[{i}]"), &other, "a JSON object")),
        })
        .collect()
}

pub(super) fn lines(body: &[u8]) -> Result<Vec<BTreeMap<String, Json>>, InputError> {
    let mut items = Vec::new();
    for (number, line) in body.split(|byte| *byte == b'\n').enumerate() {
        if line.trim_ascii().is_empty() {
            continue;
        }
        let json =
            Json::parse(line).map_err(|error| Malformed(format!("line {}: {}", number + 1, error.0)))?;
        let Json::Object(fields) = json else {
            let field = format!("[{}]", items.len());
            return Err(unexpected(field, &json, "one JSON object per line"));
        };
        items.push(fields);
    }
    Ok(items)
}

/// Whether a complete JSON value is followed by more than whitespace.
fn has_trailing_text(body: &[u8]) -> bool {
    let body = body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(body);
    let mut values = serde_json::Deserializer::from_slice(body).into_iter::<IgnoredAny>();
    matches!(values.next(), Some(Ok(_))) && values.next().is_some()
}

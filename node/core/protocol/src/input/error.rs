//! The errors that a request's form alone causes, whatever the ledger's state.

use serde_json::{Map, Value, json};

use super::json;
use super::query::{self, FORM};
use super::suggest::nearest;

/// Why a request is invalid. `field` names a parameter, `got` is what the client sent, and `expected`
/// describes a valid value.
#[derive(Debug, thiserror::Error)]
#[allow(
    missing_docs,
    reason = "the variants share the fields that are described above"
)]
pub enum InputError {
    /// The action doesn't accept the body's Content-Type.
    #[error("{}", media_type_message(.got, .expected))]
    MediaType { got: String, expected: &'static str },
    /// The body is not valid JSON.
    #[error("the body is not valid JSON: {0}")]
    Json(#[from] json::Malformed),
    /// The query or form is malformed.
    #[error(transparent)]
    Query(#[from] query::Malformed),
    /// The batch has too many items.
    #[error("the batch has {count} items; at most {limit} are accepted at once")]
    BatchTooLarge { count: usize, limit: usize },
    /// A required parameter is missing.
    #[error("{field} is missing; expected {expected}")]
    Missing { field: String, expected: String },
    /// A parameter has the wrong type or form.
    #[error("{field} is {got}; expected {expected}")]
    Invalid {
        field: String,
        got: String,
        expected: String,
    },
    /// A number is too small or too large.
    #[error("{field} is {got}; expected {expected}")]
    OutOfRange {
        field: String,
        got: String,
        expected: String,
    },
    /// The action has no such parameter.
    #[error("{field} is not a parameter of this action; {}", parameter_hint(.field, .known))]
    Unknown { field: String, known: Vec<&'static str> },
}

impl InputError {
    /// The error for a missing parameter.
    pub fn missing(field: impl Into<String>, expected: impl Into<String>) -> InputError {
        let field = field.into();
        let expected = expected.into();
        InputError::Missing { field, expected }
    }

    /// The error for an invalid parameter.
    pub fn invalid(field: impl Into<String>, got: String, expected: impl Into<String>) -> InputError {
        let field = field.into();
        let expected = expected.into();
        InputError::Invalid { field, got, expected }
    }

    /// The error for an invalid binary value, of which only the length is reported.
    pub fn invalid_bytes(field: &str, bytes: &[u8], expected: impl Into<String>) -> InputError {
        InputError::invalid(field, format!("{} bytes", bytes.len()), expected)
    }

    /// The HTTP status and the error code.
    pub fn status(&self) -> (u16, &'static str) {
        match self {
            InputError::Json(_) => (400, "malformed_json"),
            InputError::Query(_) => (400, "malformed_query"),
            InputError::BatchTooLarge { .. } => (413, "batch_too_large"),
            InputError::MediaType { .. } => (415, "unsupported_media_type"),
            InputError::Missing { .. } => (422, "missing_parameter"),
            InputError::Invalid { .. } => (422, "invalid_parameter"),
            InputError::OutOfRange { .. } => (422, "out_of_range"),
            InputError::Unknown { .. } => (422, "unknown_parameter"),
        }
    }

    /// The fields of the error body besides `code` and `message`.
    pub fn data(&self) -> Map<String, Value> {
        let data = match self {
            InputError::Json(_) => json!({}),
            InputError::BatchTooLarge { limit, .. } => json!({ "limit": limit }),
            InputError::MediaType { got, expected } => json!({ "got": got, "expected": expected }),
            InputError::Query(malformed) => json!({ "field": malformed.name }),
            InputError::Missing { field, expected } => json!({ "field": field, "expected": expected }),
            InputError::Invalid { field, got, expected }
            | InputError::OutOfRange { field, got, expected } => {
                json!({ "field": field, "got": got, "expected": expected })
            }
            InputError::Unknown { field, known } => match suggestion(field, known) {
                Some(hint) => json!({ "field": field, "known": known, "hint": hint }),
                None => json!({ "field": field, "known": known }),
            },
        };
        data.as_object().cloned().unwrap_or_default()
    }
}

fn parameter_hint(field: &str, known: &[&'static str]) -> String {
    match suggestion(field, known) {
        Some(name) => format!("did you mean {name}? It has {}", known.join(", ")),
        None if known.is_empty() => "it has none".to_owned(),
        None => format!("it has {}", known.join(", ")),
    }
}

fn media_type_message(got: &str, expected: &str) -> String {
    if got.starts_with(FORM) {
        format!(
            "the body came as a form ({FORM}, curl's default); expected {expected} in the header Content-Type"
        )
    } else {
        format!("the body is {got}, expected {expected}")
    }
}

fn suggestion(field: &str, known: &[&'static str]) -> Option<&'static str> {
    let name = field.rsplit("].").next().unwrap_or_default();
    nearest(name, known.iter().copied(), 2)
}

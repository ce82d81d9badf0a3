//! The body of an error response.

use causes::Command;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// The response to a request that failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Error")]
pub struct ErrorBody {
    /// What went wrong.
    pub error: ErrorDetail,
    /// EAF's own error string, where EAF had one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub err: Option<String>,
    /// The ledger's time, in Unix milliseconds.
    pub now: u64,
}

/// Why a request, or a part of it, was refused.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct ErrorDetail {
    /// The kind of error, for programs. A code never changes.
    pub code: String,
    /// The explanation, for people.
    pub message: String,
    /// The commands in `message`, each as its arguments after `gridseal`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<Vec<String>>")]
    pub mentions: Vec<Command>,
    /// The parameter at fault, such as `epoch` or `[3].meterId`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub field: Option<String>,
    /// An excerpt of the invalid value.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub got: Option<String>,
    /// What a valid value looks like.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub expected: Option<String>,
    /// The seconds to wait before a retry.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub retry_after: Option<u64>,
    /// The fields that depend on the code, such as the `assetId` of `unknown_asset`.
    #[serde(flatten)]
    pub data: Map<String, Value>,
}

impl ErrorDetail {
    /// Creates an error from all its further fields, of which `field`, `got` and `expected` must be strings.
    pub fn new(code: &str, message: String, mut data: Map<String, Value>) -> ErrorDetail {
        let mut take = |name| Some(data.remove(name)?.as_str()?.to_owned());
        ErrorDetail {
            code: code.to_owned(),
            message,
            mentions: Vec::new(),
            field: take("field"),
            got: take("got"),
            expected: take("expected"),
            retry_after: None,
            data,
        }
    }
}

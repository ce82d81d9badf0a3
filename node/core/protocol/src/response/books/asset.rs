//! Assets and their balancing rules.

use ledger::model::balancing_rule::Rule;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::response::Object;

/// An asset, with any other fields that it was given.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Asset {
    // First, so that the fields below win over metadata of the same name.
    #[serde(flatten)]
    pub metadata: Object,
    #[serde(rename = "assetId")]
    pub id: String,
    #[serde(deserialize_with = "Option::deserialize")]
    pub r#type: Option<String>,
    #[schemars(with = "RuleSchema")]
    pub balancerule: Rule,
}

#[derive(JsonSchema)]
#[expect(dead_code, reason = "schema only")]
#[schemars(inline)]
struct RuleSchema {
    #[serde(skip_serializing_if = "Option::is_none")]
    from: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    to: Option<String>,
}

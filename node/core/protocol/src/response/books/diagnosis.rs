//! Why an asset's PPAs may have delivered another amount than its owner expects.

use causes::{Command, Message};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What a node found out about one PPA. No proof covers it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[doc(hidden)]
pub struct Diagnosis {
    pub contract_id: String,
    pub causes: Vec<Cause>,
    /// Whether the PPA is active in some epoch of the period.
    pub active: bool,
    /// The period's epochs before this one have ended, and were checked for missing values. Absent if the
    /// bill isn't for payment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub checked_before: Option<u64>,
}

/// One reason why a PPA may have delivered another amount than expected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
#[doc(hidden)]
pub struct Cause {
    /// `missing_values`, `estimated_values`, `cleared_values`, `values_unchecked`, `awaits_approval`,
    /// `proposed`, `cap_has_room`, `cap_unchecked`, `cap_out_of_order`, `excess_shares`, `split_pool`,
    /// `firm_unsealed`, `firm_without_start`, `cap_used_up`,
    /// `only_zeros` or `dates`. More may be added.
    pub code: String,
    /// Whether it needs a remedy. Otherwise it may be intended.
    pub warning: bool,
    /// The cause in words, with any remedy.
    pub message: String,
    /// The commands in `message`, each as its arguments after `gridseal`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<Vec<String>>")]
    pub mentions: Vec<Command>,
}

impl Cause {
    pub fn warning(code: &str, message: impl Into<Message>) -> Cause {
        let Message { text, mentions } = message.into();
        Cause {
            code: code.to_owned(),
            warning: true,
            message: text,
            mentions,
        }
    }

    pub fn note(code: &str, message: impl Into<Message>) -> Cause {
        Cause {
            warning: false,
            ..Cause::warning(code, message)
        }
    }
}

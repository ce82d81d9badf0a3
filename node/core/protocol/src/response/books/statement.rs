//! Statements and journals.

use std::ops::Not;

use ledger::model::statement::KindName;
use ledger::{Statement, StatementId};
use schemars::JsonSchema;
use serde::de::{Error as _, Unexpected};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::response::Text;

/// A statement: energy in Wh that one asset delivered to another in an epoch.
// A response may have a million of these, so they are not converted to a `Value` first. The fields are
// declared in the order of their names, as a `Value` would write them.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename = "Statement", rename_all = "camelCase")]
pub struct Booking {
    /// In a list of late statements: the asset for which it is late.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub asset_id: Option<Text>,
    /// Whether the statement reverses an excess of another one, and so runs in the opposite direction.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub back: bool,
    pub co2eq: i64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub contract_id: Option<Text>,
    #[schemars(range(min = 0))]
    pub energy: i64,
    pub epoch: u64,
    pub from: Text,
    /// The log index of the entry that booked the statement, and its position in that entry.
    #[serde(serialize_with = "as_text", deserialize_with = "from_text")]
    #[schemars(with = "String")]
    pub id: StatementId,
    /// Whether the other side is the asset's upstream.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub is_upstream: Option<bool>,
    #[schemars(with = "String", extend("enum" = KindName::ALL))]
    pub kind: Text,
    pub label: Text,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub meter: Option<Text>,
    /// Whether a seal covers the statement.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sealed: Option<bool>,
    /// The start of the statement's epoch, in Unix milliseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time: Option<u64>,
    pub to: Text,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value: Option<i64>,
}

/// An asset's statements in an epoch. The newest seal covers the first `watermark` of them.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Journal {
    pub statements: Vec<Booking>,
    #[serde(deserialize_with = "Option::deserialize")]
    pub version: Option<u32>,
    pub watermark: u64,
}

/// The metered statements of some meters in an epoch, in booking order.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct MeteredEpoch {
    pub epoch: u64,
    pub statements: Vec<MeteredAmount>,
}

/// What a statement adds to a meter's total under a label.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct MeteredAmount {
    /// The CO2 in grams, negated if the meter is the sender.
    pub co2eq: i64,
    /// The energy in Wh, negated if the meter is the sender: it fed in, or a value that it drew is reversed.
    pub drawn: i64,
    pub label: Text,
    pub meter: Text,
}

impl MeteredEpoch {
    /// Lists those of the statements that are metered.
    #[doc(hidden)]
    #[must_use]
    pub fn new(epoch: u64, statements: &[Statement]) -> MeteredEpoch {
        let amount = |statement: &Statement| {
            let meter = statement.meter()?;
            let sign = if *meter == statement.to { 1 } else { -1 };
            Some(MeteredAmount {
                co2eq: sign * statement.co2eq.get(),
                drawn: sign * statement.energy.get(),
                label: statement.label().into(),
                meter: meter.as_str().into(),
            })
        };
        let statements = statements.iter().filter_map(amount).collect();
        MeteredEpoch { epoch, statements }
    }
}

fn as_text<S: Serializer>(id: &StatementId, out: S) -> Result<S::Ok, S::Error> {
    out.collect_str(id)
}

fn from_text<'de, D: Deserializer<'de>>(from: D) -> Result<StatementId, D::Error> {
    let text = Text::deserialize(from)?;
    let id = text.split_once('.').and_then(|(index, position)| {
        Some(StatementId {
            index: index.parse().ok()?,
            position: position.parse().ok()?,
        })
    });
    id.ok_or_else(|| D::Error::invalid_value(Unexpected::Str(&text), &"a statement id such as 17.0"))
}

//! Meter readings and tariffs.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::response::Sum;

/// A reading of a meter's register.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CounterReading {
    #[serde(rename = "meterId")]
    pub meter: String,
    pub time: u64,
    pub reading: i64,
    /// The total consumption since the first reading, in Wh.
    pub virtual_0: Sum,
    /// The daytime part of `virtual_0`, in Wh.
    pub virtual_1: i64,
    /// The night-time part of `virtual_0`, in Wh.
    pub virtual_2: i64,
    /// The consumption since the previous reading, in Wh.
    pub consumption: i64,
    pub co2eq: i64,
    pub processed: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub index: Option<u64>,
    /// Why the submitted reading was ignored. The other fields then describe the last one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<Ignored>,
}

/// Why a reading changed nothing: it is the last one again, it isn't newer than that, or it is newer but
/// lower.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(inline)]
pub enum Ignored {
    Repeated,
    NotNewer,
    Lower,
}

/// A generated quarter-hour of the demonstration meter.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "Reading")]
pub struct DemoReading {
    pub meter_id: String,
    pub time: u64,
    pub epoch: u64,
    pub consumption: i64,
    pub reading: i64,
    pub processed: bool,
}

/// A consumption in Wh, split into day (`virtual_1`) and night (`virtual_2`).
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Tariffs {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub virtual_1: Option<Sum>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub virtual_2: Option<Sum>,
    pub co2eq: Sum,
}

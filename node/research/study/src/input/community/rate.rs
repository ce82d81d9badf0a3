//! A price or CO2 intensity that is constant or follows a series: `"30 ct"`, or
//! `{ series = "spot", times = "119 %", plus = "3 ct" }`.

use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Deserializer};
use toml::Value;

use crate::input::quantity::Factor;

/// `series × times + plus`, or only `plus`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Rate<T> {
    pub(crate) series: Option<String>,
    pub(crate) times: Factor,
    pub(crate) plus: T,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Formula<T> {
    series: String,
    #[serde(default)]
    times: Factor,
    #[serde(default)]
    plus: T,
}

impl<'de, T: DeserializeOwned + Default> Deserialize<'de> for Rate<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let value = Value::deserialize(deserializer)?;
        if value.is_table() {
            let Formula { series, times, plus } =
                Formula::deserialize(value).map_err(|error| D::Error::custom(error.message()))?;
            return Ok(Self {
                series: Some(series),
                times,
                plus,
            });
        }
        let is_name = value
            .as_str()
            .is_some_and(|text| text.starts_with(char::is_alphabetic));
        let hint = if is_name {
            ". For values from a file, add a [[series]] with name, path, column and unit, and write { series = \"NAME\" }"
        } else {
            ""
        };
        let plus =
            T::deserialize(value).map_err(|error| D::Error::custom(format!("{}{hint}", error.message())))?;
        Ok(Self {
            plus,
            ..Self::default()
        })
    }
}

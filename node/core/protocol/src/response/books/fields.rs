//! Reads an object whose type depends on the fields that it has.
//!
//! Serde's untagged enums and flattened options discard errors, so they would take a malformed seal for an
//! open balance.

use serde::Deserialize;
use serde::de::{DeserializeOwned, Error};
use serde_json::Value;

use crate::response::Object;

#[derive(Deserialize)]
#[serde(transparent)]
pub(super) struct Fields(Object);

impl Fields {
    pub(super) fn has_any(&self, names: &[&str]) -> bool {
        names.iter().any(|name| self.0.contains_key(*name))
    }

    pub(super) fn peek<T: DeserializeOwned, E: Error>(&self) -> Result<T, E> {
        T::deserialize(&self.0).map_err(E::custom)
    }

    pub(super) fn parse<T: DeserializeOwned, E: Error>(self) -> Result<T, E> {
        T::deserialize(Value::Object(self.0)).map_err(E::custom)
    }

    /// Parses an optional group of fields, which must be complete if one of `names` is present.
    pub(super) fn parse_if_any<T: DeserializeOwned, E: Error>(self, names: &[&str]) -> Result<Option<T>, E> {
        self.has_any(names).then(|| self.parse()).transpose()
    }
}

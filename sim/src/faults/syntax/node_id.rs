//! Reads and writes the fields that name nodes, each as an id or as `"leader"`.

use std::fmt;

use serde::de::{self, Unexpected};
use serde::{Deserialize, Deserializer};

use crate::faults::Target;

impl Target {
    /// The value of a field in a scenario file.
    pub(super) fn to_toml(self) -> String {
        match self {
            Target::Node(id) => id.to_string(),
            Target::Leader => "\"leader\"".to_owned(),
        }
    }
}

impl<'de> Deserialize<'de> for Target {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Visitor;
        impl de::Visitor<'_> for Visitor {
            type Value = Target;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a node id or \"leader\"")
            }

            fn visit_i64<E: de::Error>(self, id: i64) -> Result<Target, E> {
                let id = u64::try_from(id).map_err(|_| E::invalid_value(Unexpected::Signed(id), &self))?;
                Ok(Target::Node(id))
            }

            fn visit_u64<E: de::Error>(self, id: u64) -> Result<Target, E> {
                Ok(Target::Node(id))
            }

            fn visit_str<E: de::Error>(self, text: &str) -> Result<Target, E> {
                match text {
                    "leader" => Ok(Target::Leader),
                    _ => Err(E::invalid_value(Unexpected::Str(text), &self)),
                }
            }
        }
        deserializer.deserialize_any(Visitor)
    }
}

//! Deserializes the fields that name nodes, each as an id or as `"leader"`.

use std::fmt;

use serde::de::{self, Unexpected};
use serde::{Deserialize, Deserializer};

use crate::faults::LEADER;

struct NodeId(u64);

impl<'de> Deserialize<'de> for NodeId {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Visitor;
        impl de::Visitor<'_> for Visitor {
            type Value = u64;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a node id or \"leader\"")
            }

            fn visit_i64<E: de::Error>(self, id: i64) -> Result<u64, E> {
                u64::try_from(id).map_err(|_| E::invalid_value(Unexpected::Signed(id), &self))
            }

            fn visit_u64<E: de::Error>(self, id: u64) -> Result<u64, E> {
                match id {
                    LEADER => Err(E::invalid_value(Unexpected::Unsigned(id), &self)),
                    id => Ok(id),
                }
            }

            fn visit_str<E: de::Error>(self, text: &str) -> Result<u64, E> {
                match text {
                    "leader" => Ok(LEADER),
                    _ => Err(E::invalid_value(Unexpected::Str(text), &self)),
                }
            }
        }
        deserializer.deserialize_any(Visitor).map(NodeId)
    }
}

pub(super) fn one<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<u64>, D::Error> {
    Ok(Option::<NodeId>::deserialize(deserializer)?.map(|node| node.0))
}

pub(super) fn list<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Vec<u64>>, D::Error> {
    let nodes = Option::<Vec<NodeId>>::deserialize(deserializer)?;
    Ok(nodes.map(|nodes| nodes.iter().map(|node| node.0).collect()))
}

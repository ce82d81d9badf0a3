//! How a fault names nodes.
//!
//! Faults are generic over that. A user names each node by a [`Target`], and whatever injects a fault gets
//! only ids, so that it can't mistake an unknown leader for a node.

use std::collections::BTreeSet;
use std::fmt;

use serde::de::{self, Unexpected};
use serde::{Deserialize, Deserializer};

/// A node, or whichever node leads when the fault is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Target {
    /// The node with this id.
    Node(u64),
    /// The leader, which isn't known in advance.
    Leader,
}

impl Target {
    /// The node's id, unless this is the leader.
    pub fn id(self) -> Option<u64> {
        match self {
            Target::Node(id) => Some(id),
            Target::Leader => None,
        }
    }

    /// The value of a field in a scenario file.
    pub fn to_toml(self) -> String {
        match self {
            Target::Node(id) => id.to_string(),
            Target::Leader => "\"leader\"".to_owned(),
        }
    }

    /// One side of a partition, as a trace words it.
    pub fn list(side: &BTreeSet<Target>) -> String {
        Vec::from_iter(side.iter().map(Target::to_string)).join(" ")
    }
}

impl From<u64> for Target {
    fn from(id: u64) -> Self {
        Target::Node(id)
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Target::Node(id) => write!(f, "n{id}"),
            Target::Leader => f.write_str("the leader"),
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

/// What stands for a node in a fault: its id, or a [`Target`].
pub trait NodeRef: Copy + Ord + Into<Target> {}

impl NodeRef for u64 {}
impl NodeRef for Target {}

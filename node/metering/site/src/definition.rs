//! What a register measures, and where its readings come from.

use serde::{Deserialize, Serialize};

/// What a register measures. Its meter and label identify it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Definition {
    /// The meter's id in the ledger.
    pub meter: String,
    /// The label of its totals.
    pub label: String,
    /// Whether it counts energy that is fed in.
    pub is_fed_in: bool,
    /// The highest plausible power.
    pub max_watts: u64,
}

impl Definition {
    /// The sign of its totals.
    pub(crate) fn sign(&self) -> i64 {
        if self.is_fed_in { -1 } else { 1 }
    }
}

/// Where a register's readings come from. Those of different sources can't be compared.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Source {
    /// The topic of its messages.
    pub topic: String,
    /// `None` if the whole payload is the number.
    pub path: Option<String>,
    /// The unit of the number.
    pub unit: String,
}

impl Source {
    /// What identifies the device's register, whichever unit it is taken to have.
    pub(crate) fn place(&self) -> (&str, Option<&str>) {
        (&self.topic, self.path.as_deref())
    }
}

/// What a folder knows about a register's source.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Origin {
    /// The register is new, or was recorded by a release that didn't remember sources.
    Unknown,
    Reads(Source),
    /// Another register has read its source since, or may have.
    Lost,
}

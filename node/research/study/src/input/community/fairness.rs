//! The `[fairness]` block.

use market::fairness::MAX_EXACT_MEMBERS;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use toml::Value;

use super::Community;
use crate::CommunityError;

/// Asks for the bills to be compared with Shapley values.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct FairnessBlock {
    pub(crate) shapley: Method,
}

/// How Shapley values are computed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Method {
    Exact,
    Sampled(Sampling),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Sampling {
    pub(crate) samples: u64,
    #[serde(default)]
    pub(crate) seed: u64,
}

const SAMPLED: &str = "{ samples = 2000, seed = 1 }";

impl<'de> Deserialize<'de> for Method {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        match Value::deserialize(deserializer)? {
            Value::String(text) if text == "exact" => Ok(Self::Exact),
            value => Sampling::deserialize(value).map(Self::Sampled).map_err(|_| {
                D::Error::custom(format!("`shapley` is invalid; expected \"exact\" or {SAMPLED}"))
            }),
        }
    }
}

impl Community {
    /// Refuses terms under which a coalition's cost would depend on prices or agreements between its members.
    pub(super) fn check_fairness(&self) -> Result<(), CommunityError> {
        let Some(fairness) = self.fairness else {
            return Ok(());
        };
        let count = self.member.len();
        if fairness.shapley == Method::Exact && count > MAX_EXACT_MEMBERS {
            let message = format!(
                "exact Shapley values are limited to {MAX_EXACT_MEMBERS} members, and there are {count}; write shapley = {SAMPLED}"
            );
            return Err(CommunityError::about("shapley", message));
        }
        let term = if self.sharing_vat() || self.ppa.iter().any(|ppa| ppa.vat) {
            "VAT on prices between members (`vat = true`)"
        } else if self.ppa.iter().any(|ppa| ppa.grid_community.is_some()) {
            "an agreement's own `grid_community`"
        } else {
            return Ok(());
        };
        let message = format!("Shapley values can't account for {term}; remove that or [fairness]");
        Err(CommunityError::about("shapley", message))
    }
}

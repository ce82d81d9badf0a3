//! The balancing rule: the upstreams from which an asset draws a deficit and to which it delivers a surplus.
//!
//! The edges `a → rule.from` and `a → rule.to` form a directed acyclic graph that ends at the root.

use crate::base::canonical::canonical_struct;
use crate::base::id::{AssetId, ROOT};
use serde::{Deserialize, Serialize};

/// An asset's two upstreams; a missing one is the root.
///
/// An explicit root differs from a missing upstream when a settlement is booked
/// ([`crate::model::settlement`]): a meter with `to: root` produces, a meter without a rule consumes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rule {
    /// The upstream that covers a deficit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<AssetId>,
    /// The upstream that takes a surplus.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<AssetId>,
}

canonical_struct!(Rule { from, to });

impl Rule {
    /// The upstream that covers a deficit; the root by default.
    pub fn upstream_from(&self) -> AssetId {
        self.from.clone().unwrap_or_else(|| ROOT.clone())
    }

    /// The upstream that takes a surplus; the root by default.
    pub fn upstream_to(&self) -> AssetId {
        self.to.clone().unwrap_or_else(|| ROOT.clone())
    }
}

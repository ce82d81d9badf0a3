//! The items of asset and contract batches.

use crate::base::canonical::canonical_struct;
use crate::base::units::Epoch;
use crate::model::asset::AssetId;
use crate::model::balancing_rule::Rule;
use crate::model::contract::{Status, Terms};
use std::collections::BTreeMap;

/// The creation or update of one asset.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AssetUpsert {
    /// The asset.
    pub asset: AssetId,
    /// The asset's type; `None` keeps the current one.
    pub kind: Option<String>,
    /// The asset's rule; `None` keeps the current one.
    pub rule: Option<Rule>,
    /// The fields to merge into the asset's metadata: name → JSON text.
    pub metadata: BTreeMap<String, String>,
    /// The first epoch that the rule applies to. Needs rules 2.
    pub valid_from: Option<Epoch>,
}

canonical_struct!(AssetUpsert {
    asset,
    kind,
    rule,
    metadata,
    valid_from
});

/// The creation of one contract.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewContract {
    /// The contract's terms.
    pub terms: Terms,
    /// The contract's initial status.
    pub status: Status,
    /// The contract's priority in the merit order.
    pub priority: i64,
}

canonical_struct!(NewContract {
    terms,
    status,
    priority
});

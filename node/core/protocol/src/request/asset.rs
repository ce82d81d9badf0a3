//! The `asset` service: assets and their balancing rules.

use serde::Serialize;
use serde_json::Value;

use super::common::{ASSET, OFFSET, TERMS_EPOCH, VALID_FROM};
use crate::response::books::{asset, write};

shared! {
    ASSET_LIMIT = ("limit", LIMIT, "maximum number of assets, in id order; default 1000, at most 10000");
}

request! {
    /// Creates or updates an asset. Its rule is replaced only if one is given. Any other field is stored as
    /// metadata (4 KiB in all) and merged.
    Upsert = "asset.upsert" [Write, OpenFields] -> write::Written;
    required {
        asset_id: String = ASSET,
    }
    optional {
        kind: String = ("type", TEXT, "EAF's type, e.g. `balance`, `meter`"),
        balancerule: Rule = ("balancerule", RULE, "the assets that it draws a deficit from and delivers a surplus to"),
        valid_from: u64 = VALID_FROM,
    }
    others { metadata }
}

batch! {
    /// Creates or updates assets in the order given, all or none. Each item is as for asset.upsert.
    UpsertMany(Upsert) = "asset.upsertMany" [OpenItems] -> write::AcceptedItems;
}

request! {
    /// An asset with its rule and its other fields.
    Get = "asset.get" [Read] -> asset::Asset;
    required {
        asset_id: String = ASSET,
    }
    optional {
        kind: String = ("type", TEXT, "only if it is of this type"),
        epoch: u64 = TERMS_EPOCH,
    }
}

request! {
    /// The assets whose id is `q`, or matches it as a regular expression, and that have the type.
    Find = "asset.find" [Read] -> Vec<asset::Asset>;
    optional {
        q: String = ("q", STRING, "an exact id, or a regular expression (linear-time syntax: no look-around)"),
        kind: String = ("type", TEXT, "only of this type"),
        limit: usize = ASSET_LIMIT,
        offset: usize = OFFSET,
    }
}

request! {
    /// The assets that match a Mongo query, in this subset: equality, `$or`, `$and`, `$in`, `$ne`, `$exists`,
    /// `$regex`, dotted paths.
    Query = "asset.query" [Read] -> Vec<asset::Asset>;
    required {
        q: Value = ("q", QUERY, "the query, e.g. `q[$or][0][balancerule.to]=g`"),
    }
    optional {
        limit: usize = ASSET_LIMIT,
        offset: usize = OFFSET,
    }
}

/// An asset's balancing rule.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Rule {
    /// The asset that covers a deficit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// The asset that takes a surplus.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
}

impl Rule {
    /// Draws a deficit from `upstream`, as a consumer does.
    pub fn draws_from(upstream: &str) -> Self {
        Self {
            from: Some(upstream.to_owned()),
            to: None,
        }
    }

    /// Delivers a surplus to `upstream`, as a producer does.
    pub fn delivers_to(upstream: &str) -> Self {
        Self {
            from: None,
            to: Some(upstream.to_owned()),
        }
    }

    /// Uses one upstream for both directions.
    pub fn both(upstream: &str) -> Self {
        Self {
            from: Some(upstream.to_owned()),
            to: Some(upstream.to_owned()),
        }
    }
}

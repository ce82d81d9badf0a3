//! The `meritorder` service: the order in which contracts are served.

use super::common::{ASSET, LIMIT, OFFSET, TERMS_EPOCH, VALID_FROM};
use crate::response::books::contract;

request! {
    /// An asset's own contracts in the order they are served, whatever their status.
    Get = "meritorder.get" [Read] -> Vec<contract::Contract>;
    required {
        asset_id: String = ASSET,
    }
    optional {
        epoch: u64 = TERMS_EPOCH,
        offset: usize = OFFSET,
        limit: usize = LIMIT,
    }
}

request! {
    /// Gives the listed contracts of an asset the priorities 1, 2, 3…; contracts not listed keep theirs. It
    /// returns the whole order. It changes no terms and no status.
    Set = "meritorder.set" [Write] -> Vec<contract::Contract>;
    required {
        asset_id: String = ASSET,
        mol: Vec<String> = ("mol", MERIT_ORDER, "contracts, or their ids, in the order wanted"),
    }
    optional {
        valid_from: u64 = VALID_FROM,
    }
}

//! Splits what each peer delivered to an asset among the peers that received from it.
//!
//! ```text
//! from[x].energy             what x delivered to the asset
//! from[x].tx[y]              y's share of it: to[y] / Σ to × from[x]
//! to[y].tx[x]                the reverse
//! ```
//!
//! Energy is fungible, so shares are proportional. They add up exactly: the remainder of the integer division
//! goes to the largest remainders, ties to the lowest id. The closing entry (`.end`) belongs to no peer and
//! is left out.
//!
//! With hundreds of peers on both sides, `tx` is empty: there would be too many pairs to read or to hold in
//! memory.

use std::collections::BTreeMap;

use ledger::model::statement::KindName;
use ledger::{AssetId, Statement};
use protocol::response::books::balance::Peer;

use super::records::Sum;
use crate::api::http::ApiError;
use crate::api::http::json_writer::JsonWriter;

/// The maximum number of peer pairs that are broken down.
const MAX_PAIRS: usize = 10_000;

/// The energy exchanged with each peer, from which a balance's `peers` are streamed.
#[derive(Debug)]
pub(crate) struct PeerTotals<'a> {
    asset: &'a AssetId,
    from: BTreeMap<AssetId, i128>,
    to: BTreeMap<AssetId, i128>,
}

impl<'a> PeerTotals<'a> {
    pub(crate) fn of(asset: &'a AssetId) -> PeerTotals<'a> {
        PeerTotals {
            asset,
            from: BTreeMap::new(),
            to: BTreeMap::new(),
        }
    }

    pub(crate) fn add(&mut self, statement: &Statement) {
        if statement.kind_name() == KindName::Residual {
            return;
        }
        // A reversal reduces the original flow, instead of counting as a flow in the opposite direction.
        let (from, to, energy) = if statement.back {
            (&statement.to, &statement.from, -statement.energy.wide())
        } else {
            (&statement.from, &statement.to, statement.energy.wide())
        };
        if to == self.asset {
            *self.from.entry(from.clone()).or_default() += energy;
        }
        if from == self.asset {
            *self.to.entry(to.clone()).or_default() += energy;
        }
    }

    pub(crate) async fn write(&self, out: &mut JsonWriter) -> Result<(), ApiError> {
        out.begin(b'{');
        for (name, these, those) in [("from", &self.from, &self.to), ("to", &self.to, &self.from)] {
            out.name(name);
            out.begin(b'{');
            let weights = weights(these, those);
            for (peer, energy) in these {
                out.field(peer.as_str(), &peer_of(*energy, those, &weights));
                out.flush_if_full().await?;
            }
            out.end(b'}');
        }
        out.end(b'}');
        Ok(())
    }
}

/// The weights for the shares of `those`; empty if there are too many pairs.
fn weights(these: &BTreeMap<AssetId, i128>, those: &BTreeMap<AssetId, i128>) -> Vec<i128> {
    let few = these.len().saturating_mul(those.len()) <= MAX_PAIRS;
    those.values().copied().filter(|_| few).collect()
}

/// Builds a peer whose `energy` is divided among the peers on the other side.
fn peer_of(energy: i128, those: &BTreeMap<AssetId, i128>, weights: &[i128]) -> Peer {
    let shares = shares(energy, weights).into_iter().map(Sum);
    Peer {
        energy: Sum(energy),
        tx: those.keys().map(|id| id.as_str().into()).zip(shares).collect(),
    }
}

/// Splits `total` exactly in proportion to the weights. Without any weight, nothing is distributed.
pub(crate) fn shares(total: i128, weights: &[i128]) -> Vec<i128> {
    let sum: i128 = weights.iter().sum();
    if sum <= 0 {
        return vec![0; weights.len()];
    }
    // A product overflows only with physically impossible energies. All shares are then 0.
    let product = |weight: &i128| total.checked_mul(*weight);
    let Some(products) = weights.iter().map(product).collect::<Option<Vec<_>>>() else {
        return vec![0; weights.len()];
    };
    let mut shares: Vec<i128> = products.iter().map(|product| product / sum).collect();
    let left = total - shares.iter().sum::<i128>();
    let mut order: Vec<usize> = (0..weights.len()).collect();
    // The sort is stable, so equal remainders stay in id order.
    order.sort_by_key(|i| std::cmp::Reverse(products[*i] % sum));
    for i in order.into_iter().take(usize::try_from(left).unwrap_or(0)) {
        shares[i] += 1;
    }
    shares
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_breakdown_is_omitted_above_ten_thousand_pairs() {
        let names: Vec<AssetId> = (0..101)
            .map(|n| AssetId::try_from(format!("m{n}").as_str()).expect("a name"))
            .collect();
        for (count, pairs) in [(100, 100), (101, 0)] {
            let flows = names.iter().take(count).map(|name| (name.clone(), 5)).collect();
            let visible = peer_of(5, &flows, &weights(&flows, &flows));
            assert_eq!((visible.energy.0, visible.tx.len()), (5, pairs));
        }
    }

    #[test]
    fn shares_add_up_and_the_largest_remainders_get_what_is_left() {
        for (total, weights, expected) in [
            (500, &[200][..], &[500][..]),
            (10, &[1, 1, 1], &[4, 3, 3]),
            (100, &[1, 2, 3], &[17, 33, 50]),
            (1, &[1, 1], &[1, 0]),
            (7, &[], &[]),
            (7, &[0, 0], &[0, 0]),
            (0, &[3, 4], &[0, 0]),
            (5, &[0, 9], &[0, 5]),
        ] {
            assert_eq!(shares(total, weights), expected, "{total} by {weights:?}");
        }
        for total in 0..200 {
            let weights = [3, 0, 7, 11, total + 1];
            let shares = shares(total, &weights);
            assert_eq!(shares.iter().sum::<i128>(), total);
            let sum: i128 = weights.iter().sum();
            // Each share differs from the exact quotient by less than 1.
            assert!(
                shares
                    .iter()
                    .zip(weights)
                    .all(|(share, weight)| (share * sum - total * weight).abs() < sum)
            );
        }
    }
}

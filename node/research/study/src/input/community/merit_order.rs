//! The order in which agreements are served (docs/reference/community-file.md).

use std::collections::{BTreeMap, BTreeSet};

use super::Community;
use super::terms::Ppa;

impl Community {
    /// Whether any buyer has agreements with several sellers.
    fn has_competing_sellers(&self) -> bool {
        let mut sellers = BTreeMap::new();
        self.physical_agreements()
            .any(|ppa| *sellers.entry(&ppa.buyer).or_insert(&ppa.seller) != &ppa.seller)
    }

    /// Whether any buyer has several sellers at one place in the merit order, so that they take turns.
    pub(crate) fn has_tied_sellers(&self) -> bool {
        let mut sellers = BTreeMap::new();
        for (ppa, rank) in self.physical_agreements().zip(self.merit_order()) {
            let first = sellers.entry((&ppa.buyer, rank)).or_insert(&ppa.seller);
            if **first != ppa.seller {
                return true;
            }
        }
        false
    }

    /// Whether competing sellers of equal priority are served in the order of the file. Without `[operation]`
    /// they draw lots, which a cluster can't repeat, because they depend on the ages of its contracts.
    pub(crate) fn breaks_ties_by_file(&self) -> bool {
        self.operation.is_some() && self.has_competing_sellers()
    }

    /// Whether priorities must hold across sellers, which the ledger's rules 2 don't guarantee.
    pub(crate) fn has_priorities_across_sellers(&self) -> bool {
        self.has_competing_sellers() && self.priority_ranks().iter().any(|rank| *rank > 1)
    }

    /// Returns the priorities of the agreements that deliver energy, renumbered from 1 without gaps. That
    /// leaves room for sharing behind them, whatever numbers the file uses.
    fn priority_ranks(&self) -> Vec<usize> {
        ranks(self.physical_agreements().map(Ppa::priority))
    }

    /// Like [`Self::priority_ranks`], but without the ties that the file's order breaks.
    pub(crate) fn merit_order(&self) -> Vec<usize> {
        if self.breaks_ties_by_file() {
            ranks(self.physical_agreements().map(Ppa::priority).zip(0_usize..))
        } else {
            self.priority_ranks()
        }
    }
}

fn ranks<T: Ord>(keys: impl Iterator<Item = T>) -> Vec<usize> {
    let keys = Vec::from_iter(keys);
    let ranks: BTreeMap<&T, usize> = BTreeSet::from_iter(&keys).into_iter().zip(1..).collect();
    keys.iter().map(|key| ranks[key]).collect()
}

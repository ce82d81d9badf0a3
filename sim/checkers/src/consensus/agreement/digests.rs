//! The ways to compare digests, whether of states, blocks or seals: with the first one, with the majority's,
//! or all at once.

use std::collections::{BTreeMap, BTreeSet};

/// The first digest that any node reported at each log index. Equality is transitive, so comparing all later
/// ones with it is enough.
#[derive(Clone, Debug, Default)]
pub struct FirstDigests<D> {
    pub(super) by_index: BTreeMap<u64, Reported<D>>,
}

/// A digest, and the node that reported it.
#[derive(Clone, Debug)]
pub(super) struct Reported<D> {
    pub(super) node: u64,
    pub(super) digest: D,
}

impl<D: Clone + PartialEq> FirstDigests<D> {
    /// Keeps a node's digest if it is the first at its index.
    pub fn add(&mut self, node: u64, index: u64, digest: &D) {
        self.compare(node, index, digest);
    }

    /// Like [`Self::add`], and returns the first report if its digest is a different one.
    pub(super) fn compare(&mut self, node: u64, index: u64, digest: &D) -> Option<&Reported<D>> {
        let first = self.by_index.entry(index).or_insert_with(|| Reported {
            node,
            digest: digest.clone(),
        });
        (first.digest != *digest).then_some(first)
    }

    /// Whether the first digest at this index is a different one. Without any, nothing differs.
    pub fn differs<Other: ?Sized>(&self, index: u64, digest: &Other) -> bool
    where
        D: PartialEq<Other>,
    {
        self.by_index
            .get(&index)
            .is_some_and(|first| first.digest != *digest)
    }
}

/// At each log index, the digest of more than half of the nodes that had one there. Reports use it to show
/// which nodes deviate, since the first node may be the wrong one.
pub struct MajorityDigests<'a> {
    /// `None` where no digest has a majority.
    by_index: BTreeMap<u64, Option<&'a str>>,
}

impl<'a> MajorityDigests<'a> {
    /// `reports` has, for each index, the nodes with their digests.
    pub fn of(reports: &BTreeMap<u64, BTreeSet<(u64, &'a str)>>) -> Self {
        let mut by_index = BTreeMap::new();
        for (index, holders) in reports {
            let digests = || holders.iter().map(|(_, digest)| *digest);
            let has_majority =
                |digest: &&str| 2 * digests().filter(|other| other == digest).count() > holders.len();
            by_index.insert(*index, digests().find(has_majority));
        }
        MajorityDigests { by_index }
    }

    /// Whether a digest lacks a majority. `None` if no node reported one at this index.
    pub fn differs(&self, index: u64, digest: &str) -> Option<bool> {
        let majority = self.by_index.get(&index)?;
        Some(*majority != Some(digest))
    }
}

/// Whether the nodes have converged on one value, such as a digest with its index. True without any nodes.
pub fn all_equal<T: PartialEq>(values: impl IntoIterator<Item = T>) -> bool {
    let mut values = values.into_iter();
    let Some(first) = values.next() else {
        return true;
    };
    values.all(|other| other == first)
}

/// The keys that occur with more than one digest.
pub fn contested<K: Ord, D: PartialEq>(digests: impl IntoIterator<Item = (K, D)>) -> BTreeSet<K> {
    let mut by_key: BTreeMap<K, Vec<D>> = BTreeMap::new();
    for (key, digest) in digests {
        by_key.entry(key).or_default().push(digest);
    }

    by_key.retain(|_, digests| !all_equal(digests));
    by_key.into_keys().collect()
}

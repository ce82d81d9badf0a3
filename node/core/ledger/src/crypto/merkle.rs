//! Merkle trees as in RFC 6962: leaf `SHA-256(0x00 ‖ digest)`, node `SHA-256(0x01 ‖ left ‖ right)`.
//! From rules 6 on, a block's leaf is `SHA-256(0x00 ‖ digest ‖ salt)`.
//!
//! A [`Frontier`] represents the tree of an append-only list in logarithmic space, so a journal's next root
//! costs only the statements appended since the last.

use crate::base::canonical::{Canonical, DecodeError, Decoder, Encoder};
use crate::crypto::digest::{Digest, digest_each, digest_one};
use crate::crypto::salt::{BlockKey, Salt};
use serde::{Deserialize, Serialize};
use sha256::{LANES, Sha256};
use smallvec::SmallVec;

/// The hash of a leaf.
pub fn leaf(data: &Digest) -> Digest {
    let mut blocks = [[0; 64]];
    blocks[0][1..33].copy_from_slice(&data.0);
    Digest(sha256::digest_in_place(&mut blocks, 33))
}

/// The hash of a node.
pub fn node(left: &Digest, right: &Digest) -> Digest {
    let mut blocks = [[0; 64]; 2];
    let bytes = blocks.as_flattened_mut();
    bytes[0] = 1;
    bytes[1..33].copy_from_slice(&left.0);
    bytes[33..65].copy_from_slice(&right.0);
    Digest(sha256::digest_in_place(&mut blocks, 65))
}

/// The [`leaf`] hash of each digest.
pub fn leaf_hashes(data: &[Digest]) -> Vec<Digest> {
    digest_each(data, |data, out| {
        out.byte(0);
        out.raw(&data.0);
    })
}

/// The hashes of a block's leaves, which are salted if it has a key.
pub fn block_leaf_hashes(data: &[Digest], key: Option<&BlockKey>) -> Vec<Digest> {
    let Some(key) = key else {
        return leaf_hashes(data);
    };
    let salted: Vec<(&Digest, Salt)> = data.iter().zip(key.salts(data.len())).collect();
    digest_each(&salted, |(data, salt), out| write_salted_leaf(data, salt, out))
}

fn write_salted_leaf(data: &Digest, salt: &Salt, out: &mut Encoder) {
    out.byte(0);
    out.raw(&data.0);
    out.raw(&salt.0);
}

/// The [`node`] hash of each pair.
fn node_hashes(pairs: &[[Digest; 2]]) -> Vec<Digest> {
    digest_each(pairs, |[left, right], out| {
        out.byte(1);
        out.raw(&left.0);
        out.raw(&right.0);
    })
}

/// The Merkle root of a list. The root of an empty list is the hash of the empty string.
pub fn root(leaves: &[Digest]) -> Digest {
    block_root(leaves, None)
}

/// The [`root`] of a block's leaves, which are salted if it has a key.
pub fn block_root(leaves: &[Digest], key: Option<&BlockKey>) -> Digest {
    root_of_hashes(block_leaf_hashes(leaves, key))
}

fn root_of_hashes(mut level: Vec<Digest>) -> Digest {
    // The wide levels are hashed as batches. A node without a sibling moves up unchanged.
    while level.len() >= LANES {
        let (pairs, single) = level.as_chunks::<2>();
        let mut parents = node_hashes(pairs);
        parents.extend(single);
        level = parents;
    }
    let mut frontier = Frontier::default();
    level.into_iter().for_each(|hash| frontier.push_leaf(hash));
    frontier.root()
}

/// The roots of the perfect subtrees into which the leaves so far fall, largest first: one for each bit of
/// `len`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Frontier {
    len: u64,
    /// The subtree roots. Most journals have fewer than seven statements, and so at most two peaks.
    peaks: SmallVec<Digest, 2>,
}

impl Frontier {
    /// The number of leaves.
    pub fn len(&self) -> u64 {
        self.len
    }

    /// Whether the tree has no leaves.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Appends a leaf.
    pub fn push(&mut self, data: Digest) {
        self.push_leaf(leaf(&data));
    }

    /// Appends a leaf whose hash is known.
    pub fn push_leaf(&mut self, mut hash: Digest) {
        for _ in 0..self.len.trailing_ones() {
            // There is one peak for each set bit of `len`, so the pop always succeeds.
            let Some(left) = self.peaks.pop() else { break };
            hash = node(&left, &hash);
        }
        self.peaks.push(hash);
        self.len += 1;
    }

    /// Releases the unused capacity for peaks.
    pub fn shrink(&mut self) {
        self.peaks.shrink_to_fit();
    }

    /// The root over all leaves so far.
    pub fn root(&self) -> Digest {
        let mut peaks = self.peaks.iter().rev().copied();
        match peaks.next() {
            None => Digest(Sha256::digest([])),
            Some(smallest) => peaks.fold(smallest, |right, left| node(&left, &right)),
        }
    }
}

impl Canonical for Frontier {
    fn encode(&self, out: &mut Encoder) {
        self.len.encode(out);
        out.count(self.peaks.len());
        self.peaks.iter().for_each(|peak| peak.encode(out));
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let mut frontier = Frontier {
            len: Canonical::decode(from)?,
            peaks: SmallVec::new(),
        };
        for _ in 0..from.count()? {
            frontier.peaks.push(Digest::decode(from)?);
        }
        if u32::try_from(frontier.peaks.len()) == Ok(frontier.len.count_ones()) {
            Ok(frontier)
        } else {
            Err(DecodeError::Invalid { what: "frontier" })
        }
    }
}

/// The most leaves that a [`Forest`] holds. Any more are appended one by one, which takes no memory.
const FOREST_LEAVES: usize = 1 << 17;

/// Appends leaves to many trees together, so that each level of all trees is hashed as one batch.
#[derive(Debug, Default)]
pub struct Forest {
    /// Each tree's frontier before and after. The latter has only its length until [`Forest::finish`].
    trees: Vec<(Frontier, Frontier)>,
    /// The new leaf hashes, tree by tree.
    leaves: Vec<Digest>,
}

impl Forest {
    /// Adds a tree and the leaf hashes to append to it.
    pub fn add(&mut self, mut old: Frontier, mut leaves: impl ExactSizeIterator<Item = Digest>) {
        let new = Frontier {
            len: old.len + leaves.len() as u64,
            peaks: SmallVec::new(),
        };
        let excess = leaves.len().saturating_sub(FOREST_LEAVES - self.leaves.len());
        leaves.by_ref().take(excess).for_each(|hash| old.push_leaf(hash));
        self.leaves.extend(leaves);
        self.trees.push((old, new));
    }

    /// Each tree's new frontier and root, in the order in which they were added.
    pub fn finish(self) -> impl Iterator<Item = (Frontier, Digest)> {
        let frontiers = self.grow();
        let roots = roots(&frontiers);
        frontiers.into_iter().zip(roots)
    }

    fn grow(self) -> Vec<Frontier> {
        let mut trees = self.trees;
        let mut level = self.leaves;
        let longest = trees.iter().map(|(_, new)| new.len).max().unwrap_or(0);
        let mut children = Vec::with_capacity(level.len() + trees.len());
        for height in 0..u64::BITS - longest.leading_zeros() {
            let mut nodes = level.into_iter();
            for (old, new) in &mut trees {
                // A tree has `len >> height` complete nodes at this height. If that is odd, the last is a
                // peak.
                let before = old.len >> height;
                let after = new.len >> height;
                if before % 2 == 1 {
                    children.extend(old.peaks.pop());
                }
                children.extend(nodes.by_ref().take((after - before) as usize));
                if after % 2 == 1 {
                    new.peaks.extend(children.pop());
                }
            }
            level = node_hashes(children.as_chunks().0);
            children.clear();
        }
        let largest_first = |(_, mut new): (Frontier, Frontier)| {
            new.peaks.reverse();
            new.shrink();
            new
        };
        trees.into_iter().map(largest_first).collect()
    }
}

/// The [`Frontier::root`] of each frontier. Each round folds one more peak of every tree into its root.
fn roots(frontiers: &[Frontier]) -> Vec<Digest> {
    let peak = |tree: &Frontier, round: usize| tree.peaks.iter().nth_back(round).copied();
    let smallest = |tree: &Frontier| peak(tree, 0).unwrap_or_else(|| tree.root());
    let mut roots: Vec<Digest> = frontiers.iter().map(smallest).collect();
    for round in 1..frontiers.iter().map(|tree| tree.peaks.len()).max().unwrap_or(0) {
        let (pairs, unfinished): (Vec<[Digest; 2]>, Vec<&mut Digest>) = (frontiers.iter().zip(&mut roots))
            .filter_map(|(tree, root)| Some(([peak(tree, round)?, *root], root)))
            .unzip();
        for (root, hash) in unfinished.into_iter().zip(node_hashes(&pairs)) {
            *root = hash;
        }
    }
    roots
}

/// An inclusion proof: the path from a leaf to the root.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Path {
    /// The leaf's index, from 0.
    pub leaf_index: u64,
    /// The siblings, from the leaf upwards.
    pub hashes: Vec<Digest>,
    /// The leaf's salt, in a block that was made under rules 6 or later.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub salt: Option<Salt>,
}

/// The path of leaf `index`, if there is one.
pub fn path(leaves: &[Digest], index: usize) -> Option<Path> {
    block_path(leaves, index, None)
}

/// The [`path`] of a block's leaf, with its salt if the block has a key.
pub fn block_path(leaves: &[Digest], index: usize, key: Option<&BlockKey>) -> Option<Path> {
    leaves.get(index)?;
    let position = u32::try_from(index).ok()?;
    let leaves = block_leaf_hashes(leaves, key);

    let mut hashes = Vec::new();
    let mut low = 0;
    let mut high = leaves.len();
    while high - low > 1 {
        // The left subtree is the largest perfect one that leaves something on the right.
        let split = low + (high - low).next_power_of_two() / 2;
        if index < split {
            hashes.push(root_of_hashes(leaves[split..high].to_vec()));
            high = split;
        } else {
            hashes.push(root_of_hashes(leaves[low..split].to_vec()));
            low = split;
        }
    }
    hashes.reverse();
    Some(Path {
        leaf_index: position.into(),
        hashes,
        salt: key.map(|key| key.salt(position)),
    })
}

impl Path {
    /// The root to which this path leads from `data` in a tree of `count` leaves; `None` where its length
    /// doesn't fit (RFC 9162 §2.1.3.2).
    pub fn root(&self, data: &Digest, count: u64) -> Option<Digest> {
        if self.leaf_index >= count {
            return None;
        }
        let mut index = self.leaf_index;
        let mut last = count - 1;
        let mut hash = match &self.salt {
            None => leaf(data),
            Some(salt) => digest_one(|out| write_salted_leaf(data, salt, out)),
        };
        for sibling in &self.hashes {
            if last == 0 {
                return None;
            }
            if index & 1 == 1 || index == last {
                hash = node(sibling, &hash);
                while index & 1 == 0 && index != 0 {
                    index >>= 1;
                    last >>= 1;
                }
            } else {
                hash = node(&hash, sibling);
            }
            index >>= 1;
            last >>= 1;
        }
        (last == 0).then_some(hash)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The definition of RFC 6962 §2.1, word for word.
    fn by_definition(leaves: &[Digest]) -> Digest {
        match leaves {
            [] => Digest(Sha256::digest([])),
            [one] => leaf(one),
            _ => {
                let mut k = 1;
                while k * 2 < leaves.len() {
                    k *= 2;
                }
                node(&by_definition(&leaves[..k]), &by_definition(&leaves[k..]))
            }
        }
    }

    #[test]
    fn leaf_and_node_hashes_match_their_definition() {
        let (left, right) = (Digest([0xab; 32]), Digest([0xcd; 32]));
        let hash = |parts: &[&[u8]]| Digest(Sha256::digest(parts.concat()));
        assert_eq!(leaf(&left), hash(&[&[0], &left.0]));
        assert_eq!(node(&left, &right), hash(&[&[1], &left.0, &right.0]));
    }

    #[test]
    fn trees_that_grow_together_equal_those_that_grow_leaf_by_leaf() {
        let small = (0..20).flat_map(|old| (0..20).map(move |more| (old, more)));
        // The second of these overfills the forest, so the third gets no room at all.
        let sizes = small.chain([(1023, 1), (5, FOREST_LEAVES), (3, 9)]);
        let mut hashes = (0_u32..).map(|number| Digest(Sha256::digest(number.to_be_bytes())));
        let (mut forest, mut expected) = (Forest::default(), Vec::new());
        for (old, more) in sizes {
            let mut frontier = Frontier::default();
            hashes
                .by_ref()
                .take(old)
                .for_each(|hash| frontier.push_leaf(hash));
            let leaves: Vec<Digest> = hashes.by_ref().take(more).collect();
            forest.add(frontier.clone(), leaves.iter().copied());
            leaves.into_iter().for_each(|hash| frontier.push_leaf(hash));
            expected.push((frontier.clone(), frontier.root()));
        }
        assert_eq!(forest.leaves.len(), FOREST_LEAVES);
        assert_eq!(Vec::from_iter(forest.finish()), expected);
        assert_eq!(Forest::default().finish().count(), 0);
    }

    #[test]
    fn the_empty_tree_is_the_known_value() {
        assert_eq!(
            root(&[]).to_string(),
            "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
        );
    }

    #[test]
    fn frontiers_and_paths_follow_the_definition() {
        let leaves: Vec<Digest> = (0..70u8).map(|i| Digest([i; 32])).collect();
        for n in 0..=leaves.len() {
            let tree = &leaves[..n];
            let expected = by_definition(tree);
            assert_eq!(root(tree), expected, "{n} leaves");
            let mut frontier = Frontier::default();
            tree.iter().for_each(|leaf| frontier.push(*leaf));
            assert_eq!(frontier.root(), expected, "{n} leaves");
            for (i, leaf) in tree.iter().enumerate() {
                let path = path(tree, i).expect("the leaf is there");
                let count = n as u64;
                assert_eq!(path.root(leaf, count), Some(expected), "leaf {i} of {n}");
                assert_ne!(path.root(&Digest([99; 32]), count), Some(expected));
                let mut longer = path.clone();
                longer.hashes.push(Digest::ZERO);
                assert_ne!(longer.root(leaf, count), Some(expected));
            }
            assert_eq!(path(tree, n), None);
        }
    }
}

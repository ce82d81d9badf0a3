//! The chain of blocks. Every block stays in memory, so those whose leaves are archived are packed.

use crate::base::canonical::{Canonical, Encoder};
use crate::base::shared::Shared;
use crate::crypto::digest::{ClusterId, Digest};
use crate::crypto::key::Signature;
use crate::log::block::{Block, Header};
use crate::log::voters::{NodeId, Voters};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Deref, Range};
use std::sync::{Arc, OnceLock};

/// What consecutive blocks have in common.
#[derive(Debug, PartialEq)]
struct Origin {
    cluster: ClusterId,
    voters: Arc<Voters>,
    voters_digest: Digest,
}

/// A certified block without leaves, in less than half the memory.
#[derive(Clone, Debug)]
pub(crate) struct Packed {
    origin: Arc<Origin>,
    index: u64,
    count: u32,
    root: Digest,
    previous: Digest,
    state: Digest,
    digest: Digest,
    signatures: Box<[(NodeId, Signature)]>,
    /// The block that readers borrow, until [`Chain::drop_views`].
    view: OnceLock<Box<Block>>,
}

impl Packed {
    fn unpack(&self) -> Block {
        Block {
            header: Header {
                cluster: self.origin.cluster,
                index: self.index,
                count: self.count,
                root: self.root,
                previous: self.previous,
                state: self.state,
                voters: self.origin.voters_digest,
            },
            digest: self.digest,
            voters: Arc::clone(&self.origin.voters),
            seals: Vec::new(),
            signatures: self.signatures.iter().copied().collect(),
            certified: true,
        }
    }
}

/// A block in either form. Dereferencing a packed one keeps an unpacked view, which scans of the whole chain
/// should avoid.
#[derive(Clone, Debug)]
pub(crate) enum StoredBlock {
    Full(Arc<Block>),
    Packed(Arc<Packed>),
}

impl Deref for StoredBlock {
    type Target = Block;

    fn deref(&self) -> &Block {
        match self {
            StoredBlock::Full(block) => block,
            StoredBlock::Packed(packed) => packed.view.get_or_init(|| Box::new(packed.unpack())),
        }
    }
}

impl StoredBlock {
    /// The block, without keeping a view.
    pub(crate) fn peek(&self) -> Cow<'_, Block> {
        match self {
            StoredBlock::Full(block) => Cow::Borrowed(block),
            StoredBlock::Packed(packed) => Cow::Owned(packed.unpack()),
        }
    }

    pub(crate) fn voters(&self) -> &Voters {
        match self {
            StoredBlock::Full(block) => &block.voters,
            StoredBlock::Packed(packed) => &packed.origin.voters,
        }
    }

    pub(crate) fn make_mut(&mut self) -> &mut Block {
        if let StoredBlock::Packed(packed) = self {
            *self = StoredBlock::Full(Arc::new(packed.unpack()));
        }
        match self {
            StoredBlock::Full(block) => Arc::make_mut(block),
            StoredBlock::Packed(_) => unreachable!("it was just unpacked"),
        }
    }
}

/// All blocks, by index. Invariants: each block contains its predecessor's digest, and certified blocks
/// precede uncertified ones.
#[derive(Clone, Debug, Default)]
pub(crate) struct Chain {
    pub(crate) blocks: Shared<BTreeMap<u64, StoredBlock>>,
    /// The origin of the block that was packed last.
    origin: Option<Arc<Origin>>,
    /// Blocks up to this index are certified.
    pub(crate) certified: Option<u64>,
    /// The blocks that received a signature since the last call of [`Chain::certify`].
    pub(crate) touched: BTreeSet<u64>,
}

impl Chain {
    /// Restores a chain from a snapshot. Returns `None` if the blocks don't form a chain.
    pub(crate) fn restore(blocks: BTreeMap<u64, Arc<Block>>, certified: Option<u64>) -> Option<Chain> {
        let mut previous = Digest::ZERO;
        for (index, block) in &blocks {
            let fits = block.header.index == *index
                && block.header.previous == previous
                && block.digest == block.header.digest()
                && block.certified == certified.is_some_and(|certified| *index <= certified);
            if !fits {
                return None;
            }
            previous = block.digest;
        }
        let indexes = Vec::from_iter(blocks.keys().copied());
        let stored = blocks
            .into_iter()
            .map(|(index, block)| (index, StoredBlock::Full(block)));
        let mut chain = Chain {
            blocks: Shared::new(stored.collect()),
            certified,
            ..Chain::default()
        };
        indexes.into_iter().for_each(|index| chain.pack(index));
        Some(chain)
    }

    /// Packs a block if it is certified and its leaves are archived.
    pub(crate) fn pack(&mut self, index: u64) {
        let block = match self.blocks.get(&index) {
            Some(StoredBlock::Full(block)) if block.certified && block.seals.is_empty() => block,
            _ => return,
        };
        let header = &block.header;
        let origin = Origin {
            cluster: header.cluster,
            voters: Arc::clone(&block.voters),
            voters_digest: header.voters,
        };
        self.origin.take_if(|last| **last != origin);
        let packed = Packed {
            origin: Arc::clone(self.origin.get_or_insert_with(|| Arc::new(origin))),
            index,
            count: header.count,
            root: header.root,
            previous: header.previous,
            state: header.state,
            digest: block.digest,
            signatures: block.signatures.iter().map(|(node, by)| (*node, *by)).collect(),
            view: OnceLock::new(),
        };
        self.blocks.insert(index, StoredBlock::Packed(Arc::new(packed)));
    }

    /// Frees what readers of packed blocks have left behind.
    pub(crate) fn drop_views(&mut self) {
        for block in self.blocks.values_mut() {
            if let StoredBlock::Packed(packed) = block
                && packed.view.get().is_some()
            {
                Arc::make_mut(packed).view.take();
            }
        }
    }

    /// Encodes the map of blocks, and returns the range of each block's leaves.
    pub(crate) fn encode_blocks(&self, out: &mut Encoder) -> Vec<Range<usize>> {
        out.count(self.blocks.len());
        let encode = |(index, block): (&u64, &StoredBlock)| {
            let block = block.peek();
            index.encode(out);
            block.header.encode(out);
            block.digest.encode(out);
            block.voters.encode(out);
            let leaves = out.range_of(|out| block.seals.encode(out));
            block.signatures.encode(out);
            block.certified.encode(out);
            leaves
        };
        self.blocks.iter().map(encode).collect()
    }

    /// The digest of the newest header, zeros if there is none.
    pub(crate) fn head(&self) -> Digest {
        self.blocks
            .last_key_value()
            .map_or(Digest::ZERO, |(_, block)| block.digest)
    }

    /// Marks the newly certified blocks and returns their indices in ascending order.
    pub(crate) fn certify(&mut self) -> Vec<u64> {
        let newest = std::mem::take(&mut self.touched).into_iter().rev().find(|index| {
            self.blocks.get(index).is_some_and(|block| {
                !block.certified
                    && block
                        .voters
                        .certified_by(&block.signatures.keys().copied().collect())
            })
        });
        let Some(newest) = newest else { return Vec::new() };
        let first = self.certified.map_or(0, |certified| certified + 1);
        let mut certified = Vec::new();
        for (index, block) in self.blocks.range_mut(first..=newest) {
            block.make_mut().certified = true;
            certified.push(*index);
        }
        self.certified = Some(newest);
        certified
    }
}

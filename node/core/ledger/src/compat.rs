//! The public names of release 0.1.0 that have since moved or changed. New code doesn't use them.

#![allow(missing_docs, clippy::needless_arbitrary_self_type, reason = "hidden aliases")]
use std::sync::Arc;

use crate::crypto::leaf_cache::LeafHashCache;
use crate::state::archive::{ArchiveFile, ArchivedEpoch, EvictionPolicy, MemoryUsage};
use crate::{Epoch, Ledger};

pub use crate::base::{canonical, chunks, units};
pub use crate::crypto::{digest, jws, key, merkle};
pub use crate::log::{action, block, entry, envelope, event, genesis, outcome, refusal, voters};
pub use crate::model::{
    asset, audit, balance, balancing_rule as rule, by_epoch as dated, contract, merit_order, reading, roster,
    seal, settlement, statement, tariff,
};
pub use crate::query::{export, listing, overview, read};
pub use crate::sealing::rules_1::{correction, epoch};
pub use crate::state::ledger::{AttestationResult as AttestationAnswer, EnvelopeResult as Answer};
pub use crate::state::{journal, nonce, rules_version as rules, snapshot};

pub mod certificate {
    pub use crate::query::certificate::{VerifyError as Broken, *};
}

pub mod frozen {
    pub use crate::state::archive::{
        ArchivedEpoch as FrozenEpoch, EvictionPolicy as FreezePolicy, MemoryUsage as Held, *,
    };
}

pub mod leaves {
    pub use crate::crypto::leaf_cache::{LeafHashCache as Leaves, *};
}

pub mod ledger {
    pub use crate::state::ledger::{AttestationResult as AttestationAnswer, EnvelopeResult as Answer, *};
}

pub mod lists {
    pub use crate::base::multimap::{MultiMap as Lists, *};
}

pub mod numbers {
    pub use crate::base::small_list::{SmallList as Numbers, Spilled as Many, *};
}

pub mod paged {
    pub use crate::base::radix_map::{RadixMap as Paged, *};
}

pub(crate) mod invariant_names {
    pub use crate::invariant::InvariantChecker as Witness;
}

/// Defines hidden methods that forward to their successors.
macro_rules! renamed {
    ($type:ty { $($old:ident => $new:ident($($arg:ident: $arg_type:ty),*) -> $result:ty;)* }) => {
        impl $type {
            $(#[doc(hidden)] pub fn $old($($arg: $arg_type),*) -> $result { Self::$new($($arg),*) })*
        }
    };
}

renamed!(LeafHashCache { kept => enabled() -> Self; });
renamed!(ArchivedEpoch { survey => scan(self: Self) -> Self; });
renamed!(Ledger {
    absent => uncached_files(self: &Self, epoch: Epoch) -> Option<&[ArchiveFile]>;
    freezable => evictable(self: &Self, policy: &EvictionPolicy) -> Option<Epoch>;
    freeze => evict(self: &mut Self, epoch: &ArchivedEpoch, files: Vec<ArchiveFile>) -> bool;
    frozen => archived_epochs(self: &Self) -> impl Iterator<Item = (Epoch, &[ArchiveFile])>;
    frozen_bytes => archived_bytes(self: &Self, epoch: Epoch) -> Option<u64>;
    held => memory_usage(self: &Self) -> MemoryUsage;
    share => snapshot_epoch(self: &Self, epoch: Epoch) -> Option<ArchivedEpoch>;
    show => cache_archived(self: &mut Self, epoch: Arc<ArchivedEpoch>, files: &[ArchiveFile], most: usize) -> Vec<Arc<ArchivedEpoch>>;
    shown => cached_epoch(self: &Self, epoch: Epoch) -> Option<Arc<ArchivedEpoch>>;
    thaw => load(self: &mut Self, epoch: &ArchivedEpoch) -> bool;
    unchanged => unchanged_files(self: &Self, epoch: Epoch) -> Option<Vec<ArchiveFile>>;
    unfrozen_epochs => resident_epochs(self: &Self) -> impl DoubleEndedIterator<Item = Epoch>;
});

//! Assets: anything that energy is booked to. An asset is created when it is first named, and is never
//! removed.
//!
//! Internally an asset is a handle, an integer assigned in order of creation. The root is 0.

use crate::base::canonical::canonical_struct;
use crate::base::chunks::Chunks;
use crate::base::shared::Shared;
use crate::base::units::Epoch;
use crate::model::audit::AuditRule;
use crate::model::balancing_rule::Rule;
use crate::model::by_epoch::ByEpoch;
use smallvec::SmallVec;
use std::collections::{BTreeMap, BTreeSet};

pub use crate::base::id::{AssetId, ROOT};

/// The maximum size of an asset's metadata in bytes, counting names and values.
pub const MAX_METADATA: usize = 4096;

/// The ledger's internal number for an asset.
pub(crate) type Handle = u32;
/// The root's handle.
pub(crate) const ROOT_HANDLE: Handle = 0;

/// An asset's description and rules.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Asset {
    /// The asset's id.
    pub id: AssetId,
    /// The asset's type, if one was given.
    pub kind: Option<String>,
    /// The asset's balancing rule.
    pub rule: Rule,
    /// The asset's other fields: name → JSON text.
    pub metadata: BTreeMap<String, String>,
    /// The asset's audit rule.
    pub audit: AuditRule,
    /// The index of the entry that created the asset.
    pub created: u64,
}

canonical_struct!(Asset {
    id,
    kind,
    rule,
    metadata,
    audit,
    created
});

/// An asset with the ledger's indexes on it.
#[derive(Clone, Debug)]
pub struct Record {
    pub(crate) asset: Asset,
    /// The assets whose rules name this one as an upstream.
    pub(crate) downstream: BTreeSet<Handle>,
    /// The contracts that it owns, by number.
    pub(crate) contracts: SmallVec<u32, 4>,
}

impl AsRef<Asset> for Record {
    fn as_ref(&self) -> &Asset {
        &self.asset
    }
}

impl Record {
    pub(crate) fn new(id: AssetId, created: u64) -> Record {
        let asset = Asset {
            id,
            kind: None,
            rule: Rule::default(),
            metadata: BTreeMap::new(),
            audit: AuditRule::default(),
            created,
        };
        Record {
            asset,
            downstream: BTreeSet::new(),
            contracts: SmallVec::new(),
        }
    }
}

/// The fields that every settlement touches, stored separately for cache locality.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Links {
    from: Handle,
    to: Handle,
    booked: u64,
}

/// The sentinel for no handle. Each asset's name takes more than a byte, so there are never this many assets.
const NOBODY: Handle = Handle::MAX;

crate::base::canonical::canonical_struct!(Links { from, to, booked });

/// Compares only the upstreams and ignores the index of the last booking.
impl PartialEq for Links {
    fn eq(&self, other: &Links) -> bool {
        (self.from, self.to) == (other.from, other.to)
    }
}

impl Links {
    const NONE: Links = Links {
        from: NOBODY,
        to: NOBODY,
        booked: 0,
    };

    /// The links of a rule with these upstreams.
    pub(crate) fn new(from: Option<Handle>, to: Option<Handle>) -> Links {
        Links {
            from: from.unwrap_or(NOBODY),
            to: to.unwrap_or(NOBODY),
            booked: 0,
        }
    }

    /// The upstream that covers a deficit, if the rule names one.
    pub(crate) fn from(self) -> Option<Handle> {
        (self.from != NOBODY).then_some(self.from)
    }

    /// The upstream that takes a surplus, if the rule names one.
    pub(crate) fn to(self) -> Option<Handle> {
        (self.to != NOBODY).then_some(self.to)
    }

    /// Whether the rule names no upstream.
    pub(crate) fn is_free(self) -> bool {
        self.from().or(self.to()).is_none()
    }

    /// Whether the asset's rule names `upstream`.
    pub(crate) fn names(self, upstream: Handle) -> bool {
        self.from == upstream || self.to == upstream
    }

    /// Both upstreams; a missing one defaults to the root.
    pub(crate) fn upstreams(self) -> [Handle; 2] {
        [
            self.from().unwrap_or(ROOT_HANDLE),
            self.to().unwrap_or(ROOT_HANDLE),
        ]
    }

    /// The index of the entry that last booked a statement on the asset. The first entry of a log books none.
    pub(crate) fn booked(self) -> Option<u64> {
        (self.booked != 0).then_some(self.booked)
    }
}

/// All assets, by number and by name.
#[derive(Clone, Debug)]
pub(crate) struct Assets {
    records: Chunks<Record>,
    /// Each asset's links, by handle.
    links: Vec<Links>,
    /// The upstreams of the assets whose rule differs between epochs.
    dated: Shared<BTreeMap<Handle, ByEpoch<Links>>>,
    by_id: Shared<BTreeMap<AssetId, Handle>>,
    /// A hash index of the handles by name, for the lookup that every settlement needs.
    #[expect(
        clippy::disallowed_types,
        reason = "used only for lookups, so its order can't leak"
    )]
    index: Shared<std::collections::HashMap<AssetId, Handle>>,
}

impl Assets {
    pub(crate) fn new() -> Assets {
        let mut assets = Assets {
            records: Chunks::default(),
            links: Vec::new(),
            dated: Shared::default(),
            by_id: Shared::default(),
            index: Default::default(),
        };
        assets.push(Record::new(ROOT.clone(), 0));
        assets
    }

    pub(crate) fn push(&mut self, record: Record) -> Handle {
        // Names of 2^32 assets would not fit into memory.
        let handle = Handle::try_from(self.records.len()).expect("less than 2^32 assets");
        self.by_id.insert(record.asset.id.clone(), handle);
        self.index.insert(record.asset.id.clone(), handle);
        self.records.push(record);
        self.links.push(Links::NONE);
        handle
    }

    pub(crate) fn get(&self, handle: Handle) -> &Record {
        self.records.at(handle as usize)
    }

    pub(crate) fn get_mut(&mut self, handle: Handle) -> &mut Record {
        self.records.at_mut(handle as usize)
    }

    pub(crate) fn id(&self, handle: Handle) -> &AssetId {
        &self.get(handle).asset.id
    }

    pub(crate) fn handle(&self, id: &str) -> Option<Handle> {
        self.index.get(id).copied()
    }

    /// All assets, in id order.
    pub(crate) fn ordered(&self) -> impl Iterator<Item = (&AssetId, Handle)> {
        self.by_id.iter().map(|(id, handle)| (id, *handle))
    }

    /// All assets in creation order, starting with the root. A clone shares them.
    pub(crate) fn records(&self) -> &Chunks<Record> {
        &self.records
    }

    /// Captures the assets for a snapshot. The records are shared, not copied.
    pub(crate) fn capture(&self) -> (Chunks<Record>, Vec<Links>) {
        (self.records.clone(), self.links.clone())
    }

    /// Restores an asset from a snapshot. Returns `false` if its id is a duplicate, or if the first asset
    /// isn't the root.
    pub(crate) fn restore(&mut self, asset: Asset) -> bool {
        if asset.id == *ROOT {
            let untouched = self.records.len() == 1;
            self.get_mut(ROOT_HANDLE).asset = asset;
            return untouched;
        }
        let fresh = !self.by_id.contains_key(&asset.id);
        if fresh {
            let created = asset.created;
            let mut record = Record::new(asset.id.clone(), created);
            record.asset = asset;
            self.push(record);
        }
        fresh
    }

    /// Sets the handles and the downstream index after the asset's rule was replaced.
    pub(crate) fn link(&mut self, handle: Handle, from: Option<Handle>, to: Option<Handle>) {
        let links = &mut self.links[handle as usize];
        let old = [links.from(), links.to()];
        links.from = from.unwrap_or(NOBODY);
        links.to = to.unwrap_or(NOBODY);
        for upstream in old.into_iter().flatten() {
            self.get_mut(upstream).downstream.remove(&handle);
        }
        for upstream in [from, to].into_iter().flatten() {
            self.get_mut(upstream).downstream.insert(handle);
        }
    }

    /// Sets an asset's upstreams from an epoch on.
    pub(crate) fn link_from(
        &mut self,
        handle: Handle,
        from: Option<Handle>,
        to: Option<Handle>,
        valid_from: Epoch,
    ) {
        let links = &mut self.links[handle as usize];
        let dated = self
            .dated
            .entry(handle)
            .or_insert_with(|| ByEpoch::always(*links));
        let named = |dated: &ByEpoch<Links>| -> BTreeSet<Handle> {
            let all = dated.values().flat_map(|links| [links.from(), links.to()]);
            all.flatten().collect()
        };
        let before = named(dated);
        links.from = from.unwrap_or(NOBODY);
        links.to = to.unwrap_or(NOBODY);
        dated.set(valid_from, *links);
        let after = named(dated);
        // Store a history only for rules that change, so that the lookup for each settlement stays fast.
        if dated.is_constant() {
            self.dated.remove(&handle);
        }
        for gone in before.difference(&after) {
            self.get_mut(*gone).downstream.remove(&handle);
        }
        for new in after.difference(&before) {
            self.get_mut(*new).downstream.insert(handle);
        }
    }

    /// The asset's upstreams in an epoch.
    #[inline]
    pub(crate) fn links_in(&self, handle: Handle, epoch: Epoch) -> Links {
        match self.dated.get(&handle) {
            None => self.links(handle),
            Some(dated) => *dated.at(epoch),
        }
    }

    /// Whether the asset has no explicit upstream in any epoch.
    pub(crate) fn never_ruled(&self, handle: Handle) -> bool {
        match self.dated.get(&handle) {
            None => self.links(handle).is_free(),
            Some(dated) => dated.values().all(|links| links.is_free()),
        }
    }

    /// The asset's upstreams within a half-open range of epochs, each with the range in which it applies.
    pub(crate) fn links_within(&self, handle: Handle, epochs: (u64, u64)) -> Vec<(Links, (u64, u64))> {
        match self.dated.get(&handle) {
            None => vec![(self.links(handle), epochs)],
            Some(dated) => dated.within(epochs).map(|(links, own)| (*links, own)).collect(),
        }
    }

    /// The upstreams that differ between epochs.
    pub(crate) fn dated(&self) -> &BTreeMap<Handle, ByEpoch<Links>> {
        &self.dated
    }

    /// Restores per-epoch upstreams from a snapshot. Returns `false` if they refer to unknown assets.
    pub(crate) fn restore_dated(&mut self, dated: BTreeMap<Handle, ByEpoch<Links>>) -> bool {
        let count = self.links.len();
        let known = |handle: Handle| (handle as usize) < count;
        for (handle, by_epoch) in &dated {
            let named = by_epoch
                .values()
                .flat_map(|links| [links.from(), links.to()])
                .flatten();
            let named: BTreeSet<Handle> = named.collect();
            if !known(*handle) || !named.iter().all(|upstream| known(*upstream)) {
                return false;
            }
            for upstream in named {
                self.get_mut(upstream).downstream.insert(*handle);
            }
        }
        *self.dated = dated;
        self.dated.retain(|_, by_epoch| !by_epoch.is_constant());
        true
    }

    /// The asset's upstreams and the index of its last booking.
    pub(crate) fn links(&self, handle: Handle) -> Links {
        self.links[handle as usize]
    }

    /// Records that the entry at `index` booked a statement on the asset.
    pub(crate) fn booked(&mut self, handle: Handle, index: u64) {
        self.links[handle as usize].booked = index;
    }
}

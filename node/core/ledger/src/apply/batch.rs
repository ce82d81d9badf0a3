//! Applies batches of assets and of contracts, all or none.
//!
//! Every item is checked before the first is written, so there is nothing to roll back. Items see the effect
//! of earlier ones through a [`Draft`], which holds only what the batch changes.

use super::asset::{UpstreamGraph, check_metadata};
use crate::base::units::{EPOCHS, Epoch};
use crate::log::batch::{AssetUpsert, NewContract};
use crate::log::outcome::Outcome;
use crate::log::refusal::Refusal;
use crate::model::asset::{AssetId, Assets, Handle, Links, ROOT};
use crate::model::balancing_rule::Rule;
use crate::model::by_epoch::ByEpoch;
use crate::state::ledger::{ApplyContext, Ledger};
use std::collections::{BTreeMap, BTreeSet};

impl Ledger {
    pub(crate) fn upsert_assets(
        &mut self,
        work: &mut ApplyContext,
        items: &[AssetUpsert],
    ) -> Result<Outcome, Refusal> {
        let mut draft = Draft::new(self, items);
        let mut starts = Vec::with_capacity(items.len());
        for (item, position) in items.iter().zip(0..) {
            starts.push(draft.upsert(item).map_err(|refusal| refusal.of_item(position))?);
        }

        for (item, valid_from) in items.iter().zip(starts) {
            let handle = self.named(work, &item.asset);
            let asset = &mut self.assets.get_mut(handle).asset;
            asset.metadata.extend(item.metadata.clone());
            if item.kind.is_some() {
                asset.kind.clone_from(&item.kind);
            }
            if let Some(rule) = &item.rule {
                self.set_rule(work, handle, rule, valid_from);
            }
        }
        Ok(accepted(work, items.len()))
    }

    pub(crate) fn add_contracts(
        &mut self,
        work: &mut ApplyContext,
        items: &[NewContract],
    ) -> Result<Outcome, Refusal> {
        // Contracts depend on each other only through their ids and their shares.
        let mut ids = BTreeSet::new();
        for (item, position) in items.iter().zip(0u32..) {
            let is_repeated = !ids.insert(&item.terms.id);
            let refusal = match self.check_contract(&item.terms, item.priority) {
                // The only refusal that takes precedence over a taken id.
                Err(refusal @ Refusal::RootIsNoParty {}) => refusal,
                _ if is_repeated => Refusal::ContractExists {
                    contract: item.terms.id.clone(),
                },
                Err(refusal) => refusal,
                Ok(()) => continue,
            };
            self.check_pools_of_batch(&items[..position as usize])?;
            return Err(refusal.of_item(position));
        }
        self.check_pools_of_batch(items)?;

        for item in items {
            self.insert_contract(work, &item.terms, item.status, item.priority);
        }
        Ok(accepted(work, items.len()))
    }
}

/// The outcome of a batch whose items were all applied.
pub(super) fn accepted(work: &ApplyContext, items: usize) -> Outcome {
    Outcome::Batch {
        index: work.index,
        // The encoding has a 4-byte count.
        count: u32::try_from(items).unwrap_or(u32::MAX),
    }
}

/// The assets as the items checked so far would leave them.
struct Draft<'a> {
    ledger: &'a Ledger,
    /// Whether the batch may form a cycle. If not, the per-item search is skipped.
    may_form_cycle: bool,
    /// The handles of new assets, which continue the ledger's.
    created: BTreeMap<&'a str, Handle>,
    /// The upstreams of new assets and of those whose rule was set.
    links: BTreeMap<Handle, ByEpoch<Links>>,
    /// The merged fields of the assets that items name.
    metadata: BTreeMap<Handle, BTreeMap<&'a str, &'a str>>,
}

impl<'a> Draft<'a> {
    fn new(ledger: &'a Ledger, items: &[AssetUpsert]) -> Draft<'a> {
        Draft {
            ledger,
            may_form_cycle: may_form_cycle(&ledger.assets, items),
            created: BTreeMap::new(),
            links: BTreeMap::new(),
            metadata: BTreeMap::new(),
        }
    }

    /// Checks and records an item. Returns the epoch from which its rule applies, if it has one and terms
    /// apply per epoch.
    fn upsert(&mut self, item: &'a AssetUpsert) -> Result<Option<Epoch>, Refusal> {
        let mut valid_from = None;
        if let Some(rule) = &item.rule {
            valid_from = self
                .ledger
                .valid_from(item.valid_from, |_| self.rule_begins(&item.asset));
            if self.may_form_cycle || item.asset == *ROOT {
                self.check_rule(&item.asset, rule, valid_from)?;
            }
        }

        let ledger = self.ledger;
        let handle = self.named(&item.asset);
        let merged = self.metadata.entry(handle).or_insert_with(|| {
            let stored = ledger.asset(&item.asset).into_iter();
            stored.flat_map(|asset| borrowed(&asset.metadata)).collect()
        });
        merged.extend(borrowed(&item.metadata));
        check_metadata(merged, item.kind.as_ref())?;

        if let Some(rule) = &item.rule {
            self.set_rule(handle, rule, valid_from.unwrap_or_default());
        }
        Ok(valid_from)
    }

    /// [`Ledger::rule_begins`], given the rules that earlier items set.
    fn rule_begins(&self, id: &AssetId) -> Epoch {
        // A new asset has neither seals nor statements.
        let Some(handle) = self.ledger.assets.handle(id.as_str()) else {
            return Epoch::default();
        };
        match self.links.get(&handle) {
            None => self.ledger.rule_begins(Some(handle)),
            Some(links) if links.values().all(|links| links.is_free()) => self.ledger.after_sealed(handle),
            Some(_) => self.ledger.after_booked(handle),
        }
    }

    /// The handle of an asset. An unknown one gets the handle that [`Ledger::named`] will give it.
    fn named(&mut self, id: &'a AssetId) -> Handle {
        self.handle(id.as_str()).unwrap_or_else(|| {
            let next = self.ledger.assets.records().len() + self.created.len();
            // Names of 2^32 assets would not fit into memory.
            let handle = Handle::try_from(next).unwrap_or(Handle::MAX);
            self.created.insert(id.as_str(), handle);
            self.links.insert(handle, ByEpoch::always(Links::new(None, None)));
            handle
        })
    }

    fn set_rule(&mut self, handle: Handle, rule: &'a Rule, valid_from: Epoch) {
        let [from, to] = [&rule.from, &rule.to].map(|side| side.as_ref().map(|id| self.named(id)));
        let assets = &self.ledger.assets;
        let stored = || match assets.dated().get(&handle) {
            Some(dated) => dated.clone(),
            None => ByEpoch::always(assets.links(handle)),
        };
        let links = self.links.entry(handle).or_insert_with(stored);
        links.set(valid_from, Links::new(from, to));
    }
}

impl UpstreamGraph for Draft<'_> {
    fn handle(&self, id: &str) -> Option<Handle> {
        let stored = self.ledger.assets.handle(id);
        stored.or_else(|| self.created.get(id).copied())
    }

    fn links_within(&self, handle: Handle, epochs: (u64, u64)) -> Vec<(Links, (u64, u64))> {
        match self.links.get(&handle) {
            Some(dated) => dated.within(epochs).map(|(links, own)| (*links, own)).collect(),
            None => self.ledger.assets.links_within(handle, epochs),
        }
    }
}

fn borrowed(fields: &BTreeMap<String, String>) -> impl Iterator<Item = (&str, &str)> {
    fields.iter().map(|(name, value)| (name.as_str(), value.as_str()))
}

/// A step of a depth-first search.
enum Step<'a> {
    Enter(&'a AssetId),
    Leave(&'a AssetId),
}

/// The state of an asset that the search has entered.
enum Visit {
    /// Its upstreams are still being searched, so reaching it again closes a cycle.
    OnPath,
    Finished,
}

/// Whether the stored rules of all epochs and the rules of all items, taken together, contain a cycle. Every
/// state within the batch is a subgraph of that. One depth-first search replaces a search per item, which
/// would be quadratic in a deep hierarchy.
fn may_form_cycle(assets: &Assets, items: &[AssetUpsert]) -> bool {
    let mut added: BTreeMap<&AssetId, Vec<&AssetId>> = BTreeMap::new();
    for item in items {
        let upstreams = item.rule.iter().flat_map(|rule| [&rule.from, &rule.to]);
        added.entry(&item.asset).or_default().extend(upstreams.flatten());
    }

    let mut visits = BTreeMap::new();
    let mut stack: Vec<Step<'_>> = added.keys().copied().map(Step::Enter).collect();
    while let Some(step) = stack.pop() {
        let id = match step {
            Step::Enter(id) => id,
            Step::Leave(id) => {
                visits.insert(id, Visit::Finished);
                continue;
            }
        };
        match visits.get(id) {
            Some(Visit::OnPath) => return true,
            Some(Visit::Finished) => continue,
            None => {}
        }

        // Pushed before its upstreams, the asset is left after them.
        visits.insert(id, Visit::OnPath);
        stack.push(Step::Leave(id));

        if let Some(handle) = assets.handle(id.as_str()) {
            for (links, _) in assets.links_within(handle, (0, EPOCHS)) {
                let stored = [links.from(), links.to()].into_iter().flatten();
                stack.extend(stored.map(|upstream| Step::Enter(assets.id(upstream))));
            }
        }
        if let Some(upstreams) = added.get(id) {
            stack.extend(upstreams.iter().copied().map(Step::Enter));
        }
    }
    false
}

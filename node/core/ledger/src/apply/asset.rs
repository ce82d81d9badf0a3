//! Creates and updates assets and their balancing rules. No accepted rule makes an asset its own upstream, in
//! any epoch.

use crate::base::units::{EPOCHS, Epoch};
use crate::log::event::Event;
use crate::log::outcome::Outcome;
use crate::log::refusal::Refusal;
use crate::model::asset::{AssetId, Assets, Handle, Links, MAX_METADATA, ROOT};
use crate::model::balancing_rule::Rule;
use crate::state::ledger::{ApplyContext, Ledger};
use std::collections::{BTreeMap, BTreeSet};

impl Ledger {
    /// Creates or updates an asset. A given type or rule replaces the old one; other fields are merged.
    pub(crate) fn upsert_asset(
        &mut self,
        work: &mut ApplyContext,
        id: &AssetId,
        kind: Option<&String>,
        rule: Option<&Rule>,
        metadata: &BTreeMap<String, String>,
        given: Option<Epoch>,
    ) -> Result<Outcome, Refusal> {
        let known = self.assets.handle(id.as_str());
        let valid_from = self.valid_from(given, |ledger| ledger.rule_begins(known));
        if let Some(rule) = rule {
            self.assets.check_rule(id, rule, valid_from)?;
        }

        let mut merged = known
            .map(|handle| self.assets.get(handle).asset.metadata.clone())
            .unwrap_or_default();
        merged.extend(metadata.iter().map(|(name, value)| (name.clone(), value.clone())));
        check_metadata(&merged, kind)?;

        // Only now may the asset be created, because a refusal must leave nothing behind.
        let handle = self.named(work, id);
        let asset = &mut self.assets.get_mut(handle).asset;
        asset.metadata = merged;
        if kind.is_some() {
            asset.kind = kind.cloned();
        }
        if let Some(rule) = rule {
            self.set_rule(work, handle, rule, valid_from);
        }

        let index = work.index;
        let created = known.is_none();
        Ok(match valid_from {
            None => Outcome::Asset { index, created },
            Some(valid_from) => Outcome::AssetFrom {
                index,
                created,
                valid_from,
            },
        })
    }

    /// Sets an asset's validated rule, from an epoch on or for all epochs. Its upstreams are created if
    /// missing.
    pub(crate) fn set_rule(
        &mut self,
        work: &mut ApplyContext,
        handle: Handle,
        rule: &Rule,
        valid_from: Option<Epoch>,
    ) {
        let from = rule.from.as_ref().map(|id| self.named(work, id));
        let to = rule.to.as_ref().map(|id| self.named(work, id));

        // Tracking compares the new upstreams with the old ones, so it must precede linking.
        self.track_rule(work.index, handle, Links::new(from, to), valid_from);
        match valid_from {
            None => self.assets.link(handle, from, to),
            Some(valid_from) => self.assets.link_from(handle, from, to, valid_from),
        }
        self.allocations.forget();

        let stored = &mut self.assets.get_mut(handle).asset;
        stored.rule = rule.clone();

        let asset = stored.id.clone();
        let rule = rule.clone();
        work.event(match valid_from {
            None => Event::RuleSet { asset, rule },
            Some(valid_from) => Event::RuleSetFrom {
                asset,
                rule,
                valid_from,
            },
        });
    }

    /// Notes the epochs whose seals a new rule may change. A new asset's rule applies from epoch 0, but
    /// changes none.
    fn track_rule(&mut self, index: u64, asset: Handle, links: Links, valid_from: Option<Epoch>) {
        if self.assets.get(asset).asset.created == index && self.assets.links(asset).booked().is_none() {
            return;
        }

        let epochs = (valid_from.unwrap_or_default().get(), EPOCHS);
        for (old, (start, end)) in self.assets.links_within(asset, epochs) {
            if old != links {
                let [from, to] = old.upstreams();
                self.seal_progress
                    .terms_changed(index, start..end, &[asset, from, to]);
            }
        }
    }
}

/// The upstream relation: the ledger's, or the one that the earlier items of a batch would leave.
pub(super) trait UpstreamGraph {
    /// The handle of an asset, if it exists.
    fn handle(&self, id: &str) -> Option<Handle>;

    /// An asset's upstreams within a half-open range of epochs, each with the part of the range that it
    /// applies to.
    fn links_within(&self, handle: Handle, epochs: (u64, u64)) -> Vec<(Links, (u64, u64))>;

    /// Checks that `asset` may have this rule, from an epoch on or for all epochs.
    fn check_rule(&self, asset: &AssetId, rule: &Rule, valid_from: Option<Epoch>) -> Result<(), Refusal> {
        if *asset == *ROOT {
            return Err(Refusal::RootHasNoRule {});
        }

        let cycle_through = |upstream: &AssetId| Refusal::RuleCycle {
            asset: asset.clone(),
            through: upstream.clone(),
        };
        let upstreams = [&rule.from, &rule.to];
        for upstream in upstreams.into_iter().flatten() {
            if upstream == asset {
                return Err(cycle_through(upstream));
            }
        }

        // An unknown asset is nobody's upstream, and an unknown upstream has none of its own.
        let Some(target) = self.handle(asset.as_str()) else {
            return Ok(());
        };

        // Search upwards from each upstream. Links form a cycle only if they hold in the same epoch, so each
        // step narrows the range.
        let epochs = (valid_from.unwrap_or_default().get(), EPOCHS);
        let mut seen = BTreeSet::new();
        for upstream in upstreams.into_iter().flatten() {
            let Some(start) = self.handle(upstream.as_str()) else {
                continue;
            };

            let mut stack = vec![(start, epochs)];
            while let Some((handle, epochs)) = stack.pop() {
                if handle == target {
                    return Err(cycle_through(upstream));
                }
                if !seen.insert((handle, epochs)) {
                    continue;
                }
                for (links, epochs) in self.links_within(handle, epochs) {
                    let above = [links.from(), links.to()].into_iter().flatten();
                    stack.extend(above.map(|handle| (handle, epochs)));
                }
            }
        }
        Ok(())
    }
}

impl UpstreamGraph for Assets {
    fn handle(&self, id: &str) -> Option<Handle> {
        Assets::handle(self, id)
    }

    fn links_within(&self, handle: Handle, epochs: (u64, u64)) -> Vec<(Links, (u64, u64))> {
        Assets::links_within(self, handle, epochs)
    }
}

/// Checks the size of an asset's merged fields, together with the type that an update gives it.
pub(super) fn check_metadata(
    merged: &BTreeMap<impl AsRef<str>, impl AsRef<str>>,
    kind: Option<&String>,
) -> Result<(), Refusal> {
    let fields = merged
        .iter()
        .map(|(name, value)| name.as_ref().len() + value.as_ref().len());
    let bytes = fields.sum::<usize>() + kind.map_or(0, String::len);
    if bytes > MAX_METADATA {
        return Err(Refusal::MetadataTooLarge {
            bytes: u64::try_from(bytes).unwrap_or(u64::MAX),
        });
    }
    Ok(())
}

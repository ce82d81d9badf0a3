//! Adopts a version of the rules, and dispatches sealing to the version of the epoch.
//!
//! The version never decreases, and an epoch that has a seal keeps its rules, so adopting newer ones changes
//! no sealed result.

use crate::base::units::{EPOCHS, Epoch};
use crate::crypto::key::PublicKey;
use crate::log::epoch_range::EpochRange;
use crate::log::event::Event;
use crate::log::genesis::Genesis;
use crate::log::outcome::{Held, Outcome};
use crate::log::refusal::Refusal;
use crate::log::voters::NodeId;
use crate::model::asset::{AssetId, Handle, ROOT, ROOT_HANDLE};
use crate::model::seal::SealRef;
use crate::state::ledger::{ApplyContext, Ledger};
use crate::state::rules_version::Rules;
use std::collections::BTreeSet;

impl Ledger {
    /// Founds the cluster with these rules in force. No voter is asked: a build that doesn't know them halts
    /// at this entry.
    pub(crate) fn begin_with_rules(
        &mut self,
        work: &mut ApplyContext,
        genesis: &Genesis,
        rules: u32,
    ) -> Result<Outcome, Refusal> {
        let first = Rules::of(rules).ok_or_else(|| Refusal::GenesisInvalid {
            // This text is stored and hashed, so it must never change.
            fault: format!("there are no rules {rules}"),
        })?;
        let began = self.begin_cluster(work.index, genesis)?;
        self.in_force.rules = first;
        work.event(Event::RulesAdopted { rules });
        Ok(began)
    }

    /// Records the newest rules version that a node supports.
    pub(crate) fn know_rules(
        &mut self,
        work: &ApplyContext,
        signer: &PublicKey,
        node: NodeId,
        rules: u32,
    ) -> Result<Outcome, Refusal> {
        match self.membership.keys().get(&node) {
            None => return Err(Refusal::UnknownNode { node }),
            Some(key) if key != signer => return Err(Refusal::BadSignature {}),
            Some(_) => {}
        }
        self.in_force.known.insert(node, rules);
        Ok(self.rules_outcome(work))
    }

    /// Changes the rules for all epochs without a seal, once all voters' builds support them.
    pub(crate) fn adopt_rules(&mut self, work: &mut ApplyContext, rules: u32) -> Result<Outcome, Refusal> {
        // Outcomes are hashed, so while an older build votes, every node must give that build's refusal,
        // `out_of_range`.
        let is_known = |wanted: &Rules| {
            *wanted <= self.in_force.rules.max(Rules::Two) || self.unaware_of(rules).is_empty()
        };
        let wanted = Rules::of(rules)
            .filter(is_known)
            .ok_or_else(|| Refusal::OutOfRange {
                figure: "rules".to_owned(),
            })?;

        if wanted < self.in_force.rules {
            return Err(Refusal::RulesGoForward { rules: self.rules() });
        }
        if wanted > self.in_force.rules {
            let nodes = self.unaware_of(rules);
            if !nodes.is_empty() {
                return Err(Refusal::RulesUnknownTo { rules, nodes });
            }
            self.switch_rules(wanted);
            work.event(Event::RulesAdopted { rules });
        }
        Ok(self.rules_outcome(work))
    }

    /// Puts newer rules in force, and builds the state that they need and the earlier ones didn't keep.
    fn switch_rules(&mut self, wanted: Rules) {
        let had_safeguards = self.has_safeguards();
        let sealed = self.epochs_with_seals();
        if self.in_force.rules < Rules::Five && wanted >= Rules::Five {
            self.carry_over_meters(sealed.last().copied());
        }

        if !self.has_rules_6() && wanted >= Rules::Six {
            self.ppas_before_rules_6 = u32::try_from(self.contracts.firsts().len()).unwrap_or(u32::MAX);
        }
        self.in_force.adopt(wanted, sealed);

        if !had_safeguards && self.has_safeguards() {
            self.carry_over_proposals();
        }
        self.allocations.forget();
        if !had_safeguards {
            self.seal_progress.rules_adopted();
        }
    }

    /// Records the meters that reported before rules 5, so that bills await their values for the epochs that
    /// are still to be sealed.
    ///
    /// The archive can't be read here. But only a meter value books anything to an asset that is no upstream,
    /// market or side of a contract.
    fn carry_over_meters(&mut self, last_sealed: Option<Epoch>) {
        let current = self.now.get() / self.epoch_ms().unwrap_or(1).max(1);
        let since = last_sealed.map_or(0, |last| last.get() + 1).min(current);
        let Ok(since) = Epoch::new(since) else { return };

        let mut others = BTreeSet::from([ROOT_HANDLE]);
        others.extend(self.contracts.ppas().flat_map(|contract| contract.sides()));
        for (id, asset) in self.assets.ordered() {
            let rules = self.assets.links_within(asset, (0, EPOCHS));
            others.extend(rules.into_iter().flat_map(|(links, _)| links.upstreams()));
            others.extend(self.markets.all.contains_key(id).then_some(asset));
        }

        for (_, asset) in self.assets.ordered() {
            if self.assets.links(asset).booked().is_some() && !others.contains(&asset) {
                self.first_values.record(asset, since);
            }
        }
    }

    /// The result must not depend on what this node has archived, so archived epochs that have only clearings
    /// don't count.
    fn epochs_with_seals(&self) -> BTreeSet<Epoch> {
        let in_memory = self.epochs.iter().filter(|(_, book)| book.sealed > 0);
        in_memory
            .map(|(epoch, _)| *epoch)
            .chain(self.archive.booked_epochs(..))
            .collect()
    }

    fn rules_outcome(&self, work: &ApplyContext) -> Outcome {
        Outcome::Rules {
            index: work.index,
            rules: self.rules(),
        }
    }

    fn sealable(&self, asset: &AssetId) -> Result<Handle, Refusal> {
        if *asset == *ROOT {
            return Err(Refusal::RootNotSealable {});
        }
        self.assets.known(asset)
    }

    /// Creates version 0 of the seal of `(asset, epoch)`.
    pub(crate) fn seal(
        &mut self,
        work: &mut ApplyContext,
        asset: &AssetId,
        epoch: Epoch,
    ) -> Result<SealRef, Refusal> {
        let handle = self.sealable(asset)?;
        let seal = match self.rules_of(epoch) {
            Rules::One => self.seal_under_rules_1(work, handle, epoch)?,
            Rules::Two | Rules::Three | Rules::Four | Rules::Five | Rules::Six => {
                self.seal_under_current_rules(work, handle, epoch)?
            }
        };

        self.note_single_seal(asset, handle, epoch);
        Ok(seal)
    }

    /// Creates the next version of the seal of `(asset, epoch)`.
    pub(crate) fn correct(
        &mut self,
        work: &mut ApplyContext,
        asset: &AssetId,
        epoch: Epoch,
    ) -> Result<SealRef, Refusal> {
        let handle = self.sealable(asset)?;
        let seal = match self.rules_of(epoch) {
            Rules::One => self.correct_under_rules_1(work, handle, epoch)?,
            Rules::Two | Rules::Three | Rules::Four | Rules::Five | Rules::Six => {
                self.correct_under_current_rules(work, handle, epoch)?
            }
        };

        self.note_single_seal(asset, handle, epoch);
        Ok(seal)
    }

    fn note_single_seal(&mut self, asset: &AssetId, handle: Handle, epoch: Epoch) {
        self.seal_progress.sealed_part(epoch, |held| held == asset, &[]);
        self.record_sealed_caps(epoch, |owner| owner == handle, false);
    }

    /// Seals all open journals of `epoch`, or only those `under` an asset.
    pub(crate) fn seal_epoch(
        &mut self,
        work: &mut ApplyContext,
        epoch: Epoch,
        under: Option<&AssetId>,
    ) -> Result<Outcome, Refusal> {
        let scope = match under {
            None => None,
            Some(asset) => match self.assets.known(asset)? {
                // Everything is downstream of the root.
                ROOT_HANDLE => None,
                handle => Some(self.subtree(handle, epoch)),
            },
        };

        let (seals, held) = self.seal_scope(work, epoch, scope.as_ref())?;
        Ok(Outcome::EpochSealed {
            index: work.index,
            seals: seals.into(),
            held,
        })
    }

    /// Seals a range's epochs in turn, until one has held assets or the block is full.
    pub(super) fn seal_epochs(
        &mut self,
        work: &mut ApplyContext,
        range: EpochRange,
    ) -> Result<Outcome, Refusal> {
        if !range.is_valid() {
            return Err(Refusal::OutOfRange {
                figure: "the number of epochs".to_owned(),
            });
        }

        let mut counts = Vec::new();
        let mut total = 0;
        let mut last_held = Vec::new();
        for epoch in range.epochs() {
            let (seals, held) = match self.seal_scope(work, epoch, None) {
                Ok(sealed) => sealed,
                Err(refusal) if counts.is_empty() => return Err(refusal),
                // A refused action must have no effect, so the earlier epochs count as a success.
                Err(_) => break,
            };

            // An epoch can't have more seals than a block has leaves, whose number is a `u32`.
            counts.push(u32::try_from(seals.len()).unwrap_or(u32::MAX));
            total += seals.len();
            last_held = held;
            if total >= EpochRange::MAX_SEALS || !last_held.is_empty() {
                break;
            }
        }

        Ok(Outcome::EpochsSealed {
            index: work.index,
            range,
            seals: counts,
            held: last_held,
        })
    }

    /// Seals the open journals of these assets in an epoch, or of all.
    fn seal_scope(
        &mut self,
        work: &mut ApplyContext,
        epoch: Epoch,
        scope: Option<&BTreeSet<Handle>>,
    ) -> Result<(Vec<SealRef>, Vec<Held>), Refusal> {
        let (seals, held) = match self.rules_of(epoch) {
            Rules::One => self.seal_epoch_under_rules_1(work, epoch, scope),
            Rules::Two | Rules::Three | Rules::Four | Rules::Five | Rules::Six => {
                self.seal_epoch_under_current_rules(work, epoch, scope)?
            }
        };

        let was_sealed = |owner| scope.is_none_or(|scope| scope.contains(&owner));
        self.record_sealed_caps(epoch, was_sealed, scope.is_none() && held.is_empty());
        match scope {
            None => self.seal_progress.sealed_whole(epoch, &held),
            Some(scope) => {
                let is_in_scope = |id: &AssetId| {
                    self.assets
                        .handle(id.as_str())
                        .is_some_and(|asset| scope.contains(&asset))
                };
                self.seal_progress.sealed_part(epoch, is_in_scope, &held);
            }
        }
        Ok((seals, held))
    }
}

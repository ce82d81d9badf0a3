//! Finds the meter values that a market's members lack in an epoch.

use crate::base::radix_map::RadixMap;
use crate::base::units::{EPOCHS, Epoch};
use crate::model::asset::{AssetId, Handle, ROOT_HANDLE};
use crate::model::statement::MeterSide;
use crate::state::archive::Row;
use crate::state::ledger::Ledger;
use crate::state::rules_version::Rules;
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of missing meters that are named for an epoch.
const MAX_NAMED: usize = 16;

/// How much of an epoch an asset's meter values cover.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Coverage {
    /// The asset is not known to have a meter.
    NoMeter,
    /// It has a meter, whose value is missing or covers only a part of the epoch.
    Incomplete,
    Complete,
}

impl Ledger {
    /// Like [`Ledger::missing_meters`] for several members at a log entry, according to rows that may come
    /// from the archive. Without `names_partners`, a member is named in place of the other sides of its
    /// contracts.
    pub fn missing_meters_in<'a>(
        &self,
        members: impl Iterator<Item = &'a AssetId>,
        epoch: Epoch,
        rows: impl Iterator<Item = Row>,
        entry: u64,
        names_partners: bool,
    ) -> Vec<AssetId> {
        let mut with_value = RadixMap::<()>::default();
        let mut read_later = RadixMap::<()>::default();
        for row in rows {
            let meter = match row.meter() {
                Some(MeterSide::From) => row.from,
                Some(_) => row.to,
                None => continue,
            };
            if row.index <= entry && (meter as usize) < self.assets.records().len() {
                with_value.entry(meter);
            } else if self.in_force.rules >= Rules::Five && self.readings.contains_key(&meter) {
                // The ledger keeps only the last reading. This row shows that the readings had not covered
                // the epoch at the entry.
                read_later.entry(meter);
            }
        }

        self.lacking(members, epoch, names_partners, |asset| {
            if read_later.contains(asset) {
                Coverage::Incomplete
            } else {
                self.meter_coverage(asset, epoch, with_value.contains(asset))
            }
        })
    }

    /// The first 16 meters, by id, at or below a member that have a value for an earlier epoch, but no
    /// complete one for this one. A member without any meter that has reported is named itself. Under rules
    /// 5, so is an asset below it that has never reported and is no group. The epoch must be in memory or
    /// cached.
    ///
    /// Such a gap on the other side of a non-firm contract counts too. That side is named if the contract is
    /// the member's own. Otherwise the member is, so that the contract stays private.
    pub fn missing_meters(&self, member: &AssetId, epoch: Epoch) -> Vec<AssetId> {
        self.lacking(std::iter::once(member), epoch, true, |asset| {
            let has_value = self.journal_of(asset, epoch).is_some_and(|(book, journal)| {
                let mut numbers = journal.entries().iter();
                numbers.any(|number| book.statements.get(*number).meter() == Some(asset))
            });
            self.meter_coverage(asset, epoch, has_value)
        })
    }

    /// Whether the asset is known to have had a meter value of its own. Only rules 5 keep track of that.
    pub fn has_reported(&self, asset: &AssetId) -> bool {
        let last = Epoch::new(EPOCHS - 1).unwrap_or_default();
        let handle = self.assets.handle(asset.as_str());
        handle.is_some_and(|handle| self.first_values.has_reported_by(handle, last))
    }

    /// Whether nothing has been booked to an asset in an epoch yet, while an asset below it awaits its seal.
    pub fn awaits_seal_below(&self, asset: &AssetId, epoch: Epoch) -> bool {
        if !self.has_unsealed(epoch) {
            return false;
        }
        let Some(top) = self.assets.handle(asset.as_str()) else {
            return false;
        };

        let is_open = |below| self.has_open(below, epoch);
        self.journal_of(top, epoch).is_none() && self.subtree(top, epoch).into_iter().any(is_open)
    }

    /// Under rules 5: whether a meter's readings stop within an epoch, and no total has replaced them there.
    fn is_partly_read(&self, meter: Handle, epoch: Epoch) -> bool {
        if self.in_force.rules < Rules::Five {
            return false;
        }
        let Some(last) = self.readings.get(&meter) else {
            return false;
        };

        let epoch_ms = self.epoch_ms().unwrap_or(1).max(1);
        let last_ms = last.time.get();
        if last_ms / epoch_ms != epoch.get() || last_ms.is_multiple_of(epoch_ms) {
            return false;
        }

        // If a marked total covers the epoch, a reading a millisecond later would be refused.
        self.check_against_totals(self.assets.id(meter), last.time.plus(1), last.reading)
            .is_ok()
    }

    /// Whether rules 5 are in force, and the epoch had no seal when they were adopted.
    fn follows_rules_5(&self, epoch: Epoch) -> bool {
        self.in_force.of_epoch(epoch, Some(Rules::Two)) >= Rules::Five
    }

    fn meter_coverage(&self, asset: Handle, epoch: Epoch, has_value: bool) -> Coverage {
        // A meter's first reading books no value.
        let was_read = || {
            let epoch_ms = self.epoch_ms().unwrap_or(1).max(1);
            let last = self.readings.get(&asset);
            last.is_some_and(|last| last.time.get() / epoch_ms <= epoch.get()) && self.follows_rules_5(epoch)
        };

        if has_value && !self.is_partly_read(asset, epoch) {
            Coverage::Complete
        } else if has_value || self.first_values.has_reported_by(asset, epoch) || was_read() {
            Coverage::Incomplete
        } else {
            Coverage::NoMeter
        }
    }

    /// The assets that [`Ledger::missing_meters`] names for these members, given each asset's coverage.
    fn lacking<'a>(
        &self,
        members: impl Iterator<Item = &'a AssetId>,
        epoch: Epoch,
        names_partners: bool,
        coverage: impl Fn(Handle) -> Coverage,
    ) -> Vec<AssetId> {
        let is_incomplete = |asset: &Handle| coverage(*asset) == Coverage::Incomplete;
        let mut missing = BTreeSet::new();
        // Many members may buy from one plant.
        let mut partner_has_gap: BTreeMap<Handle, bool> = BTreeMap::new();

        for member in members {
            let top = self.assets.handle(member.as_str());
            let own = top.map(|top| self.subtree(top, epoch)).unwrap_or_default();
            if own.iter().all(|asset| coverage(*asset) == Coverage::NoMeter) {
                missing.insert(member);
            }
            missing.extend(
                own.iter()
                    .copied()
                    .filter(is_incomplete)
                    .map(|asset| self.assets.id(asset)),
            );

            if !self.follows_rules_5(epoch) {
                continue;
            }

            // An asset below a member is there for its meter, even before that has reported, unless it is a
            // group.
            for &asset in own.iter().filter(|asset| Some(**asset) != top) {
                let id = self.assets.id(asset);
                let is_group = !self.assets.get(asset).downstream.is_empty();
                if coverage(asset) == Coverage::NoMeter && !is_group && !self.has_reported(id) {
                    missing.insert(id);
                }
            }

            // A gap on the other side of a non-firm contract may change what that contract delivers.
            for &asset in &own {
                let contracts = self.contract_sides.valid(&self.contracts, asset, epoch);
                let sides = contracts.flat_map(|contract| contract.sides());
                for partner in sides.filter(|side| *side != ROOT_HANDLE && !own.contains(side)) {
                    let has_gap = || self.subtree(partner, epoch).iter().any(is_incomplete);
                    if *partner_has_gap.entry(partner).or_insert_with(has_gap) {
                        let is_named = names_partners && Some(asset) == top;
                        missing.insert(if is_named { self.assets.id(partner) } else { member });
                    }
                }
            }
        }
        missing.into_iter().take(MAX_NAMED).cloned().collect()
    }
}

//! Finds the meter values that a market's members lack in an epoch.

use crate::base::radix_map::RadixMap;
use crate::base::units::Epoch;
use crate::model::asset::{AssetId, Handle};
use crate::model::statement::MeterSide;
use crate::state::archive::Row;
use crate::state::ledger::Ledger;
use crate::state::rules_version::Rules;
use std::collections::BTreeSet;

/// The maximum number of missing meters that are named for an epoch.
const MOST_NAMED: usize = 16;

impl Ledger {
    /// Whether each of the assets is or is above a meter with a value among these rows of an epoch, and no known meter there lacks one.
    pub fn have_values<'a>(
        &self,
        assets: impl Iterator<Item = &'a AssetId>,
        epoch: Epoch,
        rows: impl Iterator<Item = Row>,
    ) -> bool {
        self.missing_meters_in(assets, epoch, rows).is_empty()
    }

    /// Like [`Ledger::missing_meters`] for several members, according to rows that may come from the archive.
    #[doc(hidden)]
    pub fn missing_meters_in<'a>(
        &self,
        members: impl Iterator<Item = &'a AssetId>,
        epoch: Epoch,
        rows: impl Iterator<Item = Row>,
    ) -> Vec<AssetId> {
        let meter = |row: Row| {
            Some(if row.meter()? == MeterSide::From {
                row.from
            } else {
                row.to
            })
        };
        let mut with_value = RadixMap::<()>::default();
        for meter in rows
            .filter_map(meter)
            .filter(|meter| (*meter as usize) < self.assets.records().len())
        {
            with_value.entry(meter);
        }
        self.lacking(members, epoch, |asset| with_value.contains(asset))
    }

    /// The first 16 meters, by id, at or below a member that have a value for an earlier epoch, but no complete one for this one. A member
    /// without any meter that has reported is named itself. The epoch must be in memory or cached.
    #[doc(hidden)]
    pub fn missing_meters(&self, member: &AssetId, epoch: Epoch) -> Vec<AssetId> {
        self.lacking(std::iter::once(member), epoch, |asset| {
            self.journal_of(asset, epoch).is_some_and(|(book, journal)| {
                let mut numbers = journal.entries().iter();
                numbers.any(|number| book.statements.get(*number).meter() == Some(asset))
            })
        })
    }

    /// Whether nothing has been booked to an asset in an epoch yet, while an asset below it awaits its seal.
    #[doc(hidden)]
    pub fn awaits_seal_below(&self, asset: &AssetId, epoch: Epoch) -> bool {
        self.has_unsealed(epoch)
            && self.assets.handle(asset.as_str()).is_some_and(|top| {
                self.journal_of(top, epoch).is_none()
                    && self
                        .subtree(top, epoch)
                        .into_iter()
                        .any(|below| self.has_open(below, epoch))
            })
    }

    /// Under rules 5: whether a meter's readings stop within an epoch, and no total has replaced them there.
    fn is_partly_read(&self, meter: Handle, epoch: Epoch) -> bool {
        let epoch_ms = self.epoch_ms().unwrap_or(1).max(1);
        self.in_force.rules >= Rules::Five
            && self.readings.get(&meter).is_some_and(|last| {
                last.time.get() / epoch_ms == epoch.get()
                    && !last.time.get().is_multiple_of(epoch_ms)
                    && self
                        .check_against_totals(self.assets.id(meter), last.time.plus(1), last.reading)
                        .is_ok()
            })
    }

    fn lacking<'a>(
        &self,
        members: impl Iterator<Item = &'a AssetId>,
        epoch: Epoch,
        has_value: impl Fn(Handle) -> bool,
    ) -> Vec<AssetId> {
        let mut missing = BTreeSet::new();
        for member in members {
            let top = self.assets.handle(member.as_str()).into_iter();
            let mut has_meter = false;
            for asset in top.flat_map(|top| self.subtree(top, epoch)) {
                let has_reported = has_value(asset);
                if has_reported || self.first_values.has_reported_by(asset, epoch) {
                    has_meter = true;
                    if !has_reported || self.is_partly_read(asset, epoch) {
                        missing.insert(self.assets.id(asset));
                    }
                }
            }
            if !has_meter {
                missing.insert(member);
            }
        }
        missing.into_iter().take(MOST_NAMED).cloned().collect()
    }
}

//! Finds out whether assets have meter values in an epoch, from rows that may come from the archive.

use crate::base::radix_map::RadixMap;
use crate::base::units::Epoch;
use crate::model::asset::AssetId;
use crate::model::statement::MeterSide;
use crate::state::archive::Row;
use crate::state::ledger::Ledger;
use crate::state::rules_version::Rules;
use std::collections::BTreeSet;

impl Ledger {
    /// Whether each of the assets is or is above a meter with a value among these rows of an epoch.
    pub fn have_values<'a>(
        &self,
        assets: impl Iterator<Item = &'a AssetId>,
        epoch: Epoch,
        rows: impl Iterator<Item = Row>,
    ) -> bool {
        let mut lacking: BTreeSet<_> = assets.map(|asset| self.assets.handle(asset.as_str())).collect();
        let meter = |row: Row| {
            Some(if row.meter()? == MeterSide::From {
                row.from
            } else {
                row.to
            })
        };
        let mut meters = rows
            .filter_map(meter)
            .filter(|meter| (*meter as usize) < self.assets.records().len());
        let (mut seen, mut above) = (RadixMap::<()>::default(), Vec::new());
        while !lacking.is_empty()
            && let Some(asset) = above.pop().or_else(|| meters.next())
        {
            if !seen.contains(asset) {
                seen.entry(asset);
                lacking.remove(&Some(asset));
                above.extend(Rules::Two.upstreams(self.assets.links_in(asset, epoch)));
            }
        }
        lacking.is_empty()
    }
}

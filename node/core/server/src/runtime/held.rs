//! Summarizes the assets that can't be sealed, for the status and the metrics.

use std::collections::{BTreeMap, BTreeSet};

use causes::{Message, message};
use ledger::{AssetId, Epoch, Ledger};
use proofs::epoch_text;

/// The maximum number of assets that a notice names.
const NAMED: usize = 3;

/// The held assets with the codes of their newest refusals, and the epochs that have any.
#[derive(Debug, Default)]
pub(crate) struct HeldSummary<'a> {
    pub(crate) assets: BTreeMap<&'a AssetId, &'static str>,
    pub(crate) epochs: BTreeSet<Epoch>,
}

impl<'a> HeldSummary<'a> {
    pub(crate) fn of(ledger: &'a Ledger) -> Self {
        let mut summary = Self::default();
        for (epoch, asset, code) in ledger.held_assets() {
            summary.assets.insert(asset, code);
            summary.epochs.insert(epoch);
        }
        summary
    }

    /// The notice, if anything is held. Anybody may read the status, so with private reads it names no asset.
    pub(crate) fn notice(&self, is_private: bool, epoch_ms: u64) -> Option<Message> {
        let first = self.epochs.first()?;

        let cause = |(asset, code): (&&AssetId, &&str)| {
            if is_private {
                (*code).to_owned()
            } else {
                format!("{:?}: {code}", asset.as_str())
            }
        };
        let causes: BTreeSet<String> = self.assets.iter().take(NAMED).map(cause).collect();
        let assets = match self.assets.len() {
            1 => "1 asset is".to_owned(),
            many => format!("{many} assets are"),
        };
        Some(message!(
            "{assets} held and can't be sealed, first in epoch {first} ({}). The bills of held assets and of their partners are not \
             final, and name the held partners. `{seal}` says what lifts the hold: the auditors' \
             approval, or the correction of an oversized value",
            Vec::from_iter(causes).join(", ");
            seal = epoch_text::seal_command(first.get(), first.get(), epoch_ms)
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_notice_names_a_held_asset_only_if_reads_are_public() {
        let asset = "ann".try_into().expect("an id");
        let held = HeldSummary {
            assets: [(&asset, "out_of_range")].into(),
            epochs: [Epoch::new(1u64).expect("an epoch")].into(),
        };
        let [open, private] =
            [false, true].map(|is_private| held.notice(is_private, 900_000).expect("a notice"));
        assert!(open.contains("(\"ann\": out_of_range)") && private.contains("(out_of_range)"));
        assert!(open.contains("seal --from 1970-01-01T00:15Z --to 1970-01-01T00:30Z`"));
    }
}

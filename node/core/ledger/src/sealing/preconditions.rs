//! What must hold before an asset is sealed, under all rules.

use crate::base::units::Epoch;
use crate::log::refusal::Refusal;
use crate::model::asset::{AssetId, Handle};
use crate::state::ledger::Ledger;

/// The maximum number of open assets listed in a refusal.
const MAX_LISTED: usize = 16;

impl Ledger {
    /// Refuses while a direct downstream asset has statements past its own watermark.
    pub(crate) fn check_downstream(&self, asset: Handle, epoch: Epoch) -> Result<(), Refusal> {
        let downstream = &self.assets.get(asset).downstream;
        if downstream.is_empty() {
            return Ok(());
        }
        let Some(book) = self.epochs.get(&epoch) else {
            return Ok(());
        };

        // Intersect the two sets by iterating over the smaller one.
        let mut open: Vec<Handle> = if downstream.len() <= book.open.len() {
            downstream
                .iter()
                .copied()
                .filter(|handle| book.open.contains(*handle))
                .collect()
        } else {
            book.open
                .handles()
                .filter(|handle| downstream.contains(handle))
                .collect()
        };

        // Drop the assets that are downstream only in other epochs.
        open.retain(|handle| self.links_in(*handle, epoch).names(asset));
        if open.is_empty() {
            return Ok(());
        }

        let mut assets: Vec<AssetId> = open
            .into_iter()
            .map(|handle| self.assets.id(handle).clone())
            .collect();
        assets.sort();
        assets.truncate(MAX_LISTED);
        Err(Refusal::DownstreamOpen {
            asset: self.assets.id(asset).clone(),
            epoch,
            assets,
        })
    }

    /// Returns the valid approvals, or a refusal if there are too few.
    pub(crate) fn check_approvals(
        &self,
        asset: Handle,
        epoch: Epoch,
    ) -> Result<Vec<crate::PublicKey>, Refusal> {
        let record = &self.assets.get(asset).asset;
        if record.audit.auditors.is_empty() && record.audit.approvals == 0 {
            return Ok(Vec::new());
        }

        let given = self
            .epochs
            .get(&epoch)
            .and_then(|book| book.approvals.get(&asset));
        let counting = given
            .map(|given| record.audit.counting(given))
            .unwrap_or_default();
        let have = u32::try_from(counting.len()).unwrap_or(u32::MAX);
        let want = record.audit.approvals;
        if have < want {
            return Err(Refusal::ApprovalMissing {
                asset: record.id.clone(),
                epoch,
                have,
                want,
            });
        }
        Ok(counting)
    }
}

//! Finds the epochs in which a community's quantities are not final. Other assets of the cluster don't delay
//! its bills.

use std::ops::Range;

use community::layout::Ids;
use ledger::state::archive::Row;
use ledger::{AssetId, Epoch, Ledger, Scope};

use super::history::History;
use super::records::{RunError, epoch};

/// Once this many epochs are found, the other suspects are listed without a dry run, which costs as much as
/// sealing them.
const ENOUGH: usize = 96;

/// The assets under a community's prefix.
pub(super) struct OwnAssets {
    scope: Scope,
    ids: Vec<AssetId>,
    by_number: Vec<bool>,
}

impl OwnAssets {
    pub(super) fn of(ledger: &Ledger, ids: &Ids) -> OwnAssets {
        let scope = ids.scope();
        let all = || (0..).map_while(|number| ledger.asset_numbered(number));
        OwnAssets {
            ids: all().filter(|id| scope.contains(id)).cloned().collect(),
            by_number: all().map(|id| scope.contains(id)).collect(),
            scope,
        }
    }

    fn has(&self, number: u32) -> bool {
        self.by_number.get(number as usize) == Some(&true)
    }

    /// Whether any of these rows concerns them.
    pub(super) fn are_in(&self, rows: &[Row]) -> bool {
        rows.iter().any(|row| self.has(row.from) || self.has(row.to))
    }

    /// The epochs of a range in which one of them awaits a seal, a reseal or a certificate.
    pub(super) async fn unsealed(
        &self,
        history: &impl History,
        epochs: Range<u64>,
    ) -> Result<Vec<Epoch>, RunError> {
        let unchecked = history.ledger().unchecked_epochs(epochs.clone());
        let mut found = Vec::new();
        for epoch in unchecked {
            let is_due = found.len() >= ENOUGH
                || self.has_late_rows(history, epoch)
                || history.due_seals(epoch).await?.is_none_or(|outstanding| {
                    outstanding
                        .due
                        .iter()
                        .chain(&outstanding.held)
                        .any(|asset| self.scope.contains(asset))
                });
            found.extend(is_due.then_some(epoch));
        }
        found.extend(
            epochs
                .map(epoch)
                .filter(|epoch| self.is_uncertified(&history.ledger(), *epoch)),
        );
        Ok(found)
    }

    fn has_late_rows(&self, history: &impl History, epoch: Epoch) -> bool {
        let ledger = history.ledger();
        ledger.has_unsealed(epoch) && self.ids.iter().any(|asset| ledger.is_unsealed(asset, epoch))
    }

    /// Archived epochs are always certified.
    fn is_uncertified(&self, ledger: &Ledger, epoch: Epoch) -> bool {
        let certified = ledger.certified().unwrap_or(0);
        ledger.last_change(epoch) > Some(certified)
            && ledger.resident_epoch(epoch).is_some_and(|resident| {
                resident
                    .seals()
                    .any(|seal| seal.record.index > certified && self.has(seal.asset))
            })
    }
}

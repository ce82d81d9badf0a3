//! Determines the epoch from which a change of terms takes effect.

use crate::base::units::{EPOCHS, Epoch};
use crate::model::asset::{Handle, ROOT_HANDLE};
use crate::state::ledger::Ledger;
use crate::state::rules_version::Rules;
use std::ops::Bound;

/// Readings come so much late, in milliseconds: 45 days.
const LATE_MS: u64 = 45 * 24 * 60 * 60 * 1000;

impl Ledger {
    /// From which epoch on a change of terms holds: the given one, or what is usual. `None` where terms hold for all epochs.
    pub(crate) fn valid_from(
        &self,
        given: Option<Epoch>,
        usual: impl FnOnce(&Ledger) -> Epoch,
    ) -> Option<Epoch> {
        match self.in_force.rules {
            Rules::One => None,
            Rules::Two | Rules::Three => Some(given.unwrap_or_else(|| usual(self))),
        }
    }

    /// The next epoch, or the one this many epochs after it.
    pub(crate) fn epoch_after(&self, notice: u64) -> Epoch {
        let epoch = self.epoch_now().get().saturating_add(notice).saturating_add(1);
        Epoch::new(epoch.min(EPOCHS - 1)).unwrap_or_default()
    }

    /// From when on something new of an asset holds: after the newest epoch that it has sealed.
    pub(crate) fn after_sealed(&self, asset: Handle) -> Epoch {
        let live = self.epochs.iter().rev();
        let sealed = live
            .filter(|(_, book)| {
                book.journals
                    .get(asset)
                    .is_some_and(|journal| journal.is_sealed())
            })
            .map(|(epoch, _)| *epoch)
            .next();
        // In an archived epoch all are sealed but the root, which never is.
        let booked = self.assets.links(asset).booked().filter(|_| asset != ROOT_HANDLE);
        let archived = booked.and_then(|_| {
            self.archived_epochs_of(asset, (Bound::Unbounded, Bound::Unbounded))
                .next_back()
        });
        sealed.max(archived).map_or(Epoch::default(), after)
    }

    /// From when on a change of an asset holds: after the newest epoch in which it has any statement, and not before now if it has some of
    /// late, since readings come late.
    pub(crate) fn after_booked(&self, asset: Handle) -> Epoch {
        // Looking for the statements of an asset that has none would go through all epochs.
        if self.assets.links(asset).booked().is_none() {
            return Epoch::default();
        }
        let newest = self.epochs_of(self.assets.id(asset), None, 1);
        let Some(newest) = newest.first() else {
            return Epoch::default();
        };
        let epoch_ms = self.epoch_ms().unwrap_or(1).max(1);
        let now = self.now.get() / epoch_ms;
        let lately = self.now.get().saturating_sub(LATE_MS) / epoch_ms;
        let now = Epoch::new(now).unwrap_or_default();
        match newest.get() >= lately {
            true => after(*newest).max(now),
            false => after(*newest),
        }
    }

    /// From when on another rule of an asset holds.
    pub(crate) fn rule_begins(&self, asset: Option<Handle>) -> Epoch {
        match asset {
            None => Epoch::default(),
            Some(asset) if self.assets.never_ruled(asset) => self.after_sealed(asset),
            Some(asset) => self.after_booked(asset),
        }
    }
}

fn after(epoch: Epoch) -> Epoch {
    Epoch::new(epoch.get() + 1).unwrap_or(epoch)
}

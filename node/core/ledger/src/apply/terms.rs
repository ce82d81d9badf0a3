//! Determines the epoch from which a change of terms takes effect.

use crate::base::units::{EPOCHS, Epoch};
use crate::model::asset::{Handle, ROOT_HANDLE};
use crate::model::contract::Terms;
use crate::state::journal::Book;
use crate::state::ledger::Ledger;
use crate::state::rules_version::Rules;
use std::ops::Bound;

/// How late readings are expected to arrive, in milliseconds: 45 days.
const LATE_MS: u64 = 45 * 24 * 60 * 60 * 1000;

impl Ledger {
    /// The first epoch of a change of terms: `given`, or else the default from `usual`. `None` under rules 1,
    /// where terms apply to all epochs.
    pub(crate) fn valid_from(
        &self,
        given: Option<Epoch>,
        usual: impl FnOnce(&Ledger) -> Epoch,
    ) -> Option<Epoch> {
        match self.in_force.rules {
            Rules::One => None,
            Rules::Two | Rules::Three | Rules::Four | Rules::Five | Rules::Six => {
                Some(given.unwrap_or_else(|| usual(self)))
            }
        }
    }

    /// The next epoch, or the one this many epochs after it.
    pub(crate) fn epoch_after(&self, notice: u64) -> Epoch {
        let epoch = self.epoch_now().get().saturating_add(notice).saturating_add(1);
        Epoch::new(epoch.min(EPOCHS - 1)).unwrap_or_default()
    }

    /// The epoch after the asset's newest sealed one; 0 if it has no seal.
    pub(crate) fn after_sealed(&self, asset: Handle) -> Epoch {
        let is_sealed = |book: &Book| {
            book.journals
                .get(asset)
                .is_some_and(|journal| journal.is_sealed())
        };
        let mut newest_first = self.epochs.iter().rev();
        let in_memory = newest_first
            .find(|(_, book)| is_sealed(book))
            .map(|(epoch, _)| *epoch);

        // In an archived epoch, every asset with statements is sealed, except the root.
        let archived = if self.assets.links(asset).booked().is_some() && asset != ROOT_HANDLE {
            self.archived_epochs_of(asset, (Bound::Unbounded, Bound::Unbounded))
                .next_back()
        } else {
            None
        };

        in_memory.max(archived).map_or(Epoch::default(), after)
    }

    /// The epoch after the asset's newest one with a statement. For a recently active asset it is at least
    /// the current epoch, since readings arrive late.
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
        let current = Epoch::new(self.now.get() / epoch_ms).unwrap_or_default();
        let first_recent = self.now.get().saturating_sub(LATE_MS) / epoch_ms;
        if newest.get() >= first_recent {
            after(*newest).max(current)
        } else {
            after(*newest)
        }
    }

    /// The first epoch of a contract that is added with these terms.
    pub(crate) fn first_epoch_of(&self, terms: &Terms) -> Epoch {
        terms.valid_from.unwrap_or_else(|| {
            let owner = self.assets.handle(terms.asset.as_str());
            owner.map_or(Epoch::default(), |owner| self.after_sealed(owner))
        })
    }

    /// The default first epoch of an asset's new balancing rule.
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

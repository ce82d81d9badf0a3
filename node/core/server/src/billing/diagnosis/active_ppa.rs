//! A PPA as the diagnosis sees it: who sells and buys, when it is active, and whose meters decide.

use std::collections::BTreeSet;
use std::ops::Range;

use ledger::base::units::EPOCHS;
use ledger::model::contract::ppa::Ppa;
use ledger::model::contract::{Contract, Delivery, Direction, Record, Terms};
use ledger::query::listing::Listing;
use ledger::{AssetId, Epoch};

use crate::base::epoch_set::EpochSet;

#[derive(Clone)]
pub(super) struct ActivePpa<'a> {
    pub(super) stored: Ppa<'a>,
    pub(super) terms: &'a Terms,
    pub(super) seller: &'a AssetId,
    pub(super) buyer: &'a AssetId,
    /// The energy that it has delivered in all epochs, in watt-hours.
    pub(super) delivered_wh: i128,
    /// The epochs in which it is served. Never empty.
    pub(super) active: EpochSet,
}

impl<'a> ActivePpa<'a> {
    /// The PPAs with one of these assets on either side, oldest first. Void ones and proposals are never
    /// active, and are left out.
    pub(super) fn involving(all: &'a Listing<Record>, assets: &BTreeSet<&AssetId>) -> Vec<ActivePpa<'a>> {
        let mut active_ppas = Vec::new();
        for place in 0..all.len() {
            let record = all.at(place);
            let Contract { terms, balanced, .. } = record.as_ref();
            if !assets.contains(&terms.asset) && !assets.contains(&terms.partner) {
                continue;
            }
            let active = EpochSet::from_iter(record.served_within(0..EPOCHS));
            if active.is_empty() {
                continue;
            }

            let (seller, buyer) = match terms.direction {
                Direction::To => (&terms.asset, &terms.partner),
                Direction::From => (&terms.partner, &terms.asset),
            };
            let stored = all.ppa(place);
            active_ppas.push(ActivePpa {
                stored,
                terms,
                seller,
                buyer,
                delivered_wh: *balanced,
                active,
            });
        }
        active_ppas
    }

    pub(super) fn other_side(&self, side: &AssetId) -> &'a AssetId {
        if side == self.seller {
            self.buyer
        } else {
            self.seller
        }
    }

    /// Whether this side's meter values limit the delivery (docs/internals/rules.md, "Serving a contract").
    pub(super) fn depends_on(&self, side: &AssetId) -> bool {
        match (self.terms.delivery, self.terms.direction) {
            (Delivery::Firm, _) => false,
            (Delivery::AsAvailable, Direction::To) => side == self.seller,
            _ => true,
        }
    }

    /// The sides whose meter values limit the delivery.
    pub(super) fn deciding_sides(&self) -> impl Iterator<Item = &'a AssetId> {
        [self.seller, self.buyer]
            .into_iter()
            .filter(|side| self.depends_on(side))
    }

    /// From its first active epoch to its last.
    pub(super) fn span(&self) -> Range<u64> {
        self.active.span()
    }

    pub(super) fn is_active_within(&self, epochs: &Range<u64>) -> bool {
        !self.active.within(epochs.clone()).is_empty()
    }

    /// Whether it is active in some of these epochs, and may have the wrong parties or values. A PPA that has
    /// ever delivered has neither, and a dark month is enough to explain its pause.
    pub(super) fn may_be_mistaken(&self, epochs: &Range<u64>) -> bool {
        self.delivered_wh == 0 && self.terms.delivery != Delivery::Firm && self.is_active_within(epochs)
    }

    pub(super) fn is_in_pool(&self) -> bool {
        matches!(self.terms.delivery, Delivery::Shared { .. })
    }

    /// The epochs in which it is certainly served after another PPA (docs/internals/rules.md, "Quantities").
    pub(super) fn served_after(&self, other: &ActivePpa<'_>) -> EpochSet {
        // At equal priority, different owners take turns, and a pool stands at the place of its oldest PPA.
        let loses_tie = self.terms.asset == other.terms.asset
            && !self.is_in_pool()
            && self.stored.age() > other.stored.age();

        let own = self.stored.priorities();
        let others = other.stored.priorities();
        let changes = own.iter().chain(others.iter()).map(|(from, _)| from);
        let changes = BTreeSet::from_iter(changes.chain([Epoch::default()]));

        let mut later = Vec::new();
        let mut end = EPOCHS;
        for from in changes.into_iter().rev() {
            if own.at(from) > others.at(from) || (own.at(from) == others.at(from) && loses_tie) {
                later.push(from.get()..end);
            }
            end = from.get();
        }
        later.into_iter().collect()
    }

    /// Whether it is active in some of these epochs, and its lifetime cap is used up.
    pub(super) fn is_used_up_in(&self, epochs: &Range<u64>) -> bool {
        self.cap_has_room() == Some(false) && self.is_active_within(epochs)
    }

    /// Whether its lifetime cap allows another delivery; `None` without a cap.
    pub(super) fn cap_has_room(&self) -> Option<bool> {
        self.cap_has_room_after(self.delivered_wh)
    }

    /// Like [`ActivePpa::cap_has_room`], at a time when it had delivered this energy.
    pub(super) fn cap_has_room_after(&self, delivered_wh: i128) -> Option<bool> {
        let room_wh = self.terms.energy_total?.wide() - delivered_wh;
        // A delivery below `load_min` is refused, so a smaller rest of the cap is of no use.
        Some(room_wh >= self.terms.load_min.wide().max(1))
    }
}

//! A PPA as the diagnosis sees it: who sells and buys, when it is active, and whose meters decide.

use std::collections::BTreeSet;
use std::ops::Range;

use ledger::base::units::EPOCHS;
use ledger::model::by_epoch::ByEpoch;
use ledger::model::contract::ppa::Ppa;
use ledger::model::contract::{Contract, Delivery, Direction, Record, Terms};
use ledger::query::listing::Listing;
use ledger::{AssetId, Epoch};

pub(super) struct Deal<'a> {
    pub(super) ppa: Ppa<'a>,
    pub(super) terms: &'a Terms,
    pub(super) seller: &'a AssetId,
    pub(super) buyer: &'a AssetId,
    /// The energy that it has delivered in all epochs, in watt-hours.
    pub(super) delivered: i128,
    /// Ascending, and never empty.
    active: Vec<Range<u64>>,
    priorities: ByEpoch<i64>,
}

impl<'a> Deal<'a> {
    /// The PPAs with one of these assets on either side, oldest first. Void ones and proposals are never active, and are left out.
    pub(super) fn involving(all: &'a Listing<Record>, assets: &BTreeSet<&AssetId>) -> Vec<Deal<'a>> {
        let mut deals = Vec::new();
        for place in 0..all.len() {
            let record = all.at(place);
            let Contract { terms, balanced, .. } = record.as_ref();
            if !assets.contains(&terms.asset) && !assets.contains(&terms.partner) {
                continue;
            }
            let active = Vec::from_iter(record.served_within(0..EPOCHS).filter(|range| !range.is_empty()));
            if active.is_empty() {
                continue;
            }

            let (seller, buyer) = match terms.direction {
                Direction::To => (&terms.asset, &terms.partner),
                Direction::From => (&terms.partner, &terms.asset),
            };
            let ppa = all.ppa(place);
            deals.push(Deal {
                ppa,
                terms,
                seller,
                buyer,
                delivered: *balanced,
                active,
                priorities: ppa.priorities(),
            });
        }
        deals
    }

    pub(super) fn other_side(&self, side: &AssetId) -> &'a AssetId {
        if side == self.seller {
            self.buyer
        } else {
            self.seller
        }
    }

    /// Whether this side's meter values limit the delivery.
    pub(super) fn depends_on(&self, side: &AssetId) -> bool {
        match (self.terms.delivery, self.terms.direction) {
            (Delivery::Firm, _) => false,
            (Delivery::AsAvailable, Direction::To) => side == self.seller,
            _ => true,
        }
    }

    /// From its first active epoch to its last.
    pub(super) fn span(&self) -> Range<u64> {
        self.active[0].start..self.active[self.active.len() - 1].end
    }

    pub(super) fn active_epochs(&self, within: &Range<u64>) -> impl DoubleEndedIterator<Item = u64> {
        let parts = self.active.iter();
        parts.flat_map(|part| part.start.max(within.start)..part.end.min(within.end))
    }

    pub(super) fn is_active_within(&self, epochs: &Range<u64>) -> bool {
        self.active_epochs(epochs).next().is_some()
    }

    pub(super) fn is_active_in(&self, epoch: u64) -> bool {
        self.active.iter().any(|part| part.contains(&epoch))
    }

    pub(super) fn is_in_pool(&self) -> bool {
        matches!(self.terms.delivery, Delivery::Shared { .. })
    }

    /// Whether it can take energy before a competing PPA does.
    pub(super) fn precedes(&self, other: &Deal<'_>, epoch: u64) -> bool {
        if !self.is_active_in(epoch) {
            return false;
        }
        let epoch = Epoch::new(epoch).unwrap_or_default();
        let rank = self.priorities.at(epoch).cmp(other.priorities.at(epoch));
        if rank.is_ne() {
            return rank.is_lt();
        }

        // Owners of equal rank take turns at being first.
        if self.terms.asset != other.terms.asset {
            return true;
        }
        match (self.terms.delivery, other.terms.delivery) {
            // A dynamic key depends on the needs of the whole pool, and a fixed key on none of them.
            (Delivery::Shared { share: None }, Delivery::Shared { share: None }) => true,
            (Delivery::Shared { share: Some(_) }, Delivery::Shared { share: Some(_) }) => false,
            _ => self.ppa.age() < other.ppa.age(),
        }
    }

    /// Whether its lifetime cap allows another delivery; `None` without a cap.
    pub(super) fn cap_has_room(&self) -> Option<bool> {
        let room = self.terms.energy_total?.wide() - self.delivered;
        Some(room >= self.terms.load_min.wide().max(1))
    }
}

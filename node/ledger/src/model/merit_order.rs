//! The merit order: the order in which an asset's contracts are served, and how much each takes under rules 1.
//!
//! These are pure functions, shared by the ledger and the balancing actors.

use crate::base::canonical::{canonical_enum, string_enum};
use crate::base::units::round_div;
use crate::model::balance::Flow;
use crate::model::contract::{Contract, ContractId, Delivery, Direction, Terms};

string_enum!(
    /// Why a contract that was walked booked nothing.
    Reason: "reason" {
        /// The partner's epoch was sealed before.
        PartnerSealed = "partner_sealed",
        /// The contract's caps are exhausted.
        Fulfilled = "fulfilled",
        /// There is nothing to sell, to buy, or no room for it.
        Exhausted = "exhausted",
        /// The available energy is below the minimum load.
        BelowLoadMin = "below_load_min",
        /// Under rules 2: the contract is no longer valid, and its deliveries were reversed.
        Ended = "ended",
    }
);

/// What the owner's sealing sees of a partner at a contract's turn.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PartnerView {
    /// The partner is sealed in this epoch.
    Sealed {},
    /// It is not: its position over the unsealed part of its journal, with the CO2 that belongs to it.
    Open {
        /// What it has to sell (+) or must buy (−) at this moment.
        position: Flow,
    },
}

canonical_enum!(PartnerView { 0 => Sealed {}, 1 => Open { position } });

/// What a contract takes at its turn.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Take {
    /// Watt-hours, at least 0.
    pub energy: i128,
    /// Why nothing, where it is nothing.
    pub reason: Option<Reason>,
}

/// A contract's sort key in the merit order: priority, then id in byte order.
pub fn rank(contract: &Contract) -> (i64, &ContractId) {
    (contract.priority, &contract.terms.id)
}

/// How much the contract may still book: the least of `energy` and `load_max`, less what it booked in this epoch,
/// and of `energy_total − balanced`; at least 0.
pub fn cap(terms: &Terms, booked_in_epoch: i128, balanced: i128) -> i128 {
    let per_epoch = terms
        .load_max
        .map_or(terms.energy, |max| max.min(terms.energy))
        .wide()
        - booked_in_epoch;
    let in_life = terms
        .energy_total
        .map_or(per_epoch, |total| total.wide() - balanced);
    per_epoch.min(in_life).max(0)
}

/// What the contract takes, `position` being the owner's (step 4, less what better-placed contracts took).
pub fn take(
    terms: &Terms,
    booked_in_epoch: i128,
    balanced: i128,
    position: i128,
    partner: PartnerView,
) -> Take {
    let PartnerView::Open { position: theirs } = partner else {
        return Take {
            energy: 0,
            reason: Some(Reason::PartnerSealed),
        };
    };
    let cap = cap(terms, booked_in_epoch, balanced);
    let (avail, room) = match terms.direction {
        Direction::To => (position.max(0), (-theirs.energy).max(0)),
        Direction::From => ((-position).max(0), theirs.energy.max(0)),
    };
    let energy = match terms.delivery {
        Delivery::AsAvailable => avail.min(cap),
        // Rules 1 have no shares.
        Delivery::Matched | Delivery::Shared { .. } => avail.min(room).min(cap),
        Delivery::Firm => cap,
    };
    let reason = if cap == 0 {
        Some(Reason::Fulfilled)
    } else if energy == 0 {
        Some(Reason::Exhausted)
    } else if energy < terms.load_min.wide() {
        Some(Reason::BelowLoadMin)
    } else {
        None
    };
    Take {
        energy: if reason.is_some() { 0 } else { energy },
        reason,
    }
}

/// The CO2 that `energy` of the seller's carries: `round(C × q / P)`, 0 where the seller has nothing to sell.
pub fn intensity(seller: Flow, energy: i128) -> i128 {
    if seller.energy <= 0 {
        return 0;
    }
    // Positions beyond 2^74 would overflow the product; a seal with such figures is refused anyway.
    seller
        .co2
        .checked_mul(energy)
        .and_then(|product| round_div(product, seller.energy))
        .unwrap_or(i128::MAX)
}

/// What `energy` costs: `round(q × price / 1000)`, in millionths of the currency.
pub fn value(terms: &Terms, energy: i128) -> i128 {
    energy
        .checked_mul(terms.price.wide())
        .and_then(|product| round_div(product, 1000))
        .unwrap_or(i128::MAX)
}

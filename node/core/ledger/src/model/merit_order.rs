//! The merit order: the order in which an asset's contracts are served, and how much each takes under
//! rules 1.
//!
//! These are pure functions, shared by the ledger and the actors.

use crate::base::canonical::{canonical_enum, string_enum};
use crate::base::units::round_div;
use crate::model::balance::Flow;
use crate::model::contract::{Contract, ContractId, Delivery, Direction, Terms};

string_enum!(
    /// The reason why a contract booked nothing at its turn in the merit order.
    Reason: "reason" {
        /// The partner's epoch was already sealed.
        PartnerSealed = "partner_sealed",
        /// The contract's caps are exhausted.
        Fulfilled = "fulfilled",
        /// There is no energy to sell or buy, or no remaining capacity.
        Exhausted = "exhausted",
        /// The available energy is below the minimum load.
        BelowLoadMin = "below_load_min",
        /// Under rules 2: the contract is no longer valid, and its deliveries were reversed.
        Ended = "ended",
    }
);

/// The partner's state at a contract's turn, as seen when sealing the owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PartnerView {
    /// The partner is sealed in this epoch.
    Sealed {},
    /// The partner is not sealed. Carries its position over the unsealed part of its journal, with its CO2.
    Open {
        /// The energy that the partner currently has to sell (+) or must buy (−).
        position: Flow,
    },
}

canonical_enum!(PartnerView { 0 => Sealed {}, 1 => Open { position } });

/// The quantity allocated to a contract at its turn.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Take {
    /// The energy in watt-hours, at least 0.
    pub energy: i128,
    /// The reason, if the energy is zero.
    pub reason: Option<Reason>,
}

/// A contract's sort key in the merit order: priority, then id in byte order.
pub fn rank(contract: &Contract) -> (i64, &ContractId) {
    (contract.priority, &contract.terms.id)
}

/// The contract's remaining capacity: the minimum of `energy` and `load_max`, less what it booked in this
/// epoch, and of `energy_total − balanced`; at least 0.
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

/// Computes the contract's quantity. `position` is the owner's (step 4), less the quantities of earlier
/// contracts.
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
        // Rules 1 serve a shared contract like a matched one.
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

/// The CO2 carried by `energy` from the seller: `round(C × q / P)`, or 0 if the seller has nothing to sell.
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

/// The value of `energy`: `round(q × price / 1000)`, in millionths of the currency.
pub fn value(terms: &Terms, energy: i128) -> i128 {
    energy
        .checked_mul(terms.price.wide())
        .and_then(|product| round_div(product, 1000))
        .unwrap_or(i128::MAX)
}

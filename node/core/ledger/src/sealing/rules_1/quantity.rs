//! How much a contract takes at its turn under rules 1, and with how much CO2. The ledger and the actors
//! share these pure functions.

use crate::base::units::round_div;
use crate::model::balance::Flow;
use crate::model::contract::{Delivery, Direction, Terms};
use crate::model::merit_order::{PartnerView, Reason, cap};

/// The quantity allocated to a contract at its turn.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Take {
    /// The energy in watt-hours, at least 0.
    pub energy: i128,
    /// The reason, if the energy is zero.
    pub reason: Option<Reason>,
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

//! The merit order: the order in which an asset's contracts are served, with each one's capacity and
//! value.
//!
//! These are pure functions, shared by the ledger and the actors.

use crate::base::canonical::{canonical_enum, string_enum};
use crate::base::units::round_div;
use crate::model::balance::Flow;
use crate::model::contract::{Contract, ContractId, Terms};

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

/// A contract's sort key in the merit order: priority, then id in byte order.
pub fn rank(contract: &Contract) -> (i64, &ContractId) {
    (contract.priority, &contract.terms.id)
}

/// The contract's remaining capacity: the minimum of `energy` and `load_max`, less what it booked in this
/// epoch, and of `energy_total − balanced`; at least 0.
pub fn cap(terms: &Terms, booked_in_epoch: i128, balanced: i128) -> i128 {
    let per_epoch = terms.limit_per_epoch().wide() - booked_in_epoch;
    let in_life = terms
        .energy_total
        .map_or(per_epoch, |total| total.wide() - balanced);
    per_epoch.min(in_life).max(0)
}

/// The value of `energy`: `round(q × price / 1000)`, in millionths of the currency.
pub fn value(terms: &Terms, energy: i128) -> i128 {
    energy
        .checked_mul(terms.price.wide())
        .and_then(|product| round_div(product, 1000))
        .unwrap_or(i128::MAX)
}

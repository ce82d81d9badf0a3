//! The allocation (docs/reference/rules.md, "Allocation"): what each contract delivers in an epoch.
//!
//! [`allocate_under`] takes a [`Network`], built from the [`Terms`] (upstreams and contracts), and the metered [`Values`], and returns
//! one [`Delivered`] per contract. It is a pure function of numbers: no ids, bookings, seals, clock or I/O.
//!
//! Contract owners take turns (`turn_order`). In its turn an owner serves its contracts in merit order (`allocator`), and every
//! asset's flows are updated incrementally (`accounts`). Under rules 2 the turns determine energy and CO2. Under rules 3 the energy
//! is determined beforehand, priority by priority (`quantities`), and the turns only add the CO2.
//!
//! Markets clear by [`auction`]. What the meters back of their fills is computed after the contracts (`backing`).

mod accounts;
mod allocator;
mod apportion;
pub mod auction;
mod backing;
mod compat;
mod components;
pub mod flows;
mod incremental;
mod multimap;
mod network;
mod precedence;
mod quantities;
mod resale;
mod turn_order;
mod types;

pub use apportion::apportion;
pub use backing::Fill;
#[doc(hidden)]
pub use compat::*;
pub use components::Components;
pub use incremental::IncrementalAllocation;
pub use network::{InputError, Network};
pub use turn_order::splitmix64;
pub use types::{Contract, Delivered, Delivery, Direction, Flow, ROOT, Reason, Rules, Terms, Values};

/// [`allocate_under`] rules 2.
///
/// # Errors
/// As [`allocate_under`].
pub fn allocate(network: &Network, values: &Values) -> Result<Vec<Delivered>, InputError> {
    allocate_under(Rules::Two, network, values)
}

/// Returns what each contract of the network delivers, in the order of [`Terms::contracts`].
///
/// # Errors
/// [`InputError::Length`] unless `values` has one entry per asset in `made` and `used`, and one per contract in `caps`.
pub fn allocate_under(
    rules: Rules,
    network: &Network,
    values: &Values,
) -> Result<Vec<Delivered>, InputError> {
    let (assets, contracts) = (network.order.len(), network.trades.len());
    if [values.made.len(), values.used.len()] != [assets; 2] || values.caps.len() != contracts {
        return Err(InputError::Length);
    }
    Ok(allocator::run(rules, network, values))
}

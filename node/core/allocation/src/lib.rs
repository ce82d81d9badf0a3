//! The allocation (docs/internals/rules.md, "Allocation"): what each contract delivers in an epoch.
//!
//! [`allocate`] takes a [`Network`], built from the [`Terms`] (upstreams and contracts), and the
//! metered [`Values`], and returns one [`Delivered`] per contract. It is a pure function of numbers: no ids,
//! bookings, seals, clock or I/O.
//!
//! # How contracts share a surplus
//!
//! Suppose that a seller has 1,000 Wh left, and owns three PPAs with buyers who lack 600, 600 and 800 Wh. No
//! cap is reached.
//!
//! | the PPAs are | they deliver | because |
//! | --- | --- | --- |
//! | [`Delivery::Matched`] | 600, 400, 0 | each takes all it can, in *merit order*: lowest priority number first, then oldest first |
//! | [`Delivery::SharedByNeed`] | 300, 300, 400 | at one priority they form a *pool*, which is divided in proportion to the needs |
//! | [`Delivery::SharedByKey`], with 70, 20 and 10 % | 600, 200, 100 | of the parts 700, 200 and 100, the first buyer needs only 600 |
//!
//! In the last row, the unused 100 Wh aren't offered to the other two PPAs, because their shares are fixed.
//! They remain with the seller for its later contracts. What no contract takes goes to the seller's
//! *upstream*, the asset to which it delivers its surplus.
//!
//! If contracts of equal priority have different owners, the owners take turns (`turn_order`), and ties
//! between them are broken differently in each epoch.
//!
//! # Where to read on
//!
//! "Rules 2" and "rules 3" are versions of the ledger's rules ([`Rules`]). Later versions allocate as rules 3
//! do.
//!
//! From rules 3 on, there are two passes. The first (`quantities`) determines the energy, priority by
//! priority, and is the place to start. In the second (`allocator`), each owner has one turn in which its
//! contracts get their CO2. Rules 2 have only the second pass, which then determines the energy too. Both
//! passes keep every asset's surplus up to date in `accounts`.
//!
//! Markets clear by [`auction`]. What the meters back of their fills is computed after the contracts
//! (`backing`).

mod accounts;
mod allocator;
mod apportion;
pub mod auction;
mod backing;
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
pub use components::Components;
pub use incremental::IncrementalAllocation;
pub use network::{InputError, Network};
pub use turn_order::splitmix64;
pub use types::{Contract, Delivered, Delivery, Direction, Flow, ROOT, Reason, Rules, Terms, Values};

/// Returns what each contract of the network delivers, in the order of [`Terms::contracts`].
///
/// # Errors
/// [`InputError::Length`] unless `values` has one entry per asset in `made` and `used`, and one per contract
/// in `caps`.
pub fn allocate(rules: Rules, network: &Network, values: &Values) -> Result<Vec<Delivered>, InputError> {
    if !values.has_lengths(network.order.len(), network.trades.len()) {
        return Err(InputError::Length);
    }
    Ok(allocator::run(rules, network, values))
}

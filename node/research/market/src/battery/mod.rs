//! Schedules for batteries, electric cars and flexible loads.
//!
//! The caller chooses the length of a step; power is in Wh per step. *Net load* is use minus production. A
//! *schedule* is the energy at the terminals in each step, positive for charging, so it adds to the net load.
//! Costs are in billionths of the currency (Wh × millionths per kWh). Steps count from 0.
//!
//! | Control | Function | Knows the future |
//! | --- | --- | --- |
//! | one action at a time | [`Battery::start`] | no |
//! | store the surplus, cover the need | [`own_use`] | no |
//! | full power whenever plugged in | [`charge_on_arrival`] | no |
//! | lowest bill for the owner | [`own_bill`] | yes |
//! | lowest bill for the community | [`community()`] | yes |
//!
//! [`Battery::states`] checks any schedule, including an imported one, and returns the states of charge.

mod bound;
mod community;
mod connection;
mod control;
mod error;
mod model;
mod pieces;
mod plan;
mod prices;
mod rounding;

pub use community::{CommunityPlan, community, community_within};
pub use control::{at_levels, charge_on_arrival, own_bill, own_use};
pub use error::{Error, Violation};
pub use model::{Battery, MAX_BATTERY_WH, Operation, Trip};
pub use plan::Level;
pub use prices::{MAX_NET_WH, MAX_PRICE, PooledPrices, Prices};

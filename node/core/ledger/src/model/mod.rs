//! The domain types, a file for each term of `docs/internals/rules.md`.

pub mod allowance;
pub mod asset;
pub mod audit;
pub mod balance;
pub mod balancing_rule;
pub(crate) mod booked;
pub mod by_epoch;
pub mod contract;
pub mod estimate;
pub mod flow;
pub(crate) mod limit;
pub mod merit_order;
pub mod reading;
pub mod record;
pub(crate) mod role;
pub mod roster;
pub mod seal;
pub(crate) mod seal_policy;
pub mod settlement;
pub mod statement;
pub mod tariff;

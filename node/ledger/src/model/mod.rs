//! TODO

pub mod by_epoch;
pub mod balancing_rule;
pub mod tariff;
pub mod statement;
pub mod settlement;
pub mod seal;
pub mod roster;
pub mod reading;
pub mod merit_order;
pub mod contract;
pub mod balance;
pub mod audit;
pub mod asset;

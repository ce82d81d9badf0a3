//! Responses about assets, contracts, balances, markets and communities.

#![allow(
    missing_docs,
    reason = "docs/reference/api.md explains the fields that many responses share"
)]

pub mod asset;
pub mod audit;
pub mod balance;
pub mod bill;
pub mod community;
pub mod contract;
pub mod diagnosis;
pub mod epoch;
mod fields;
pub mod market;
pub mod metering;
pub mod ppa;
pub mod proof;
pub mod run;
pub mod seal;
pub mod statement;
pub mod write;

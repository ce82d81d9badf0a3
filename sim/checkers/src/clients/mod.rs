//! TODO

pub mod waiters;
pub mod requests;
pub mod metrics;
pub mod immutability;
pub mod reads;
pub mod exactly_once;
pub mod durability;
pub mod answers;

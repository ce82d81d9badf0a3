//! Checkers of client-visible behaviour: responses, durability, exactly-once execution and read consistency.

pub mod answers;
pub(crate) mod durability;
pub mod exactly_once;
pub(crate) mod immutability;
pub mod metrics;
pub(crate) mod program_reads;
pub mod programs;
pub mod reads;
pub(crate) mod requests;
pub mod rights;
pub mod waiters;

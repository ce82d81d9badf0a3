//! Checkers of client-visible behaviour: responses, durability, exactly-once execution and read consistency.

pub mod answers;
pub mod durability;
pub mod exactly_once;
pub mod immutability;
pub mod metrics;
pub(crate) mod program_reads;
pub mod programs;
pub mod reads;
pub mod requests;
pub mod rights;
pub mod waiters;

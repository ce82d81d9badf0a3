//! The input and output of the ledger: log entries and their actions, outcomes, refusals, events and blocks.

pub mod action;
mod action_properties;
pub(crate) mod batch;
pub mod block;
pub(crate) mod chain;
pub mod entry;
pub mod envelope;
pub(crate) mod epoch_range;
pub mod event;
pub mod generation;
pub(crate) mod genesis;
pub mod outcome;
pub(crate) mod refusal;
mod remedies;
pub mod voters;

//! Builds the responses that several routes share.

pub(crate) mod balance;
pub(crate) mod epoch_results;
pub(crate) mod journal_reader;
pub(crate) mod links;
pub(crate) mod notes;
pub(crate) mod outcome;
pub(crate) mod peers;
mod records;
pub(crate) mod sealed;
pub(crate) mod summary;

pub(crate) use records::*;

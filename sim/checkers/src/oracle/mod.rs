//! The oracle: the specification computed a second time, straightforwardly, from the bytes of the log alone.
//!
//! It shares no code with the ledger: bytes are decoded by [`entry`]; what is booked, agreed and sealed is [`model`]'s,
//! which closes a balance by the rules of its epoch: sections 3 to 5 are [`one`], section 10 is [`two`] with its [`deal`].
//! Section 8 is [`book`], digests and signatures of section 7 are [`digest`] and [`proof`].
//! [`judge`] runs it beside a ledger over one committed log, and says where they part.

pub mod invariants;
pub mod answer;
pub mod book;
pub mod by_epoch;
pub mod allocation;
pub mod digest;
pub mod entry;
pub mod comparison;
pub mod model;
mod rules_v1;
pub mod proof;
pub mod reading;
pub mod subject;
mod rules_v2;

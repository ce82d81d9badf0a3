//! The pure core of GridSeal: what every node computes.
//!
//! Any two [`Ledger`]s that are given the same entries in the same order hold the same state and make the same
//! seals, byte for byte. [`Ledger::apply`] is the one way to change anything; it is total (a refusal is an
//! answer, garbage is a refusal), deterministic and never panics.
//!
//! Each word of the specification lives in the file of its name: [`units`], [`asset`], [`rule`],
//! [`settlement`], [`roster`], [`contract`], [`merit_order`], [`statement`], [`journal`], [`balance`], [`seal`], [`epoch`],
//! [`correction`], [`audit`], [`block`], [`certificate`], [`envelope`], [`nonce`], [`outcome`], [`refusal`],
//! [`snapshot`], [`invariant`]. What an action does to the [`ledger`] lies likewise in [`apply`]. [`rules`] says which version of the rules an epoch follows and what differs. Under rules 2 terms belong to
//! epochs ([`dated`]), contracts are dealt for an epoch as a whole ([`dealt`]), and what [`lines`] lack is booked by [`totals`] and by
//! [`closing`] an asset. How bytes look is in [`canonical`] and nowhere else.
//!
//! Absent on purpose: clocks (time is the stamp in the [`entry`]), randomness, I/O, threads, floating point,
//! signing (only verification), HTTP and everything about Raft but the sets of voters it tells us.

mod apply;
pub mod base;
mod compat;
pub mod crypto;
pub mod invariant;
pub mod log;
pub mod model;
pub mod query;
pub mod sealing;
pub mod state;

pub use base::units::{Epoch, GramsCo2, MicroCurrency, Timestamp, Wh};
pub use crypto::digest::{ClusterId, Digest};
pub use crypto::key::{PublicKey, Signature};
pub use log::action::Action;
pub use log::entry::{Body, Entry};
pub use log::envelope::{Envelope, EnvelopeRef, Nonce};
pub use log::event::Event;
pub use log::genesis::Genesis;
pub use log::outcome::Outcome;
pub use log::refusal::Refusal;
pub use log::voters::NodeId;
pub use model::asset::{AssetId, ROOT};
pub use model::contract::ContractId;
pub use model::roster::{RosterBatch, RosterId};
pub use model::settlement::Settlement;
pub use model::statement::{Label, Statement, StatementId};
pub use state::ledger::{Answer, Applied, AttestationAnswer, Ledger};

#[doc(hidden)]
pub use compat::*;

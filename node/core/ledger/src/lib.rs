//! The pure core of GridSeal: the state machine that every node runs.
//!
//! Two [`Ledger`]s that apply the same entries in the same order have the same state and the same seals, byte
//! for byte. [`Ledger::apply`] is total, deterministic and never panics; invalid input yields a refusal.
//! `examples/lesson.rs` books and seals a trade.
//!
//! Each folder uses only those below it:
//!
//! | folder | contents |
//! | --- | --- |
//! | [`invariant`] | checks for tests and the simulator |
//! | [`checkpoint`] | the digest and the certificate of a snapshot |
//! | [`apply`] | what each action does |
//! | [`sealing`] | how seals are made under the current rules and under rules 1 |
//! | [`query`] | reads and certificates |
//! | [`state`] | the ledger, its journals, snapshots and archive |
//! | [`log`] | entries, actions, outcomes, refusals and events |
//! | [`market`] | terms, orders and clearings of markets |
//! | [`model`] | the terms of `docs/internals/rules.md`, a file each |
//! | [`crypto`], [`base`] | digests and keys; units, encoding and collections |
//!
//! The crate has no clock (time is the entry's timestamp), randomness, I/O, threads, floating point or
//! signing keys. Of Raft it knows only the sets of voters.

mod apply;
pub mod base;
pub mod checkpoint;
pub mod crypto;
pub mod invariant;
pub mod log;
pub mod market;
pub mod model;
pub mod query;
pub mod sealing;
pub mod state;

pub use apply::authorization::Disclosure;
pub use apply::dry_run::{DryRun, Outstanding, Revision};
pub use base::units::{Epoch, GramsCo2, MicroCurrency, Timestamp, Wh};
pub use crypto::digest::{ClusterId, Digest};
pub use crypto::key::{PublicKey, Signature};
pub use log::action::Action;
pub use log::batch::{AssetUpsert, NewContract};
pub use log::entry::{Body, Entry};
pub use log::envelope::{Envelope, EnvelopeRef, Nonce};
pub use log::epoch_range::EpochRange;
pub use log::event::Event;
pub use log::genesis::Genesis;
pub use log::outcome::Outcome;
pub use log::refusal::Refusal;
pub use log::voters::NodeId;
pub use model::asset::{AssetId, ROOT};
pub use model::contract::ContractId;
pub use model::limit::{Limit, Usage};
pub use model::role::{Grant, Role, Scope};
pub use model::roster::{RosterBatch, RosterId};
pub use model::seal_policy::SealPolicy;
pub use model::settlement::Settlement;
pub use model::statement::{Label, Statement, StatementId};
pub use state::ledger::{Applied, AttestationResult, EnvelopeResult, Ledger};

//! Checkpoints: what the voters sign so that a snapshot can be checked instead of believed.
//!
//! Nodes evict epochs at different times, so their snapshots of one state differ. A [`Checkpoint`] has a
//! digest that doesn't depend on eviction, and a [`Certificate`] holds the signatures under it. What the
//! digest leaves out is checked against what it covers: [`crate::Ledger::check_derived`] and
//! [`crate::Ledger::check_archived`].

mod certificate;
mod derived;
mod digest;
pub mod forgery;

pub use certificate::{Anchor, Certificate, CertificateError, Context};
pub use digest::{Checkpoint, DigestCache};

/// The rules from which snapshots are certified.
pub const RULES: u32 = 4;

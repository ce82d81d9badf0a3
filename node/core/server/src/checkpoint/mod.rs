//! Certified snapshots: from rules 4 on, a node takes over only a state that a majority of the voters
//! computed.
//!
//! When a snapshot is due, the leader logs a checkpoint. Every node captures its state there ([`snapshot`]),
//! and its [`certifier`] hashes and signs it, and collects the other voters' signatures. Only then is the
//! snapshot written, with its certificate, so all that a node stores, sends or backs up is certified. The
//! [`verifier`] checks a snapshot before it is used, and [`files`] the files that it refers to. The rules are
//! in docs/internals/rules.md, "Checkpoints".

pub(crate) mod certifier;
pub(crate) mod files;
pub(crate) mod snapshot;
mod tally;
pub(crate) mod verifier;

//! The interface to the ledger under test.
//!
//! This crate doesn't depend on the product, so the caller implements [`Subject`] and reports each entry's
//! effects in the oracle's types.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use serde_json::Value;

use crate::oracle::digest::Hash;
use crate::oracle::entry::{Key, Nonce};
use crate::oracle::model::Statement;
use crate::oracle::orders::{Clearing, Filled};

/// The effects of an entry on the ledger under test.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Applied {
    /// One result per envelope.
    pub answers: Vec<EnvelopeResult>,
    /// The booked statements in order, each with its position in the entry.
    pub booked: Vec<(u64, Statement)>,
    /// The digests of the created seals, in order.
    pub seals: Vec<Hash>,
    /// The header of the created block, in the form that is signed.
    pub block: Option<String>,
    /// One result per attestation: `None` if it counts, else its refusal code.
    pub attested: Vec<Option<String>>,
    /// The blocks that were certified.
    pub certified: Vec<u64>,
}

/// The outcome of an envelope.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EnvelopeResult {
    /// The outcome, in the `Display` format of [`crate::oracle::answer::Answer`].
    pub answer: String,
    /// Whether the envelope was a retry, which has no effect.
    pub duplicate: bool,
}

/// The ledger under test.
pub trait Subject: Sized {
    /// Creates a ledger that has applied no entry.
    fn new() -> Self;

    /// Restores a ledger from a snapshot that may refer to files, which `file` looks up by name.
    ///
    /// # Errors
    /// Returns the reason if the snapshot is invalid, or if a file is missing or wrong.
    fn restore(snapshot: &[u8], file: &dyn Fn(&str) -> Option<Bytes>) -> Result<Self, String>;

    /// Applies the blank entry of a new leader.
    fn apply_blank(&mut self, index: u64);

    /// Applies a Raft membership change.
    fn apply_membership(&mut self, index: u64, configs: &[BTreeSet<u64>]);

    /// Applies an encoded entry.
    fn apply(&mut self, index: u64, bytes: &[u8]) -> Applied;

    /// The ledger's running digest.
    fn state(&self) -> Hash;

    /// Serializes the ledger as a snapshot.
    fn snapshot(&self) -> Vec<u8>;

    /// Checks that the ledger remembers an envelope's outcome, and that `other` remembers the same.
    ///
    /// # Errors
    /// Otherwise returns a free-form description of what each ledger remembers.
    fn remembers_like(&self, other: &Self, signer: &Key, nonce: &Nonce) -> Result<(), String>;

    /// Describes a difference from `other` that queries can observe. Remembered outcomes of envelopes are not
    /// compared.
    fn difference(&self, other: &Self) -> Option<String>;

    /// Reads the rows of an archive table as a generic tool would, without knowledge of the ledger.
    ///
    /// # Errors
    /// Returns the reason if the table is invalid.
    fn rows(table: &Bytes) -> Result<Vec<Value>, String>;

    /// The books that the newest entry cleared, in order. It has this index, and made a block.
    fn clearings(&self, index: u64) -> Vec<Clearing>;

    /// The imbalance of each member with a fill in an epoch, under its newest seal, and what it pays for
    /// that.
    fn imbalances(&self, epoch: u64) -> BTreeMap<String, Filled>;

    /// The result that a study gives each order of a cleared book.
    fn clear_as_study(clearing: &Clearing) -> Vec<Filled>;

    /// Verifies a proof against a list of trusted keys with the ledger's own verifier, and returns the seal's
    /// digest.
    ///
    /// # Errors
    /// Returns the reason if the proof is invalid.
    fn verify(proof: &Value, keys: &[(u64, Key)]) -> Result<Hash, String>;
}

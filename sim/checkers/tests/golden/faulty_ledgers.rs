//! Wrappers that give the product's ledger a defect that a checker must detect.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use serde_json::Value;

use super::product::Product;
use checkers::oracle::orders::{Clearing, Filled};
use checkers::oracle::subject::{Applied, Subject};

/// After a restore, this ledger appends an extra byte to its snapshots.
pub(super) type PadsSnapshots = Faulty<PADS_SNAPSHOTS>;
/// Restoring this ledger requires a file named `a file` with the content `whole`.
pub(super) type NeedsFile = Faulty<NEEDS_FILE>;
/// This ledger reports one watt-hour too much for entry 3.
pub(super) type Overreports = Faulty<OVERREPORTS>;
/// After a restore, this ledger reports no certified blocks for entry 5.
pub(super) type DropsCertificates = Faulty<DROPS_CERTIFICATES>;

const PADS_SNAPSHOTS: char = 'm';
const NEEDS_FILE: char = 'f';
const OVERREPORTS: char = 'l';
const DROPS_CERTIFICATES: char = 'g';

/// The product's ledger with the defect that `DEFECT` selects.
pub(super) struct Faulty<const DEFECT: char> {
    ledger: Product,
    /// The index of the entry whose result `falsify` alters.
    pub(super) at: u64,
    pub(super) falsify: fn(&mut Applied),
    restored: bool,
}

impl<const DEFECT: char> Subject for Faulty<DEFECT> {
    fn new() -> Self {
        Faulty {
            ledger: Product::new(),
            at: if DEFECT == OVERREPORTS { 3 } else { 0 },
            falsify: |applied| match DEFECT {
                OVERREPORTS => applied.booked[0].1.energy += 1,
                DROPS_CERTIFICATES => applied.certified.clear(),
                _ => {}
            },
            restored: false,
        }
    }

    fn restore(snapshot: &[u8], file: &dyn Fn(&str) -> Option<Bytes>) -> Result<Self, String> {
        if DEFECT == NEEDS_FILE {
            let content = file("a file");
            if content.as_deref() != Some(b"whole".as_slice()) {
                return Err(format!("{content:?}"));
            }
        }

        Product::restore(snapshot, file).map(|ledger| Faulty {
            ledger,
            restored: true,
            at: if DEFECT == DROPS_CERTIFICATES {
                5
            } else {
                Self::new().at
            },
            ..Faulty::new()
        })
    }

    fn apply_blank(&mut self, index: u64) {
        self.ledger.apply_blank(index);
    }

    fn apply_membership(&mut self, index: u64, configs: &[BTreeSet<u64>]) {
        self.ledger.apply_membership(index, configs);
    }

    fn apply(&mut self, index: u64, bytes: &[u8]) -> Applied {
        let mut applied = self.ledger.apply(index, bytes);
        if index == self.at {
            (self.falsify)(&mut applied);
        }
        applied
    }

    fn state(&self) -> [u8; 32] {
        self.ledger.state()
    }

    fn snapshot(&self) -> Vec<u8> {
        let mut bytes = self.ledger.snapshot();
        bytes.extend((DEFECT == PADS_SNAPSHOTS && self.restored).then_some(0));
        bytes
    }

    fn remembers_like(&self, other: &Self, signer: &[u8; 32], nonce: &[u8; 16]) -> Result<(), String> {
        self.ledger.remembers_like(&other.ledger, signer, nonce)
    }

    fn difference(&self, other: &Self) -> Option<String> {
        self.ledger.difference(&other.ledger)
    }

    fn rows(table: &Bytes) -> Result<Vec<Value>, String> {
        Product::rows(table)
    }

    fn clearings(&self, index: u64) -> Vec<Clearing> {
        self.ledger.clearings(index)
    }

    fn imbalances(&self, epoch: u64) -> BTreeMap<String, Filled> {
        self.ledger.imbalances(epoch)
    }

    fn clear_as_study(clearing: &Clearing) -> Vec<Filled> {
        Product::clear_as_study(clearing)
    }

    fn verify(proof: &Value, keys: &[(u64, [u8; 32])]) -> Result<[u8; 32], String> {
        Product::verify(proof, keys)
    }
}

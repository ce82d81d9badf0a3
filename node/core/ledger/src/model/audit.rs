//! Audit rules: which auditors must approve an asset's seals, and how many of them.
//!
//! An approval applies to the *next* seal of `(asset, epoch)`, which consumes it, so a correction needs new
//! approvals. Only auditors that the rule names at the time of sealing count.

use crate::base::canonical::canonical_struct;
use crate::crypto::key::PublicKey;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The approvals that an asset's seals require.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditRule {
    /// The number of approvals required; may be 0.
    pub approvals: u32,
    /// The keys that may approve.
    pub auditors: BTreeSet<PublicKey>,
}

canonical_struct!(AuditRule { approvals, auditors });

impl AuditRule {
    /// The approvals in `given` that count under this rule, sorted.
    pub fn counting(&self, given: &BTreeSet<PublicKey>) -> Vec<PublicKey> {
        self.auditors.intersection(given).copied().collect()
    }
}

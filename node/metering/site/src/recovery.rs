//! Delivers totals again after the cluster has been restored from a backup.
//!
//! The caller compares all kept totals with the ledger by [`Site::find_missing`], and only then notes the new
//! generation with [`Site::set_ledger`], so an interrupted comparison is repeated. [`Site::reopen_missing`]
//! then makes the missing totals due, a portion at a time. They are delivered like any others, except that
//! they never replace a value without a folder's mark.

use std::ops::Range;

use serde::{Deserialize, Serialize};

use crate::delivery::{Due, Journals, stored};
use crate::totals::Total;
use crate::{Record, Site, marks};

/// Identifies one history of one cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LedgerId {
    /// The digest of its genesis.
    pub cluster: [u8; 32],
    /// Zeros until the first recovery.
    pub generation: [u8; 32],
}

impl Site {
    /// The ledger to which it delivers. It is unknown in a new folder, and in one of release 0.8.0 or
    /// earlier.
    pub fn ledger(&self) -> Option<LedgerId> {
        self.ledger
    }

    /// Notes the ledger to which it delivers from now on. The totals that another cluster got are forgotten.
    pub fn set_ledger(&mut self, ledger: LedgerId) {
        self.commit(Record::Ledger(ledger));
    }

    /// The number of registers, including those that are no longer configured.
    pub fn register_count(&self) -> usize {
        self.registers.len()
    }

    /// The first epoch from this one on in which any register has kept a total.
    pub fn next_kept_epoch(&self, from: i64) -> Option<i64> {
        let registers = self.registers.iter();
        registers.filter_map(|state| state.kept.next_epoch(from)).min()
    }

    /// The epoch from which on it has all delivered totals, if it has any.
    pub fn kept_from(&self) -> Option<i64> {
        let first = self.next_kept_epoch(0)?;
        let limits = self.registers.iter().map(|state| state.kept.complete_from());
        Some(limits.fold(first, i64::max))
    }

    /// The last epoch in which the ledger should have a total of this register.
    pub fn newest_delivered(&self, register: usize) -> Option<i64> {
        self.registers[register].kept.newest_delivered()
    }

    /// Whether a meter's statements show that the ledger never had a register's total. A corrected or cleared
    /// one leaves statements.
    pub fn is_absent(&self, register: usize, statements: &[(String, i64)]) -> bool {
        stored(statements, &self.definition(register).label).is_none()
    }

    /// Compares a register's kept totals in these epochs with its meter's journals, and notes those that the
    /// ledger may lack.
    pub fn find_missing(&mut self, register: usize, epochs: Range<i64>, journals: &Journals) {
        let kept = &self.registers[register].kept;
        let mut missing = Vec::new();
        for epoch in epochs {
            let statements = journals.get(&epoch).map_or(&[][..], Vec::as_slice);
            if let Some(total) = kept.get(epoch)
                && !self.is_intact(register, epoch, total, statements)
            {
                missing.push(epoch);
            }
        }

        if !missing.is_empty() {
            self.commit(Record::Missing(register, missing));
        }
    }

    fn is_intact(&self, register: usize, epoch: i64, total: Total, statements: &[(String, i64)]) -> bool {
        let state = &self.registers[register];
        let label = &state.definition.label;
        let Some(stored) = stored(statements, label) else {
            return false;
        };
        if !total.is_estimate {
            return stored == total;
        }

        // Another source's value has to be balanced with the rest of its gap, even if it equals the estimate.
        let is_own = marks::owner(statements, label) == Some(&self.folder_id());
        is_own && stored.drawn == state.shifted(epoch, total).drawn
    }

    /// Whether any total that the ledger may lack has yet to be delivered again.
    pub fn has_missing(&self) -> bool {
        self.registers
            .iter()
            .any(|state| state.kept.missing().next().is_some())
    }

    /// Makes about this many of the missing totals due, and returns whether there were any.
    pub fn reopen_missing(&mut self, count: usize) -> bool {
        let mut has_reopened = false;
        for register in 0..self.registers.len() {
            let epochs = self.registers[register].next_missing(count.div_ceil(self.registers.len()));
            if !epochs.is_empty() {
                self.commit(Record::Reopen(register, epochs));
                has_reopened = true;
            }
        }
        has_reopened
    }

    /// Whether this very total was delivered before a recovery.
    pub fn is_resent(&self, due: &Due) -> bool {
        let kept = &self.registers[due.register].kept;
        kept.is_missing(due.epoch) && kept.get(due.epoch) == Some(due.total)
    }

    /// The value that stays in place of a resent total, because no folder has booked it. It may be a
    /// correction of that total.
    pub fn correction_of(&self, due: &Due, statements: &[(String, i64)]) -> Option<Total> {
        let label = &self.definition(due.register).label;
        if !self.is_resent(due) || marks::owner(statements, label).is_some() {
            return None;
        }
        stored(statements, label)
    }
}

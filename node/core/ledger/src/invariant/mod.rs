//! Checks of the invariants I1–I6 for tests and the simulator, one file each. They use only public reads and
//! events, and none of the sealing arithmetic.
//!
//! An [`InvariantChecker`] observes every entry's [`Applied`] in order. Its cost grows with the size of the
//! touched epochs, so a running node doesn't use it.

mod caps;
mod closure;
mod conservation;
mod prefix;
mod unique;
mod upstream;

use crate::base::units::Epoch;
use crate::crypto::digest::Digest;
use crate::log::event::Event;
use crate::model::asset::AssetId;
use crate::model::contract::{Contract, ContractId};
use crate::model::seal::SealRef;
use crate::model::statement::{Statement, StatementId};
use crate::state::ledger::{Applied, Ledger};
use std::collections::{BTreeMap, BTreeSet};

/// A violated invariant.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{invariant} is violated after entry {index}: {detail}")]
pub struct Violation {
    /// The invariant's name in the specification.
    pub invariant: &'static str,
    /// The index of the entry after which the violation was found.
    pub index: u64,
    /// A description of the violation.
    pub detail: String,
}

/// Checks the invariants against the history observed so far.
#[derive(Debug, Default)]
pub struct InvariantChecker {
    /// Each journal's sealed prefix.
    prefixes: BTreeMap<(AssetId, Epoch), Vec<Statement>>,
    /// Each seal's digest.
    seals: BTreeMap<SealRef, Digest>,
    /// The markets and epochs with a clearing.
    cleared: BTreeSet<(AssetId, Epoch)>,
    /// Every contract as of its last event.
    contracts: BTreeMap<ContractId, Contract>,
    /// The PPA of each later version.
    ppas: BTreeMap<ContractId, ContractId>,
    /// Whether contract terms differ between epochs.
    dated: bool,
    /// The energy that each PPA has booked in its lifetime.
    booked: BTreeMap<ContractId, i128>,
    /// The energy that each version of a contract has booked in each epoch.
    booked_in: BTreeMap<(ContractId, Epoch), i128>,
    /// The rules in force; 0 until an event names them.
    rules: u32,
    /// The energy in each epoch of the PPAs whose lifetime caps go to the earliest epochs.
    in_order_of_time: BTreeMap<ContractId, BTreeMap<Epoch, i128>>,
    /// The index of the last entry that set a rule.
    last_rule: u64,
    /// The digest of the newest header.
    head: Digest,
    /// The number of times that the premise of I4 held for an asset.
    upstreams: u64,
}

impl InvariantChecker {
    /// Creates a checker that has observed no entries.
    pub fn new() -> InvariantChecker {
        InvariantChecker::default()
    }

    /// All seals observed so far. I6 requires them to be equal on all nodes.
    pub fn seals(&self) -> &BTreeMap<SealRef, Digest> {
        &self.seals
    }

    /// The number of times that the premise of I4 held for an asset, so that I4 was actually checked.
    pub fn upstreams_checked(&self) -> u64 {
        self.upstreams
    }

    /// Checks all invariants after an entry.
    ///
    /// # Errors
    /// The first [`Violation`] found.
    pub fn observe(&mut self, ledger: &Ledger, applied: &Applied) -> Result<(), Violation> {
        let mut touched: BTreeSet<Epoch> = BTreeSet::new();
        let mut sealed = Vec::new();
        for event in &applied.events {
            match event {
                Event::RuleSet { .. } => self.last_rule = applied.index,
                // Disable invariant I4, whose check assumes that balancing rules are the same in all epochs.
                Event::RuleSetFrom { .. } => self.last_rule = u64::MAX,
                Event::Booked { statement } => {
                    touched.insert(statement.epoch);
                }
                Event::RosterBooked { epoch, .. } => {
                    touched.insert(*epoch);
                }
                Event::Sealed(event) => {
                    touched.insert(event.seal.epoch);
                    sealed.push(event.as_ref());
                }
                _ => {}
            }
        }

        let violation_of = |invariant: &'static str| {
            move |detail: String| Violation {
                invariant,
                index: applied.index,
                detail,
            }
        };

        self.check_caps(&applied.events)
            .map_err(violation_of("I5 (caps and merit order)"))?;
        self.check_unique(ledger, applied, &sealed)
            .map_err(violation_of("I6 (one seal each)"))?;

        for epoch in &touched {
            conservation::check(ledger, *epoch).map_err(violation_of("I1 (conservation)"))?;
            if !sealed.is_empty() && self.rules_unchanged_in(ledger, *epoch) {
                self.upstreams +=
                    upstream::check(ledger, *epoch).map_err(violation_of("I4 (upstreams unchanged)"))?;
            }
        }

        for event in &sealed {
            closure::check(ledger, &event.seal).map_err(violation_of("I3 (closure)"))?;
        }
        self.check_prefixes(ledger, &touched, &sealed)
            .map_err(violation_of("I2 (sealed prefixes)"))
    }

    /// Whether no rule was set since the first statement of the epoch was booked.
    fn rules_unchanged_in(&self, ledger: &Ledger, epoch: Epoch) -> bool {
        let first: Option<StatementId> = ledger.statements(epoch).next().map(|statement| statement.id);
        first.is_some_and(|first| self.last_rule < first.index)
    }
}

//! The faults that a node was told to inject into its state machine.

use std::sync::Arc;

use ed25519_dalek::SigningKey;
use ledger::{Applied, ClusterId, Entry, Ledger};

use super::byzantine::{self, ByzantineConfig, Misbehaviour};

/// The faults of one state machine. The default has none.
#[derive(Default)]
pub(crate) struct MachineFaults {
    /// Changes the snapshots that this node sends.
    pub(crate) forger: Option<Arc<dyn raft::Forger>>,
    pub(crate) falsifier: Option<Falsifier>,
}

/// Makes a ledger compute wrong results.
pub(crate) struct Falsifier {
    pub(crate) fault: ByzantineConfig,
    /// Signs the falsified envelopes again.
    pub(crate) gateway_key: SigningKey,
    pub(crate) cluster: ClusterId,
}

impl MachineFaults {
    /// Applies an entry wrongly. Returns `None`, and applies nothing, unless this node was told to.
    pub(crate) fn apply_falsified(&self, ledger: &mut Ledger, index: u64, entry: &Entry) -> Option<Applied> {
        let falsifier = self.falsifier.as_ref()?;
        if index < falsifier.fault.from {
            return None;
        }

        match falsifier.fault.what {
            Misbehaviour::Books => {
                let falsified = byzantine::entry(ledger, entry, &falsifier.gateway_key, falsifier.cluster);
                Some(ledger.apply(index, &falsified))
            }
            Misbehaviour::Seals => {
                let mut applied = ledger.apply(index, entry);
                byzantine::seals(ledger, &mut applied);
                Some(applied)
            }
            _ => None,
        }
    }
}

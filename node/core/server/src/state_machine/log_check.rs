//! Notices a log that contradicts this node: one of another cluster, or one that shows its ledger to be wrong.

use std::collections::{BTreeMap, BTreeSet};

use causes::Message;
use ledger::checkpoint::RULES as CHECKPOINT_RULES;
use ledger::{Applied, Body, Digest, Entry, Ledger, NodeId, Outcome, Refusal};
use tokio::sync::watch;

use super::LOG_TARGET;
use crate::runtime::alarm::Alarms;

/// The maximum number of blocks for which conflicting signatures are tracked.
const MAX_CONTRADICTED: usize = 1024;

/// Compares the log with what this node was started for and has computed.
pub(crate) struct LogCheck {
    /// The digest of the genesis that this node was started with.
    pub(super) cluster: Digest,
    /// Set once the log turns out to be another cluster's.
    foreign: watch::Sender<Option<Message>>,
    pub(super) alarms: Alarms,
    /// The nodes that signed a header different from this node's, by block index.
    contradicted: BTreeMap<u64, BTreeSet<NodeId>>,
}

impl LogCheck {
    pub(crate) fn new(cluster: Digest, foreign: watch::Sender<Option<Message>>, alarms: Alarms) -> Self {
        LogCheck {
            cluster,
            foreign,
            alarms,
            contradicted: BTreeMap::new(),
        }
    }

    /// Reports a log that belongs to another cluster.
    pub(super) fn check_genesis(&self, entry: &Entry, applied: &Applied) {
        if !matches!(entry.body, Body::Genesis { .. } | Body::GenesisWithRules { .. }) {
            return;
        }
        let Some(Outcome::Began { cluster, .. }) = &applied.outcome else {
            return;
        };
        if *cluster == self.cluster {
            return;
        }

        let message = format!(
            "the log begins with the genesis of cluster {cluster}, but this node was started for {}",
            self.cluster
        );
        tracing::error!(target: LOG_TARGET, message);
        self.foreign.send_replace(Some(message.into()));
    }

    /// Checks for a quorum that signed a different header or a block unknown here, which means that this
    /// ledger is wrong.
    pub(super) fn check_attestations(&mut self, ledger: &Ledger, applied: &Applied) {
        for answer in &applied.attestations {
            let block = answer.index;
            let node = answer.node;
            let differs = match &answer.result {
                Err(Refusal::HeaderDiffers { .. }) => true,
                Err(Refusal::UnknownBlock { .. }) => block < applied.index,
                _ => false,
            };
            if !differs {
                continue;
            }

            tracing::warn!(
                target: LOG_TARGET,
                node,
                block,
                "a node signed a block that differs from this ledger's"
            );
            let signers = self.contradicted.entry(block).or_default();
            signers.insert(node);

            // Fewer signers may be wrong themselves, and must not be able to silence this node.
            let voters = ledger.block(block).map_or(ledger.voters(), |block| &block.voters);
            if voters.certified_by(signers) {
                let message =
                    format!("nodes {signers:?}, a quorum, signed a block that this ledger didn't make");
                self.alarms.raise(block, message);
            }
        }

        // Stop tracking certified blocks, which no quorum can contradict any more. Of the others keep the
        // newest, to bound memory.
        if let Some(newest) = applied.certified.last() {
            self.contradicted = self.contradicted.split_off(&(newest + 1));
        }
        while self.contradicted.len() > MAX_CONTRADICTED {
            self.contradicted.pop_first();
        }
    }

    /// Whether a ledger with these rules may have a checkpoint at this index. Raises the alarm if not.
    pub(super) fn check_checkpoint(&self, rules: u32, index: u64) -> bool {
        // An honest leader logs a checkpoint only after it has applied the adoption, which therefore comes
        // earlier in the log.
        if rules >= CHECKPOINT_RULES {
            return true;
        }

        let message = format!(
            "the log has a checkpoint, which needs rules {CHECKPOINT_RULES}, but this ledger has rules {rules}: \
             a forged snapshot has hidden their adoption, or the leader is dishonest"
        );
        self.alarms.raise(index, message);
        false
    }
}

//! Tells an observer, such as the simulator, how far a node has got with each block.
//!
//! An event names a block and no epoch, because one block may seal a whole range of epochs.

use std::sync::Arc;

/// Something that a node has done for a block, which is named by the index of the entry that made it.
///
/// A restarted node reports again what it does again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the fields are log indices")]
pub enum SealEvent {
    /// The ledger has applied the entry that makes the block.
    Sealed { block: u64 },
    /// The actors have computed the block's results a second time.
    Recomputed { block: u64 },
    /// The node has signed the block's header. It signs no block that is certified already.
    Signed { block: u64 },
    /// The ledger has applied the entry whose signatures complete the block's certificate.
    Certified { block: u64, by_entry: u64 },
}

/// Receives a node's [`SealEvent`]s. By default nobody does.
#[derive(Clone, Default)]
pub struct SealObserver(Option<Arc<dyn Fn(SealEvent) + Send + Sync>>);

impl SealObserver {
    /// `observe` may be called while the ledger is locked, so it must neither wait nor call the node.
    pub fn new(observe: impl Fn(SealEvent) + Send + Sync + 'static) -> Self {
        SealObserver(Some(Arc::new(observe)))
    }

    pub(crate) fn report(&self, event: SealEvent) {
        if let Some(observe) = &self.0 {
            observe(event);
        }
    }
}

//! Tells the rest of the node what the ledger has applied.

use std::sync::Arc;

use ledger::{Applied, Entry, Ledger};
use tokio::sync::mpsc;

use super::work;
use crate::base::seal_events::{SealEvent, SealObserver};
use crate::keys::peer_keys::PeerKeys;
use crate::runtime::events::Events;
use crate::runtime::feed::{ApplyEvent, Backlog, RestorePoint};
use crate::runtime::status::StatusCell;

/// The ways to those who follow the ledger without its lock.
pub(crate) struct Publisher {
    pub(crate) status_cell: StatusCell,
    /// The node's event stream.
    pub(crate) events: Events,
    pub(crate) seal_observer: SealObserver,
    pub(crate) peer_keys: PeerKeys,
    pub(crate) actors: mpsc::UnboundedSender<ApplyEvent>,
    pub(crate) backlog: Arc<Backlog>,
}

impl Publisher {
    /// Reports the block that an entry makes, and those that it certifies.
    pub(super) fn report_blocks(&self, applied: &Applied) {
        if applied.block.is_some() {
            self.seal_observer
                .report(SealEvent::Sealed { block: applied.index });
        }
        for &block in &applied.certified {
            let by_entry = applied.index;
            self.seal_observer
                .report(SealEvent::Certified { block, by_entry });
        }
    }

    /// Passes an applied entry to the event stream, and to the actors, which recompute its seals.
    pub(super) fn publish_entry(&self, ledger: &Ledger, entry: Entry, applied: Applied, entry_bytes: u64) {
        let backlog_bytes = entry_bytes + work::recomputing_bytes(&applied);

        let applied = Arc::new(applied);
        self.events.put_entry(Arc::clone(&applied), ledger.state());
        self.feed(ApplyEvent::Applied {
            entry: Arc::new(entry),
            applied,
            bytes: backlog_bytes,
        });
    }

    /// Announces that a snapshot at this index has replaced the ledger.
    pub(super) fn publish_restored(&mut self, ledger: &Ledger, index: u64, origin: RestorePoint) {
        self.peer_keys.publish(ledger);
        self.events.skip_to(index, ledger.state());
        self.feed(ApplyEvent::Restored(origin));
    }

    fn feed(&self, event: ApplyEvent) {
        // Count the event before sending it, because the actors subtract it when they are done.
        self.backlog.add(event.bytes());

        // Sending fails only if the actors have stopped, as they do at shutdown.
        let _ = self.actors.send(event);
    }
}

//! This crate's tests, with an in-memory disk and network. The simulator has its own.

mod attachments;
mod conformance;
mod delays;
mod disk;
mod elections;
mod failed_syncs;
mod handover;
mod log_faults;
mod log_lines;
mod lost_files;
mod network;
mod peer_port;
mod replica_faults;
mod routers;
mod snapshots;
mod stars;
mod tls;

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;

use crate::state_machine::{Capture, Committed, Payload, RestoreError, StateMachine};

pub(crate) use disk::{Failure, Keep, MemoryDisk};
pub(crate) use network::{Firewall, Links, MemoryNetwork};

/// Records every payload with its index; snapshots use postcard. It is not settled after the payload `open`.
#[derive(Clone, Default)]
pub(crate) struct Journal(pub(crate) Arc<Mutex<BTreeMap<u64, Bytes>>>);

impl StateMachine for Journal {
    fn apply(&mut self, batch: Vec<Committed>) {
        for entry in batch {
            if let Payload::App(payload) = entry.payload {
                assert_ne!(payload, "panic", "injected");
                self.0.lock().insert(entry.index, payload);
            }
        }
    }

    fn is_settled(&self) -> bool {
        let journal = self.0.lock();
        journal.last_key_value().is_none_or(|(_, last)| last != "open")
    }

    fn snapshot(&mut self) -> Capture {
        let journal = self.0.lock().clone();
        Capture::new(move || crate::codec::encode_postcard(&journal))
    }

    fn restore(&mut self, snapshot: Bytes, _index: u64) -> Result<(), RestoreError> {
        *self.0.lock() = postcard::from_bytes(&snapshot).map_err(|e| RestoreError(e.to_string()))?;
        Ok(())
    }
}

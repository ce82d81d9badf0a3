//! Entries without their content, which stand for committed entries until these are applied.
//!
//! openraft reads a thousand entries or more ahead of the state machine, whatever their size. A node that
//! receives entries faster than it applies them would hold gigabytes in memory. So openraft gets
//! placeholders, and the applier reads one batch at a time.

use bytes::Bytes;
use openraft::EntryPayload as Kind;

use crate::types::{AppData, Entry, LogId};

/// The placeholder of an entry of any kind.
pub(super) fn of(log_id: LogId) -> Entry {
    Entry {
        log_id,
        payload: Kind::Normal(AppData(Bytes::new())),
    }
}

/// Whether the entry must be read from the log. One whose payload really is empty is just read again.
pub(super) fn is(entry: &Entry) -> bool {
    matches!(&entry.payload, Kind::Normal(data) if data.0.is_empty())
}

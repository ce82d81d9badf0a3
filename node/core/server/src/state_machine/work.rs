//! The work of sealing, in the unit in which Raft and the actors' backlog count: bytes of log.

use ledger::{Applied, Entry, Event};

use super::entry::sealed_epochs;
use crate::runtime::events::cleared_bytes;

/// A seal is about as much work as this many bytes of settlements, both to replay and for the actors. Towards
/// a snapshot, each statement that sealing books counts the same.
pub(super) const SEAL_BYTES: u64 = 200;
/// What sealing an epoch counts towards a snapshot besides its seals. With few meters, its block and tables
/// are most of a replay.
pub(super) const SEALED_EPOCH_BYTES: u64 = 4 << 10;

/// What an entry counts towards the next snapshot besides its own bytes.
pub(super) fn replay_bytes(entry: &Entry, applied: &Applied) -> u64 {
    let results = seals(applied) + booked_by_sealing(applied);
    let epochs = sealed_epochs(entry).count() as u64;
    results * SEAL_BYTES + epochs * SEALED_EPOCH_BYTES
}

/// What an entry counts towards the actors' backlog besides its own bytes.
pub(super) fn recomputing_bytes(applied: &Applied) -> u64 {
    seals(applied) * SEAL_BYTES + cleared_bytes(applied) as u64
}

fn seals(applied: &Applied) -> u64 {
    applied.block.as_ref().map_or(0, |header| u64::from(header.count))
}

/// The number of statements that an entry's sealing booked.
fn booked_by_sealing(applied: &Applied) -> u64 {
    if applied.block.is_none() {
        return 0;
    }

    let count = |event: &Event| match event {
        Event::Sealed(sealed) => sealed.statements().count() as u64,
        Event::Booked { statement } => u64::from(statement.contract().is_some()),
        _ => 0,
    };
    applied.events.iter().map(count).sum()
}

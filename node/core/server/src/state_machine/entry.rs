//! What an entry asks for.

use ledger::{Body, Entry, Envelope, Epoch};

/// The signed requests in an entry.
pub(super) fn envelopes_of(entry: &Entry) -> &[Envelope] {
    match &entry.body {
        Body::Envelopes { envelopes } => envelopes,
        Body::Genesis { .. }
        | Body::GenesisWithRules { .. }
        | Body::Attestations { .. }
        | Body::Tick {}
        | Body::Jump {}
        | Body::Checkpoint {}
        | Body::EmptyBlock {}
        | Body::CompactArchive {} => &[],
    }
}

/// The epochs that an entry seals as a whole.
pub(super) fn sealed_epochs(entry: &Entry) -> impl Iterator<Item = Epoch> {
    envelopes_of(entry)
        .iter()
        .flat_map(|envelope| envelope.action.epochs_to_seal())
}

//! Says in a few words what a log entry contains.

use std::collections::BTreeSet;

use checkers::oracle::comparison::Payload;
use checkers::wal::LogId;
use checkers::wording::{list, voters};
use ledger::log::block::Attestation;
use ledger::{Action, Body, Envelope, Settlement};

/// The epoch that the simulator's test writes seal. No trade has it, so such a write makes no block.
pub(crate) const TEST_WRITE_EPOCH: u64 = 0;

/// The number of meter values of one request that are spelt out.
const MAX_VALUES: usize = 3;
const MAX_TEXT_CHARS: usize = 110;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum EntryKind {
    /// The first entry of a leader.
    NewLeader,
    /// The voters from this entry on: one set, or two during a change.
    Voters(Vec<BTreeSet<u64>>),
    /// Something for the ledger.
    Ledger,
}

/// A request, a signature, or all of an entry that has neither.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Part {
    pub(crate) kind: PartKind,
    /// Empty once the entry is abridged.
    pub(crate) text: String,
    /// The id that all attempts of a request share.
    pub(crate) request: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PartKind {
    TestWrite,
    /// Only advances the ledger's time.
    Tick,
    /// A request to seal an epoch, which changes nothing if another has sealed it before.
    Seal {
        epoch: u64,
    },
    /// Meter values that are all of one epoch.
    Values {
        epoch: u64,
    },
    Signature {
        node: u64,
        block: u64,
    },
    Other,
}

impl Part {
    fn new(kind: PartKind, text: &str) -> Part {
        Part {
            kind,
            text: printable(text),
            request: None,
        }
    }

    /// Whether the part is nothing that a user has asked for.
    pub(crate) fn is_filler(&self) -> bool {
        matches!(self.kind, PartKind::TestWrite | PartKind::Tick)
    }
}

/// Describes an entry. Its requests or signatures keep their positions.
pub(super) fn describe(id: LogId, payload: &Payload) -> (EntryKind, Vec<Part>) {
    let single = |text: &str| vec![Part::new(PartKind::Other, text)];
    match payload {
        Payload::Blank => {
            let text = format!("n{} begins to lead", id.leader.node);
            (EntryKind::NewLeader, single(&text))
        }
        Payload::Membership(sets) => {
            let text = format!("The voters are {}", voters(sets));
            (EntryKind::Voters(sets.clone()), single(&text))
        }
        Payload::App(bytes) => match ledger::Entry::decode(bytes) {
            Ok(entry) => (EntryKind::Ledger, parts(&entry.body)),
            Err(_) => {
                let text = format!("{} bytes that are no entry of the ledger", bytes.len());
                (EntryKind::Ledger, single(&text))
            }
        },
    }
}

fn parts(body: &Body) -> Vec<Part> {
    let text = match body {
        // Only a dishonest leader makes these.
        Body::Envelopes { envelopes } if envelopes.is_empty() => "No request",
        Body::Attestations { attestations } if attestations.is_empty() => "No signature",
        Body::Envelopes { envelopes } => return envelopes.iter().map(request).collect(),
        Body::Attestations { attestations } => return attestations.iter().map(signature).collect(),
        Body::Tick {} => return vec![Part::new(PartKind::Tick, "Advance the time")],
        Body::Genesis { .. } | Body::GenesisWithRules { .. } => "Found the ledger",
        Body::Jump {} => "Advance the time after an outage",
        Body::Checkpoint {} => "Sign a checkpoint",
        Body::EmptyBlock {} => "Make an empty block",
        Body::CompactArchive {} => "Archive in compact tables",
    };
    vec![Part::new(PartKind::Other, text)]
}

fn signature(attestation: &Attestation) -> Part {
    let node = attestation.node;
    let block = attestation.index;
    Part::new(
        PartKind::Signature { node, block },
        &format!("Signature of n{node} for block {block}"),
    )
}

fn request(envelope: &Envelope) -> Part {
    let action = &envelope.action;
    let part = match action {
        Action::SealEpoch { epoch, under: None } => match epoch.get() {
            TEST_WRITE_EPOCH => Part::new(PartKind::TestWrite, "Test write"),
            epoch => Part::new(PartKind::Seal { epoch }, &format!("Seal epoch {epoch}")),
        },
        Action::Settle { settlements } => values(settlements).unwrap_or_else(|| summary(action)),
        _ => summary(action),
    };
    Part {
        request: Some(server::gateway::request_id(envelope)),
        ..part
    }
}

fn summary(action: &Action) -> Part {
    Part::new(
        PartKind::Other,
        server::api::summary(action).trim_end_matches('.'),
    )
}

/// Describes a few values of one epoch. Their [`summary`] is too long for a box, with their labels and their CO2.
fn values(settlements: &[Settlement]) -> Option<Part> {
    let epoch = settlements.first()?.epoch.get();
    if settlements.len() > MAX_VALUES || settlements.iter().any(|value| value.epoch.get() != epoch) {
        return None;
    }

    let values = settlements
        .iter()
        .map(|value| format!("{} Wh of {}", value.consumption, value.meter));
    Some(Part::new(
        PartKind::Values { epoch },
        &format!("Book {} in epoch {epoch}", list(values)),
    ))
}

/// Shortens a text that may quote users, and keeps their control characters from the terminal.
fn printable(text: &str) -> String {
    let mut characters = text.chars().map(|c| if c.is_control() { '\u{fffd}' } else { c });
    let mut shown = String::from_iter(characters.by_ref().take(MAX_TEXT_CHARS));
    if characters.next().is_some() {
        shown.push('…');
    }
    shown
}

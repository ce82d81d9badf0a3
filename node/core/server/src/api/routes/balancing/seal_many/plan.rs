//! Divides a request's epochs among actions. Small epochs that may share a block also share an action, and so
//! its signature.
//!
//! An action's nonce comes from the idempotency key and its first epoch. A retry may name other epochs than
//! the first attempt, so the plan keeps every action that the ledger remembers under the key, and groups only
//! the remaining epochs.
//!
//! Attempts that are in flight together collide only if their actions begin with the same epoch. Otherwise
//! both seal the epochs that they have in common, and the later one normally finds nothing to do.

use std::collections::{BTreeMap, BTreeSet};

use ledger::{Action, EnvelopeRef, Epoch, EpochRange, Ledger, Nonce, Outcome};
use protocol::input::nonce::part_nonce;

use crate::backend::Grouping;

/// One action of a request.
pub(super) struct Part {
    pub(super) range: EpochRange,
    /// The requested epochs that it answers. A remembered action may have others too.
    pub(super) epochs: Vec<Epoch>,
    /// Set for a remembered action that has other epochs too. It isn't repeated, because its nonce may expire
    /// on the way.
    pub(super) known_outcome: Option<Outcome>,
}

impl Part {
    fn of(range: EpochRange, epoch: Epoch) -> Part {
        Part {
            range,
            epochs: vec![epoch],
            known_outcome: None,
        }
    }

    pub(super) fn action(&self) -> Action {
        let range = self.range;
        if range.first != range.last {
            return Action::SealEpochs { range };
        }
        Action::SealEpoch {
            epoch: range.first,
            under: None,
        }
    }
}

/// An action for each epoch.
pub(super) fn single(epochs: &[Epoch]) -> Vec<Part> {
    let part = |epoch: &Epoch| Part::of(EpochRange::of(*epoch), *epoch);
    epochs.iter().map(part).collect()
}

/// The actions for these ascending epochs.
pub(super) fn grouped(
    ledger: &Ledger,
    epochs: &[Epoch],
    key: Option<Nonce>,
    grouping: &Grouping,
) -> Vec<Part> {
    let remembered = key.map(|key| remembered(ledger, epochs, key, grouping));
    let remembered = remembered.unwrap_or_default();

    // Sealing an epoch twice can move such a cap, and attempts with different ranges don't collide.
    let allows_ranges = !ledger.has_caps_in_sealing_order();
    let may_join = |part: &Part, next: Epoch| {
        let is_new = !remembered.contains_key(&part.epochs[0]);
        let follows = part.range.last.get() + 1 == next.get();
        allows_ranges && is_new && follows && ledger.may_share_block(&part.epochs, next, &grouping.archiving)
    };

    let mut parts = Vec::<Part>::new();
    for &epoch in epochs {
        match (parts.last_mut(), remembered.get(&epoch)) {
            (Some(part), Some(earlier)) if part.range == earlier.range => part.epochs.push(epoch),
            (_, Some(earlier)) => parts.push(Part::of(earlier.range, epoch)),
            (Some(part), None) if may_join(part, epoch) => {
                part.range.last = epoch;
                part.epochs.push(epoch);
            }
            (_, None) => parts.push(Part::of(EpochRange::of(epoch), epoch)),
        }
    }

    for part in &mut parts {
        if part.epochs.len() < part.range.epochs().count() {
            part.known_outcome = remembered
                .get(&part.epochs[0])
                .map(|earlier| earlier.outcome.clone());
        }
    }
    parts
}

/// An action of an earlier attempt.
#[derive(Clone, Copy)]
struct Earlier<'a> {
    range: EpochRange,
    outcome: &'a Outcome,
}

/// The epochs that earlier attempts with this key have dealt with, each with the first action that did.
fn remembered<'a>(
    ledger: &'a Ledger,
    epochs: &[Epoch],
    key: Nonce,
    grouping: &Grouping,
) -> BTreeMap<Epoch, Earlier<'a>> {
    // An earlier action's nonce comes from its first epoch, which may lie before all of these.
    let possible_starts =
        |&epoch: &Epoch| (0..EpochRange::MAX_EPOCHS).filter_map(move |back| epoch.earlier(back));
    let starts = BTreeSet::from_iter(epochs.iter().flat_map(possible_starts));

    let mut found = BTreeMap::new();
    for start in starts {
        let id = EnvelopeRef {
            signer: grouping.signer,
            nonce: part_nonce(key, start.get()),
        };
        let Some(outcome) = ledger.remembered_without_seals(&id) else {
            continue;
        };

        // An action may have stopped before the end of its range (docs/internals/rules.md, "A whole epoch").
        let (range, epochs_done) = match outcome {
            Outcome::EpochsSealed { range, seals, .. } => (*range, seals.len()),
            _ => (EpochRange::of(start), 1),
        };

        let earlier = Earlier { range, outcome };
        for epoch in range.epochs().take(epochs_done) {
            let known = found.entry(epoch).or_insert(earlier);
            let is_older = outcome
                .index()
                .is_some_and(|index| Some(index) < known.outcome.index());
            if is_older {
                *known = earlier;
            }
        }
    }
    found
}

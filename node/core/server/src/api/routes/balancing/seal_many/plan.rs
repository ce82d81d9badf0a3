//! Divides a request's epochs among actions. Small epochs that may share a block also share an action, and so its signature.
//!
//! An action's nonce comes from the idempotency key and its first epoch. A retry may name other epochs than the first attempt, so the
//! plan repeats every action that the ledger remembers under the key, and groups only the remaining epochs.

use std::collections::{BTreeMap, BTreeSet};

use ledger::{Action, EnvelopeRef, Epoch, EpochRange, Ledger, Nonce, Outcome};
use protocol::input::nonce::part_nonce;

use crate::backend::Grouping;

/// One action of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Part {
    pub(super) range: EpochRange,
    /// The requested epochs that it answers. A remembered action may have others too.
    pub(super) epochs: Vec<Epoch>,
}

impl Part {
    fn of(range: EpochRange, epoch: Epoch) -> Part {
        let epochs = vec![epoch];
        Part { range, epochs }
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

/// The actions for these ascending epochs. If they are `ordered`, no new action has more than one.
pub(super) fn grouped(
    ledger: &Ledger,
    epochs: &[Epoch],
    is_ordered: bool,
    key: Option<Nonce>,
    grouping: &Grouping,
) -> Vec<Part> {
    let remembered = key.map(|key| remembered(ledger, epochs, key, grouping));
    let remembered = remembered.unwrap_or_default();
    let may_join = |part: &Part, next: Epoch| {
        let is_new = !remembered.contains_key(&part.epochs[0]);
        let follows = part.range.last.get() + 1 == next.get();
        !is_ordered && is_new && follows && ledger.may_share_block(&part.epochs, next, &grouping.archiving)
    };

    let mut parts = Vec::<Part>::new();
    for &epoch in epochs {
        match (parts.last_mut(), remembered.get(&epoch)) {
            (Some(part), Some(range)) if part.range == *range => part.epochs.push(epoch),
            (_, Some(range)) => parts.push(Part::of(*range, epoch)),
            (Some(part), None) if may_join(part, epoch) => {
                part.range.last = epoch;
                part.epochs.push(epoch);
            }
            (_, None) => parts.push(Part::of(EpochRange::of(epoch), epoch)),
        }
    }
    parts
}

/// The epochs that earlier attempts with this key have dealt with, each with the range of its action.
fn remembered(
    ledger: &Ledger,
    epochs: &[Epoch],
    key: Nonce,
    grouping: &Grouping,
) -> BTreeMap<Epoch, EpochRange> {
    let possible_starts = |epoch: &Epoch| {
        let epoch = *epoch;
        (0..EpochRange::MAX_EPOCHS).filter_map(move |back| epoch.earlier(back))
    };
    let starts = BTreeSet::from_iter(epochs.iter().flat_map(possible_starts));

    let mut found = BTreeMap::new();
    for start in starts {
        let id = EnvelopeRef {
            signer: grouping.signer,
            nonce: part_nonce(key, start.get()),
        };
        match ledger.remembered(&id) {
            Some((_, Outcome::EpochsSealed { range, seals, .. })) => {
                found.extend(range.epochs().take(seals.len()).map(|epoch| (epoch, *range)));
            }
            Some((_, Outcome::EpochSealed { .. })) => {
                found.insert(start, EpochRange::of(start));
            }
            _ => {}
        }
    }
    found
}

//! The form in which the nonce table keeps outcomes.
//!
//! The outcome of sealing an epoch lists every seal, and an import seals millions within a nonce's lifetime.
//! Most of these lists differ only in the epoch, so they are stored once.

use crate::base::canonical::{Canonical, Encoder};
use crate::base::units::Epoch;
use crate::log::outcome::Outcome;
use crate::model::seal::SealRef;
use std::sync::{Arc, OnceLock};

/// The number of distinct lists that a new one is compared with.
const RECENT: usize = 32;
/// The canonical tag of [`Outcome::EpochSealed`].
const EPOCH_SEALED: u8 = 7;

/// An outcome, whose list of seals may be shared with other epochs.
#[derive(Clone, Debug)]
pub(crate) struct StoredOutcome {
    outcome: Outcome,
    /// If the list in `outcome` belongs to another epoch: the actual epoch, and the lazily rebuilt original
    /// outcome.
    shared: Option<Box<(Epoch, OnceLock<Outcome>)>>,
}

impl StoredOutcome {
    /// Whether the outcome has a list of seals, which may be long.
    pub(crate) fn lists_seals(&self) -> bool {
        matches!(self.outcome, Outcome::EpochSealed { .. })
    }

    /// The outcome as it is stored, whose list of seals may name another epoch.
    pub(crate) fn unexpanded(&self) -> &Outcome {
        &self.outcome
    }

    /// A copy of the original outcome.
    pub(crate) fn to_outcome(&self) -> Outcome {
        let mut outcome = self.outcome.clone();
        if let (Some(&(epoch, _)), Outcome::EpochSealed { seals, .. }) =
            (self.shared.as_deref(), &mut outcome)
        {
            *seals = seals
                .iter()
                .map(|seal| SealRef {
                    epoch,
                    ..seal.clone()
                })
                .collect();
        }
        outcome
    }

    /// Encodes the original outcome without copying its list.
    pub(crate) fn encode(&self, out: &mut Encoder) {
        let (Some((epoch, _)), Outcome::EpochSealed { index, seals, held }) =
            (self.shared.as_deref(), &self.outcome)
        else {
            return self.outcome.encode(out);
        };
        out.byte(EPOCH_SEALED);
        index.encode(out);
        out.count(seals.len());
        for SealRef {
            asset,
            epoch: _,
            version,
        } in seals.iter()
        {
            asset.encode(out);
            epoch.encode(out);
            version.encode(out);
        }
        held.encode(out);
    }

    /// The original outcome. A shared list takes memory of its own from then on.
    pub(crate) fn get(&self) -> &Outcome {
        match self.shared.as_deref() {
            Some((_, original)) => original.get_or_init(|| self.to_outcome()),
            None => &self.outcome,
        }
    }
}

/// The lists of seals that were stored most recently, the newest last.
#[derive(Debug, Default)]
pub(crate) struct SealLists(Vec<Arc<[SealRef]>>);

impl SealLists {
    /// Stores an outcome, with a recent list of seals instead of its own if they differ only in the epoch.
    pub(crate) fn store(&mut self, mut outcome: Outcome) -> StoredOutcome {
        let mut shared = None;
        if let Outcome::EpochSealed { seals, .. } = &mut outcome
            && let Some(&SealRef { epoch, .. }) = seals.first()
        {
            let same = |(known, seal): (&SealRef, &SealRef)| {
                (&known.asset, epoch, known.version) == (&seal.asset, seal.epoch, seal.version)
            };
            let fits =
                |known: &Arc<[SealRef]>| known.len() == seals.len() && known.iter().zip(&**seals).all(same);
            if let Some(position) = self.0.iter().rposition(fits) {
                *seals = self.0.remove(position);
                shared = Some(Box::new((epoch, OnceLock::new())));
            } else if self.0.len() == RECENT {
                self.0.remove(0);
            }
            self.0.push(Arc::clone(seals));
        }
        StoredOutcome { outcome, shared }
    }

    /// Drops the lists that no outcome uses any more.
    pub(crate) fn drop_unused(&mut self) {
        self.0.retain(|list| Arc::strong_count(list) > 1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sealed(epoch: u64, seals: &[(&str, u32)]) -> Outcome {
        let seal = |&(asset, version): &(&str, u32)| SealRef {
            asset: asset.try_into().expect("a name"),
            epoch: Epoch::new(epoch).expect("an epoch"),
            version,
        };
        Outcome::EpochSealed {
            index: 100 + epoch,
            seals: seals.iter().map(seal).collect(),
            held: Vec::new(),
        }
    }

    #[test]
    fn seal_lists_round_trip_and_share_storage_only_if_just_the_epoch_differs() {
        let outcomes = [
            (sealed(1, &[("a", 0), ("b", 0)]), false),
            (sealed(2, &[("a", 0), ("b", 0)]), true),
            (sealed(3, &[("a", 0), ("b", 1)]), false),
            (sealed(4, &[("a", 0), ("c", 0)]), false),
            (sealed(5, &[("a", 0)]), false),
            (sealed(6, &[]), false),
            (sealed(7, &[("a", 0), ("b", 0)]), true),
        ];
        let (mut lists, mut all) = (SealLists::default(), Vec::new());
        for (outcome, shared) in outcomes {
            let stored = lists.store(outcome.clone());
            assert_eq!(stored.shared.is_some(), shared, "{outcome:?}");
            assert_eq!([&stored.to_outcome(), stored.get()], [&outcome; 2]);
            let mut out = Encoder::new();
            stored.encode(&mut out);
            assert_eq!(out.into_bytes(), outcome.to_bytes());
            all.push(stored);
        }
        all.drain(..6);
        lists.drop_unused();
        assert_eq!(lists.0.len(), 1);
    }
}

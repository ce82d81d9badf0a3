//! Chooses the actions with which a signing client seals several epochs.
//!
//! Small epochs share an action, and so a signature and a block. Large ones mustn't, and neither may archived
//! ones that are corrected, because each would then store the whole block's leaves. The client learns from
//! the answers which kind it has.
//!
//! The plan depends only on the request and those answers. A retry gets the same answers, so it repeats the
//! same actions and nonces.

use ledger::{Action, Epoch, EpochRange, Nonce};
use protocol::input::nonce::part_nonce;

/// A day of epochs with up to this many seals each is archived as one compact table, which stores a shared
/// block's leaves once.
const MAX_SMALL_SEALS: usize = 24;
/// The epochs of one table in the archive: a day of quarter-hours.
const TABLE_EPOCHS: u64 = 96;

/// What an answer says about one epoch.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sealed {
    pub(super) seals: usize,
    pub(super) has_corrections: bool,
}

/// The epochs that remain to be sealed, and how.
pub(super) struct SealPlan<'a> {
    /// Ascending, each with the nonce of its own action.
    remaining: &'a [(Nonce, Epoch)],
    /// Whether the last epoch that got any seals had few, and only first ones.
    is_small: bool,
    is_range_refused: bool,
}

impl<'a> SealPlan<'a> {
    pub(super) fn new(epochs: &'a [(Nonce, Epoch)]) -> Self {
        SealPlan {
            remaining: epochs,
            is_small: false,
            is_range_refused: false,
        }
    }

    /// The next action and its nonce; `None` if no epoch remains.
    pub(super) fn next_action(&self) -> Option<(Nonce, Action)> {
        let &(nonce, first) = self.remaining.first()?;
        let mut range = EpochRange::of(first);
        if self.is_small && !self.is_range_refused {
            for &(_, last) in &self.remaining[1..] {
                let longer = EpochRange { first, last };
                let follows = last.get() == range.last.get() + 1;
                if !follows || last.get() % TABLE_EPOCHS == 0 || !longer.is_valid() {
                    break;
                }
                range = longer;
            }
        }

        if range.last == first {
            let epoch = first;
            return Some((nonce, Action::SealEpoch { epoch, under: None }));
        }
        // Another request with the same key may name other epochs, so the nonce depends on both ends.
        Some((part_nonce(nonce, range.last.get()), Action::SealEpochs { range }))
    }

    /// Records the answer for the next epoch.
    pub(super) fn advance(&mut self, sealed: Sealed) {
        self.remaining = self.remaining.get(1..).unwrap_or_default();
        if sealed.seals > 0 {
            self.is_small = sealed.seals <= MAX_SMALL_SEALS && !sealed.has_corrections;
        }
    }

    /// Goes on with single epochs.
    pub(super) fn refuse_ranges(&mut self) {
        self.is_range_refused = true;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn requested(epochs: impl IntoIterator<Item = u64>) -> Vec<(Nonce, Epoch)> {
        let part = |number| (part_nonce([1; 16], number), Epoch::new(number).expect("an epoch"));
        epochs.into_iter().map(part).collect()
    }

    /// The first and last epoch of each action, if each epoch gets this answer.
    fn actions(
        epochs: impl IntoIterator<Item = u64>,
        answer: impl Fn(u64) -> (usize, bool),
    ) -> Vec<[u64; 2]> {
        let epochs = requested(epochs);
        let mut plan = SealPlan::new(&epochs);
        let mut actions = Vec::new();
        let mut nonces = std::collections::BTreeSet::new();
        while let Some((nonce, action)) = plan.next_action() {
            assert!(nonces.insert(nonce));
            let sealed: Vec<u64> = action.epochs_to_seal().map(Epoch::get).collect();
            for epoch in &sealed {
                let (seals, has_corrections) = answer(*epoch);
                plan.advance(Sealed {
                    seals,
                    has_corrections,
                });
            }
            actions.push([sealed[0], sealed[sealed.len() - 1]]);
        }
        actions
    }

    #[test]
    fn consecutive_epochs_of_one_table_share_an_action_once_an_answer_has_shown_few_seals() {
        let small = |_| (MAX_SMALL_SEALS, false);
        assert_eq!(actions(90..100, small), [[90, 90], [91, 95], [96, 99]]);
        assert_eq!(
            actions([1, 2, 3, 5, 7, 8], small),
            [[1, 1], [2, 3], [5, 5], [7, 8]]
        );
        assert_eq!(actions(0..70, small), [[0, 0], [1, 64], [65, 69]]);

        let empty_at_first = |epoch| (usize::from(epoch >= 2), false);
        assert_eq!(actions(0..6, empty_at_first), [[0, 0], [1, 1], [2, 2], [3, 5]]);
    }

    #[test]
    fn large_epochs_and_corrections_are_sealed_alone() {
        for answer in [(MAX_SMALL_SEALS + 1, false), (1, true), (0, false)] {
            assert_eq!(actions(0..3, |_| answer), [[0, 0], [1, 1], [2, 2]]);
        }

        let growing = |epoch| (if epoch < 95 { 3 } else { 40 }, false);
        assert_eq!(actions(93..98, growing), [[93, 93], [94, 95], [96, 96], [97, 97]]);
    }

    #[test]
    fn after_a_refused_range_each_epoch_has_the_nonce_that_earlier_releases_gave_it() {
        let epochs = requested(0..4);
        let mut plan = SealPlan::new(&epochs);
        plan.refuse_ranges();
        for &(nonce, epoch) in &epochs {
            assert_eq!(
                plan.next_action(),
                Some((nonce, Action::SealEpoch { epoch, under: None }))
            );
            plan.advance(Sealed {
                seals: 1,
                has_corrections: false,
            });
        }
        assert_eq!(plan.next_action(), None);
    }
}

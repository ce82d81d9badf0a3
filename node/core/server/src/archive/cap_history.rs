//! How lifetime caps filled up, in the order of sealing. A seal doesn't say whether a cap reduced a delivery,
//! but this shows where it can have.

use std::collections::BTreeMap;

use ledger::ContractId;
use ledger::model::seal::Seal;

use crate::base::epoch_set::EpochSet;

/// A seal's place in the order of sealing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Moment {
    pub(super) block: u64,
    pub(super) leaf: u32,
}

/// What one seal took from a cap, or returned to it.
#[derive(Clone, Copy, Debug)]
struct Change {
    moment: Moment,
    energy: i64,
}

#[derive(Debug)]
struct LastSeal {
    epoch: u64,
    moment: Moment,
}

/// The history of one PPA's cap.
#[derive(Debug, Default)]
pub(crate) struct CapHistory {
    /// The assets whose seals count. The owner alone won't do: it gets no seal if the cap leaves a partner's
    /// correction without effect.
    witnesses: Vec<u32>,
    changes: Vec<Change>,
    last_seals: Vec<LastSeal>,
    /// The newest change in the epoch that is being added.
    last_change: Option<Moment>,
}

impl CapHistory {
    /// The epochs whose last seal left the cap used up. `is_used_up` tells that from the energy that was
    /// delivered by then.
    pub(crate) fn sealed_when(&self, is_used_up: impl Fn(i128) -> bool) -> EpochSet {
        let mut changes = self.changes.clone();
        changes.sort_by_key(|change| change.moment);

        // The total at a place is that of the changes before it.
        let mut totals = vec![0];
        let mut total = 0;
        for change in &changes {
            total += i128::from(change.energy);
            totals.push(total);
        }

        let mut epochs = EpochSet::default();
        for seal in &self.last_seals {
            let place = changes.partition_point(|change| change.moment <= seal.moment);
            if is_used_up(totals[place]) {
                epochs.push(seal.epoch);
            }
        }
        epochs
    }
}

/// The histories of several PPAs. Epochs must be added in order.
#[derive(Debug, Default)]
pub(super) struct CapHistories {
    all: Vec<CapHistory>,
    /// The place in `all` for each version of a PPA.
    places: BTreeMap<ContractId, usize>,
}

impl CapHistories {
    pub(super) fn watch(&mut self, versions: Vec<ContractId>, witnesses: Vec<u32>) {
        for version in versions {
            self.places.insert(version, self.all.len());
        }
        self.all.push(CapHistory {
            witnesses,
            ..CapHistory::default()
        });
    }

    pub(super) fn get(&self, version: &ContractId) -> Option<&CapHistory> {
        Some(&self.all[*self.places.get(version)?])
    }

    /// Adds a seal of an owner, of which every version is needed.
    pub(super) fn add_deliveries(&mut self, seal: &Seal, moment: Moment) {
        for served in &seal.contracts {
            let energy = served.energy.get();
            if energy != 0
                && let Some(place) = self.places.get(&served.contract)
            {
                let history = &mut self.all[*place];
                history.changes.push(Change { moment, energy });
                history.last_change = history.last_change.max(Some(moment));
            }
        }
    }

    /// `newest` has the assets' newest seals in this epoch.
    pub(super) fn end_epoch(&mut self, epoch: u64, newest: &BTreeMap<u32, Moment>) {
        for history in &mut self.all {
            let seals = history.witnesses.iter().filter_map(|asset| newest.get(asset));

            // A partner's seal can come just before the owner's, which has the delivery.
            if let Some(moment) = seals.copied().max().max(history.last_change.take()) {
                history.last_seals.push(LastSeal { epoch, moment });
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The epochs that were last sealed when a cap of 5 was used up. Each seal is an epoch and the energy
    /// that it added.
    fn limited(seals: &[(u64, i64)]) -> Vec<u64> {
        let mut history = CapHistory::default();
        let mut newest = BTreeMap::new();
        for (block, &(epoch, energy)) in (0..).zip(seals) {
            let moment = Moment { block, leaf: 0 };
            history.changes.push(Change { moment, energy });
            newest.insert(epoch, moment);
        }

        for (epoch, moment) in newest {
            history.last_seals.push(LastSeal { epoch, moment });
        }
        history.sealed_when(|total| total >= 5).epochs().collect()
    }

    #[test]
    fn only_epochs_that_met_a_full_cap_need_a_dry_run() {
        assert_eq!(limited(&[(0, 2), (1, 2), (2, 1), (3, 0)]), [2, 3]);
        assert_eq!(limited(&[(1, 3), (0, 2)]), [0]);

        // A PPA that is added for sealed epochs corrects them all, in order.
        assert_eq!(limited(&[(0, 0), (1, 0), (2, 0), (0, 2), (1, 2), (2, 1)]), [2]);
        // The second epoch stays reduced, although the last one has since got the returned energy.
        assert_eq!(limited(&[(2, 4), (1, 1), (2, -2), (3, 2)]), [1, 3]);
    }
}
